package broker_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/faketime"
)

func wait(d time.Duration) { faketime.Wait(d) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// network carries a bridge's packets with a delay, and can fail at any of them.
type network struct {
	pumps sync.WaitGroup

	mu       sync.Mutex
	route    func(address string) (net.Conn, error)
	inspect  func(pk packets.Packet, outbound bool) (allowed bool) // may modify it; false closes the connection
	conns    []net.Conn
	down     bool
	byteTime time.Duration // limits the inbound bandwidth
	failIn   int           // the number of the packet at which it goes down; 0: none
	silently bool          // then packets vanish, and connections stay open
	epoch    int           // the connections of earlier epochs are dead
}

const latency = 5 * time.Millisecond

func (n *network) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

func (n *network) cut() { n.change(func() { n.silently = false; n.fail() }) }

func (n *network) repair() { n.failAt(0, false) }

func (n *network) failAt(packet int, silently bool) {
	n.change(func() { n.down, n.failIn, n.silently = false, packet, silently })
}

func (n *network) fail() {
	if n.down, n.failIn, n.epoch = true, 0, n.epoch+1; !n.silently {
		for _, c := range n.conns {
			c.Close()
		}
		n.conns = nil
	}
}

func (n *network) dial(_ context.Context, address string, _ net.IP, _ *tls.Config) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.down {
		return nil, errors.New("the network is down")
	}
	far, err := n.route(address)
	if err != nil {
		return nil, err
	}
	ours, near := net.Pipe()
	n.conns = append(n.conns, near, far)
	epoch := n.epoch
	n.pumps.Go(func() {
		up := packets.NewReader(near, 0)
		if first, err := up.ReadPacket(); err == nil {
			version := first.(*packets.Connect).Version
			n.pumps.Go(func() { n.pump(packets.NewReader(far, 0), near, nil, version, epoch) })
			n.pump(up, far, first, version, epoch)
		}
	})
	return ours, nil
}

// pump forwards one direction. Only the outbound one has a first packet.
func (n *network) pump(from *packets.Reader, to net.Conn, pk packets.Packet, version packets.Version, epoch int) {
	type transit struct {
		data []byte
		due  time.Time
	}
	flying, outbound := make(chan transit, 1000), pk != nil
	defer close(flying)
	n.pumps.Go(func() {
		for p := range flying {
			if wait(time.Until(p.due)); n.passes(epoch) {
				_, _ = to.Write(p.data)
			}
		}
		if n.passes(epoch) {
			to.Close()
		}
	})
	from.SetVersion(version)
	aliases := map[uint16]string{}
	for err := error(nil); err == nil; pk, err = from.ReadPacket() {
		if pk == nil {
			continue
		}
		if p, ok := pk.(*packets.Publish); ok && p.Properties.TopicAlias != 0 { // inspect needs the topic
			p.Topic = cmp.Or(p.Topic, aliases[p.Properties.TopicAlias])
			aliases[p.Properties.TopicAlias] = p.Topic
		}
		var allowed bool
		var byteTime time.Duration
		if n.change(func() { allowed, byteTime = n.inspect == nil || n.inspect(pk, outbound), n.byteTime }); !allowed {
			return
		}
		data, _ := pk.Append(nil, version)
		if byteTime > 0 && !outbound {
			wait(time.Duration(len(data)) * byteTime)
		}
		flying <- transit{data, time.Now().Add(latency)}
	}
}

func (n *network) passes(epoch int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.epoch == epoch {
		if n.failIn--; n.failIn == 0 {
			n.fail()
		}
	}
	return n.epoch == epoch
}

// crashingDisk ignores writes after a crash.
type crashingDisk struct {
	kv.KV
	crashed atomic.Bool
}

func (d *crashingDisk) Apply(b *kv.Batch, durable bool) error {
	if d.crashed.Load() {
		return nil
	}
	return d.KV.Apply(b, durable)
}

// node is a broker with a store, which records what is published on it.
type node struct {
	t      *testing.T
	disk   *crashingDisk
	server atomic.Pointer[mqtttest.Server]
	hooks  func() []any // returns further hooks for each start; may be nil

	mu        sync.Mutex
	published map[string][]string
}

func newNode(t *testing.T) *node {
	return &node{t: t, disk: &crashingDisk{KV: memory.New()}, published: map[string][]string{}}
}

func newCloud(t *testing.T) *node {
	n := newNode(t)
	n.start()
	return n
}

var _ mqtt.OnPublished = (*node)(nil)

func (n *node) OnPublished(_ *mqtt.Client, pk *packets.Publish) {
	n.mu.Lock()
	defer n.mu.Unlock()
	pk = pk.Clone()
	n.published[pk.Topic] = append(n.published[pk.Topic], string(pk.Payload))
}

func (n *node) start(hooks ...any) {
	if n.hooks != nil {
		hooks = append(hooks, n.hooks()...)
	}
	n.disk = &crashingDisk{KV: n.disk.KV}
	n.server.Store(mqtttest.NewServerWith(n.t, bridgetest.Disk{KV: n.disk}.Options(n.t), append(hooks, n)...))
}

func (n *node) stop(crash bool) {
	n.disk.crashed.Store(crash)
	must(n.t, n.server.Swap(nil).Close())
}

func (n *node) wipe() {
	n.stop(false)
	n.disk.KV = memory.New()
	n.start()
}

func (n *node) dial(string) (net.Conn, error) {
	if s := n.server.Load(); s != nil {
		return s.Conn(n.t), nil
	}
	return nil, errors.New("the broker is down")
}

func (n *node) write(topic, value string, qos byte) {
	must(n.t, n.server.Load().Publish(topic, []byte(value), true, qos))
}

func (n *node) send(topic, payload string, qos byte) {
	must(n.t, n.server.Load().Publish(topic, []byte(payload), false, qos))
}

func (n *node) value(topic string) string {
	if m, ok := n.server.Load().RetainedMessage(topic); ok {
		return string(m.Payload)
	}
	return ""
}

func (n *node) history(topic string) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.published[topic])
}

func (n *node) expect(topic string, want ...string) {
	n.t.Helper()
	if got := n.history(topic); !slices.Equal(got, want) {
		n.t.Errorf("%s had %q, want %q", topic, got, want)
	}
}

// site is a broker that bridges in/#, out/# and both/#, unless its options have topics.
type site struct {
	*node
	network
	options broker.Options
	queue   mqtt.CollectorOptions
	hops    int
	bridge  *bridge.Bridge

	newStore bool          // see newStoreTarget
	lost     *atomic.Int64 // nil unless the site was replaced
}

// newSite starts a site whose network is down.
func newSite(t *testing.T, route func(string) (net.Conn, error), o broker.Options) *site {
	s := &site{node: newNode(t), route: route, down: true}
	o.ClientID, o.DialQUIC, o.NoState = cmp.Or(o.ClientID, "site"), s.network.dial, true
	o.KeepAlive, o.Timeout, o.RestartBase, o.RestartCap = 10*time.Second, 10*time.Second, 200*time.Millisecond, cmp.Or(o.RestartCap, 200*time.Millisecond)
	if o.URLs == nil {
		o.URLs = []string{"quic://first.invalid:1"} // this scheme has a dial function
	}
	if o.Topics == nil {
		o.Topics = []broker.Topic{{Pattern: "in/#", Direction: broker.In, QoS: 2}, {Pattern: "out/#", QoS: 2}, {Pattern: "both/#", Direction: broker.Both, QoS: 2}}
	}
	s.options = o
	s.boot()
	t.Cleanup(func() {
		s.cut()
		s.pumps.Wait()
	})
	return s
}

func (s *site) bridgeOptions() bridge.Options {
	target, err := broker.New(s.options)
	must(s.t, err)
	o := bridge.Options{Name: "b", Filters: target.Filters(), Target: target, Queue: s.queue, Hops: s.hops, Window: s.options.Inflight}
	if s.lost != nil {
		o.Target = newStoreTarget{target, s.newStore, s.lost}
	}
	return o
}

func (s *site) boot() {
	var err error
	s.bridge, err = bridge.New(s.bridgeOptions())
	must(s.t, err)
	s.start(s.bridge)
}

func (s *site) reload() { must(s.t, s.bridge.Change(s.bridgeOptions())) }

// restart is also what a failover is to a bridge: another process continues with the same store.
func (s *site) restart(crash bool) {
	s.outage()
	s.stop(crash)
	s.boot()
}

func (s *site) outage() {
	s.cut()
	wait(300 * time.Millisecond)
}

// settle repairs the network, and allows for a silent connection to time out.
func (s *site) settle() {
	s.repair()
	wait(40 * time.Second)
}
