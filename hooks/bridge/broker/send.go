package broker

import (
	"fmt"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

// maxUnwrittenBytes is how many bytes may be queued for writing before Send blocks.
const maxUnwrittenBytes = 256 << 10

// hasRoom reports whether another message from the main queue or the lane can be sent. The caller holds t.mu.
func (t *Target) hasRoom(fromLane bool) bool {
	if fromLane {
		return t.hasRoomForUrgent()
	}
	b := &t.outbox
	reserved := 0
	if t.lane.link != nil && t.o.Inflight > 1 {
		reserved = 1
	}
	return t.conn != nil && len(b.resend) == 0 && t.lane.waiting == 0 && len(b.free)+len(b.parked) > reserved && t.canSend(t.conn, false)
}

// canSend reports whether flow control allows another message on the connection. The caller holds t.mu.
func (t *Target) canSend(c *conn, urgent bool) bool {
	if !urgent && t.mustYield(c) {
		return false
	}
	return !c.full && len(c.out) < maxUnwrittenBytes && c.unacked < c.window && (t.outbox.alone == nil || c.unacked == 0) &&
		(c.version == packets.V5 || c.unackedQoS2 < maxQoS2Inflight) && t.isWithinRate()
}

// maxQoS2Inflight limits the in-flight QoS 2 messages to an MQTT 3 broker, which cannot announce a limit.
// Mosquitto silently drops the excess.
const maxQoS2Inflight = 20

// proceed sends the messages that are waiting to be resent, and wakes a blocked Send. The caller holds t.mu.
func (t *Target) proceed() {
	b := &t.outbox
	for len(b.resend) > 0 && t.conn != nil && t.canSend(t.conn, b.resend[0].urgent) {
		f := b.resend[0]
		b.resend = b.resend[1:]
		t.transmit(f)
	}
	t.changed.Broadcast()
}

// transmit sends the next packet of a message's flow. The caller holds t.mu.
func (t *Target) transmit(f *outbound) {
	c := t.conn
	if f.received {
		c.acknowledge(packets.TypePubrel, f.id, packets.CodeSuccess)
		f.mark = byteMark{} // it may be that of an earlier connection
		c.addUnacked(f, 2)
		return
	}
	if f.isSpent(c) {
		t.outbox.remove(f)
		t.finish(f.done, bridge.ErrNoNews)
		return
	}
	if f.risky {
		t.outbox.alone = f
	}
	pk := t.packet(c, f)
	b, err := c.out, bridge.ErrExpired
	if !f.expired() && !t.missedConnection(c, f) {
		b, err = c.encodeWithAlias(&pk)
	}
	if err != nil {
		t.abandon(f)
		c.recordResult(f.message, false)
		t.outbox.remove(f)
		t.finish(f.done, err)
		return
	}
	c.countSent(f, len(b)-len(c.out), pk.QoS)
	c.out = b
	c.wakeUp()
	t.trackSent(c, f, &pk)
	c.requestConfirmation()
}

// encodeWithAlias is encode with a Topic Alias, if the topic has one and the packet still fits.
func (c *conn) encodeWithAlias(pk *packets.Publish) ([]byte, error) {
	topic := pk.Topic
	if !c.aliases.apply(pk) {
		return c.encode(pk)
	}
	if b, err := c.encode(pk); err == nil {
		return b, nil
	}
	c.aliases.forget(topic)
	pk.Topic, pk.Properties.TopicAlias = topic, 0
	return c.encode(pk)
}

// encode returns the write buffer with a PUBLISH appended. The caller holds Target.mu.
func (c *conn) encode(pk *packets.Publish) ([]byte, error) {
	b, err := pk.Append(c.out, c.version)
	if size := len(b) - len(c.out); err == nil && c.maxPacketSize > 0 && size > c.maxPacketSize {
		err = fmt.Errorf("the packet of %d bytes exceeds the remote broker's maximum of %d", size, c.maxPacketSize)
	}
	return b, err
}

// trackSent records a message that was just added to the write buffer. The caller holds t.mu.
func (t *Target) trackSent(c *conn, f *outbound, pk *packets.Publish) {
	t.countAgainstRate()
	c.published = true
	t.noteSent(c, f.message)
	if pk.Retain && len(pk.Payload) == 0 {
		t.recordCleared(f.message.Topic)
	}
	if pk.QoS > 0 {
		c.addUnacked(f, pk.QoS)
		return
	}
	f.message.SetUnconfirmed()
	isFirst := c.qos0Ping == 0
	if isFirst {
		c.qos0Ping = c.pingreqs + 1
	}
	if pk.Retain {
		t.awaitConfirmation(c, f)
		return
	}
	if c.qos0Ends = append(c.qos0Ends, qos0End{f, len(c.out)}); isFirst && t.fruitless > 0 {
		c.sendPingreq() // shows whether it gets through
	}
}

// addUnacked counts a message that is waiting for its acknowledgment.
func (c *conn) addUnacked(f *outbound, qos byte) {
	f.conn, f.sentQoS, f.pingreqs = c, qos, c.pingreqs
	c.unacked++
	if qos == 2 {
		c.unackedQoS2++
	}
}

// removeUnacked undoes addUnacked.
func (c *conn) removeUnacked(f *outbound) {
	c.unacked--
	if f.sentQoS == 2 {
		c.unackedQoS2--
	}
}

// packet builds a message's PUBLISH within the remote broker's capabilities.
func (t *Target) packet(c *conn, f *outbound) packets.Publish {
	m := f.message
	pk := packets.Publish{Topic: f.topic, Payload: m.Payload, QoS: min(m.QoS, f.qos, c.qos), Retain: m.Retain && c.retain && !f.outdated}
	if f.risky || m.Retried() {
		pk.QoS = max(pk.QoS, min(1, c.qos))
	}
	if pk.QoS > 0 {
		pk.PacketID, pk.Dup = f.id, f.conn != nil // [MQTT-3.3.1-1]
	}
	if c.version < packets.V5 {
		return pk
	}
	pk.Properties = m.Properties
	pk.Properties.ResponseTopic = mapResponseTopic(t.in, m.Properties.ResponseTopic)
	pk.Properties.Unset(packets.PropTopicAlias)
	pk.Properties.Unset(packets.PropSubscriptionID) // [MQTT-3.3.4-6]
	if expiry := &pk.Properties.MessageExpiryInterval; *expiry > 0 {
		*expiry -= min(*expiry, f.waited()) // [MQTT-3.3.2-6]
	}
	pk.Properties.User = t.withMarks(m, f.topic)
	return pk
}

// waited returns how many seconds the message has spent in this Target.
func (f *outbound) waited() uint32 { return uint32(time.Since(f.queuedAt) / time.Second) }

func (f *outbound) expired() bool {
	expiry := f.message.Properties.MessageExpiryInterval
	return expiry > 0 && f.waited() >= expiry
}

// handleAck processes a PUBACK, PUBREC or PUBCOMP.
func (t *Target) handleAck(c *conn, by packets.Type, id uint16, code packets.Code, reason string) {
	t.mu.Lock()
	if by != packets.TypePuback {
		delete(c.session.abandoned, id)
	}
	f := t.outbox.find(c, id)
	if f == nil || by == packets.TypePubcomp && !f.received { // from an earlier run; see cleanUpSession
		t.mu.Unlock()
		return
	}
	if code.Failed() {
		c.aliases.forget(f.topic)
	}
	c.countConfirmed(f.mark)
	if by == packets.TypePubrec && !code.Failed() {
		f.received, f.pingreqs = true, c.pingreqs
		f.outdateEarlier()
		c.acknowledge(packets.TypePubrel, id, packets.CodeSuccess) // [MQTT-4.3.3-4]
		t.mu.Unlock()
		return
	}
	c.removeUnacked(f)
	if code == packets.ErrQuotaExceeded || code == packets.ErrMessageRateTooHigh || code == packets.ErrServerBusy {
		t.outbox.retry(f)
		c.full, c.fullReported = true, true
		c.wakeUp()
		t.mu.Unlock()
		t.reportDown(&client.RejectedError{Code: code, Reason: reason})
		return
	}
	if c.recordResult(f.message, !code.Failed()); code.Failed() {
		t.outbox.remove(f)
	} else {
		t.outbox.delivered(f)
	}
	c.acked, c.progressed, c.accepting = true, true, true
	recovered := t.hasRecovered(c) || c.fullReported
	c.fullReported = false
	if t.outbox.alone == nil {
		t.outbox.isolateNext()
	}
	t.proceed()
	t.mu.Unlock()
	if recovered {
		t.reportHealth()
	}
	f.done(ackResult(f.topic, code, reason))
}

// ackResult returns the result for the reason code of an acknowledgment. Most may have any cause, such as a failing store.
func ackResult(topic string, code packets.Code, reason string) error {
	if !code.Failed() {
		return nil
	}
	switch err := (&client.RejectedError{Code: code, Reason: reason}); code {
	case packets.ErrTopicNameInvalid, packets.ErrPayloadFormatInvalid, packets.ErrPacketTooLarge:
		return bridge.Refuse(err)
	case packets.ErrNotAuthorized: // for the topic, or for the message's content
		return bridge.Defer(fmt.Errorf("topic %.200q: %w", topic, err))
	default:
		return bridge.Suspect(err)
	}
}

// resumeSending resends the messages that the remote broker could not accept. It reports whether that broker
// has accepted others since the last call.
func (t *Target) resumeSending(c *conn) (progressed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	progressed, c.accepting, c.full = c.accepting, false, false
	t.proceed()
	return progressed
}

// writeChunk is the most that one write takes, so that the progress of a large message is visible.
const writeChunk = 64 << 10

// writeOut writes b to the connection, which completes the QoS 0 messages in it.
func (t *Target) writeOut(c *conn, b []byte, ends []qos0End) error {
	n, err := 0, error(nil)
	for n < len(b) && err == nil {
		var written int
		written, err = c.Write(b[n:min(n+writeChunk, len(b))])
		n += written
		c.written.Add(int64(written))
	}
	if err != nil {
		err = fmt.Errorf("send: %w", err)
	}
	for len(ends) > 0 && ends[len(ends)-1].end > n {
		ends = ends[:len(ends)-1] // it was not written, and will be resent
	}
	if len(ends) == 0 {
		return err
	}
	t.mu.Lock()
	for _, m := range ends {
		c.recordResult(m.f.message, false) // it was sent without RETAIN
		t.outbox.delivered(m.f)
	}
	c.progressed = true
	t.proceed()
	t.mu.Unlock()
	for _, m := range ends {
		m.f.done(nil)
	}
	return err
}

// takeBuffer returns the write buffer, and replaces it with spare.
func (t *Target) takeBuffer(c *conn, spare []byte) (b []byte, ends []qos0End) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(c.out) == 0 {
		return nil, nil
	}
	b, c.out = c.out, spare[:0]
	ends, c.qos0Ends = c.qos0Ends, nil
	t.proceed()
	return b, ends
}

// reportResults passes the results that finish has queued to the bridge.
func (t *Target) reportResults() {
	t.mu.Lock()
	over := t.results
	t.results = nil
	t.mu.Unlock()
	for _, o := range over {
		o.done(o.err)
	}
}
