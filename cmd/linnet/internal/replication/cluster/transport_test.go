package cluster

import (
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/test/faketime"
)

// Raft's pipeline to a follower can wait for ever: then the leader sends it no more entries, and
// does not end.
func TestNoPipeline(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 2, nil)
		g.start(0, 1)
		defer g.stop(0, 1)
		other := g.opts[1].Address
		_, err := g.nodes[0].trans.AppendEntriesPipeline(raft.ServerID(other), raft.ServerAddress(other))
		if !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
			t.Errorf("got %v, entries would be sent by a pipeline", err)
		}
	})
}

// A leader is lost. The first that stands for election has the others' help when the leader is
// silent for them, too, though Raft has not noticed yet.
func TestSilentLeaderDoesNotBlockAnElection(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 2, nil)
		g.start(0, 1)
		defer g.stop(0, 1)
		leader, _ := g.lead()
		follower, address := g.nodes[1-leader], g.opts[leader].Address
		for {
			known, changed := follower.Leader()
			if _, id := follower.raft.LeaderWithID(); known == address && string(id) == address {
				break
			}
			<-changed
		}
		for _, silent := range []bool{false, true} {
			trans := &transport{grantDuration: time.Hour}
			if silent {
				trans.grantDuration = 0
			}
			trans.raft.Store(follower.raft)
			first, vote := &raft.RequestPreVoteRequest{}, &raft.RequestVoteRequest{}
			trans.ignoreSilentLeader(first)
			trans.ignoreSilentLeader(vote)
			if bound := string(first.Addr) != address; bound == silent || vote.LeadershipTransfer != silent {
				t.Errorf("the leader is silent: %v, and the follower asked first refuses: %v, then: %v", silent, bound, !vote.LeadershipTransfer)
			}
		}
	})
}

// Connections to a machine that was started again are dead, and may be as many as are kept.
func TestRequestSkipsDeadConnections(t *testing.T) {
	t.Parallel()
	gone := &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	for name, c := range map[string]struct {
		dead  int
		after error
		asked int
	}{
		"all live":           {0, nil, 1},
		"all kept are dead":  {maxPool, nil, maxPool + 1},
		"the machine is off": {1, gone, 2},
	} {
		asked := 0
		err := retryStaleConns(func() error {
			if asked++; asked <= c.dead {
				return io.EOF
			}
			return c.after
		})
		if !errors.Is(err, c.after) || asked != c.asked {
			t.Errorf("%s: asked %d times, error %v; want %d, %v", name, asked, err, c.asked, c.after)
		}
	}
}

// inMemory connects two transports.
type inMemory struct {
	*queue

	to *queue
}

func (m inMemory) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	here, there := net.Pipe()
	m.to.conns <- there
	return here, nil
}

// A machine that has just started may have promised something. It answers a candidate when that is
// over, since the candidate would wait for longer after a refusal.
func TestCandidateWaitsForALeaseGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := newQueue("m"), newQueue("m")
		open := func(own, other *queue) *raft.NetworkTransport {
			return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: inMemory{own, other}, MaxPool: 1, Logger: hclog.NewNullLogger()})
		}
		candidate, stop := open(there, here), make(chan struct{})
		started := time.Now()
		asked := &transport{NetworkTransport: open(here, there), grant: &leaseGrant{until: started.Add(time.Second)}, rpcs: make(chan raft.RPC), stop: stop}
		go asked.filter()
		go func() {
			rpc := <-asked.Consumer()
			rpc.Respond(&raft.RequestPreVoteResponse{Granted: true}, nil)
		}()
		var answer raft.RequestPreVoteResponse
		err := candidate.RequestPreVote("m", "m", &raft.RequestPreVoteRequest{ID: []byte("c")}, &answer)
		if took := time.Since(started); err != nil || !answer.Granted || took != time.Second {
			t.Errorf("answered %v, %v after %v, want a vote after a second", answer.Granted, err, took)
		}
		candidate.CloseStreams()
		close(stop)
		if err := errors.Join(candidate.Close(), asked.Close()); err != nil {
			t.Error(err)
		}
	})
}
