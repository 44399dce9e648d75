package bridge

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/internal/routemark"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// inbound publishes the messages that a target receives from the remote system. It outlives each connection
// to the session: unacknowledged messages are resent on the next one.
type inbound struct {
	mu      sync.Mutex
	changed sync.Cond
	session *session                   // nil while disconnected
	order   []*inboundMessage          // messages whose done has not been called yet
	flows   map[uint16]*inboundMessage // incomplete QoS 1 and 2 flows, by packet identifier
	lastID  uint16
	closed  bool
}

// inboundMessage is a message that is being published to the local broker.
type inboundMessage struct {
	topic    string
	id       uint16 // 0 for QoS 0
	packet   []byte // kept for resending; nil once acknowledged
	internal bool   // published by the bridge rather than the target, and not counted
	dup      bool   // subscribers may have another copy, so a purge must not report it as removed
	acked    bool
	err      error
	done     func(error)
}

// maxUnwrittenBytes is how many bytes may be queued for writing before Publish blocks.
const maxUnwrittenBytes = 1 << 20

func (in *inbound) init() {
	in.changed.L = &in.mu
	in.flows = make(map[uint16]*inboundMessage)
}

// Publish implements Link.
func (c *forwarder) Publish(pk *packets.Publish, done func(error)) { c.publish(pk, pk.Dup, done) }

// PublishRedelivered is like Publish, for a message that the remote system has sent before.
func (c *forwarder) PublishRedelivered(pk *packets.Publish, done func(error)) {
	c.publish(pk, true, done)
}

func (c *forwarder) publish(pk *packets.Publish, dup bool, done func(error)) {
	if c.broker != nil && !strings.HasPrefix(pk.Topic, "$SYS/") { // under $SYS the target reports its own state
		c.checkLoop("", pk.Topic, pk.Payload, max(0, countMarks(pk.Properties.User)-1))
	}
	m := &inboundMessage{topic: pk.Topic, dup: dup, done: done}
	if c.hops > 0 && routemark.Hops(pk.Properties.User, pk.Payload) > c.hops {
		c.bridge.looped.Add(pk.Topic, true)
		m.err = ErrNoNews
	} else if pk.Dup {
		m.err = c.checkStore()
	}
	c.inbound.publish(m, pk)
}

// checkStore returns a temporary error while the store rejects all writes. The broker delivers a message to
// connected subscribers before the store refuses it, so they would get it again with each retry.
func (c *forwarder) checkStore() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := c.bridge.server.Ready(ctx); err != nil {
		return fmt.Errorf("%w: %w", packets.ErrQuotaExceeded, err)
	}
	return nil
}

// publish blocks until there is capacity, and then sends the message unless it has already failed.
func (in *inbound) publish(m *inboundMessage, pk *packets.Publish) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for !in.closed && !in.hasRoom() {
		in.changed.Wait()
	}
	if in.closed {
		return
	}
	if m.err == nil {
		m.err = in.send(m, pk)
	}
	if m.err != nil || pk.QoS == 0 {
		m.acked = true
	}
	in.order = append(in.order, m)
	in.changed.Broadcast()
}

// hasRoom reports whether another message may be sent. The caller holds in.mu.
func (in *inbound) hasRoom() bool {
	return in.session != nil && len(in.flows) < in.session.receiveMaximum() &&
		in.session.queue(func(b []byte) []byte { return b }) < maxUnwrittenBytes
}

// send sends a message for the first time. A message that would make the broker disconnect is rejected here.
// The caller holds in.mu.
func (in *inbound) send(m *inboundMessage, pk *packets.Publish) error {
	if err := topics.ValidName(pk.Topic); err != nil {
		return err
	}
	server := &in.session.connack.Properties
	out := *pk
	out.Dup, out.PacketID = m.dup && out.QoS > 0, 0
	out.Properties.SubscriptionIDs = nil
	out.Properties.Unset(packets.PropTopicAlias)
	if server.Has(packets.PropRetainAvailable) && server.RetainAvailable == 0 {
		out.Retain = false
	}
	if out.QoS > 0 {
		for in.lastID++; in.lastID == 0 || in.flows[in.lastID] != nil; in.lastID++ {
		}
		out.PacketID = in.lastID
	}
	b, err := out.Append(nil, packets.V5)
	if err != nil {
		return err
	}
	if limit := server.MaximumPacketSize; limit > 0 && len(b) > int(limit) {
		return fmt.Errorf("%w: %d bytes exceed this broker's maximum of %d", packets.ErrPacketTooLarge, len(b), limit)
	}
	if out.QoS > 0 {
		m.id, m.packet = out.PacketID, b
		in.flows[m.id] = m
	}
	in.session.queue(func(waiting []byte) []byte { return append(waiting, b...) })
	return nil
}

// attach switches to a new connection and resumes the incomplete flows. With nil, publishing blocks until the
// next connection.
func (in *inbound) attach(s *session) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.session = s
	if s == nil {
		return
	}
	for _, m := range in.order {
		if m.packet != nil {
			m.packet[0] |= 1 << 3 // DUP
			s.queue(func(b []byte) []byte { return append(b, m.packet...) })
		}
	}
	for id, m := range in.flows {
		if m.packet == nil {
			s.release(id)
		}
	}
	in.changed.Broadcast()
}

// handleAck processes a PUBACK or PUBREC: the message has been stored or rejected.
func (in *inbound) handleAck(id uint16, err error, qos2 bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	m := in.flows[id]
	if m == nil {
		return
	}
	m.acked, m.err, m.packet = true, err, nil
	if qos2 && err == nil {
		in.session.release(id)
	} else {
		delete(in.flows, id)
	}
	in.changed.Broadcast()
}

// handlePubcomp completes a QoS 2 flow.
func (in *inbound) handlePubcomp(id uint16) {
	in.mu.Lock()
	defer in.mu.Unlock()
	delete(in.flows, id)
	in.changed.Broadcast()
}

// flush waits until the broker has read all messages. It uses a PINGREQ, because QoS 0 has no acknowledgment.
func (in *inbound) flush(ctx context.Context) {
	defer context.AfterFunc(ctx, func() {
		in.mu.Lock()
		defer in.mu.Unlock()
		in.changed.Broadcast()
	})()
	in.mu.Lock()
	defer in.mu.Unlock()
	var asked *session
	for !in.closed && ctx.Err() == nil && (asked == nil || asked.pingresps < asked.pingreqs) {
		if in.session != nil && in.session != asked {
			asked = in.session
			asked.pingreqs++
			asked.queue(func(b []byte) []byte {
				b, _ = (&packets.Pingreq{}).Append(b, packets.V5) // encoding a PINGREQ cannot fail
				return b
			})
		}
		in.changed.Wait()
	}
}

func (in *inbound) handlePingresp(s *session) {
	in.mu.Lock()
	defer in.mu.Unlock()
	s.pingresps++
	in.changed.Broadcast()
}

// inboundResultLoop reports the results of inbound messages to the target, in order, until inbound is closed.
func (c *forwarder) inboundResultLoop() {
	in := &c.inbound
	in.mu.Lock()
	defer in.mu.Unlock()
	for {
		for !in.closed && (len(in.order) == 0 || !in.order[0].acked) {
			in.changed.Wait()
		}
		if in.closed {
			return
		}
		m := in.order[0]
		in.order[0] = nil
		in.order = in.order[1:]
		in.mu.Unlock()
		c.reportInboundResult(m)
		in.mu.Lock()
	}
}

// reportInboundResult updates the counters and passes the message's result to the target.
func (c *forwarder) reportInboundResult(m *inboundMessage) {
	f, err := &c.bridge.stats, m.err
	switch {
	case m.internal:
	case err == nil:
		if !strings.HasPrefix(m.topic, "$SYS/") { // under $SYS a target reports its own state
			f.received.Add(1)
		}
	case errors.Is(err, ErrNoNews):
		err = nil
	case !IsPassing(err):
		f.inboundRejected.Add(1)
		if refused, isNews := f.target.Refuse(err); isNews {
			c.bridge.log.Warn("broker refused incoming bridge message; message dropped", "topic", m.topic, "refused", refused, "err", err)
		}
		err = &countedError{err}
	}
	if m.done != nil {
		m.done(err)
	}
}

// countedError wraps the broker's rejection of an inbound message, which has already been counted. A target
// that derived the message from an outbound one, as rules do, completes the original with the same error.
type countedError struct{ error }

func (c *countedError) Unwrap() error { return c.error }

func (in *inbound) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closed = true
	in.changed.Broadcast()
}

// ackError returns the error in an acknowledgment, or nil on success.
func ackError(code packets.Code, p *packets.Properties) error {
	if !code.Failed() {
		return nil
	}
	detail, isTenantLimit := strings.CutPrefix(p.ReasonString, mqtt.ErrTenantLimit.Error())
	if isTenantLimit {
		return fmt.Errorf("%w: %w%s", code, mqtt.ErrTenantLimit, detail)
	}
	if p.ReasonString != "" {
		return fmt.Errorf("%w: %s", code, p.ReasonString)
	}
	return code
}

// IsPassing reports whether an error from Link.Publish is temporary, for example because a subscriber's queue
// is full or the store is failing.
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

var _ RedeliveryLink = (*forwarder)(nil)
