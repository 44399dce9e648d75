package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/footprint"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/peerconn"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/internal/waitlock"
)

// Node is the local member of the Raft cluster.
type Node struct {
	opts   Options
	port   *port
	dial   dialer
	opened time.Time
	mux    multiplexer   // carries relayed clients
	db     *pebble.Store // the store under log
	log    *logStore
	state  *state
	raft   *raft.Raft
	trans  *transport
	grant  leaseGrant
	edges  edgeTable

	shutdown func() raft.Future // Raft's Shutdown, of which only the first future waits for its goroutines

	reconfiguring sync.Mutex     // see reconfigure
	snapshotting  waitlock.Mutex // serializes snapshots, each of which sets its own TrailingLogs
	revoking      waitlock.Mutex // serializes SetRevoked
	marking       waitlock.Mutex // serializes changes of memberKey

	leads    chan bool  // from Raft: this node gained or lost leadership
	failures chan error // capacity 1: the first fatal error
	stop     chan struct{}
	wake     chan struct{} // capacity one: makes watch check now
	ended    chan struct{} // closed when this node stops participating; Raft futures may never complete after that
	once     sync.Once
	wg       sync.WaitGroup

	generation        atomic.Pointer[generation]
	splitSince        time.Time // when another generation was first seen; owned by watch
	service           serviceTracker
	servedBeforeStart time.Time              // the value of servedKey at startup
	unfit             atomic.Pointer[string] // see SetUnfit
	startedWith       atomic.Pointer[map[string]StartedWith]
	configProblem     atomic.Value              // a string; see SetConfigProblem
	expiry            atomic.Pointer[time.Time] // see SetExpiry
	current           atomic.Int64              // when upToDateKey was last written, in Unix nanoseconds
	served            atomic.Int64              // when servedKey was last written

	fillTo        atomic.Uint64 // a blank node has caught up once it has applied this index
	changing      atomic.Bool   // a membership change or leadership transfer is in progress
	diskHung      atomic.Bool   // writes to this node's disk do not return
	diskExhausted atomic.Bool   // there is no space even for deletions

	exhaustedAt atomic.Pointer[time.Time] // when that was last true of any data node; nil if never

	memoryKey            memoryKey
	settings             atomic.Pointer[map[string]string] // see SetSettings
	digested             atomic.Pointer[settingsDigests]
	listeners            atomic.Pointer[map[string]string] // see SetListeners
	compaction           compactionState
	time                 atomic.Pointer[clockSample]
	loggedCredentials    peerconn.CredentialSet // owned by watch
	lastDiskFullTransfer time.Time              // owned by watch

	twoStores sync.Once // logs once that two nodes each have a store

	mu      sync.Mutex
	leading *Term       // the term that Raft has granted; nil while another node leads
	claim   leaderClaim // the latest leadership claim of a peer
	term    *Term       // same as leading, once the term is ready to serve the store
	err     error       // why this node can no longer take part
	peers   map[string]*peer
	changed chan struct{} // closed, and replaced, when the above or the leader changes
}

// Metadata keys about this node.
const (
	memberKey    = "member"   // the node has all writes that it has acknowledged
	bootstrapKey = "founding" // the node has bootstrapped the cluster, and the others have not joined yet
)

// Open starts the local node. If all nodes have empty directories, they bootstrap a cluster; an empty node
// that joins an existing cluster receives its data. ctx applies only to opening.
func Open(ctx context.Context, o Options) (*Node, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := checkPeerReleases(ctx, o); err != nil {
		return nil, err
	}
	n := &Node{
		opts: o, opened: time.Now(), leads: make(chan bool, 8), failures: make(chan error, 1), stop: make(chan struct{}), wake: make(chan struct{}, 1), ended: make(chan struct{}),
		peers: map[string]*peer{}, changed: make(chan struct{}),
	}
	if err := n.openFiles(); err != nil {
		return nil, fmt.Errorf("open this node's cluster data: %w", errors.Join(err, n.closeFiles()))
	}
	if err := n.log.withdrawn(); err != nil {
		return nil, errors.Join(err, n.closeFiles())
	}
	if err := n.log.claim(o.Address); err != nil {
		return nil, errors.Join(err, n.closeFiles())
	}
	n.port = newPort(o.Network, o.TLS)
	if err := n.port.listen(ctx, o.Listen, o.Address, o.TLS.ServerConfig(n.verifyPeer), n.accept, o.Logger); err != nil {
		return nil, fmt.Errorf("listen for cluster connections: %w", errors.Join(err, n.closeFiles()))
	}
	n.dial = n.newDialer(n.port)
	n.mux.dial, n.mux.callbacks = n.dial, n.port
	if err := n.startRaft(); err != nil {
		n.port.close()
		return nil, fmt.Errorf("start cluster node: %w", errors.Join(err, n.closeFiles()))
	}
	if o.TLS == nil && len(o.Machines) > 1 {
		o.Logger.Warn("cluster has no certificates; any process on this host can read and modify the store; use this setup only for testing")
	}
	n.wg.Go(n.run)
	n.wg.Go(n.serveReports)
	n.wg.Go(n.serveEdges)
	n.wg.Go(n.watchRevocations)
	n.wg.Go(n.watch)
	n.wg.Go(n.watchStores)
	return n, nil
}

func (n *Node) openFiles() error {
	o := n.opts
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return err
	}
	var err error
	// Deletions also need a little space in the log. The leader keeps a larger reserve.
	n.db, err = pebble.Open(o.sized(pebble.Options{Dir: filepath.Join(o.Dir, logDir), Reserve: max(o.Reserve/4, 1), Sequential: true, Logger: o.Logger, FS: o.fs}))
	if err != nil {
		return err
	}
	if n.log, err = newLogStore(n.db, n.stop, n.fail); err != nil {
		return err
	}
	if err := recoverReplica(o.Dir); err != nil {
		return err
	}
	if err := n.log.undoBootstrap(); err != nil {
		return err
	}
	_, err = n.log.Get([]byte(memberKey))
	if err != nil && !errors.Is(err, errKeyNotFound) {
		return err
	}
	n.grant.setBlank(err != nil)
	g, err := n.log.generation()
	if err != nil {
		return err
	}
	n.generation.Store(&g)
	if n.servedBeforeStart, err = n.log.readTime(servedKey); err != nil {
		return err
	}
	last, err := (&snapshots{log: n.log}).last()
	if err != nil {
		return err
	}
	if last != nil {
		n.compaction.index = last.Index
	}
	n.state, err = openState(o.Dir, o.sized(pebble.Options{Reserve: o.Reserve, MaximumBytes: o.MaximumBytes, Logger: o.Logger, FS: o.fs}), n.fail)
	return err
}

// sized gives a store the buffers that this node can afford.
func (o Options) sized(store pebble.Options) pebble.Options {
	store.MemTableSize, store.CacheSize = footprint.Allowed(o.MemoryBudget).StoreBuffers(store.MaximumBytes)
	return store
}

func (n *Node) closeFiles() (err error) {
	if n.state != nil && n.state.store != nil {
		err = n.state.close()
	}
	if n.db != nil {
		err = errors.Join(err, n.db.Close())
	}
	return err
}

// recentEntries is the size of the log cache. Followers request each entry soon after it is stored.
const recentEntries = 4

func (n *Node) startRaft() (err error) {
	defer func() {
		if r := recover(); r != nil { // Raft panics on an unreadable log
			err = fmt.Errorf("%v", r)
		}
	}()
	recent, err := raft.NewLogCache(recentEntries, n.log)
	if err != nil {
		return err
	}
	n.trans = &transport{grant: &n.grant, name: n.opts.Address, rpcs: make(chan raft.RPC), stop: n.stop, grantDuration: n.grantDuration(), isReachable: n.isReachable, isTooOld: n.runsOldRelease, mayCampaign: n.mayCampaign, NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: streams{queue: n.port.queues[kindRaft], dial: n.dialRaft}, MaxPool: maxPool, Timeout: time.Minute, Logger: newRaftLog(n.opts.Logger),
		MaxRPCsInFlight: 1, // with more, a follower that rejects entries may block the sender forever (hashicorp/raft#612)
	})}
	r, err := raft.NewRaft(n.raftConfig(), n.state, recent, n.log, &snapshots{log: n.log, state: n.state, sender: n.opts.Address}, n.trans)
	if err != nil {
		return errors.Join(err, n.trans.Close())
	}
	n.raft, n.shutdown = r, sync.OnceValue(r.Shutdown)
	n.trans.raft.Store(r)
	n.log.running.Store(true)
	if n.grant.term = n.raft.CurrentTerm(); n.grant.term > 0 { // it may have voted or granted a lease before the restart
		n.grant.until = time.Now().Add(n.grantDuration())
	}
	n.wg.Go(n.trans.filter)
	return nil
}

func (n *Node) raftConfig() *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(n.opts.Address)
	conf.HeartbeatTimeout, conf.ElectionTimeout = n.opts.Timeout, n.opts.Timeout
	conf.LeaderLeaseTimeout = n.opts.Timeout - time.Millisecond // a little less, see triggerElection
	conf.MaxAppendEntries = 16                                  // an entry has up to a megabyte
	conf.SnapshotThreshold = 1 << 62                            // see compactLog
	conf.TrailingLogs = 0                                       // a snapshot from the leader replaces all earlier entries; see lastOfSnapshot
	conf.NoSnapshotRestoreOnStart = true                        // the replica is persistent
	conf.NotifyCh, conf.Logger = n.leads, newRaftLog(n.opts.Logger)
	conf.NoLegacyTelemetry = true
	return conf
}

// fail records why this node can no longer take part.
func (n *Node) fail(err error) {
	select {
	case n.failures <- err:
	default: // a consequence of an earlier failure
	}
}

// run handles leadership changes until the Node is closed or has failed.
func (n *Node) run() {
	defer close(n.ended)
	seen := make(chan raft.Observation, 8)
	watcher := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	n.raft.RegisterObserver(watcher)
	defer n.raft.DeregisterObserver(watcher)
	diskTicker := time.NewTicker(n.pollInterval())
	defer diskTicker.Stop()
	for {
		select {
		case <-diskTicker.C:
			n.checkDisk()
		case leads := <-n.leads:
			n.trans.silent.Store(false)
			if leads {
				n.beginTerm()
			} else {
				n.endTerm("quorum lost, or another node became the leader")
			}
		case <-seen:
			n.update(func() {})
		case err := <-n.failures:
			n.opts.Logger.Error("node failed, leaving the cluster", "machine", n.opts.Address, "err", err)
			n.update(func() { n.err = err })
			n.endTerm(err.Error())
			n.shutdown()
			return
		case <-n.stop:
			n.endTerm("the broker is shutting down")
			return
		}
	}
}

// update runs change under n.mu and wakes the goroutines waiting on n.changed.
func (n *Node) update(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
	close(n.changed)
	n.changed = make(chan struct{})
}

// beginTerm starts a term, which becomes ready once all earlier writes are applied to the replica.
func (n *Node) beginTerm() {
	if n.grant.isBlank() { // see checkRollback
		n.fail(errBlankLeader)
		return
	}
	t := newTerm(n, n.raft.CurrentTerm())
	n.update(func() { n.leading = t })
	select {
	case n.wake <- struct{}{}: // request lease grants at once, since clients are waiting
	default:
	}
	n.wg.Go(func() {
		for n.prepareTerm(t) != nil { // Raft rejects the barrier until a failed leadership transfer has ended
			select {
			case <-t.done:
				return
			case <-n.stop:
				return
			case <-time.After(fastPollInterval):
			}
		}
		n.opts.Logger.Info("this node is the cluster leader", "term", t.number)
		n.update(func() {
			if n.leading == t {
				n.term = t
			}
		})
	})
}

// endTerm ends the term, if there is one.
func (n *Node) endTerm(reason string) {
	n.update(func() {
		if n.leading == nil {
			return
		}
		n.leading.end(reason)
		if n.term != nil {
			n.opts.Logger.Warn("this node is no longer the cluster leader", "term", n.leading.number, "reason", reason)
		}
		n.leading, n.term = nil, nil
	})
}

// Lead waits until this node is the leader, and returns its term. It returns an error if the node has failed
// or is closed, or ctx ends.
func (n *Node) Lead(ctx context.Context) (*Term, error) {
	for {
		n.mu.Lock()
		term, err, changed := n.term, n.err, n.changed
		n.mu.Unlock()
		if err != nil {
			return nil, err
		}
		if term != nil && term.Err() == nil { // a failed write ends the term before Raft reports the change
			return term, nil
		}
		select {
		case <-changed:
		case <-n.stop:
			return nil, kv.ErrClosed
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// leaderClaim is a peer's statement, in a report, that it is the leader.
type leaderClaim struct {
	node string
	term uint64
	at   time.Time // when it was last repeated
}

// Leader returns the address of the leader, empty if none is known, and a channel
// that is closed when that may have changed.
func (n *Node) Leader() (address string, changed <-chan struct{}) {
	n.mu.Lock()
	changed = n.changed
	leads, last := n.leading != nil, n.claim
	n.mu.Unlock()
	_, id := n.raft.LeaderWithID()
	if last.term > n.raft.CurrentTerm() { // Raft cannot persist the new term while the disk hangs
		return last.node, changed
	}
	if string(id) == n.opts.Address && !leads {
		return "", changed
	}
	return string(id), changed
}

// Clients returns the listener for clients that other nodes have accepted.
func (n *Node) Clients() net.Listener { return n.port.clients }

// DialLeader connects to the leader on behalf of a client accepted here. It also returns that node's address,
// since the leader may change at any time.
func (n *Node) DialLeader(ctx context.Context) (node string, conn net.Conn, err error) {
	node, _ = n.Leader()
	if node == "" {
		return "", nil, n.withoutLeader()
	}
	conn, err = n.mux.open(ctx, node)
	return node, conn, err
}

// withoutLeader returns the error for a cluster without a leader. If certificate problems prevent a quorum,
// it returns the first of them.
func (n *Node) withoutLeader() error {
	all, healthy := n.allPeers(), 1
	var refused error
	for _, o := range all {
		if err := n.certificateProblem(o); err != nil {
			refused = cmp.Or(refused, fmt.Errorf("%s: %w", o.address, err))
		} else if _, answers := o.lastReport(); answers {
			healthy++
		}
	}
	if refused != nil && healthy <= (len(all)+1)/2 {
		return refused
	}
	return errNoLeader
}

var errNoLeader = errors.New("the cluster has no leader; a majority of the nodes must be running and able to reach each other")

// TransferLeadership ends this node's term and transfers leadership to an up-to-date node. Close the broker first,
// because the store becomes unusable when the term ends.
func (n *Node) TransferLeadership() error { return n.TransferLeadershipTo("") }

// TransferLeadershipTo is like TransferLeadership, but transfers to a node that Successor has returned. "" selects any suitable
// node.
func (n *Node) TransferLeadershipTo(node string) error {
	n.mu.Lock()
	leads := n.leading != nil
	n.mu.Unlock()
	if !leads {
		return nil
	}
	if node == "" {
		node, _ = n.Successor("") // Raft might choose one that cannot serve
	}
	n.endTerm("leadership transferred")
	transfer := n.raft.LeadershipTransfer
	if node != "" {
		transfer = func() raft.Future {
			return n.raft.LeadershipTransferToServer(raft.ServerID(node), raft.ServerAddress(node))
		}
	}
	if err := n.await(context.Background(), transfer()); err != nil {
		if !errors.Is(err, kv.ErrClosed) && n.raft.State() == raft.Leader {
			n.beginTerm()
			if n.raft.State() != raft.Leader { // the loss of leadership may have been handled before beginTerm
				n.endTerm("another node is the leader")
			}
		}
		return fmt.Errorf("transfer leadership: %w", err)
	}
	return nil
}

// Close stops the local node. The others continue if they have a quorum.
func (n *Node) Close() error {
	var err error
	n.once.Do(func() {
		close(n.stop)
		n.port.close()
		err = n.shutdown().Error()
		n.wg.Wait()
		err = errors.Join(err, n.closeFiles())
	})
	return err
}
