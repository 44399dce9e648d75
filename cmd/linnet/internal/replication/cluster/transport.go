package cluster

import (
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/internal/retry"
)

// transport wraps Raft's network transport. It blocks votes that would violate a lease grant, silences a
// leader that must step down, and removes delays from the election after a leader fails.
type transport struct {
	*raft.NetworkTransport

	grant         *leaseGrant
	name          string // this node's address
	rpcs          chan raft.RPC
	stop          <-chan struct{}
	grantDuration time.Duration             // a leader that is silent for this long no longer has our grant
	raft          atomic.Pointer[raft.Raft] // nil during startup
	silent        atomic.Bool               // send nothing to followers, see Node.stepDownSilently
	isReachable   func(node string) bool    // whether a node answered the last poll
	isTooOld      func(node string) bool    // whether a node's release is refused; nil if none is
	mayCampaign   func() error              // why this node could not serve as the leader
}

var (
	errLeaseGranted = errors.New("this node has granted a lease to the leader and cannot vote for another node yet")
	errSilent       = errors.New("this node is stepping down because its disk is stalled")
	errOldRelease   = errors.New("a node's release is too old for this cluster; " + OldReleaseRemedy)
)

// Consumer delivers the requests of the other nodes.
func (t *transport) Consumer() <-chan raft.RPC { return t.rpcs }

// filter forwards the requests of the other nodes until stop is closed.
func (t *transport) filter() {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			if t.refuseOldRelease(rpc) {
				continue
			}
			if vote, ok := rpc.Command.(*raft.RequestVoteRequest); ok &&
				!t.grant.allows(string(vote.ID), vote.Term, vote.LeadershipTransfer, time.Now()) {
				rpc.Respond(&raft.RequestVoteResponse{ProtocolVersion: raft.ProtocolVersionMax}, nil)
				continue
			}
			if first, ok := rpc.Command.(*raft.RequestPreVoteRequest); ok {
				// Delay the answer until the grant expires. A rejection would make the candidate wait longer
				// than that.
				time.AfterFunc(t.grant.remaining(string(first.ID), time.Now()), func() {
					t.ignoreSilentLeader(first)
					t.deliver(rpc)
				})
				continue
			}
			t.ignoreSilentLeader(rpc.Command)
			t.deliver(rpc)
		case <-t.stop:
			return
		}
	}
}

// refuseOldRelease answers a request with an error if its sender's release is too old, and reports whether it did. Such a node
// connects without asking for a report if it had one just before this node was upgraded.
func (t *transport) refuseOldRelease(rpc raft.RPC) bool {
	request, ok := rpc.Command.(raft.WithRPCHeader)
	if !ok || t.isTooOld == nil || !t.isTooOld(string(request.GetRPCHeader().ID)) {
		return false
	}
	rpc.Respond(nil, errOldRelease)
	return true
}

// ignoreSilentLeader makes Raft answer a candidate as if it knew no leader, if the leader has been silent.
// Otherwise Raft rejects candidates until its own timer has fired, and the candidate then waits for
// Options.Timeout.
func (t *transport) ignoreSilentLeader(question any) {
	r := t.raft.Load()
	if r == nil || r.State() != raft.Follower || time.Since(r.LastContact()) < t.grantDuration {
		return
	}
	switch q := question.(type) {
	case *raft.RequestPreVoteRequest:
		if leader, _ := r.LeaderWithID(); leader != "" {
			q.Addr = []byte(leader) // Raft compares the two, and needs it for nothing else
		}
	case *raft.RequestVoteRequest:
		q.LeadershipTransfer = true
	}
}

// deliver passes an RPC to Raft's main goroutine.
func (t *transport) deliver(rpc raft.RPC) {
	select {
	case t.rpcs <- rpc:
	case <-t.stop:
	}
}

// SetHeartbeatHandler receives the function with which Raft answers heartbeats outside its
// main goroutine. Heartbeats that change its term or state still go to the main goroutine:
// otherwise a leader that does not yet know it was replaced could write to the log in its
// successor's term.
func (t *transport) SetHeartbeatHandler(answer func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if t.refuseOldRelease(rpc) {
			return
		}
		beat, ok := rpc.Command.(*raft.AppendEntriesRequest)
		if r := t.raft.Load(); ok && r != nil && r.State() == raft.Follower && beat.Term <= r.CurrentTerm() {
			answer(rpc)
			return
		}
		t.deliver(rpc)
	})
}

// AppendEntries sends entries or a heartbeat to a follower.
func (t *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, entries *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
	if t.silent.Load() {
		return errSilent
	}
	if entries.PrevLogEntry > 0 { // not a heartbeat
		t.awaitPeer(string(id), entries.Term)
	}
	if t.isTooOld != nil && t.isTooOld(string(id)) { // it may have returned before its last report became stale
		return errOldRelease
	}
	return t.NetworkTransport.AppendEntries(id, to, entries, answer)
}

// peerRetryInterval is the time between checks of whether a node is back.
const peerRetryInterval = 100 * time.Millisecond

// awaitPeer waits until a node is reachable. Raft's own backoff grows to ten seconds, so a node that has
// returned would lack entries, and be unable to lead, for that long.
func (t *transport) awaitPeer(node string, term uint64) {
	r := t.raft.Load()
	for r != nil && !t.isReachable(node) && r.State() == raft.Leader && r.CurrentTerm() == term && retry.Wait(t.stop, peerRetryInterval) {
		continue
	}
}

// preVoteRetryInterval is the time between pre-vote requests to an unreachable node.
const preVoteRetryInterval = 20 * time.Millisecond

// RequestPreVote sends a pre-vote request, and retries for a while if the node is unreachable, since it may
// just be starting.
func (t *transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, vote *raft.RequestPreVoteRequest, answer *raft.RequestPreVoteResponse) error {
	if err := t.mayCampaign(); err != nil {
		return err
	}
	began, ask := time.Now(), func() error { return t.NetworkTransport.RequestPreVote(id, to, vote, answer) }
	err := retryStaleConns(ask)
	for err != nil && t.raft.Load().State() == raft.Candidate && time.Since(began) < t.grantDuration && retry.Wait(t.stop, preVoteRetryInterval) {
		err = retryStaleConns(ask)
	}
	return err
}

// RequestVote sends a vote request, unless this node must not become the leader.
func (t *transport) RequestVote(id raft.ServerID, to raft.ServerAddress, vote *raft.RequestVoteRequest, answer *raft.RequestVoteResponse) error {
	if !t.grant.allows(t.name, vote.Term, vote.LeadershipTransfer, time.Now()) {
		return errLeaseGranted
	}
	if err := t.mayCampaign(); err != nil { // a departing leader may have chosen this node
		return err
	}
	return retryStaleConns(func() error { return t.NetworkTransport.RequestVote(id, to, vote, answer) })
}

// maxPool is how many connections to a node are kept for reuse.
const maxPool = 3

// retryStaleConns retries until it has used up all pooled connections, which may predate a restart of the
// peer.
func retryStaleConns(ask func() error) (err error) {
	for range maxPool + 1 {
		var failed *net.OpError
		if err = ask(); err == nil || errors.As(err, &failed) && failed.Op == "dial" {
			break
		}
	}
	return err
}

// campaign starts an election immediately. It is only for a node that is the sole voter.
func (t *transport) campaign() {
	answer := make(chan raft.RPCResponse, 1)
	t.deliver(raft.RPC{Command: &raft.TimeoutNowRequest{ProtocolVersion: raft.ProtocolVersionMax}, RespChan: answer})
}
