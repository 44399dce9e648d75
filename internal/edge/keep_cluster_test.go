package edge_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/internal/edge"
	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/test/edgetest"
	"github.com/linnetmq/linnet/test/faketime"
)

// holdTime is how long the nodes of these tests hold a connection without a leader.
const holdTime = 15 * time.Second

// cluster is a replicated store, one leader at a time, and nodes that keep their clients. It needs fake time.
type cluster struct {
	t     *testing.T
	data  *memory.Store
	nodes []*node
	wg    sync.WaitGroup
	turn  atomic.Int64
	space atomic.Int32

	leased atomic.Bool // a leader that does not answer yet holds a lease

	// These apply to the next leader.
	options   mqtt.Options
	hooks     []any
	mode      resume.Mode
	group     bool // declares the consumer group of package steady
	lineage   string
	unwritten bool          // see DownlinkOptions.StaleRecords
	latency   time.Duration // of a commit, and of each frame

	withoutKeeper bool // the nodes do not follow their clients' packets

	onFrame atomic.Pointer[func()] // called after each frame that has crossed a link
	leader  *term
}

// The values of cluster.space.
const (
	plenty    = iota
	full      // records can still be replaced and deleted
	exhausted // nothing can be written
)

// term is the time of one leader.
type term struct {
	*mqtttest.Server
	kv.KV
	space   *atomic.Int32
	latency time.Duration
	mode    resume.Mode
	lineage string
	links   []*edge.Downlink
	conns   []net.Conn
	silent  atomic.Bool // its frames are lost
	stalled atomic.Bool // its commits reach no quorum

	mu     sync.Mutex
	fenced bool
}

// node holds clients' connections.
type node struct {
	*edge.Keeper
	isolated atomic.Bool
	deaf     atomic.Bool // the frames for it are lost

	mu      sync.Mutex
	link    *edge.Uplink
	changed chan struct{}
}

func newCluster(t *testing.T, mode resume.Mode, hooks ...any) *cluster {
	c := &cluster{t: t, data: memory.New(), mode: mode, hooks: hooks, options: mqtt.Options{SysTopicResendInterval: -1, WillRestartDelay: willDelay}}
	ctx, cancel := context.WithCancel(context.Background())
	for range 2 {
		n := &node{changed: make(chan struct{})}
		n.Keeper = edge.NewKeeper(edge.KeeperOptions{
			Link: n.await, Timeout: holdTime, Isolated: n.isolated.Load, Leased: c.leased.Load,
			MemoryBudget: 8 << 20, Log: func() *slog.Logger { return slog.New(slog.DiscardHandler) },
		})
		c.nodes = append(c.nodes, n)
		c.wg.Go(func() { n.Run(ctx) })
	}
	t.Cleanup(func() {
		cancel()
		c.leader.crash()
		c.wg.Wait()
		for _, n := range c.nodes {
			if copied := n.Stats().Copied; copied != 0 {
				t.Errorf("a node without clients has copies of %d bytes", copied)
			}
		}
	})
	return c
}

// elect starts a leader, and links the given nodes to it, or all.
func (c *cluster) elect(nodes ...*node) *term {
	l := &term{KV: c.data, space: &c.space, latency: c.latency, mode: c.mode, lineage: c.lineage}
	store, err := storage.New(func() (kv.KV, error) { return termStore{l}, nil }, storage.Options{})
	if err != nil {
		c.t.Fatal(err)
	}
	o := c.options
	o.Store, o.Lease = store, l.leads
	l.Server, c.leader = mqtttest.NewServerWith(c.t, &o, c.hooks...), l
	if l.Via(c.dial); c.group {
		if _, err := l.AddConsumerGroup("workers", mqtt.ConsumerGroupOptions{Filter: "f/data/#"}); err != nil {
			c.t.Fatal(err)
		}
	}
	if nodes == nil {
		nodes = c.nodes
	}
	for _, n := range nodes {
		c.link(n)
	}
	return l
}

// link connects a node to the leader.
func (c *cluster) link(n *node) {
	l := c.leader
	atNode, near := edgetest.Pipe(c.t)
	far, atLeader := edgetest.Pipe(c.t)
	c.wg.Go(func() { c.carryFrames(l, near, far, new(atomic.Bool)) })
	c.wg.Go(func() { c.carryFrames(l, far, near, &n.deaf) })
	timing := edge.Timing{Heartbeat: edge.DefaultTiming.Heartbeat, Timeout: edge.DefaultTiming.Timeout}
	down := edge.NewDownlink(atLeader, edge.DownlinkOptions{
		Timing: timing, Accept: l.EstablishConnection, Stopping: l.Stopping(), Lineage: l.lineage, KeepMode: func(string) resume.Mode { return l.mode },
		StaleRecords: c.unwritten,
	})
	o := edge.UplinkOptions{Timing: timing}
	if !c.withoutKeeper {
		o.Keeper = n.Keeper
	}
	up := edge.NewUplink(atNode, o)
	l.links, l.conns = append(l.links, down), append(l.conns, near, far)
	c.wg.Go(func() { <-up.Done(); up.Close() })
	c.wg.Go(func() { _ = l.awaitStop(); down.Close() })
	n.use(up)
}

func (n *node) use(link *edge.Uplink) {
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.changed)
	n.link, n.changed = link, make(chan struct{})
}

func (l *term) awaitStop() error {
	<-l.Stopping()
	return l.Shutdown(context.Background())
}

// carryFrames is one direction of a link's network.
func (c *cluster) carryFrames(l *term, from, to net.Conn, lost *atomic.Bool) {
	type timed struct {
		frame []byte
		due   time.Time
	}
	inTransit := make(chan timed, 1<<12) // more than the tests send within the latency
	c.wg.Go(func() {
		defer close(inTransit)
		for header := make([]byte, 8); ; {
			if _, err := io.ReadFull(from, header); err != nil {
				return
			}
			frame := append(header[:8:8], make([]byte, binary.BigEndian.Uint32(header[4:])&0xffffff)...)
			if _, err := io.ReadFull(from, frame[8:]); err != nil {
				return
			}
			inTransit <- timed{append([]byte(nil), frame...), time.Now().Add(l.latency)}
		}
	})
	for next := range inTransit {
		if faketime.Wait(time.Until(next.due)); l.silent.Load() || lost.Load() {
			continue
		}
		if _, err := to.Write(next.frame); err == nil && c.onFrame.Load() != nil {
			(*c.onFrame.Load())()
		}
	}
	if !l.silent.Load() {
		to.Close()
	}
}

func (n *node) await(ctx context.Context) (*edge.Uplink, error) {
	for {
		n.mu.Lock()
		link, changed := n.link, n.changed
		n.mu.Unlock()
		select {
		case <-link.Done():
		default:
			return link, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// dial connects to the nodes in turn.
func (c *cluster) dial() (net.Conn, error) { return c.dialNode(c.nodes[c.turn.Add(1)%2]) }

func (c *cluster) dialNode(n *node) (net.Conn, error) {
	client, accepted := edgetest.Pipe(c.t)
	ctx, cancel := context.WithTimeout(context.Background(), holdTime)
	defer cancel()
	link, err := n.await(ctx)
	if err == nil {
		err = link.Carry(ctx, "memory", accepted)
	}
	if err != nil {
		return nil, errors.Join(err, client.Close(), accepted.Close())
	}
	return client, nil
}

// results adds up the nodes' statistics.
func (c *cluster) results() (kept uint64, closed map[resume.Reason]uint64) {
	closed = map[resume.Reason]uint64{}
	for _, n := range c.nodes {
		stats := n.Stats()
		kept += stats.Kept
		for reason, count := range stats.Closed {
			closed[reason] += count
		}
	}
	return kept, closed
}

func (l *term) leads() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.fenced
}

// fence ends the term. The leader finds out when it next uses the store or its lease.
func (l *term) fence() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fenced = true
}

// hang makes the leader silent, so that its links time out.
func (l *term) hang() {
	l.silent.Store(true)
	l.fence()
}

// crash also closes its links.
func (l *term) crash() {
	l.hang()
	for _, conn := range l.conns {
		conn.Close()
	}
}

// termStore is the store as one leader sees it. A commit takes effect halfway through its latency.
type termStore struct{ *term }

func (s termStore) Apply(b *kv.Batch, durable bool) error {
	if space := s.space.Load(); s.leads() && (space == exhausted || space == full && b.Grows()) {
		return kv.ErrNoSpace
	}
	for faketime.Wait(s.latency); s.stalled.Load() && s.leads(); {
		<-time.After(10 * time.Millisecond)
	}
	s.mu.Lock()
	err := kv.ErrFenced
	if !s.fenced {
		err = s.KV.Apply(b, durable)
	}
	s.mu.Unlock()
	if faketime.Wait(s.latency); !s.leads() {
		return kv.ErrFenced
	}
	return err
}

func (termStore) Close() error { return nil }
