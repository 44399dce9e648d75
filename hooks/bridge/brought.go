package bridge

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// brought are the messages that a target brings from the other side, on their way into the
// broker. They outlive a connection to the session: what was not answered on one is sent
// again on the next.
type brought struct {
	mu      sync.Mutex
	changed sync.Cond
	session *session            // nil while there is none
	order   []*message          // those whose done was not called yet
	flows   map[uint16]*message // by packet identifier, those that are not completed
	lastID  uint16
	closed  bool
}

// message is one of them.
type message struct {
	topic    string
	id       uint16 // 0 for QoS 0
	packet   []byte // to be sent again, nil when it was answered
	own      bool   // the bridge's, not the target's: it does not count
	answered bool
	err      error
	done     func(error)
}

// maximumWaiting is how many bytes may wait to be written before Publish blocks.
const maximumWaiting = 1 << 20

func (x *brought) init() {
	x.changed.L = &x.mu
	x.flows = make(map[uint16]*message)
}

// Publish implements Link.
func (c *carrier) Publish(pk *packets.Publish, done func(error)) {
	if c.other != nil && !strings.HasPrefix(pk.Topic, "$SYS/") { // under $SYS the target reports its own state
		c.watch("", pk.Topic, pk.Payload, max(0, hops(pk.Properties.User, &mqtt.Collected{})-1))
	}
	m := &message{topic: pk.Topic, done: done}
	if c.hops > 0 && hops(pk.Properties.User, &mqtt.Collected{}) > c.hops {
		m.err = ErrNoNews
	} else if pk.Dup {
		m.err = c.checkStore()
	}
	c.brought.publish(m, pk)
}

// checkStore returns a temporary error while the store accepts nothing. The broker delivers a message to
// connected subscribers before the store refuses it, so they would get it again with each retry.
func (c *carrier) checkStore() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := c.bridge.server.Ready(ctx); err != nil {
		return fmt.Errorf("%w: %w", packets.ErrQuotaExceeded, err)
	}
	return nil
}

// publish waits for room, and sends a message unless it has an error already.
func (x *brought) publish(m *message, pk *packets.Publish) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for !x.closed && !x.hasRoom() {
		x.changed.Wait()
	}
	if x.closed {
		return
	}
	if m.err == nil {
		m.err = x.send(m, pk)
	}
	if m.err != nil || pk.QoS == 0 {
		m.answered = true
	}
	x.order = append(x.order, m)
	x.changed.Broadcast()
}

// hasRoom reports whether another message may be sent. x.mu is held.
func (x *brought) hasRoom() bool {
	return x.session != nil && len(x.flows) < x.session.receiveMaximum() &&
		x.session.queue(func(b []byte) []byte { return b }) < maximumWaiting
}

// send sends a message for the first time. A message that would make the broker
// disconnect is refused here. x.mu is held.
func (x *brought) send(m *message, pk *packets.Publish) error {
	if err := topics.ValidName(pk.Topic); err != nil {
		return err
	}
	said := &x.session.connack.Properties
	out := *pk
	out.Dup, out.PacketID = false, 0
	out.Properties.SubscriptionIDs = nil
	out.Properties.Unset(packets.PropTopicAlias)
	if said.Has(packets.PropRetainAvailable) && said.RetainAvailable == 0 {
		out.Retain = false
	}
	if out.QoS > 0 {
		for x.lastID++; x.lastID == 0 || x.flows[x.lastID] != nil; x.lastID++ {
		}
		out.PacketID = x.lastID
	}
	b, err := out.Append(nil, packets.V5)
	if err != nil {
		return err
	}
	if most := said.MaximumPacketSize; most > 0 && len(b) > int(most) {
		return fmt.Errorf("%w: %d bytes, this broker takes %d", packets.ErrPacketTooLarge, len(b), most)
	}
	if out.QoS > 0 {
		m.id, m.packet = out.PacketID, b
		x.flows[m.id] = m
	}
	x.session.queue(func(waiting []byte) []byte { return append(waiting, b...) })
	return nil
}

// attach goes on with a new connection, or waits for one.
func (x *brought) attach(s *session) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.session = s
	if s == nil {
		return
	}
	for _, m := range x.order {
		if m.packet != nil {
			m.packet[0] |= 1 << 3 // DUP
			s.queue(func(b []byte) []byte { return append(b, m.packet...) })
		}
	}
	for id, m := range x.flows {
		if m.packet == nil {
			s.release(id)
		}
	}
	x.changed.Broadcast()
}

// answered notes the PUBACK or PUBREC of a message: it is stored, or refused.
func (x *brought) answered(id uint16, err error, qos2 bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	m := x.flows[id]
	if m == nil {
		return
	}
	m.answered, m.err, m.packet = true, err, nil
	if qos2 && err == nil {
		x.session.release(id)
	} else {
		delete(x.flows, id)
	}
	x.changed.Broadcast()
}

// completed notes the PUBCOMP of a message.
func (x *brought) completed(id uint16) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.flows, id)
	x.changed.Broadcast()
}

// settle tells the target what became of its messages, in their order, until close.
func (c *carrier) settle() {
	x := &c.brought
	x.mu.Lock()
	defer x.mu.Unlock()
	for {
		for !x.closed && (len(x.order) == 0 || !x.order[0].answered) {
			x.changed.Wait()
		}
		if x.closed {
			return
		}
		m := x.order[0]
		x.order[0] = nil
		x.order = x.order[1:]
		x.mu.Unlock()
		c.settled(m)
		x.mu.Lock()
	}
}

// settled counts a message and tells the target what became of it.
func (c *carrier) settled(m *message) {
	f, err := &c.bridge.figures, m.err
	switch {
	case m.own:
	case err == nil:
		if !strings.HasPrefix(m.topic, "$SYS/") { // under $SYS a target reports its own state
			f.brought.Add(1)
		}
	case errors.Is(err, ErrNoNews):
		err = nil
	case !IsPassing(err):
		f.unwanted.Add(1)
		if refused, isNews := f.target.Refuse(err); isNews {
			c.bridge.log.Warn("the broker refuses a message that a bridge brings, which is dropped", "topic", m.topic, "refused", refused, "err", err)
		}
		err = &counted{err}
	}
	if m.done != nil {
		m.done(err)
	}
}

// counted is why the broker refused a message that a target brought. A target that derived it
// from one of the broker's messages, as rules do, finishes the original with the same error.
type counted struct{ error }

func (c *counted) Unwrap() error { return c.error }

func (x *brought) close() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.closed = true
	x.changed.Broadcast()
}

// refusal is the error in an acknowledgement, nil if it accepts.
func refusal(code packets.Code, p *packets.Properties) error {
	if !code.Failed() {
		return nil
	}
	if p.ReasonString != "" {
		return fmt.Errorf("%w: %s", code, p.ReasonString)
	}
	return code
}

// IsPassing reports whether the broker has refused a message of Link.Publish only
// temporarily: the queue of a receiver is full, for instance, or the store fails.
func IsPassing(err error) bool {
	code, _ := errors.AsType[packets.Code](err)
	switch code {
	case packets.ErrQuotaExceeded, packets.ErrUnspecified, packets.ErrImplementationSpecific, packets.ErrServerBusy,
		packets.ErrServerUnavailable, packets.ErrServerShuttingDown, packets.ErrMessageRateTooHigh:
		return true
	default:
		return false
	}
}
