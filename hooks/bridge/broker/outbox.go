package broker

import (
	"cmp"
	"slices"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// outbound is an in-flight message to the remote broker.
type outbound struct {
	message  *bridge.Message
	done     func(error)
	topic    string // on the remote broker
	qos      byte   // the maximum QoS
	queuedAt time.Time
	urgent   bool     // its topic has high priority
	fromLane bool     // it comes from the priority queue; that differs from urgent only after a change of the topics
	mark     byteMark // see byteWindow

	id       uint16 // its packet identifier, which it keeps when it is sent again
	seq      uint64 // its position in send order
	conn     *conn  // the connection it was last sent on; nil if unsent or QoS 0
	sentQoS  byte   // the QoS it was sent with
	pingreqs int    // how many PINGREQs preceded its last packet on conn
	attempts int    // how often it was sent as a retained message of QoS 0
	silences int    // how many connections have fallen silent since it was first sent; see keepalive.go
	received bool   // PUBREC has arrived; PUBREL and PUBCOMP remain [MQTT-4.3.3-5]
	parked   bool   // it was returned to the bridge; see outbox.park
	risky    bool   // it may cause a disconnect, so it needs an acknowledgment and is sent alone
	outdated bool   // a later message on its topic may be retained there and must not be replaced

	earlier, later *outbound // if it is retained, its neighbors among the unfinished retained messages on its topic
}

// outbox holds the outbound messages that are not done yet. A QoS 0 message occupies a slot until it is
// written, or confirmed if it is retained.
type outbox struct {
	slots     []*outbound // indexed by packet identifier; nil means free, and index 0 is unused
	free      []uint16
	count     uint64
	resend    []*outbound // messages to resend before any new one, in order
	alone     *outbound   // until this message is done, only one message at a time is in flight
	toIsolate int         // how many messages of resend are still to be sent one at a time
	parked    map[*bridge.Message]*outbound
	retained  map[string]*outbound // the last unfinished retained message on each topic
}

func newOutbox(slots int) outbox {
	b := outbox{slots: make([]*outbound, slots+1), parked: make(map[*bridge.Message]*outbound), retained: make(map[string]*outbound)}
	for id := slots; id > 0; id-- {
		b.free = append(b.free, uint16(id))
	}
	return b
}

// put assigns a packet identifier to a message. One must be free.
func (b *outbox) put(f *outbound) {
	last := len(b.free) - 1
	f.id = b.free[last]
	b.free = b.free[:last]
	b.slots[f.id] = f
}

// find returns the message that was sent on c with the given packet identifier, or nil.
func (b *outbox) find(c *conn, id uint16) *outbound {
	if int(id) >= len(b.slots) || b.slots[id] == nil || b.slots[id].conn != c {
		return nil
	}
	return b.slots[id]
}

func (b *outbox) remove(f *outbound) {
	if b.alone == f {
		b.alone = nil
	}
	b.untrackRetained(f)
	b.slots[f.id] = nil
	b.free = append(b.free, f.id)
}

// delivered removes a message that the remote broker has accepted.
func (b *outbox) delivered(f *outbound) {
	f.outdateEarlier()
	f.finishAfterEarlier()
	b.remove(f)
}

func (b *outbox) empty() bool { return len(b.free)+len(b.parked) == len(b.slots)-1 }

// isolateNext marks the next message to be sent alone, to find the one that caused a disconnect.
func (b *outbox) isolateNext() {
	if b.toIsolate > 0 && len(b.resend) > 0 {
		b.toIsolate--
		b.alone = b.resend[0]
	}
}

// park returns, in order, the messages that the remote broker has not acknowledged, so that they can be
// returned to the bridge. Each keeps its packet identifier for its redelivery, so that a QoS 2 message still
// arrives exactly once.
func (b *outbox) park() (all []*outbound) {
	for _, f := range b.slots {
		if f != nil && !f.parked && !f.received {
			f.parked, b.parked[f.message] = true, f
			all = append(all, f)
		}
	}
	b.toIsolate = 0
	inOrder(all)
	return all
}

// rewind marks all remaining messages for resending, except parked ones.
func (b *outbox) rewind() {
	b.resend, b.alone = nil, nil
	for _, f := range b.slots {
		if f != nil && f.sentQoS == 2 { // if it has arrived, sending it again has no effect
			f.outdateEarlier()
		}
		if f != nil && !f.parked {
			b.resend = append(b.resend, f)
		}
	}
	inOrder(b.resend)
	b.isolateNext()
}

// retry queues a rejected message to be resent from the beginning of its flow.
func (b *outbox) retry(f *outbound) {
	f.conn, f.received = nil, false
	b.resend = append(b.resend, f)
	inOrder(b.resend)
}

// inOrder sorts messages as they were sent, but those with high priority first.
func inOrder(all []*outbound) {
	slices.SortFunc(all, func(x, y *outbound) int {
		switch {
		case x.urgent == y.urgent:
			return cmp.Compare(x.seq, y.seq)
		case x.urgent:
			return -1
		default:
			return 1
		}
	})
}
