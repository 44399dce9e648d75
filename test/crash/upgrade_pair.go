package crash

import (
	"encoding/binary"
	"sync"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// pair is a publisher and a receiver of its messages, both with durable sessions.
type pair struct {
	load     *upgradeLoad
	topic    string
	interval time.Duration // between two messages

	mu       sync.Mutex
	sent     uint32          // number of the last message, starting at 1
	flights  []flight        // not yet fully acknowledged, in order
	acked    map[uint32]bool // by PUBACK or PUBREC
	received map[uint32]int
}

// flight is a message that the publisher may have to send again.
type flight struct {
	number   uint32
	released bool // PUBREC was received
}

// maxPairInflight is the maximum number of in-flight messages. Each has its own packet identifier.
const maxPairInflight = 10_000

func (f flight) id() uint16 { return uint16(f.number%(2*maxPairInflight)) + 1 }

// packet returns the next packet to send for an in-flight message.
func (p *pair) packet(f flight, dup bool) packets.Packet {
	if f.released {
		return &packets.Pubrel{PacketID: f.id()}
	}
	return &packets.Publish{
		Topic: p.topic, Payload: binary.BigEndian.AppendUint32(nil, f.number), QoS: qosOf(f.number), PacketID: f.id(), Dup: dup,
	}
}

// progress reports whether all messages were acknowledged and received, and returns a counter that grows with
// progress.
func (p *pair) progress() (settled bool, happened int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	settled = len(p.flights) == 0
	for n := range p.acked {
		settled = settled && p.received[n] > 0
	}
	return settled, len(p.acked) + len(p.received)
}

// publish is the publisher's goroutine.
func (p *pair) publish() {
	began := time.Now()
	tick := time.NewTicker(max(p.interval, time.Millisecond))
	defer tick.Stop()
	for again := false; ; again = true {
		l := p.load.connect(connectAs(p.topic+"/publisher"), again)
		if l == nil {
			return
		}
		_ = l.send(p.unfinished()...) // a lost connection closes l.in
		for connected := true; connected; {
			var pk packets.Packet
			select {
			case pk, connected = <-l.in:
				if answer := p.answered(pk); answer != nil {
					_ = l.send(answer) // a lost connection closes l.in
				}
			case <-tick.C:
				_ = l.send(p.due(began)...) // a lost connection closes l.in
			case <-p.load.over:
				l.close()
				return
			}
		}
		l.close()
	}
}

// unfinished returns the packets to resend after a reconnect.
func (p *pair) unfinished() (again []packets.Packet) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.flights {
		again = append(again, p.packet(f, true))
	}
	return again
}

// due returns the messages that are scheduled to be sent by now.
func (p *pair) due(began time.Time) (pks []packets.Packet) {
	if isOver(p.load.quiet) {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for last := uint32(time.Since(began) / p.interval); p.sent < last && len(p.flights) < maxPairInflight; {
		p.sent++
		f := flight{number: p.sent}
		p.flights = append(p.flights, f)
		pks = append(pks, p.packet(f, false))
	}
	return pks
}

// answered handles an acknowledgment and returns the response, or nil.
func (p *pair) answered(pk packets.Packet) packets.Packet {
	switch pk := pk.(type) {
	case *packets.Puback:
		p.acknowledge(pk.PacketID, pk.Code, true)
	case *packets.Pubrec:
		if p.acknowledge(pk.PacketID, pk.Code, false) {
			return &packets.Pubrel{PacketID: pk.PacketID}
		}
	case *packets.Pubcomp:
		p.acknowledge(pk.PacketID, packets.CodeSuccess, true)
	}
	return nil
}

// acknowledge records an acknowledgment. A rejection also ends the message's flow.
func (p *pair) acknowledge(id uint16, code packets.Code, last bool) (known bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.flights {
		f := &p.flights[i]
		if f.id() != id {
			continue
		}
		if !code.Failed() {
			p.acked[f.number] = true
			p.load.acknowledged()
		}
		f.released = true
		if last || code.Failed() {
			p.flights = append(p.flights[:i], p.flights[i+1:]...)
		}
		return !code.Failed()
	}
	return false
}

// receive is the receiver's goroutine.
func (p *pair) receive() {
	unreleased := make(map[uint16]bool)
	for again := false; ; again = true {
		l := p.load.connect(connectAs(p.topic+"/receiver"), again)
		if l == nil {
			return
		}
		if !again {
			_ = l.send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: p.topic, QoS: 2}}}) // a lost connection closes l.in
		}
		for connected := true; connected; {
			var pk packets.Packet
			select {
			case pk, connected = <-l.in:
				if answer := p.handle(pk, unreleased); answer != nil {
					_ = l.send(answer) // a lost connection closes l.in
				}
			case <-p.load.over:
				l.close()
				return
			}
		}
		l.close()
	}
}

// handle processes a packet for the receiver and returns the response, or nil.
func (p *pair) handle(pk packets.Packet, unreleased map[uint16]bool) packets.Packet {
	switch pk := pk.(type) {
	case *packets.Suback:
		p.load.arrivals.Done()
	case *packets.Publish:
		if pk.QoS == 1 || !unreleased[pk.PacketID] {
			p.note(number(pk.Payload))
		}
		if pk.QoS == 1 {
			return &packets.Puback{PacketID: pk.PacketID}
		}
		unreleased[pk.PacketID] = true
		return &packets.Pubrec{PacketID: pk.PacketID}
	case *packets.Pubrel:
		delete(unreleased, pk.PacketID)
		return &packets.Pubcomp{PacketID: pk.PacketID}
	}
	return nil
}

func (p *pair) note(n uint32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.received[n]++
}
