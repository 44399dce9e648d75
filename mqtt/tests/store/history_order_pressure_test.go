package store

import (
	"math"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// These are the events of TestOrderHistories that could drop a waiting message.

const (
	historyBuffer = 256 << 10 // the subscriber's outbound buffer
	imageSize     = 32 << 10
	lifetime      = 20 * time.Second
	maximumStaged = 128 // retained messages that are stored ahead of a QoS 2 subscriber
)

// pausableConn stops reading between pause and resume.
type pausableConn struct {
	net.Conn
	resumed atomic.Pointer[chan struct{}]
}

func (c *pausableConn) Read(b []byte) (int, error) {
	if resumed := c.resumed.Load(); resumed != nil {
		<-*resumed
	}
	return c.Conn.Read(b)
}

func (c *pausableConn) pause() (resume func()) {
	c.resumed.Store(new(make(chan struct{})))
	return func() { close(*c.resumed.Swap(nil)) }
}

// publishImages overfills the outbound buffer with QoS 0 messages, and then adds an acknowledged one.
func (h *orderHistory) publishImages() {
	info, _ := h.server.Session("sub")
	defer h.conn.pause()()
	for range 3 * historyBuffer / imageSize {
		m := h.record(h.random.IntN(h.topics), 0, false)
		if err := h.server.Publish(m.topic, []byte(strconv.Itoa(h.last())+strings.Repeat(" ", imageSize)), false, 0); err != nil {
			h.fail("publish: %v", err)
		}
		if h.random.IntN(8) == 0 && !h.hasSmallQueue() {
			h.publish(h.random.IntN(h.topics), 0, true)
		}
	}
	if !h.hasSmallQueue() || info.Queued < smallQueue-2 {
		h.publish(h.random.IntN(h.topics), 1, false)
	}
	if h.hasSmallQueue() {
		h.overflowed = h.last()
	}
}

// publishExpiring publishes a message with an expiry. Order holds for half of its lifetime. After that, the subscriber
// acknowledges until its queue is empty, and no download may delay the message any longer.
func (h *orderHistory) publishExpiring() {
	if h.hasSmallQueue() {
		return
	}
	m := h.record(h.random.IntN(h.topics), byte(h.random.IntN(2)), false)
	n := h.last()
	pk := &packets.Publish{Topic: m.topic, Payload: []byte(strconv.Itoa(n)), QoS: m.qos, PacketID: uint16(m.qos)}
	pk.Properties.MessageExpiryInterval = uint32(lifetime / time.Second)
	pk.Properties.Set(packets.PropMessageExpiryInterval)
	publisher := mqtttest.Dial(h.t, h.server, testkit.CleanConnect(packets.V5, "pub"))
	if publisher.Send(pk); m.qos > 0 {
		mqtttest.Expect[*packets.Puback](publisher)
	}
	testkit.LoseConnection(publisher)
	testkit.Advance(lifetime/2 - time.Second)
	h.receive()
	h.acknowledge(h.random.IntN(4))
	if !m.expected || h.messages[n].seen {
		return
	}

	h.log("half of the lifetime has passed")
	h.unordered, h.overdue, h.delaying = math.MaxInt, n, 0
	for _, d := range h.downloads {
		d.gaveWay = true
	}
	testkit.Advance(2 * time.Second)
	for range 1000 {
		h.receive()
		if info, _ := h.server.Session("sub"); info.Queued == 0 || len(h.unacknowledged) == 0 {
			break
		}
		h.acknowledge(1)
	}
	if !h.messages[n].seen {
		h.fail("message %d is about to expire", n)
	}
	h.unordered, h.overdue = n, 0
}

// checkDelay fails if a download's message is sent ahead of an overdue one, unless it was already on its way.
func (h *orderHistory) checkDelay(pk *packets.Publish) {
	if h.overdue == 0 || h.messages[h.overdue].seen || !pk.Retain || pk.Dup {
		return
	}
	mayBeStaged := h.disk != nil && (h.qosLevels == 3 || h.failures > 0)
	if h.delaying++; !mayBeStaged || h.delaying > maximumStaged {
		h.fail("a download delays message %d beyond half of its lifetime", h.overdue)
	}
}
