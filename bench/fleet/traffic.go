package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// commandEvery makes every tenth message a command from a backend to a device. The others go the opposite way.
const commandEvery = 10

// receiveMaximum is the broker's default.
const receiveMaximum = 1024

// traffic records all messages. fleet.mu guards it.
type traffic struct {
	began    time.Time
	reached  int // the clients from this number on have not connected to this leader yet
	messages []message
	inflight map[flow]int // indexes of messages
	wills    int
	pinged   int // the number of the last client
}

type flow struct {
	from     *client
	packetID uint16
}

// message has times since traffic.began, which are 0 until the event.
type message struct {
	from, to              *client // for the shared subscription, to is any backend
	due, acked, delivered time.Duration
	interrupted           bool // the simulation has disconnected one of the clients before it was complete
}

func (m *message) isPending() bool { return !m.interrupted && (m.acked == 0 || m.delivered == 0) }

// every calls send under the lock on a fixed schedule, however slowly the leader responds, until ctx ends.
func (f *fleet) every(ctx context.Context, interval time.Duration, send func(due time.Duration)) {
	next := time.Since(f.began)
	_ = f.await(ctx, func() bool { // the running phase reports the error
		for now := time.Since(f.began); next <= now; next += interval {
			send(next)
		}
		return false
	})
}

// ping sends the next client's PINGREQ, if that is connected.
func (f *fleet) ping(time.Duration) {
	f.pinged = (f.pinged + 1) % len(f.clients)
	if c := &f.clients[f.pinged]; c.state == online {
		f.send(c, &packets.Pingreq{})
	}
}

// publish sends a message from or to a random device, if that is connected.
func (f *fleet) publish(due time.Duration) {
	if f.reached <= backends {
		return
	}
	device, number := &f.clients[backends+rand.IntN(f.reached-backends)], len(f.messages)
	if device.state != online {
		return
	}
	m, topic := message{from: device, to: &f.clients[rand.IntN(backends)], due: due}, "telemetry"
	if number%commandEvery == 0 {
		m.from, m.to, topic = m.to, m.from, "commands/set"
	}
	if m.from.unacked == receiveMaximum { // a backend reaches it in a long pause
		return
	}
	m.from.unacked++
	pk := &packets.Publish{Topic: device.topic(topic), QoS: 1, PacketID: m.from.nextPacketID(), Payload: make([]byte, payloadSize)}
	binary.BigEndian.PutUint32(pk.Payload, uint32(number))
	f.messages, f.inflight[flow{m.from, pk.PacketID}] = append(f.messages, m), number
	f.send(m.from, pk)
}

func (f *fleet) recordAck(id flow) error {
	number, ok := f.inflight[id]
	if !ok {
		return errors.New("received a PUBACK for no message")
	}
	delete(f.inflight, id)
	id.from.unacked--
	f.messages[number].acked = time.Since(f.began)
	return nil
}

func (f *fleet) recordDelivery(to *client, payload []byte) error {
	switch len(payload) {
	case willSize:
		c := &f.clients[binary.BigEndian.Uint32(payload)]
		if c.state != lost || c.willSeen {
			return fmt.Errorf("received an unexpected Will Message of %s", c.name())
		}
		c.willSeen = true
		f.wills++
	case payloadSize:
		m := &f.messages[binary.BigEndian.Uint32(payload)]
		if m.to != to && (!m.to.isBackend() || !to.isBackend()) {
			return fmt.Errorf("received a message for %s", m.to.name())
		}
		if m.delivered == 0 { // QoS 1 allows duplicates
			m.delivered = time.Since(f.began)
		}
	default:
		return fmt.Errorf("received an unknown payload %x", payload)
	}
	return nil
}

func (f *fleet) markInterrupted() {
	for i := range f.messages {
		if m := &f.messages[i]; m.isPending() && (m.from.state != online || m.to.state != online) {
			m.interrupted = true
		}
	}
}

// sent returns the number of messages so far.
func (f *fleet) sent() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.messages)
}

// latencies waits for the messages from the given one on. It returns their sorted times from the scheduled
// sending until both the PUBACK and the delivery.
func (f *fleet) latencies(ctx context.Context, next int) (all []time.Duration, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, time.Minute, errors.New("a message was not acknowledged and delivered within a minute"))
	defer cancel()
	end := f.sent()
	err = f.await(ctx, func() bool {
		for ; next < end && !f.messages[next].isPending(); next++ {
			if m := &f.messages[next]; !m.interrupted {
				all = append(all, max(m.acked, m.delivered)-m.due)
			}
		}
		return next == end
	})
	slices.Sort(all)
	return all, err
}

// verify waits for the acknowledged messages that were interrupted, unless their receivers are offline.
func (f *fleet) verify(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, time.Minute, errors.New("an acknowledged message was lost"))
	defer cancel()
	return f.await(ctx, func() bool {
		return !slices.ContainsFunc(f.messages, func(m message) bool {
			return m.interrupted && m.acked != 0 && m.delivered == 0 && m.to.state == online
		})
	})
}
