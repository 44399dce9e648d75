package features

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// With default limits, an acknowledged message is never missing from the middle of a session. A durable session that
// ends has delivered all that it took, and a subscriber that keeps up is never affected by the others.
func TestSessionsHaveNoGaps(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 8, 24, 600) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { newGapHistory(t, seed).run() })
		})
	}
}

const guaranteedQueue = 8 << 10

// shrinkingStore has as much space left as the test says.
type shrinkingStore struct {
	*storage.Store
	left *atomic.Int64
}

func (s shrinkingStore) SpaceLeft() (int64, bool) { return s.left.Load(), true }

type gapHistory struct {
	t      *testing.T
	random *rand.Rand
	tenant string
	disk   *testkit.Disk // nil without a store
	left   atomic.Int64
	server *mqtttest.Server

	publisher *gapClient
	readers   []*gapReader // the first one keeps up
	acked     []bool       // by message number
	steps     []string
}

// gapClient is a connection that never blocks the test.
type gapClient struct {
	testkit.RawClient
	version packets.Version
	closed  atomic.Bool
}

type gapReader struct {
	connect *packets.Connect
	durable bool
	qos     byte
	client  *gapClient // nil while it is offline
	pending []packets.Packet

	hasSession bool
	from       int // the first message of the session
	taken      int // it must deliver the acknowledged messages before this one, unless it is clean
	wasFull    bool
	seen       map[int]bool
}

func newGapHistory(t *testing.T, seed uint64) *gapHistory {
	h := &gapHistory{t: t, random: rand.New(rand.NewPCG(seed, 23))}
	if seed%4 != 3 {
		h.disk = testkit.NewDisk()
	}
	if seed%3 == 1 {
		h.tenant = "a"
	}
	h.start()
	if h.tenant != "" {
		if _, err := h.server.Tenants().Create(t.Context(), h.tenant, mqtt.TenantSettings{}, false); err != nil {
			t.Fatal(err)
		}
	}
	for i, v := range []packets.Version{packets.V5, packets.V5, packets.V311, packets.V5} {
		r := &gapReader{connect: testkit.DurableConnect(v, fmt.Sprint("r", i)), durable: i < 3, qos: byte(1 + h.random.IntN(2))}
		if !r.durable {
			r.connect = testkit.CleanConnect(v, "r3")
		}
		if v == packets.V5 {
			r.connect.Properties.ReceiveMaximum = 2
		}
		h.readers = append(h.readers, r)
		h.connect(r)
	}
	return h
}

// start starts a server. An earlier one has crashed at this moment.
func (h *gapHistory) start() {
	o := &mqtt.Options{SysTopicResendInterval: -1, Tenants: h.tenant != ""}
	o.Capabilities.GuaranteedQueueBytes = guaranteedQueue
	if o.Tenants {
		o.Hooks = []any{tenantByUsername{}}
	}
	if h.disk != nil {
		o.Store = shrinkingStore{h.disk.Store(h.t).(*storage.Store), &h.left}
	}
	h.server, h.publisher = mqtttest.NewServerWith(h.t, o), nil
}

func (h *gapHistory) fault(format string, args ...any) {
	h.t.Helper()
	h.t.Fatalf("%s\nafter %s", fmt.Sprintf(format, args...), strings.Join(h.steps, ", "))
}

func (h *gapHistory) dial(pk *packets.Connect) (c *gapClient, present bool, rest []packets.Packet) {
	pk.Username, pk.UsernameFlag, pk.KeepAlive = h.tenant, h.tenant != "", 0
	c = &gapClient{version: pk.Version}
	c.Conn = h.server.Conn(h.t)
	go func() {
		c.Read(pk.Version)
		c.closed.Store(true)
	}()
	h.send(c, pk)
	got := c.Take()
	if len(got) == 0 || got[0].(*packets.Connack).Code != packets.CodeSuccess {
		h.fault("%s cannot connect: %v", pk.ClientID, got)
	}
	return c, got[0].(*packets.Connack).SessionPresent, got[1:]
}

func (h *gapHistory) send(c *gapClient, pk packets.Packet) {
	c.Conn.Write(testkit.Encode(h.t, c.version, pk))
	testkit.Advance(10 * time.Millisecond) // commits may be held
	synctest.Wait()
}

func (h *gapHistory) connect(r *gapReader) {
	if r.client != nil {
		return
	}
	var present bool
	if r.client, present, r.pending = h.dial(r.connect); present {
		return
	}
	if r.hasSession && r.durable {
		h.checkEnd(r)
	}
	r.hasSession, r.from, r.taken, r.wasFull, r.seen = true, len(h.acked), 0, false, map[int]bool{}
	h.send(r.client, &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "t", QoS: r.qos}}})
}

func (h *gapHistory) checkEnd(r *gapReader) {
	if !r.wasFull {
		h.fault("the session of %s has ended without being full", r.connect.ClientID)
	}
	h.checkSeen(r, r.taken)
}

func (h *gapHistory) checkSeen(r *gapReader, before int) {
	for n := r.from; n < before; n++ {
		if h.acked[n] && !r.seen[n] {
			h.fault("%s lacks message %d of those from %d to %d", r.connect.ClientID, n, r.from, before)
		}
	}
}

func (r *gapReader) hangUp() {
	if r.client != nil {
		r.client.Conn.Close()
		r.client, r.pending = nil, nil
		synctest.Wait()
	}
}

// read handles up to limit packets.
func (h *gapHistory) read(r *gapReader, limit int) {
	for ; limit > 0 && r.client != nil; limit-- {
		if r.pending = append(r.pending, r.client.Take()...); len(r.pending) == 0 {
			if r.client.closed.Load() {
				r.hangUp()
			}
			return
		}
		next := r.pending[0]
		r.pending = r.pending[1:]
		switch pk := next.(type) {
		case *packets.Publish:
			n, _ := strconv.Atoi(strings.TrimSpace(string(pk.Payload)))
			h.checkSeen(r, n)
			if r.seen[n] = true; pk.QoS == 1 {
				h.send(r.client, &packets.Puback{PacketID: pk.PacketID})
			} else {
				h.send(r.client, &packets.Pubrec{PacketID: pk.PacketID})
			}
		case *packets.Pubrel:
			h.send(r.client, &packets.Pubcomp{PacketID: pk.PacketID})
		case *packets.Disconnect:
			if pk.Code != packets.ErrQuotaExceeded || r == h.readers[0] {
				h.fault("%s is disconnected with %v", r.connect.ClientID, pk.Code)
			}
		}
	}
}

// publish sends one message, and reports whether it was acknowledged.
func (h *gapHistory) publish() bool {
	if h.publisher == nil || h.publisher.closed.Load() {
		h.publisher, _, _ = h.dial(testkit.CleanConnect(packets.V5, "publisher"))
	}
	n, size := len(h.acked), []int{10, 10, 1000, 3000, 3000, 2 * guaranteedQueue}[h.random.IntN(6)]
	h.acked = append(h.acked, false)
	id := uint16(n + 1)
	h.send(h.publisher, &packets.Publish{Topic: "t", Payload: fmt.Appendf(nil, "%*d", size, n), QoS: byte(1 + h.random.IntN(2)), PacketID: id})
	for _, answer := range h.publisher.Take() {
		switch pk := answer.(type) {
		case *packets.Puback:
			h.acked[n] = pk.PacketID == id && !pk.Code.Failed()
		case *packets.Pubrec:
			h.acked[n] = pk.PacketID == id && !pk.Code.Failed()
			h.send(h.publisher, &packets.Pubrel{PacketID: id})
		}
	}
	h.recordFull(size)
	return h.acked[n]
}

// recordFull finds out which sessions have taken the last message.
func (h *gapHistory) recordFull(size int) {
	page, _ := h.server.Sessions(mqtt.SessionQuery{})
	for _, info := range page.Sessions {
		for _, r := range h.readers {
			switch {
			case !strings.HasSuffix(info.ClientID, r.connect.ClientID) || r.wasFull:
			case !info.Full:
				r.taken = len(h.acked)
			case info.QueuedBytes+int64(size)+1024 < max(guaranteedQueue, h.left.Load()) && h.disk != nil:
				h.fault("%s is full with %d bytes", info.ClientID, info.QueuedBytes)
			default:
				r.wasFull = true
			}
		}
	}
}

func (h *gapHistory) restart(crash bool, resumeDisk func()) {
	if !crash {
		h.server.Close()
	}
	h.disk.Fail(testkit.ErrCrashed) // for a write that is waiting
	resumeDisk()
	for _, r := range h.readers {
		r.hangUp()
	}
	synctest.Wait()
	h.disk.Fail(nil)
	h.start()
}

func (h *gapHistory) step() {
	r, n := h.readers[1+h.random.IntN(3)], h.random.IntN(100)
	record := func(what ...any) { h.steps = append(h.steps, fmt.Sprint(what...)) }
	switch {
	case n < 50:
		if record("publish ", len(h.acked)); !h.publish() {
			h.fault("the publisher is refused")
		}
	case n < 65:
		record("read ", r.connect.ClientID)
		h.connect(r)
		h.read(r, []int{1, 4, 1000}[h.random.IntN(3)])
	case n < 72:
		record("hang up ", r.connect.ClientID)
		r.hangUp()
	case h.disk == nil:
	case n < 80:
		h.left.Store(int64(h.random.IntN(5)) * guaranteedQueue)
		record("space ", h.left.Load())
	case n < 88:
		record("restart")
		h.restart(h.random.IntN(3) > 0, func() {})
	case n < 94:
		record("crash while writing ", len(h.acked))
		resume := h.disk.Stop()
		h.publish()
		h.restart(true, resume)
		h.forgetUnstoredSeals()
	default:
		record("disk full at ", len(h.acked))
		h.disk.Fail(kv.ErrNoSpace)
		h.publish()
		h.disk.Fail(nil)
		testkit.Advance(time.Minute) // for the repair
	}
}

// forgetUnstoredSeals follows a crash. A session may continue if the message that did not fit was not acknowledged.
func (h *gapHistory) forgetUnstoredSeals() {
	page, _ := h.server.Sessions(mqtt.SessionQuery{})
	for _, info := range page.Sessions {
		for _, r := range h.readers {
			r.wasFull = r.wasFull && (info.Full || !strings.HasSuffix(info.ClientID, r.connect.ClientID))
		}
	}
}

func (h *gapHistory) run() {
	for range 150 {
		h.connect(h.readers[0])
		h.read(h.readers[0], 1000)
		h.step()
	}
	for _, r := range h.readers {
		for range 2 { // a session that continues must have everything
			h.connect(r)
			h.read(r, 1000)
		}
		if r.client == nil {
			h.fault("%s cannot stay connected", r.connect.ClientID)
		}
		h.checkSeen(r, len(h.acked))
	}
	if h.readers[0].from > 0 {
		h.fault("the subscriber that keeps up has lost its session")
	}
}
