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

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
)

// Node is this machine's part of the cluster.
type Node struct {
	opts    Options
	port    *port
	dial    dialer
	opened  time.Time
	shared  shared        // for clients
	db      *pebble.Store // below log
	log     *logStore
	state   *state
	raft    *raft.Raft
	trans   *transport
	promise promise

	reconfiguring sync.Mutex // see reconfigure

	leads    chan bool  // from Raft: this machine begins or ceases to lead
	failures chan error // holds the first
	stop     chan struct{}
	wake     chan struct{} // capacity one: makes watch check now
	ended    chan struct{} // closed when this machine no longer takes part: Raft may answer nothing then
	once     sync.Once
	wg       sync.WaitGroup

	generation atomic.Pointer[generation]
	met        time.Time // since when there has been another generation; owned by watch
	service    service
	noted      time.Time                 // the servedNote of the previous process
	unfit      atomic.Pointer[string]    // see SetUnfit
	expiry     atomic.Pointer[time.Time] // see SetExpiry
	current    atomic.Int64              // Unix nanoseconds of the last currentNote
	served     atomic.Int64              // and of the last servedNote

	fillTo  atomic.Uint64 // a blank machine has everything when it has applied this entry
	changes atomic.Bool   // the leader is changing the membership
	hangs   atomic.Bool   // writes to this machine's disk do not return
	stuck   atomic.Bool   // it has no room even for removals

	settings atomic.Pointer[map[string]string] // see SetSettings
	shorter  shortening
	time     atomic.Pointer[reading]
	relieved time.Time // when another machine was last asked to lead by relieve; belongs to watch

	twoStores sync.Once // logs once that two machines each have a store

	mu      sync.Mutex
	leading *Term // as Raft sees it; nil while another machine leads
	claim   claim // the last one of another machine
	term    *Term // the same, once it has the store
	err     error // why this machine can no longer take part
	others  map[string]*other
	changed chan struct{} // closed, and replaced, when the above or the leader changes
}

// Notes about this machine in the log's store.
const (
	memberNote   = "member"   // it has what it has acknowledged
	foundingNote = "founding" // it has begun the cluster, and the other machines are not in it yet
)

// Open starts this machine's part. With empty directories everywhere the machines form a
// cluster; an empty one among others is filled by them. ctx bounds the opening alone.
func Open(ctx context.Context, o Options) (*Node, error) {
	o, err := o.fill()
	if err != nil {
		return nil, err
	}
	n := &Node{
		opts: o, opened: time.Now(), leads: make(chan bool, 8), failures: make(chan error, 1), stop: make(chan struct{}), wake: make(chan struct{}, 1), ended: make(chan struct{}),
		others: map[string]*other{}, changed: make(chan struct{}),
	}
	if err := n.openFiles(); err != nil {
		return nil, fmt.Errorf("open this machine's part of the cluster: %w", errors.Join(err, n.closeFiles()))
	}
	if err := n.log.parted(); err != nil {
		return nil, errors.Join(err, n.closeFiles())
	}
	if n.port, err = listen(ctx, o.Listen, o.Address, o.TLS, n.identify(o.TLS), o.Logger); err != nil {
		return nil, fmt.Errorf("listen for the other machines of the cluster: %w", errors.Join(err, n.closeFiles()))
	}
	n.dial = o.dial
	if n.dial == nil {
		n.dial = n.port.dial
	}
	n.shared.dial = n.dial
	if err := n.startRaft(); err != nil {
		n.port.close()
		return nil, fmt.Errorf("start this machine's part of the cluster: %w", errors.Join(err, n.closeFiles()))
	}
	if o.TLS == nil && len(o.Machines) > 1 {
		o.Logger.Warn("the machines of the cluster have no certificates: any program of this machine can read and change the store; this is for trying only")
	}
	n.wg.Go(n.run)
	n.wg.Go(n.answerAll)
	n.wg.Go(n.watch)
	n.wg.Go(n.lookForRoom)
	return n, nil
}

func (n *Node) openFiles() error {
	o := n.opts
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return err
	}
	var err error
	// Removals need a little room in the log, too. The leader keeps more free.
	n.db, err = pebble.Open(pebble.Options{Dir: filepath.Join(o.Dir, logDir), Reserve: max(o.Reserve/4, 1), Sequential: true, Logger: o.Logger, FS: o.fs})
	if err != nil {
		return err
	}
	if n.log, err = newLogStore(n.db, n.stop, n.fail); err != nil {
		return err
	}
	if err := recoverReplica(o.Dir); err != nil {
		return err
	}
	if err := n.log.undoFounding(); err != nil {
		return err
	}
	_, err = n.log.Get([]byte(memberNote))
	if err != nil && !errors.Is(err, errNoNote) {
		return err
	}
	n.promise.setBlank(err != nil)
	g, err := n.log.generation()
	if err != nil {
		return err
	}
	n.generation.Store(&g)
	if n.noted, err = n.log.readTime(servedNote); err != nil {
		return err
	}
	last, err := (&snapshots{log: n.log}).last()
	if err != nil {
		return err
	}
	if last != nil {
		n.shorter.index = last.Index
	}
	n.state, err = openState(o.Dir, pebble.Options{Reserve: o.Reserve, MaximumBytes: o.MaximumBytes, Logger: o.Logger, FS: o.fs}, n.fail)
	return err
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

// recentEntries stay in memory for the followers, which get each soon after it was stored.
const recentEntries = 4

func (n *Node) startRaft() (err error) {
	defer func() {
		if r := recover(); r != nil { // that is how it reports an unreadable log
			err = fmt.Errorf("%v", r)
		}
	}()
	recent, err := raft.NewLogCache(recentEntries, n.log)
	if err != nil {
		return err
	}
	n.trans = &transport{promise: &n.promise, name: n.opts.Address, rpcs: make(chan raft.RPC), stop: n.stop, free: n.promiseLasts(), answers: n.answers, room: n.mayStand, NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: streams{queue: n.port.queues[kindRaft], dial: n.dialMember}, MaxPool: maximumPool, Timeout: time.Minute, Logger: newRaftLog(n.opts.Logger),
		MaxRPCsInFlight: 1, // with more a follower that refuses entries may block their sender for ever (hashicorp/raft#612)
	})}
	r, err := raft.NewRaft(n.raftConfig(), n.state, recent, n.log, &snapshots{log: n.log, state: n.state}, n.trans)
	if err != nil {
		return errors.Join(err, n.trans.Close())
	}
	n.raft = r
	n.trans.raft.Store(r)
	n.log.running.Store(true)
	if n.promise.term = n.raft.CurrentTerm(); n.promise.term > 0 { // it may have voted in it, and given a promise
		n.promise.until = time.Now().Add(n.promiseLasts())
	}
	n.wg.Go(n.trans.filter)
	return nil
}

func (n *Node) raftConfig() *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(n.opts.Address)
	conf.HeartbeatTimeout, conf.ElectionTimeout = n.opts.Timeout, n.opts.Timeout
	conf.LeaderLeaseTimeout = n.opts.Timeout - time.Millisecond // a little less, see hasten
	conf.MaxAppendEntries = 16                                  // an entry has up to a megabyte
	conf.SnapshotThreshold = 1 << 62                            // see shorten
	conf.NoSnapshotRestoreOnStart = true                        // the replica is there
	conf.NotifyCh, conf.Logger = n.leads, newRaftLog(n.opts.Logger)
	conf.NoLegacyTelemetry = true
	return conf
}

// fail records why this machine can no longer take part.
func (n *Node) fail(err error) {
	select {
	case n.failures <- err:
	default: // a consequence of an earlier failure
	}
}

// run follows who leads until the Node is closed or has failed.
func (n *Node) run() {
	defer close(n.ended)
	seen := make(chan raft.Observation, 8)
	watcher := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	n.raft.RegisterObserver(watcher)
	defer n.raft.DeregisterObserver(watcher)
	look := time.NewTicker(n.pause())
	defer look.Stop()
	for {
		select {
		case <-look.C:
			n.lookAtDisk()
		case leads := <-n.leads:
			n.trans.silent.Store(false)
			if leads {
				n.begin()
			} else {
				n.cease("too few machines of the cluster answer this one, or another one leads")
			}
		case <-seen:
			n.set(func() {})
		case err := <-n.failures:
			n.opts.Logger.Error("this machine leaves the cluster", "machine", n.opts.Address, "err", err)
			n.set(func() { n.err = err })
			n.cease(err.Error())
			n.raft.Shutdown()
			return
		case <-n.stop:
			n.cease("the broker ends")
			return
		}
	}
}

// set changes what others wait for.
func (n *Node) set(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
	close(n.changed)
	n.changed = make(chan struct{})
}

// begin starts a term, which gets the store once all earlier writes are in the replica.
func (n *Node) begin() {
	t := newTerm(n, n.raft.CurrentTerm())
	n.set(func() { n.leading = t })
	select {
	case n.wake <- struct{}{}: // clients wait for the promises of the others
	default:
	}
	n.wg.Go(func() {
		for n.prepare(t) != nil { // Raft refuses it until a hand-over that has failed is over
			select {
			case <-t.over:
				return
			case <-n.stop:
				return
			case <-time.After(unsettledPause):
			}
		}
		n.opts.Logger.Info("this machine leads the cluster", "term", t.number)
		n.set(func() {
			if n.leading == t {
				n.term = t
			}
		})
	})
}

// cease ends the term, if there is one.
func (n *Node) cease(reason string) {
	n.set(func() {
		if n.leading == nil {
			return
		}
		n.leading.end(reason)
		if n.term != nil {
			n.opts.Logger.Warn("this machine leads the cluster no more", "term", n.leading.number, "reason", reason)
		}
		n.leading, n.term = nil, nil
	})
}

// Lead waits until this machine leads, and returns its term. An error says that it can no
// longer take part, or that ctx has ended.
func (n *Node) Lead(ctx context.Context) (*Term, error) {
	for {
		n.mu.Lock()
		term, err, changed := n.term, n.err, n.changed
		n.mu.Unlock()
		if err != nil || term != nil {
			return term, err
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

// claim is a machine's statement that it leads.
type claim struct {
	machine string
	term    uint64
	made    time.Time // last
}

// Leader returns the address of the machine that leads, empty if none is known, and a channel
// that is closed when that may have changed.
func (n *Node) Leader() (address string, changed <-chan struct{}) {
	n.mu.Lock()
	changed = n.changed
	leads, last := n.leading != nil, n.claim
	n.mu.Unlock()
	_, id := n.raft.LeaderWithID()
	if last.term > n.raft.CurrentTerm() { // which Raft cannot note while the disk hangs
		return last.machine, changed
	}
	if string(id) == n.opts.Address && !leads {
		return "", changed
	}
	return string(id), changed
}

// Clients returns the listener for clients that other machines have accepted.
func (n *Node) Clients() net.Listener { return n.port.queues[kindClient] }

// DialLeader connects to the machine that leads, for a client accepted here, and returns that
// machine's address: another one may lead by then.
func (n *Node) DialLeader(ctx context.Context) (machine string, conn net.Conn, err error) {
	machine, _ = n.Leader()
	if machine == "" {
		return "", nil, n.withoutLeader()
	}
	conn, err = n.shared.open(ctx, machine)
	return machine, conn, err
}

// withoutLeader returns why there is no leader: the first certificate at fault, if too few machines
// answer without those that have such a problem.
func (n *Node) withoutLeader() error {
	all, well := n.known(), 1
	var refused error
	for _, o := range all {
		if err := n.refusal(o); err != nil {
			refused = cmp.Or(refused, fmt.Errorf("%s: %w", o.address, err))
		} else if _, answers := o.last(); answers {
			well++
		}
	}
	if refused != nil && well <= (len(all)+1)/2 {
		return refused
	}
	return errNoLeader
}

var errNoLeader = errors.New("no machine leads the cluster now: more than half of them must run and reach each other")

// HandOver ends this machine's term, and passes leadership to a machine that is up to date.
// Close the broker first: a term that ends takes the store away.
func (n *Node) HandOver() error { return n.HandOverTo("") }

// HandOverTo is like HandOver, with a machine that Successor has returned; "" is any.
func (n *Node) HandOverTo(machine string) error {
	n.mu.Lock()
	leads := n.leading != nil
	n.mu.Unlock()
	if !leads {
		return nil
	}
	if machine == "" {
		machine, _ = n.Successor("") // Raft might choose one that cannot serve
	}
	n.cease("handed over")
	transfer := n.raft.LeadershipTransfer
	if machine != "" {
		transfer = func() raft.Future {
			return n.raft.LeadershipTransferToServer(raft.ServerID(machine), raft.ServerAddress(machine))
		}
	}
	if err := n.await(context.Background(), transfer()); err != nil {
		if !errors.Is(err, kv.ErrClosed) && n.raft.State() == raft.Leader {
			n.begin()
			if n.raft.State() != raft.Leader { // its end may have been noted before its beginning
				n.cease("another machine leads")
			}
		}
		return fmt.Errorf("hand the cluster over to another machine: %w", err)
	}
	return nil
}

// Close stops this machine's part. The others continue if there are enough of them.
func (n *Node) Close() error {
	var err error
	n.once.Do(func() {
		close(n.stop)
		n.port.close()
		err = n.raft.Shutdown().Error()
		n.wg.Wait()
		err = errors.Join(err, n.closeFiles())
	})
	return err
}
