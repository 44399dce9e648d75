package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/internal/routemark"
	"github.com/linnetmq/linnet/packets"
)

// inbound is an incoming message of QoS 1 or 2.
type inbound struct {
	packet     *packets.Publish // the packet to publish locally; nil if it is discarded
	id         uint16
	qos        byte
	seq        uint64 // its position in arrival order
	receivedAt time.Time
	dup        bool  // the remote broker has sent it before
	conn       *conn // the connection it last arrived on
	stored     bool  // QoS 2 only: it must not be published twice [MQTT-4.3.3-10]

	noSubscriber bool         // see replacement.go
	code         packets.Code // QoS 2 only: that of its PUBREC

	retried atomic.Bool // the local broker has rejected it temporarily
}

// receive passes an incoming message to the bridge, and acknowledges it once it is stored.
func (t *Target) receive(ctx context.Context, c *conn, pk *packets.Publish) {
	c.busy.Store(true)
	defer c.busy.Store(false)
	local := t.toLocal(ctx, c, pk)
	if pk.QoS > 0 {
		if a := t.track(c, pk, local); a != nil {
			t.publish(a)
		}
	} else if local != nil {
		t.link.Publish(local, nil)
	}
}

// toLocal converts an incoming message to the packet to publish locally. It returns nil if the message
// matches no mapping, as after a configuration change, has already passed through this bridge, or is dropped by judge.
func (t *Target) toLocal(ctx context.Context, c *conn, pk *packets.Publish) *packets.Publish {
	p, topic := find(t.in, pk.Topic)
	if p == nil {
		t.recordRead(c, pk)
		return nil
	}
	stamp := routemark.NewStamp(pk.Topic, topic, pk.Payload)
	stamp.Inbound = true
	kind, publishedAt := routemark.Classify(pk.Properties.User, t.mark, stamp)
	if kind == routemark.Echo && c.sync != nil {
		c.sync.probe.noteEcho(pk.Retain, publishedAt)
	}
	own, v := kind != routemark.New, apply
	switch {
	case pk.Retain && c.sync != nil:
		v = t.judge(ctx, c, pk, topic, arrival{own: own, publishedAt: publishedAt})
	case own:
		v = drop
	case c.losesRetain() && t.recordsCrossed():
		t.notes.swapCrossed(topic, pk.Payload)
	}
	if v == drop {
		if loops, ok := t.offline.(routemark.LoopRecorder); ok && kind == routemark.Loop {
			loops.RecordLoop(topic)
		}
		return nil
	}
	local := &packets.Publish{Topic: topic, Payload: pk.Payload, QoS: t.localQoS(pk.Topic, pk.QoS), Retain: pk.Retain && v == apply, Properties: pk.Properties}
	local.Properties.Unset(packets.PropSubscriptionID)
	local.Properties.ResponseTopic = mapResponseTopic(t.out, pk.Properties.ResponseTopic)
	if c.version == packets.V5 && !own {
		local.Properties.User = bridge.Marked(pk.Properties.User, stamp.After(t.mark))
	}
	return local
}

// losesRetain reports whether new retained messages arrive without RETAIN.
func (c *conn) losesRetain() bool { return c.version < packets.V5 && !c.asBridge }

// track records a QoS 1 or 2 message, and returns it if it should be published now. It returns nil for a
// duplicate, for a message that joins a backlog or is discarded, and while the Target is closing, since the
// next Target will then receive it.
func (t *Target) track(c *conn, pk, local *packets.Publish) *inbound {
	noSubscriber := local != nil && t.lacksSubscriber(local)
	t.mu.Lock()
	defer t.mu.Unlock()
	c.noteQueued(pk)
	if a := c.session.inbound[pk.PacketID]; a != nil && (pk.QoS == 2 || pk.Dup && a.is(local)) {
		if a.conn = c; a.stored {
			t.ackInbound(a, a.code)
		}
		return nil
	}
	if t.closed {
		return nil
	}
	if local == nil && pk.QoS == 1 { // such as an echo; it needs no state
		delete(c.session.inbound, pk.PacketID)
		if c == t.conn {
			c.acknowledge(packets.TypePuback, pk.PacketID, packets.CodeSuccess)
		}
		return nil
	}
	t.arrived++
	a := &inbound{packet: local, id: pk.PacketID, qos: pk.QoS, dup: pk.Dup, seq: t.arrived, receivedAt: time.Now(), conn: c, noSubscriber: noSubscriber}
	c.session.inbound[a.id] = a
	if local == nil {
		t.ackInbound(a, packets.CodeSuccess)
		return nil
	}
	if b := t.backlogs[a.packet.Topic]; b != nil {
		b.waiting = append(b.waiting, a)
		return nil
	}
	t.storing++
	return a
}

// isStoringSince reports whether a message has been waiting for the local broker for so long. The caller holds Target.mu.
func (c *conn) isStoringSince(d time.Duration) bool {
	for _, a := range c.session.inbound {
		if a.conn == c && !a.stored && time.Since(a.receivedAt) >= d {
			return true
		}
	}
	return false
}

// is reports whether a redelivered message is this one. Some brokers renumber the messages they
// resend on each connection.
func (a *inbound) is(local *packets.Publish) bool {
	return a.packet != nil && local != nil && a.packet.Topic == local.Topic && bytes.Equal(a.packet.Payload, local.Payload)
}

// publish passes a message to the bridge, with the remainder of its Message Expiry Interval [MQTT-3.3.2-6].
func (t *Target) publish(a *inbound) {
	if a.expiredInFlight() && !a.packet.Retain { // a retained one still replaces the local value
		t.stored(a, bridge.ErrExpired)
		return
	}
	done := func(err error) { t.stored(a, err) }
	publish := t.link.Publish
	if link, ok := t.link.(bridge.RedeliveryLink); ok && a.dup {
		publish = link.PublishRedelivered
	}
	if !a.retried.Load() && a.packet.Properties.MessageExpiryInterval == 0 { // saves the allocation of a copy
		publish(a.packet, done)
		return
	}
	pk := *a.packet
	pk.Dup = a.retried.Load()
	if expiry := &pk.Properties.MessageExpiryInterval; *expiry > 0 {
		waited := time.Since(a.receivedAt) / time.Second
		if waited >= time.Duration(*expiry) {
			t.stored(a, bridge.ErrExpired)
			return
		}
		*expiry -= uint32(waited)
	}
	publish(&pk, done)
}

// expiredInFlight reports whether the remote broker has resent a message with no time left, as it must [MQTT-4.4.0-1].
func (a *inbound) expiredInFlight() bool {
	p := &a.packet.Properties
	return a.dup && p.Has(packets.PropMessageExpiryInterval) && p.MessageExpiryInterval == 0
}

// recordOutcome counts a message that has reached nobody, and returns the Reason Code for the result of publishing it.
// MQTT has no code for an expired message, and No Matching Subscribers counts as a success.
func (t *Target) recordOutcome(a *inbound, err error) packets.Code {
	switch {
	case err == nil && a.expiredInFlight():
		err = bridge.ErrExpired
	case err == nil && a.noSubscriber:
		err = errNoSubscriber
		if link, ok := t.link.(bridge.NewStoreReporter); ok {
			link.ReportNoSubscriber()
		}
	case !errors.Is(err, bridge.ErrExpired):
		return packets.CodeOf(err)
	}
	if t.queue != nil {
		t.queue.CountUndelivered(a.packet.Topic, err)
	}
	return packets.ErrImplementationSpecific
}

// stored handles the result of publishing a message locally.
func (t *Target) stored(a *inbound, err error) {
	code := t.recordOutcome(a, err)
	t.mu.Lock()
	if t.storing--; t.closed {
		t.changed.Broadcast()
	}
	if bridge.IsPassing(err) {
		a.retried.Store(true)
		t.hold(a)
		t.mu.Unlock()
		t.reportDown(fmt.Errorf("cannot currently store a message from the remote broker: %w", err))
		return
	}
	t.ackInbound(a, code)
	b := t.backlogs[a.packet.Topic]
	isRetry := b != nil && b.tried == a
	t.mu.Unlock()
	if isRetry {
		t.catchUp(b)
	}
}

// mayBeEventGrid reports whether the remote broker may be Azure Event Grid, which has no QoS 2. It disconnects at a PUBACK with an
// error, and refuses a SUBSCRIBE with User Properties (https://learn.microsoft.com/en-us/azure/event-grid/mqtt-support).
func (c *conn) mayBeEventGrid() bool { return c.qos == 1 }

// ackInbound acknowledges a message on the connection where it last arrived. The caller holds t.mu.
func (t *Target) ackInbound(a *inbound, code packets.Code) {
	if a.conn.mayBeEventGrid() {
		code = packets.CodeSuccess
	}
	isConnected, known := a.conn == t.conn, a.conn.session.inbound
	if a.qos == 1 {
		if known[a.id] == a {
			delete(known, a.id)
		}
		if isConnected {
			a.conn.acknowledge(packets.TypePuback, a.id, code)
		}
		return
	}
	a.stored, a.code = true, code
	if !isConnected {
		return
	}
	a.conn.acknowledge(packets.TypePubrec, a.id, code)
	if code.Failed() && a.conn.version == packets.V5 {
		delete(known, a.id) // an error code completes the flow [MQTT-4.3.3-9]
	}
}

// release handles PUBREL, which completes an inbound QoS 2 flow [MQTT-4.3.3-11].
func (t *Target) release(c *conn, pk *packets.Pubrel) {
	t.mu.Lock()
	defer t.mu.Unlock()
	code := packets.CodeSuccess
	if c.session.inbound[pk.PacketID] == nil {
		code = packets.ErrPacketIDNotFound
	}
	delete(c.session.inbound, pk.PacketID)
	c.acknowledge(packets.TypePubcomp, pk.PacketID, code)
}
