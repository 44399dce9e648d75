package delivery

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// Every delivery is completed, under way or dropped for a reason, whatever
// clients do: they come, take over, break and acknowledge late or by a refusal;
// queues are full, messages and sessions expire, rules change, the store fails.
func TestDeliveriesAreConserved(t *testing.T) {
	t.Parallel()
	var sum deliverySum
	t.Run("histories", func(t *testing.T) {
		for _, seed := range need.Seeds(t, 4, 4, 200) {
			for _, mode := range []string{"memory", "store", "restarts", "failing store", "hooks"} {
				t.Run(fmt.Sprint(mode, " ", seed), func(t *testing.T) {
					t.Parallel()
					synctest.Test(t, func(t *testing.T) { newTurmoil(t, seed, mode, &sum).run() })
				})
			}
		}
	})
	if !need.FewSeeds() {
		sum.check(t)
	}
}

// deliverySum sees that the histories reach everything the equation has.
type deliverySum struct {
	mu    sync.Mutex
	total map[string]int64
}

func (x *deliverySum) add(d *mqtt.Deliveries) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.total == nil {
		x.total = make(map[string]int64)
	}
	for name, n := range map[string]int64{
		"matched": d.Matched, "restored": d.Restored, "completed": d.Completed, "expired": d.Expired, "resent": d.Resent,
	} {
		x.total[name] += n
	}
	for reason, n := range d.Dropped {
		x.total["dropped "+reason] += n
	}
}

func (x *deliverySum) check(t *testing.T) {
	t.Helper()
	for _, name := range []string{
		"matched", "restored", "completed", "expired", "resent", "dropped queue_full", "dropped too_large",
		"dropped session_ended", "dropped refused", "dropped no_member", "dropped not_authorized", "dropped not_stored",
		"dropped not_connected",
	} {
		if x.total[name] == 0 {
			t.Errorf("no history comes to %q: %v", name, x.total)
		}
	}
}

// turmoil is one random history.
type turmoil struct {
	t        *testing.T
	random   *rand.Rand
	mode     string
	disk     *testkit.Disk
	gatherer *testkit.Gatherer // nil if there is none
	rules    *testkit.ChangingRules
	server   *mqtttest.Server
	clients  []*turmoilClient
	sum      *deliverySum
	steps    []string
}

func newTurmoil(t *testing.T, seed uint64, mode string, sum *deliverySum) *turmoil {
	x := &turmoil{t: t, random: rand.New(rand.NewPCG(seed, 7)), mode: mode, disk: testkit.NewDisk(), rules: new(testkit.ChangingRules), sum: sum}
	x.start()
	for i := range 6 {
		v := []packets.Version{packets.V311, packets.V5, packets.V5}[i%3]
		x.clients = append(x.clients, &turmoilClient{x: x, id: fmt.Sprint("c", i), version: v})
	}
	return x
}

// start starts a server, on the disk that an earlier one left.
func (x *turmoil) start() {
	policies := []mqtt.QueuePolicy{mqtt.DropNewest, mqtt.DropOldest, mqtt.DisconnectSlow, mqtt.RejectPublish}
	o := &mqtt.Options{SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{
		MaximumQueueMessages: 5, MaximumDurableQueueMessages: 8, MaximumInflight: 6,
		QueuePolicy: policies[x.random.IntN(len(policies))], QueueQoS0Messages: x.random.IntN(2) == 0,
	}}
	hooks := []any{x.rules}
	if x.mode == "hooks" {
		hooks = append(hooks, new(everyPacket))
	}
	if x.gatherer = nil; x.random.IntN(2) == 0 {
		x.gatherer = &testkit.Gatherer{Options: mqtt.CollectorOptions{
			MaximumMessages: 8, QueuePolicy: []mqtt.QueuePolicy{mqtt.DropNewest, mqtt.DropOldest, mqtt.RejectPublish}[x.random.IntN(3)],
			TransientQoS0: x.random.IntN(2) == 0,
		}}
		hooks = append(hooks, x.gatherer)
	}
	if x.mode == "memory" || x.mode == "hooks" {
		x.server = mqtttest.NewServerWith(x.t, o, hooks...)
		return
	}
	x.server = x.disk.NewServer(x.t, o, hooks...)
}

func (x *turmoil) run() {
	for range 150 {
		x.step()
		synctest.Wait()
		x.hear()
		if x.check(); x.t.Failed() {
			break
		}
	}
	x.finish()
}

func (x *turmoil) finish() {
	x.disk.Fail(nil)
	for _, c := range x.clients {
		c.leave(false)
	}
	testkit.Advance(time.Hour + time.Minute) // all sessions expire
	synctest.Wait()
	x.check()
	x.sum.add(&x.server.Stats().Deliveries)
}

func (x *turmoil) check() {
	d := x.server.Stats().Deliveries
	if n := d.Unaccounted(); n != 0 || d.Inflight < 0 || d.Queued < 0 {
		x.t.Fatalf("%d deliveries are unaccounted for: %+v\nafter %s", n, d, strings.Join(x.steps, ", "))
	}
	if problem := lossesWithoutOwner(x.server.Server); problem != "" {
		x.t.Fatalf("%s\nafter %s", problem, strings.Join(x.steps, ", "))
	}
}

// lossesWithoutOwner says how what sessions lost, and what nobody's session lost, differs from
// what the server lost. The server must be idle.
func lossesWithoutOwner(s *mqtt.Server) string {
	st := s.Stats()
	sum := st.LostByDeletedClients
	page, err := s.Sessions(mqtt.SessionQuery{Limit: 1000})
	for _, info := range page.Sessions {
		sum += info.Dropped
	}
	if err != nil || page.Next != "" || sum != st.MessagesDropped {
		return fmt.Sprintf("%d messages are lost, %d of them have an owner (%v)", st.MessagesDropped, sum, err)
	}
	return ""
}

// hear lets clients answer what came.
func (x *turmoil) hear() {
	for busy := true; busy; {
		busy = false
		for _, c := range x.clients {
			for _, pk := range c.line.Take() {
				c.answer(pk)
				busy = true
			}
		}
		synctest.Wait()
	}
}

func (x *turmoil) step() { x.act(x.clients[x.random.IntN(len(x.clients))], x.random.IntN(100)) }

// act has a client do one of a hundred things.
func (x *turmoil) act(c *turmoilClient, n int) {
	name := "connect"
	switch {
	case n < 6:
		name = "advance"
		testkit.Advance(time.Duration(x.random.IntN(30)) * time.Second)
	case n < 8:
		name = "rules"
		x.rules.Denied.Store(!x.rules.Denied.Load())
		x.rules.Away.Store(x.rules.Denied.Load() && x.random.IntN(2) == 0)
		x.server.RecheckAccess()
	case n < 10:
		name = "delete"
		s := x.server
		go func() { _ = s.DeleteSession(c.id) }() //arch:ok ends when the store takes it; there may be none
	case n < 12 && x.mode == "failing store":
		name = "store"
		x.disk.Fail([]error{nil, errors.New("no more"), kv.ErrNoSpace}[x.random.IntN(3)])
	case n < 13 && x.mode == "restarts":
		name = "restart"
		x.restart()
	case c.line == nil:
		c.connect(x.random.IntN(4) == 0)
	case n < 35:
		name = "subscribe"
		c.subscribe()
	case n < 38:
		name = "unsubscribe"
		c.send(&packets.Unsubscribe{PacketID: c.packetID(), Filters: []string{turmoilFilters[x.random.IntN(len(turmoilFilters))]}})
	case n < 75:
		name = "publish"
		for range 1 + x.random.IntN(4) {
			c.publish()
		}
	case n < 85:
		name = "acknowledge"
		c.acknowledge()
	case n < 95:
		name = "leave"
		c.leave(n < 90)
	default:
		c.connect(x.random.IntN(4) == 0)
	}
	x.steps = append(x.steps, name+" "+c.id)
}

func (x *turmoil) restart() {
	x.sum.add(&x.server.Stats().Deliveries)
	for _, c := range x.clients {
		c.leave(false)
	}
	synctest.Wait()
	if err := x.server.Close(); err != nil {
		x.t.Fatal(err)
	}
	x.start()
}

// everyPacket takes the server off its short ways.
type everyPacket struct{}

func (everyPacket) OnPacketSent(*mqtt.Client, packets.Packet, []byte)                {}
func (everyPacket) OnPublishDropped(*mqtt.Client, *packets.Publish, mqtt.DropReason) {}
func (everyPacket) OnPacketRead(_ *mqtt.Client, pk packets.Packet) (packets.Packet, error) {
	return pk, nil
}

var turmoilFilters = []string{"a/1", "a/+", "b/#", "#", "$share/g/a/#", "$share/g/b/#", "$share/h/b/#"}

// turmoilClient is a client that does not always do its duty.
type turmoilClient struct {
	x       *turmoil
	id      string
	version packets.Version
	line    *testkit.RawClient
	nextID  uint16
	held    []packets.Packet
}

func (c *turmoilClient) packetID() uint16 {
	c.nextID++
	return c.nextID
}

func (c *turmoilClient) send(pk packets.Packet) {
	b, err := pk.Append(nil, c.version)
	if err != nil {
		c.x.t.Fatal(err)
	}
	if _, err := c.line.Conn.Write(b); err != nil && !errors.Is(err, net.ErrClosed) {
		return // the server has ended the connection
	}
}

func (c *turmoilClient) connect(clean bool) {
	r := c.x.random
	pk := &packets.Connect{Version: c.version, ClientID: c.id, CleanStart: clean}
	if c.version == packets.V5 {
		pk.Properties.SessionExpiryInterval = []uint32{0, 20, 3600}[r.IntN(3)]
		pk.Properties.ReceiveMaximum = []uint16{0, 1, 3}[r.IntN(3)]
		pk.Properties.MaximumPacketSize = []uint32{0, 100}[r.IntN(2)]
	}
	c.held = nil
	c.line = &testkit.RawClient{Conn: c.x.server.Conn(c.x.t)}
	go c.line.Read(c.version)
	c.send(pk)
}

func (c *turmoilClient) leave(politely bool) {
	if c.line == nil {
		return
	}
	if politely {
		c.send(&packets.Disconnect{})
		synctest.Wait()
	}
	_ = c.line.Conn.Close() // the server may have closed it first
	c.line = nil
}

func (c *turmoilClient) subscribe() {
	r := c.x.random
	sub := packets.Subscription{Filter: turmoilFilters[r.IntN(len(turmoilFilters))], QoS: byte(r.IntN(3))}
	sub.NoLocal = c.version == packets.V5 && r.IntN(4) == 0 && !strings.HasPrefix(sub.Filter, "$share")
	c.send(&packets.Subscribe{PacketID: c.packetID(), Subscriptions: []packets.Subscription{sub}})
}

func (c *turmoilClient) publish() {
	r := c.x.random
	p := &packets.Publish{
		Topic: []string{"a/1", "a/2", "b/1", "b/2"}[r.IntN(4)], QoS: byte(r.IntN(3)), Retain: r.IntN(8) == 0,
		Payload: make([]byte, []int{1, 10, 200}[r.IntN(3)]),
	}
	if c.version == packets.V5 && r.IntN(3) == 0 {
		p.Properties.MessageExpiryInterval = uint32(1 + r.IntN(20))
	}
	if p.QoS > 0 {
		p.PacketID = c.packetID()
	}
	c.send(p)
}

func (c *turmoilClient) acknowledge() {
	for _, pk := range c.held {
		c.send(pk)
	}
	c.held = nil
}

// answer acknowledges, refuses, or holds the answer back.
func (c *turmoilClient) answer(pk packets.Packet) {
	r := c.x.random
	code := packets.CodeSuccess
	if c.version == packets.V5 && r.IntN(8) == 0 {
		code = packets.ErrQuotaExceeded
	}
	var reply packets.Packet
	switch pk := pk.(type) {
	case *packets.Publish:
		switch pk.QoS {
		case 0:
			return
		case 1:
			reply = &packets.Puback{PacketID: pk.PacketID, Code: code}
		case 2:
			reply = &packets.Pubrec{PacketID: pk.PacketID, Code: code}
		}
	case *packets.Pubrel:
		reply = &packets.Pubcomp{PacketID: pk.PacketID}
	case *packets.Pubrec:
		reply = &packets.Pubrel{PacketID: pk.PacketID}
	default:
		return
	}
	if r.IntN(3) == 0 {
		c.held = append(c.held, reply)
		return
	}
	c.send(reply)
}
