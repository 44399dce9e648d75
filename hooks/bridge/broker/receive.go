package broker

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/packets"
)

// arrival is an incoming message of QoS 1 or 2.
type arrival struct {
	packet *packets.Publish // as the bridge gets it, nil if it does not
	id     uint16
	qos    byte
	number uint64 // its place in the order
	came   time.Time
	on     *conn // where it came last
	stored bool  // of QoS 2: must not be taken twice [MQTT-4.3.3-10]

	retried atomic.Bool // the broker has refused it temporarily
}

// receive gives an incoming message to the bridge, and acknowledges it when it is stored.
func (t *Target) receive(c *conn, pk *packets.Publish) {
	c.busy.Store(true)
	defer c.busy.Store(false)
	given := t.brought(c, pk)
	if pk.QoS > 0 {
		if a := t.note(c, pk, given); a != nil {
			t.publish(a)
		}
	} else if given != nil {
		t.link.Publish(given, nil)
	}
}

// brought is what the bridge gets for an incoming message; nil if that belongs to an
// earlier configuration or has been here before.
func (t *Target) brought(c *conn, pk *packets.Publish) *packets.Publish {
	p, topic := find(t.in, pk.Topic)
	if p == nil || bridge.Passed(pk.Properties.User, t.mark) {
		return nil
	}
	given := &packets.Publish{Topic: topic, Payload: pk.Payload, QoS: pk.QoS, Retain: pk.Retain, Properties: pk.Properties}
	given.Properties.Unset(packets.PropSubscriptionID)
	if c.version == packets.V5 {
		given.Properties.User = bridge.Marked(pk.Properties.User, t.mark)
	}
	return given
}

// note records a message of QoS 1 or 2, and returns it if the bridge is to get it now: not
// if it came before, nor while the Target closes, since the next Target will then receive
// it.
func (t *Target) note(c *conn, pk, given *packets.Publish) *arrival {
	t.mu.Lock()
	defer t.mu.Unlock()
	if a := c.session.arrivals[pk.PacketID]; a != nil && (pk.QoS == 2 || pk.Dup && a.is(given)) {
		if a.on = c; a.stored {
			c.acknowledge(packets.TypePubrec, a.id, packets.CodeSuccess)
		}
		return nil
	}
	if t.closed {
		return nil
	}
	t.arrived++
	a := &arrival{packet: given, id: pk.PacketID, qos: pk.QoS, number: t.arrived, came: time.Now(), on: c}
	c.session.arrivals[a.id] = a
	if given == nil {
		t.answer(a, packets.CodeSuccess)
		return nil
	}
	if b := t.backlogs[given.Topic]; b != nil {
		b.waiting = append(b.waiting, a)
		return nil
	}
	t.storing++
	return a
}

// is reports whether a redelivered message is this one. Some brokers renumber the messages they
// resend on each connection.
func (a *arrival) is(given *packets.Publish) bool {
	return a.packet != nil && given != nil && a.packet.Topic == given.Topic && bytes.Equal(a.packet.Payload, given.Payload)
}

// publish gives a message to the bridge, with what is left of its Message Expiry Interval
// [MQTT-3.3.2-6].
func (t *Target) publish(a *arrival) {
	pk := *a.packet
	pk.Dup = a.retried.Load()
	if expiry := &pk.Properties.MessageExpiryInterval; *expiry > 0 {
		waited := time.Since(a.came) / time.Second
		if waited >= time.Duration(*expiry) {
			t.stored(a, nil) // nobody is to get it any more
			return
		}
		*expiry -= uint32(waited)
	}
	t.link.Publish(&pk, func(err error) { t.stored(a, err) })
}

// stored notes what the bridge says to a message.
func (t *Target) stored(a *arrival, err error) {
	t.mu.Lock()
	if t.storing--; t.closed {
		t.changed.Broadcast()
	}
	if bridge.IsPassing(err) {
		a.retried.Store(true)
		t.hold(a)
		t.mu.Unlock()
		t.link.Down(fmt.Errorf("a message from the remote broker cannot be stored right now: %w", err))
		return
	}
	t.answer(a, packets.CodeOf(err))
	b := t.backlogs[a.packet.Topic]
	goesOn := b != nil && b.tried == a
	t.mu.Unlock()
	if goesOn {
		t.catchUp(b)
	}
}

// answer acknowledges a message, on the connection where it came last. t.mu is held.
func (t *Target) answer(a *arrival, code packets.Code) {
	isConnected, known := a.on == t.conn, a.on.session.arrivals
	if a.qos == 1 {
		if known[a.id] == a {
			delete(known, a.id)
		}
		if isConnected {
			a.on.acknowledge(packets.TypePuback, a.id, code)
		}
		return
	}
	a.stored = true
	if !isConnected {
		return
	}
	a.on.acknowledge(packets.TypePubrec, a.id, code)
	if code.Failed() && a.on.version == packets.V5 {
		delete(known, a.id) // that was the end of it [MQTT-4.3.3-9]
	}
}

// release ends the flow of a message of QoS 2 [MQTT-4.3.3-11].
func (t *Target) release(c *conn, pk *packets.Pubrel) {
	t.mu.Lock()
	defer t.mu.Unlock()
	code := packets.CodeSuccess
	if c.session.arrivals[pk.PacketID] == nil {
		code = packets.ErrPacketIDNotFound
	}
	delete(c.session.arrivals, pk.PacketID)
	c.acknowledge(packets.TypePubcomp, pk.PacketID, code)
}
