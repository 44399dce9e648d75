package cluster

import (
	"bufio"
	"context"
	"encoding/json"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// report is the status that nodes exchange several times a second, as one line of JSON in each direction.
// Other releases may omit or add fields.
type report struct {
	Machine string    `json:"machine"`
	Release string    `json:"release,omitempty"`
	Time    time.Time `json:"time"`

	Load Load `json:"load,omitzero"`

	// Generation counts how often the cluster was forced to continue without lost nodes.
	Generation uint64        `json:"generation,omitempty"`
	Forced     time.Time     `json:"forced_at,omitzero"` // when it was last forced; zero if unknown
	Served     time.Duration `json:"served,omitempty"`   // how long ago the cluster last served stably; 0 if never
	Noted      time.Time     `json:"served_at,omitzero"` // when it had served before this node's last start; zero: not known
	Unfit      string        `json:"unfit,omitempty"`    // why it could not serve if it led
	Config     string        `json:"config,omitempty"`   // see SetConfigProblem
	Outside    bool          `json:"outside,omitempty"`  // the requesting node is not in the cluster

	Empty bool   `json:"empty,omitempty"` // it belongs to no cluster yet
	Data  bool   `json:"data,omitempty"`  // it is Empty, but has an existing store
	Blank bool   `json:"blank,omitempty"` // it may have lost writes that it acknowledged
	Last  uint64 `json:"last"`            // the last entry of its log
	Free  uint64 `json:"free"`            // free bytes on its disk
	Full  bool   `json:"full,omitempty"`  // Free is below the reserve
	Stuck bool   `json:"stuck,omitempty"` // there is no space even for deletions
	Hangs bool   `json:"hangs,omitempty"` // its disk writes do not return
	Slow  bool   `json:"slow,omitempty"`  // they are slow

	Expires  time.Time         `json:"expires,omitzero"`        // expiry of its cluster certificate
	Clients  time.Time         `json:"clients_expire,omitzero"` // earliest expiry of its certificates for clients
	Settings map[string]string `json:"settings,omitempty"`      // digests by section

	MemoryKey string `json:"memory_key,omitempty"` // secret; see memoryKey

	Term     uint64 `json:"term,omitempty"`     // set by the leader to request a lease grant
	Complete uint64 `json:"complete,omitempty"` // the leader's commit index; a node that has it is caught up
	Promised bool   `json:"promised,omitempty"` // in the response: the lease is granted

	Named     bool     `json:"named,omitempty"`     // always set, except in a probe
	Cluster   string   `json:"cluster,omitempty"`   // its cluster ID
	LastTerm  uint64   `json:"last_term,omitempty"` // in the response to a probe: the term of the entry Last
	Applied   uint64   `json:"applied,omitempty"`   // its last entry that it knows to be committed
	Had       uint64   `json:"had,omitempty"`       // in the response: the highest Applied that the requesting node has reported
	Checksum  checksum `json:"checksum,omitzero"`   // its latest one
	Differing int      `json:"differing,omitempty"` // the number of nodes whose replicas differ from its own

	StartedWith map[string]StartedWith `json:"started_with,omitempty"`

	Credentials        string   `json:"credentials,omitempty"`         // the digest of its certificate and CAs
	CredentialsProblem string   `json:"credentials_problem,omitempty"` // see Credentials.Problem
	DialProblems       []string `json:"dial_problems,omitempty"`       // see dialTest
	Unverified         []string `json:"unverified,omitempty"`          // the nodes to which a new connection is not known to succeed
}

// maxReportSize is the longest line accepted.
const maxReportSize = 64 << 10

// peer is this node's state about another node.
type peer struct {
	address string

	mu               sync.Mutex
	busy             bool
	conn             net.Conn
	lines            *bufio.Reader
	lastPolled       time.Time
	lastHeard        time.Time
	caughtUpAt       time.Time // when it last had all entries that this node had at the previous poll
	wanted           uint64    // this node's last index at the previous poll
	report           report
	skew             time.Duration // how far its wall clock is ahead
	err              error         // the result of the last poll
	unreachableSince time.Time     // when err became non-nil
	warned           time.Time     // when its clock was last warned about
	splitSince       time.Time     // when it was first seen in another generation; zero if it is not
	splitReported    bool          // the split has persisted and was logged

	differs []string  // configuration sections that differ, after the grace period
	seen    []string  // sections that differ according to the last report
	since   time.Time // since when seen is unchanged

	applied    uint64 // see trackApplied
	committed  uint64 // this node's applied index at the previous poll
	trailing   bool   // it has not applied that entry yet
	compared   uint64 // the index of the last checksum that was compared; 0 if none since it was unreachable
	comparedAt time.Time
	differing  checksum // its checksum at that index, if that differs from this node's

	dialTest dialTest
	refused  sync.Once // logs once that it has a store of its own
}

// ownReport returns this node's report.
func (n *Node) ownReport() report {
	r := report{Machine: n.opts.Address, Release: n.opts.Release, Time: n.wallClock(), Blank: n.grant.isBlank(), Last: n.raft.LastIndex(), Settings: n.digests(), Hangs: n.diskHung.Load()}
	r.Named, r.Cluster, r.Applied = true, n.ClusterID(), n.raft.AppliedIndex()
	n.reportConnections(&r)
	n.reportChecksums(&r)
	g := n.generation.Load()
	r.Generation, r.Forced, r.Served, r.Noted = g.number, g.began, n.service.ago(time.Now()), n.servedBeforeStart
	r.Unfit = n.Unfit()
	r.MemoryKey = n.memoryKey.get()
	r.Config, _ = n.configProblem.Load().(string)
	if parts := n.startedWith.Load(); parts != nil {
		r.StartedWith = *parts
	}
	if n.opts.Load != nil {
		r.Load = n.opts.Load()
	}
	if end := n.expiry.Load(); end != nil {
		r.Clients = *end
	}
	r.Empty = r.Blank && r.Last == 0 && n.raft.CurrentTerm() == 0
	r.Data = r.Empty && n.state.hasData()
	if free, known := n.state.freeSpace(); known {
		r.Free, r.Full = free, free < uint64(max(n.opts.Reserve, 0))
	}
	r.Stuck, r.Slow = n.diskExhausted.Load(), n.log.writes.IsSlow() || n.state.installs.IsSlow()
	return r
}

// poll exchanges reports with a peer in the background, unless a poll is in progress or has just failed.
func (n *Node) poll(o *peer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.busy || o.err != nil && time.Since(o.lastPolled) < min(n.pollInterval(), 100*time.Millisecond) {
		return
	}
	o.busy, o.lastPolled = true, time.Now()
	n.wg.Go(func() {
		err := n.exchange(o)
		o.mu.Lock()
		defer o.mu.Unlock()
		if err != nil && o.err == nil {
			o.unreachableSince, o.compared = time.Now(), 0 // it may return with another directory
		}
		switch {
		case isOldRelease(err) && !isOldRelease(o.err):
			n.opts.Logger.Error("unsupported release on a cluster node; stop that node", "machine", o.address, "err", err)
		case err != nil && o.err == nil, isMismatch(err) && !isMismatch(o.err):
			n.opts.Logger.Warn("cluster node unreachable", "machine", o.address, "err", err)
		case err == nil && o.err != nil:
			n.opts.Logger.Info("cluster node reachable again", "machine", o.address)
		}
		o.busy, o.err = false, err
	})
}

// exchange sends this node's report and processes the response. It owns o.conn and o.lines.
func (n *Node) exchange(o *peer) (err error) {
	if o.conn == nil {
		ctx, cancel := context.WithTimeout(context.Background(), n.opts.Timeout)
		defer cancel()
		if o.conn, err = n.dial(ctx, o.address, kindReport); err != nil {
			o.conn = nil
			return err
		}
		o.lines = bufio.NewReaderSize(o.conn, maxReportSize)
	}
	request, term := n.ownReport(), n.leadingTerm()
	asked, askedAt := n.opts.BootTime(), time.Now()
	if term != nil && !n.runsOldRelease(o.address) { // it would relay its clients to this node
		request.Term, request.Complete = term.number, n.leasedCommitIndex(term)
	}
	answer, err := roundTrip(o.conn, o.lines, request, n.opts.Timeout)
	if err == nil { // either node may have joined a cluster since the handshake
		err = nodeID{Cluster: request.Cluster, Node: o.address}.check(nodeID{Cluster: answer.Cluster, Node: answer.Machine})
	}
	if err == nil {
		err = checkRelease(o.address, answer.Release)
	}
	if err != nil {
		_ = o.conn.Close()
		o.conn = nil
		return err
	}
	if term != nil && answer.Promised && n.sameGeneration(answer) {
		term.recordGrant(o.address, asked, n.voters())
	}
	n.recordReport(o, answer, askedAt)
	o.trackLag(answer, request.Last)
	o.trackCommitted(&answer, request.Applied)
	n.checkRollback(answer.Had)
	n.compareChecksums(o, &answer)
	if credentials := request.Credentials + answer.Credentials; o.dialTest.begin(credentials) {
		n.wg.Go(func() { o.dialTest.run(n.port.ctx, n.dial, o.address, kindReport, credentials, n.opts.Logger) })
	}
	n.compareSettings(o, request, answer)
	n.memoryKey.adopt(answer.MemoryKey, false)
	return nil
}

// roundTrip sends a line and reads one.
func roundTrip(conn net.Conn, lines *bufio.Reader, request report, timeout time.Duration) (answer report, err error) {
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return answer, err
	}
	request.Settings, request.StartedWith = nil, nil // most of a report, and every release reads them only in responses
	sent := json.NewEncoder(conn).Encode(request)
	err = asCertificateError(readReport(lines, &answer)) // read even after a failed write: a TLS alert has the reason
	if err == nil {
		err = sent
	}
	return answer, err
}

func readReport(lines *bufio.Reader, r *report) error {
	line, err := lines.ReadSlice('\n')
	if err != nil {
		return err
	}
	return json.Unmarshal(line, r)
}

// maxSkew is how far the wall clocks of two nodes may differ: expiry uses the median of
// all clocks.
const maxSkew = time.Second

// recordReport stores a peer's report and updates its clock skew.
func (n *Node) recordReport(o *peer, answer report, asked time.Time) {
	now := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	if answer.Hangs && !o.report.Hangs {
		n.opts.Logger.Warn("disk stalled on a cluster node; repair or replace it", "machine", o.address)
	}
	o.trackApplied(&answer)
	o.report, o.lastHeard = answer, now
	n.trackSplit(o, now)
	o.skew = answer.Time.Sub(asked.Add(n.opts.ahead + now.Sub(asked)/2))
	if o.skew.Abs() > maxSkew && now.Sub(o.warned) > time.Hour {
		o.warned = now
		n.opts.Logger.Warn("clock skew between nodes; synchronize both with NTP",
			"machine", o.address, "ahead", o.skew.Round(time.Millisecond))
	}
}

// trackLag records whether the peer keeps up with the log. The measurement restarts when a peer reconnects.
func (o *peer) trackLag(answer report, last uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.caughtUpAt.IsZero() || o.err != nil || answer.Last >= o.wanted {
		o.caughtUpAt = time.Now()
	}
	o.wanted = last
}

// trackCommitted records whether the peer has what was committed at the previous poll, or at this one if it has just
// reconnected. The length of its log does not show that, since a former leader may have entries that were never committed.
func (o *peer) trackCommitted(answer *report, committed uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err != nil || o.committed == 0 {
		o.committed = committed
	}
	o.trailing = answer.Last < o.committed || answer.Applied < o.committed
	o.committed = committed
}

// lags returns for how long the node has not kept up, 0 if that is not worth reporting.
func (o *peer) lags(timeout time.Duration) time.Duration {
	if lag := time.Since(o.caughtUpAt); !o.caughtUpAt.IsZero() && lag > lagsAfter*timeout {
		return lag
	}
	return 0
}

// lagsAfter is how long, in multiples of Options.Timeout, a node may be behind before that is
// reported.
const lagsAfter = 20

// serveReports answers the polls of other nodes until the port is closed.
func (n *Node) serveReports() {
	for {
		conn, err := n.port.queues[kindReport].Accept()
		if err != nil {
			return
		}
		n.wg.Go(func() {
			defer conn.Close()
			lines := bufio.NewReaderSize(conn, maxReportSize)
			for {
				var request report
				if err := readReport(lines, &request); err != nil {
					return
				}
				if err := checkRelease(request.Machine, request.Release); err != nil { // without a report, it opens no Raft connection
					n.port.logRefusal(conn, err)
					return
				}
				if err := json.NewEncoder(conn).Encode(n.answer(request)); err != nil {
					return
				}
			}
		})
	}
}

// answer returns this node's report, and grants the lease if the leader requests it.
func (n *Node) answer(request report) report {
	if !n.sameGeneration(request) || !sameCluster(request.Cluster, n.ClusterID()) || !request.Named { // not our leader
		request.Term, request.Complete = 0, 0
	}
	if request.Complete > 0 {
		n.service.record(time.Now(), n.opts.Timeout)
		n.service.adopt(time.Now(), request.Served)
		if !n.grant.isBlank() && n.raft.LastIndex() >= request.Complete {
			n.recordUpToDate()
		}
	}
	// If two nodes were both forced, follow the one that is replicating to this node.
	if _, leader := n.raft.LeaderWithID(); request.Complete > 0 && n.grant.isBlank() && string(leader) == request.Machine {
		n.fillTo.CompareAndSwap(0, request.Complete)
		if n.raft.AppliedIndex() >= n.fillTo.Load() {
			n.markCaughtUp(request.generation())
		}
	}
	n.memoryKey.adopt(request.MemoryKey, request.Complete > 0)
	n.recordClaim(leaderClaim{request.Machine, request.Term, time.Now()})
	r := n.ownReport()
	r.Outside, r.Had = n.isOutside(request.Machine), n.appliedBy(&request)
	if request.Blank && !request.Named { // a probe
		if last, err := n.log.lastPosition(); err == nil {
			r.Last, r.LastTerm = last.index, last.term
		}
	}
	r.Promised = request.Term > 0 && n.grant.renew(request.Machine, request.Term, time.Now(), n.grantDuration())
	return r
}

// recordClaim records which node claims to lead. A claim expires if it is not repeated, because the real
// leader may have an earlier term if both were forced.
func (n *Node) recordClaim(c leaderClaim) {
	n.mu.Lock()
	last := &n.claim
	if c.node == last.node && c.term == last.term {
		last.at = c.at
	}
	counts := c.term > last.term || last.term > 0 && c.at.Sub(last.at) > n.opts.Timeout
	n.mu.Unlock()
	if counts {
		n.update(func() { n.claim = c })
	}
}

// markCaughtUp persists that this node is no longer blank, so that it may vote.
func (n *Node) markCaughtUp(g generation) {
	n.marking.Lock()
	defer n.marking.Unlock()
	b := metaBatch(memberKey)
	putGeneration(b, g)
	if err := n.log.db.Apply(b, true); err != nil {
		n.opts.Logger.Error("cannot record that this node has caught up", "err", err)
		return
	}
	n.generation.Store(&g)
	n.grant.setBlank(false)
	n.opts.Logger.Info("this node has caught up with the cluster")
}

// grantDuration is how long a lease grant lasts. It expires before followers detect a silent leader, so that
// it never delays an election.
func (n *Node) grantDuration() time.Duration { return n.opts.Timeout * 3 / 4 }

// pollInterval is the time between two polls of a peer.
func (n *Node) pollInterval() time.Duration { return n.opts.Timeout / 5 }

func (n *Node) leadingTerm() *Term {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.leading
}

// leasedCommitIndex returns the commit index, or 0 unless the term is ready and holds the lease.
func (n *Node) leasedCommitIndex(t *Term) uint64 {
	if !t.ready.Load() || !t.leased() {
		return 0
	}
	return n.raft.CommitIndex()
}

// configuration returns the current Raft membership.
func (n *Node) configuration() []raft.Server {
	f := n.raft.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

// isOutside reports whether there is a cluster, and a node is not in it.
func (n *Node) isOutside(node string) bool {
	all := n.configuration()
	return len(all) > 0 && !slices.ContainsFunc(all, func(s raft.Server) bool { return string(s.ID) == node })
}

func (n *Node) voters() []string { return votersIn(n.configuration()) }

func votersIn(nodes []raft.Server) (all []string) {
	for _, s := range nodes {
		if s.Suffrage == raft.Voter {
			all = append(all, string(s.ID))
		}
	}
	return all
}
