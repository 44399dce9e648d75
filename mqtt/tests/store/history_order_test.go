package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/topics"
)

// A slow subscriber subscribes repeatedly while messages are published, its connection breaks, commits fail and the server
// is killed. The promises are:
//
//   - A subscription's retained messages arrive before anything that was published after its SUBSCRIBE. That gives way
//     if the queue is half full, while the store fails, and for the messages that are queued at a restart.
//   - It also gives way once a waiting message has used half of its lifetime, until the queue is empty.
//   - They are complete: a value that is replaced before its turn arrives too, unless order has given way or the connection
//     has ended.
//   - A topic's retained messages arrive in the order in which they were stored, except for resends, which keep the order
//     in which they were first sent.
//   - Nothing is lost, except QoS 0 messages with their connection. So the last value is the true one. A QoS 0 value that
//     an interruption may have lost during a download follows that download.
//   - That includes a burst of QoS 0 messages that exceeds the outbound buffer. If it exceeds the queue too, only QoS 0
//     messages are lost.
//   - A QoS 2 message arrives once. A client may deliver it at its PUBREL, so no older value is released after the true one.
func TestOrderHistories(t *testing.T) {
	t.Parallel()
	rare := []uint64{
		1293, 3468, // a download follows one whose last commits have failed
		4762, // a replaced QoS 2 value is in flight at a kill
	}
	for _, seed := range append(need.Seeds(t, 40, 120, 5000), rare...) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				h := newOrderHistory(t, seed)
				for range 20 + h.random.IntN(100) {
					h.step()
					h.receive()
				}
				h.finish()
			})
		})
	}
}

// orderHistory numbers its messages from 1. The number is also the payload.
type orderHistory struct {
	t       *testing.T
	random  *rand.Rand
	disk    *testkit.Disk // nil without a store
	options *mqtt.Options
	server  *mqtttest.Server
	topics  int
	events  []string

	qosLevels int // 2 for a history without QoS 2

	conn           *pausableConn
	client         *testkit.RawClient
	receiveMaximum uint16
	unacknowledged []*packets.Publish // in the order of their arrival
	resends        []uint16           // the packet identifiers that are expected next
	received       map[uint16]int     // the QoS 2 messages that await PUBREL

	messages  []orderedMessage
	retained  map[string]int // by topic: the number of its value
	newest    map[string]int // by topic: the highest number that has arrived among its retained messages
	released  map[string]int // by topic: the last of its retained messages that has had its PUBREL
	filters   map[string]*download
	downloads []*download // by Subscription Identifier, minus 1

	interrupted int // the last number at the last loss of the connection
	unordered   int // messages up to this number may pass a download
	overflowed  int // the last number at the last burst that exceeded the queue
	overdue     int // a message that has used half of its lifetime, or 0
	delaying    int // how many retained messages have arrived ahead of it since
	failures    int
}

type orderedMessage struct {
	topic    string
	qos      byte // as published
	retain   bool
	expected bool // it has matched a subscription
	copies   int  // how often it has arrived without RETAIN
	seen     bool
	released bool
}

// download is the retained messages that one SUBSCRIBE has requested.
type download struct {
	after       int            // the last number at the SUBSCRIBE
	values      map[string]int // by topic
	copies      map[string]int
	passedBy    int // the first later message that has arrived
	interrupted bool
	gaveWay     bool // the store has failed
}

// smallQueue is the limit of the histories in which order has to give way.
const smallQueue = 16

func newOrderHistory(t *testing.T, seed uint64) *orderHistory {
	h := &orderHistory{
		t: t, random: rand.New(rand.NewPCG(seed, 3)), options: testkit.QuietOptions(), messages: make([]orderedMessage, 1),
		received: map[uint16]int{}, retained: map[string]int{}, newest: map[string]int{}, released: map[string]int{}, filters: map[string]*download{},
	}
	h.topics = 1 + h.random.IntN([]int{5, 30, 200}[h.random.IntN(3)])
	h.receiveMaximum = []uint16{1, 2, 5, 50}[h.random.IntN(4)]
	h.qosLevels = min(3, 2+int(seed%3))
	h.options.Capabilities.MaximumClientWritesPending = historyBuffer
	if seed%5 == 4 {
		h.options.Capabilities.MaximumDurableQueueMessages = smallQueue
	}
	if seed%4 == 3 {
		h.options.MemoryBudget = testkit.InMemory
		h.server = mqtttest.NewServerWith(t, h.options)
	} else {
		h.disk = testkit.NewDisk()
		h.server = h.disk.NewServer(t, h.options)
	}
	for i := range h.topics {
		h.publish(i, byte(h.random.IntN(h.qosLevels)), true)
	}
	h.connect()
	return h
}

func (h *orderHistory) log(format string, args ...any) {
	h.events = append(h.events, fmt.Sprintf(format, args...))
}

func (h *orderHistory) fail(format string, args ...any) {
	h.t.Helper()
	h.t.Fatalf("%s, after:\n%s", fmt.Sprintf(format, args...), strings.Join(h.events[max(0, len(h.events)-80):], "\n"))
}

func (h *orderHistory) last() int { return len(h.messages) - 1 }

func (h *orderHistory) hasSmallQueue() bool {
	return h.options.Capabilities.MaximumDurableQueueMessages == smallQueue
}

func (h *orderHistory) step() {
	switch n := h.random.IntN(40); {
	case n < 4:
		h.subscribe()
	case n < 5:
		h.publishImages()
	case n < 7:
		h.publishExpiring()
	case n < 20:
		h.publishBurst()
	case n < 35:
		h.acknowledge(1 + h.random.IntN(10))
	case n < 37:
		h.connect()
	case h.disk == nil:
	case n < 38:
		h.kill()
	default:
		h.failCommits()
	}
}

// publishBurst keeps the QoS 1 and 2 messages within the queue's limit, past which they are dropped whatever their order.
func (h *orderHistory) publishBurst() {
	for range 1 + h.random.IntN(6) {
		qos := byte(h.random.IntN(h.qosLevels))
		if info, _ := h.server.Session("sub"); h.hasSmallQueue() && info.Queued >= smallQueue-2 {
			qos = 0
		}
		h.publish(h.random.IntN(h.topics), qos, h.random.IntN(3) > 0)
	}
}

// record adds a message that is about to be published.
func (h *orderHistory) record(index int, qos byte, retain bool) orderedMessage {
	m := orderedMessage{topic: fmt.Sprintf("t/%d/%03d", index%2, index), qos: qos, retain: retain}
	for filter := range h.filters {
		m.expected = m.expected || topics.Match(filter, m.topic)
	}
	h.messages = append(h.messages, m)
	h.log("publish %d: %+v", h.last(), m)
	return m
}

func (h *orderHistory) publish(index int, qos byte, retain bool) {
	m := h.record(index, qos, retain)
	if err := h.server.Publish(m.topic, []byte(strconv.Itoa(h.last())), retain, qos); err != nil {
		h.fail("publish: %v", err)
	}
	if retain {
		h.retained[m.topic] = h.last()
	}
	if retain && qos == 0 {
		testkit.Advance(time.Second) // nothing else shows that it is stored
	}
}

func (h *orderHistory) send(pk packets.Packet) {
	if _, err := h.client.Conn.Write(testkit.Encode(h.t, packets.V5, pk)); err != nil {
		h.fail("send: %v", err)
	}
}

func (h *orderHistory) connect() {
	h.log("connect")
	if h.client != nil {
		h.client.Conn.Close()
		synctest.Wait()
	}
	h.interrupted, h.resends = h.last(), nil
	for _, d := range h.downloads {
		d.interrupted = true
	}
	for _, pk := range h.unacknowledged {
		h.resends = append(h.resends, pk.PacketID)
	}
	h.conn = &pausableConn{Conn: h.server.Conn(h.t)}
	h.client, h.unacknowledged = &testkit.RawClient{Conn: h.conn}, nil
	go h.client.Read(packets.V5)
	h.send(testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "sub"), h.receiveMaximum))
	h.receive()
}

func (h *orderHistory) kill() {
	h.log("kill")
	h.server, h.unordered, h.unacknowledged = h.disk.NewServer(h.t, h.options), h.last(), nil
	h.connect()
}

// failCommits lets the subscriber continue while the disk fails. The server is then repaired, or killed before that.
func (h *orderHistory) failCommits() {
	testkit.Advance(time.Second)
	h.receive()
	h.failures++
	h.unordered = h.last()
	for _, d := range h.downloads {
		d.gaveWay = true
	}
	kind := h.random.IntN(3)
	h.log("disk fails (%d)", kind)
	[]func(){h.disk.FillUp, func() { h.disk.Fail(testkit.ErrDisk) }, func() { h.disk.FailUnsure(testkit.ErrDisk) }}[kind]()
	for range 1 + h.random.IntN(3) {
		h.acknowledge(1 + h.random.IntN(10))
		testkit.Advance(100 * time.Millisecond)
		h.receive()
	}
	h.disk.Fail(nil)
	if h.random.IntN(4) == 0 {
		h.kill()
		return
	}
	h.log("disk is repaired")
	testkit.Advance(2 * time.Minute)
	if h.random.IntN(2) == 0 { // what the subscriber has not acknowledged may never have reached it
		h.forgetUnacknowledged()
		h.kill()
	}
}

// forgetUnacknowledged treats the unacknowledged QoS 1 messages of downloads as lost in transit.
func (h *orderHistory) forgetUnacknowledged() {
	h.receive()
	for _, pk := range h.unacknowledged {
		if pk.Retain && pk.QoS == 1 {
			delete(h.downloadOf(pk).copies, pk.Topic)
		}
	}
}

func (h *orderHistory) subscribe() {
	filter, handling := []string{"t/#", "t/0/#", "t/1/+"}[h.random.IntN(3)], byte(h.random.IntN(3))
	old, exists := h.filters[filter]
	d := &download{after: h.last(), values: map[string]int{}, copies: map[string]int{}}
	h.downloads = append(h.downloads, d)
	if handling == 0 || (handling == 1 && !exists) {
		for topic, n := range h.retained {
			if topics.Match(filter, topic) {
				d.values[topic] = n
			}
		}
		if old != nil { // the download starts again
			old.values = nil
		}
		old = d
	}
	h.filters[filter] = old
	h.log("subscribe %d: %s, Retain Handling %d", len(h.downloads), filter, handling)
	h.send(&packets.Subscribe{
		PacketID: 1, Subscriptions: []packets.Subscription{{Filter: filter, QoS: 2, RetainHandling: handling}},
		Properties: packets.Properties{SubscriptionIDs: []uint32{uint32(len(h.downloads))}},
	})
	if old != nil && old != d { // after a restart, the rest of the download has the new identifier
		h.downloads[len(h.downloads)-1] = old
	}
}

func (h *orderHistory) downloadOf(pk *packets.Publish) *download {
	return h.downloads[pk.Properties.SubscriptionIDs[0]-1]
}

// acknowledge acknowledges up to n messages, one at a time.
func (h *orderHistory) acknowledge(n int) {
	for ; n > 0 && len(h.unacknowledged) > 0; n-- {
		pk := h.unacknowledged[0]
		h.unacknowledged = h.unacknowledged[1:]
		h.log("acknowledge %d", pk.PacketID)
		if pk.QoS == 1 {
			h.send(&packets.Puback{PacketID: pk.PacketID})
		} else {
			h.send(&packets.Pubrec{PacketID: pk.PacketID})
		}
		h.receive()
	}
}

func (h *orderHistory) receive() {
	for busy := true; busy; {
		synctest.Wait()
		arrived := h.client.Take()
		for _, pk := range arrived {
			switch pk := pk.(type) {
			case *packets.Pubrel:
				h.release(pk.PacketID)
			case *packets.Publish:
				h.handle(pk)
			}
		}
		busy = len(arrived) > 0
	}
}

func (h *orderHistory) release(id uint16) {
	if n := h.received[id]; h.messages[n].retain {
		h.log("  released %d", n)
		h.messages[n].released, h.released[h.messages[n].topic] = true, n
	}
	delete(h.received, id)
	h.send(&packets.Pubcomp{PacketID: id})
}

func (h *orderHistory) handle(pk *packets.Publish) {
	n, _ := strconv.Atoi(strings.TrimSpace(string(pk.Payload)))
	h.log("  got %d: %s, QoS %d, ID %d, DUP %t, RETAIN %t, %v", n, pk.Topic, pk.QoS, pk.PacketID, pk.Dup, pk.Retain, pk.Properties.SubscriptionIDs)
	if pk.QoS > 0 {
		h.unacknowledged = append(h.unacknowledged, pk)
	}
	if i := slices.Index(h.resends, pk.PacketID); i > 0 {
		h.fail("packet %d is resent before %d", pk.PacketID, h.resends[0])
	} else if i == 0 {
		h.resends = h.resends[1:]
	}
	if pk.QoS == 2 && h.received[pk.PacketID] != 0 {
		return
	}
	if pk.QoS == 2 {
		h.received[pk.PacketID] = n
	}
	h.checkDelay(pk)
	m := &h.messages[n]
	if !pk.Retain {
		m.copies++
	} else if d := h.downloadOf(pk); n <= d.after {
		d.copies[pk.Topic]++
	}
	if isResend := pk.Dup && m.seen; !isResend {
		h.checkOrder(pk, n)
	}
	m.seen = true
}

func (h *orderHistory) checkOrder(pk *packets.Publish, n int) {
	if h.messages[n].retain {
		if n < h.newest[pk.Topic] && !h.hasSmallQueue() {
			h.fail("%s got %d after %d", pk.Topic, n, h.newest[pk.Topic])
		}
		h.newest[pk.Topic] = max(n, h.newest[pk.Topic])
	}
	if pk.Retain {
		d := h.downloadOf(pk)
		replacesLost := pk.QoS == 0 && n > d.after && n <= h.interrupted
		if d.passedBy > h.unordered && !h.hasSmallQueue() && !replacesLost {
			h.fail("retained message %d came after %d, which was published after the SUBSCRIBE", n, d.passedBy)
		}
		return
	}
	for _, d := range h.downloads {
		if n <= d.after {
			continue
		}
		if d.passedBy == 0 && h.isUndisturbed(d) {
			h.checkDownload(d)
		}
		d.passedBy = max(d.passedBy, n)
	}
}

// finish acknowledges everything, and checks that nothing is missing.
func (h *orderHistory) finish() {
	for idle := 0; idle < 3; idle++ {
		testkit.Advance(time.Second)
		if h.receive(); len(h.unacknowledged) > 0 {
			h.acknowledge(1 << 20)
			idle = 0
		}
	}
	for n, m := range h.messages {
		mayBeLost := m.qos == 0 && n <= max(h.interrupted, h.overflowed)
		if m.expected && m.copies == 0 && !mayBeLost {
			h.fail("message %d did not arrive", n)
		}
		if m.qos == 2 && m.copies > 1 {
			h.fail("message %d arrived %d times", n, m.copies)
		}
	}
	for topic, n := range h.retained {
		if h.messages[n].released && h.released[topic] != n {
			h.fail("%s: %d was released after %d", topic, h.released[topic], n)
		}
	}
	for _, d := range h.downloads {
		h.checkDownload(d)
	}
	if st := h.server.Stats(); st.Deliveries.Unaccounted() != 0 || st.Queued+st.Inflight != 0 {
		h.fail("%d queued, %d in flight, %+v", st.Queued, st.Inflight, st.Deliveries)
	}
}

// isUndisturbed reports whether a download must include the values that were replaced before their turn.
func (h *orderHistory) isUndisturbed(d *download) bool {
	return !d.interrupted && !d.gaveWay && !h.hasSmallQueue()
}

func (h *orderHistory) checkDownload(d *download) {
	for topic, n := range d.values {
		qos := h.messages[n].qos
		mayBeLeftOut := h.retained[topic] != n && !h.isUndisturbed(d)
		lostWithConnection := qos == 0 && d.interrupted
		if d.copies[topic] == 0 && !mayBeLeftOut && !lostWithConnection {
			h.fail("retained message %d did not arrive", n)
		}
		if qos == 2 && d.copies[topic] > 1 && h.failures == 0 {
			h.fail("retained message %d arrived %d times", n, d.copies[topic])
		}
	}
}
