package features

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// The promise of a bridge, rule, consumer group or history whose size nobody has limited:
//
//   - Every acknowledged QoS 1 message arrives, however it came in. No refused one does.
//   - It refuses nothing while it is small, and it does not grow far beyond its space.
//   - Neither a flood at QoS 0 nor one of a tenant makes it refuse the others, even if the space then shrinks.
func TestDeclaredQueueHistories(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 16, 16, 16) {
		kind := []string{"bridge", "rule", "group", "history"}[seed%4]
		t.Run(fmt.Sprint(kind, seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newDeclaredWorld(t, kind)
				rng := rand.New(rand.NewPCG(seed, 1))
				w.floods(rng)
				for range 120 {
					w.step(rng)
				}
				w.finish()
			})
		})
	}
}

const declaredSpace = 64 << 10

// smallDisk is a store with as much space left as a test says.
type smallDisk struct {
	*storage.Store
	left *atomic.Int64
}

func (d smallDisk) SpaceLeft() (int64, bool) { return d.left.Load(), true }

// declaredWorld is a server with tenants and one declared queue for the topics +/data.
type declaredWorld struct {
	t    *testing.T
	kind string
	disk bridgetest.Disk
	left atomic.Int64

	server  *mqtttest.Server
	bridge  *bridge.Bridge // of a bridge or a rule
	group   *mqtt.ConsumerGroup
	clients map[string]*mqtttest.Client

	down, picky atomic.Bool // the target does not answer; it refuses every third message
	mu          sync.Mutex
	arrived     map[int]bool

	last              int // the number of the last message
	accepted, refused []int
}

func newDeclaredWorld(t *testing.T, kind string) *declaredWorld {
	t.Helper()
	w := &declaredWorld{t: t, kind: kind, disk: bridgetest.NewDisk(), arrived: map[int]bool{}}
	w.left.Store(declaredSpace)
	w.down.Store(true)
	w.start()
	for _, name := range []string{"a", "b"} {
		_, err := w.server.Tenants().Create(t.Context(), name, mqtt.TenantSettings{}, false)
		w.must(err)
	}
	return w
}

func (w *declaredWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *declaredWorld) start() {
	store, err := storage.New(func() (kv.KV, error) { return w.disk, nil }, storage.Options{})
	w.must(err)
	o := &mqtt.Options{Store: smallDisk{store, &w.left}, Tenants: true, SysTopicResendInterval: -1}
	o.Capabilities.GuaranteedQueueBytes = declaredSpace / 2
	relay, err := rules.NewPublisher(rules.PublisherOptions{Rule: "relay", Topic: "op/data", QoS: 1})
	w.must(err)
	relayRule, err := rules.NewHook(rules.HookOptions{Name: "relay", Filters: []string{"op/relay"}, Target: relay})
	w.must(err)
	hooks, filters := []any{tenantByUsername{}, relayRule}, []string{"+/data"}
	switch w.kind {
	case "bridge":
		w.bridge, err = bridge.New(bridge.Options{Name: "q", Filters: filters, Target: bridge.Deliver(w.deliver), Window: 4})
		hooks = append(hooks, w.bridge)
	case "rule":
		var h *rules.Hook
		h, err = rules.NewHook(rules.HookOptions{Name: "q", Filters: filters, Target: bridge.Deliver(w.deliver)})
		w.bridge, hooks = h.Bridge, append(hooks, h)
	case "group":
		hooks = append(hooks, groupDeclarer{w})
	case "history":
		o.MessageHistories = []mqtt.MessageHistory{{Name: "q", Filters: filters, MaximumAge: 1000 * time.Hour}}
	}
	w.must(err)
	w.server, w.clients = mqtttest.NewServerWith(w.t, o, hooks...), map[string]*mqtttest.Client{}
	testkit.Advance(time.Second)
}

// groupDeclarer adds the consumer group before the server starts, so that it misses nothing.
type groupDeclarer struct{ w *declaredWorld }

func (d groupDeclarer) Attach(s *mqtt.Server) (err error) {
	d.w.group, err = s.AddConsumerGroup("q", mqtt.ConsumerGroupOptions{Filter: "+/data"})
	return err
}

// OnStopped makes it a hook.
func (groupDeclarer) OnStopped() {}

func numberOf(payload []byte) (n int) {
	_, _ = fmt.Sscan(string(payload), &n)
	return n
}

func (w *declaredWorld) deliver(ctx context.Context, m *bridge.Message) error {
	for w.down.Load() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second):
		}
	}
	switch n := numberOf(m.Payload); {
	case w.picky.Load() && n%6 == 0:
		return bridge.Malformed(errors.New("not JSON"))
	case w.picky.Load() && n%3 == 0:
		return bridge.Refuse(errors.New("bad request"))
	}
	w.arrive(m.Payload)
	return nil
}

func (w *declaredWorld) arrive(payload []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.arrived[numberOf(payload)] = true
}

// used returns the size of the queue and its dead letters.
func (w *declaredWorld) used() int64 {
	synctest.Wait()
	switch w.kind {
	case "group":
		return w.group.Info().Bytes
	case "history":
		return w.server.MessageHistories()[0].Bytes
	}
	st := w.bridge.Status()
	return st.WaitingBytes + st.RefusedBytes
}

func (w *declaredWorld) payload(size int) []byte {
	w.last++
	return fmt.Appendf(nil, "%d %s", w.last, strings.Repeat("x", size))
}

// publish sends a message as a client of a tenant, or of the operator for "", and reports whether it was not refused.
func (w *declaredWorld) publish(tenant, topic string, size int, qos byte) bool {
	c := w.clients[tenant]
	if c == nil {
		c = mqtttest.Dial(w.t, w.server, tenantConnect(tenant, "device"))
		w.clients[tenant] = c
	}
	pk := &packets.Publish{Topic: topic, Payload: w.payload(size), QoS: qos}
	if qos == 0 {
		c.Send(pk)
		c.Ping()
		return true
	}
	pk.PacketID = c.PacketID()
	c.Send(pk)
	code := mqtttest.Expect[*packets.Puback](c).Code
	if code.Failed() && code != packets.ErrQuotaExceeded {
		w.t.Fatalf("message %d was refused with %v", w.last, code)
	}
	return w.record(!code.Failed())
}

func (w *declaredWorld) publishAsSource(size int) {
	w.must(w.server.Notebook("source").Publish(w.server.NewClient(nil, "local", "source", true), func(b *mqtt.Batch) []mqtt.Note {
		w.record(b.Publish(&packets.Publish{Topic: "op/data", Payload: w.payload(size), QoS: 1}) == nil)
		return nil
	}))
}

func (w *declaredWorld) record(accepted bool) bool {
	if accepted {
		w.accepted = append(w.accepted, w.last)
	} else {
		w.refused = append(w.refused, w.last)
	}
	return accepted
}

// floods fills the queue at QoS 0, and then as one tenant. Others must still be served.
func (w *declaredWorld) floods(rng *rand.Rand) {
	size := 200 + rng.IntN(800)
	for i := 0; i < 4 && w.kind == "rule"; i++ { // these fill its window, which is not part of the queue
		w.publish("", "op/data", 1<<20, 1)
		synctest.Wait()
	}
	for range 2 * declaredSpace / size {
		w.publish("a", "data", size, 0)
	}
	if used := w.used(); used > declaredSpace/2+2048 {
		w.t.Fatalf("a flood at QoS 0 has taken %d of %d bytes", used, declaredSpace)
	}
	for n := 0; w.publish("a", "data", size, 1); n++ {
		if n > declaredSpace/size {
			w.t.Fatal("a tenant's flood is never refused")
		}
	}
	for _, event := range []func(){func() {}, func() { w.left.Store(0) }, func() { w.restart(true) }} {
		event()
		if w.publish("a", "data", 3*size+1000, 1); !w.publish("b", "data", 10, 1) || !w.publish("", "op/data", 10, 1) {
			w.t.Fatalf("one tenant has made the queue refuse the others, at %d bytes", w.used())
		}
	}
	w.left.Store(declaredSpace)
}

func (w *declaredWorld) step(rng *rand.Rand) {
	size := []int{10, 10, 500, 3000, declaredSpace / 8}[rng.IntN(5)]
	space, before := max(w.left.Load(), declaredSpace/2), w.used()
	switch n := rng.IntN(40); {
	case n < 14:
		tenant, topic := []string{"a", "b", ""}[n%3], []string{"data", "data", "op/data"}[n%3]
		if !w.publish(tenant, topic, size, 1) && before+int64(size) < space*8/10 {
			w.t.Fatalf("%d bytes were refused at %d of %d", size, before, space)
		}
	case n < 17:
		w.publish("a", "data", size, 0)
	case n < 18:
		w.publishAsSource(size)
	case n < 20:
		w.record(w.server.Publish("op/data", w.payload(size), false, 1) == nil)
	case n < 23:
		w.publish("", "op/relay", size, 1)
	case n < 25:
		w.publish("", "$delayed/2/op/data", size, 1)
	case n < 27 && before <= space*9/8:
		pk := tenantConnect("", "dying")
		pk.WillFlag, pk.Will = true, packets.Will{Topic: "op/data", Payload: w.payload(10), QoS: 1}
		mqtttest.Dial(w.t, w.server, pk).Close()
		w.record(true)
	case n < 30:
		w.down.Store(rng.IntN(3) > 0)
		w.picky.Store(rng.IntN(3) > 0)
	case n < 32:
		w.resend()
	case n < 34:
		w.left.Store(rng.Int64N(declaredSpace))
	case n < 36:
		w.restart(n == 34)
	default:
		testkit.Advance(3 * time.Second)
	}
	if used := w.used(); used > max(before, 5*declaredSpace/2) && w.kind != "rule" { // a rule's large window also becomes dead letters
		w.t.Fatalf("the queue has grown to %d bytes", used)
	}
}

func (w *declaredWorld) resend() {
	if w.bridge == nil {
		return
	}
	if _, err := w.bridge.SendAgain(w.t.Context()); !errors.Is(err, bridge.ErrQueueFull) {
		w.must(err)
	}
}

func (w *declaredWorld) restart(crash bool) {
	synctest.Wait()
	if crash {
		copied := bridgetest.NewDisk()
		_, err := storage.Salvage(w.disk, copied, "copy", func(p *storage.Problem) { w.t.Error(p) })
		w.must(err)
		w.disk = copied
	}
	w.must(w.server.Shutdown(w.t.Context()))
	w.start()
}

// finish repairs everything, and compares what arrives with what was acknowledged.
func (w *declaredWorld) finish() {
	w.down.Store(false)
	w.picky.Store(false)
	w.left.Store(1 << 30)
	testkit.Advance(time.Minute)
	w.resend()
	testkit.Advance(time.Minute)
	switch w.kind {
	case "group":
		w.must(w.server.Publish("op/data", w.payload(0), false, 1))
		worker := mqtttest.Dial(w.t, w.server, tenantConnect("", "worker"))
		worker.Subscribe("$share/q/+/data", 1)
		for !w.arrived[w.last] {
			w.arrive(worker.Message().Payload)
		}
	case "history":
		w.must(w.server.ReadMessageHistory(w.t.Context(), mqtt.HistoryQuery{Filter: "+/data"}, func(m *mqtt.HistoryMessage) bool {
			w.arrive(m.Payload)
			return true
		}))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.accepted {
		if !w.arrived[n] {
			w.t.Errorf("message %d was acknowledged, and is lost", n)
		}
	}
	for _, n := range w.refused {
		if w.arrived[n] {
			w.t.Errorf("message %d was refused, and has arrived", n)
		}
	}
}

// A full queue takes what a bridge forwards, up to a margin, so two brokers whose queues feed each other cannot deadlock.
func TestFullQueueHasMarginForBridges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newDeclaredWorld(t, "bridge")
		for w.publish("", "op/data", 1000, 1) {
		}
		remote, taken := mqtttest.Dial(t, w.server, tenantConnect("", "remote")), 0
		for ; taken < 100; taken++ {
			pk := &packets.Publish{Topic: "op/data", Payload: make([]byte, 1000), QoS: 1, PacketID: remote.PacketID()}
			pk.Properties.User = bridge.Marked(nil, "remote")
			if remote.Send(pk); mqtttest.Expect[*packets.Puback](remote).Code.Failed() {
				break
			}
		}
		if taken == 0 || w.used() > declaredSpace*9/8+200 {
			t.Errorf("it took %d forwarded messages, and has %d bytes", taken, w.used())
		}
	})
}

// A limit that the operator has set drops, as its policy says, and refuses nobody.
func TestChosenLimitOfBridgeDrops(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newDeclaredWorld(t, "bridge")
		o := w.bridge.Options()
		o.Queue = mqtt.CollectorOptions{MaximumMessages: 3}
		w.must(w.bridge.Change(o))
		testkit.Advance(time.Second)
		for range 10 {
			w.publish("", "op/data", 10, 1)
		}
		if st := w.bridge.Status(); len(w.refused) > 0 || st.Waiting != 7 || st.Dropped["queue_full"] != 3 {
			t.Errorf("refused %v; %+v", w.refused, st)
		}
	})
}

func TestBridgeQueueIsListedAndPurgedByTopic(t *testing.T) {
	t.Parallel()
	for _, crash := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			const id = bridge.SessionPrefix + "q"
			w := newDeclaredWorld(t, "bridge")
			for range 10 {
				w.publish("", "junk/data", 10, 0)
				w.publish("", "op/data", 10, 1)
			}
			if crash {
				w.restart(true)
			}
			page, err := w.server.QueuedMessages(t.Context(), id, "", 0)
			if err != nil || len(page.Messages) != 20 {
				t.Fatalf("listed %d messages: %v", len(page.Messages), err)
			}
			if m := page.Messages[18]; m.Packet.Topic != "junk/data" || m.Packet.QoS != 0 || m.Publisher != "device" || m.Packet.Properties.User != nil {
				t.Errorf("listed as %+v, %+v", m, m.Packet)
			}
			r, err := w.server.Purge(t.Context(), mqtt.PurgeOptions{ClientID: id, Filter: "junk/#", Sent: crash})
			if err != nil || r.Removed+r.MayHaveArrived != 8 || r.Sent != 2 { // two are in the window
				t.Errorf("crash %t: %+v, %v", crash, r, err)
			}
			w.restart(false)
			if w.finish(); len(w.arrived) != 12 {
				t.Errorf("crash %t: %d messages arrived, want 12", crash, len(w.arrived))
			}
		})
	}
}

// A rule with separate queues moves its results with AddBatch, which must wait for a full queue instead of losing them.
func TestAddBatchIsRefusedByFullQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newDeclaredWorld(t, "bridge")
		for range 10 {
			err := w.bridge.AddBatch(t.Context(), []*bridge.Message{{Event: bridge.Published, Topic: "t", Payload: w.payload(declaredSpace * 3 / 4)}})
			if !w.record(err == nil) && !errors.Is(err, packets.ErrQuotaExceeded) {
				t.Fatal(err)
			}
		}
		if w.finish(); len(w.refused) == 0 {
			t.Error("the full queue has refused nothing")
		}
	})
}
