package loadgen

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// receiver is a connection that subscribes and verifies what arrives.
// Everything but the atomics belongs to its connection's reader.
type receiver struct {
	b      *bench
	number int
	conn   *conn
	shared bool // a shared subscription: other receivers may get the missing messages
	first  int  // the publisher of sources[0]
	from   []source
	pace   pace // of Config.ReceiveRate; its start is when the previous message is done

	received   atomic.Int64 // messages, duplicates included
	duplicates atomic.Int64
	disordered atomic.Int64
	corrupt    atomic.Int64
	began      atomic.Int64 // when the first message arrived
	seen       atomic.Int64 // when the last message arrived
	pong       chan struct{}

	count   int64 // messages in the current batch
	touched []*source
	times   []int64
	acks    []byte
	publish packets.Publish
}

// source is a receiver's state for one publisher.
type source struct {
	flow     *flow
	next     int64 // number of the next message
	edge     int64 // number at which to report to the flow next
	reported int64 // messages reported to the flow
	missing  int64 // skipped messages that may still arrive
	fresh    int64 // messages in the current batch
}

func newReceiver(b *bench, number int, c *conn, shared bool, first int, flows []*flow) *receiver {
	r := &receiver{b: b, number: number, conn: c, shared: shared, first: first, from: make([]source, len(flows))}
	r.pong = make(chan struct{}, 1) // at most one PINGREQ is outstanding
	r.pace = newPace(b.cfg.ReceiveRate, 0, 1, 0)
	for i, f := range flows {
		r.from[i] = source{flow: f, edge: f.block}
	}
	return r
}

// packet handles one packet.
func (r *receiver) packet(first byte, body []byte) error {
	switch t := packets.Type(first >> 4); t {
	case packets.TypePublish:
		p := &r.publish
		if err := p.Decode(first&15, body, r.conn.version); err != nil {
			return fmt.Errorf("subscriber %d: PUBLISH: %w", r.number, err)
		}
		r.message(p)
		if r.pace.interval > 0 {
			return r.handleSlowly()
		}
	case packets.TypePubrel:
		if len(body) < 2 {
			return unexpected(first, body, r.conn.version)
		}
		id := uint16(body[0])<<8 | uint16(body[1])
		r.acks = packets.AppendPubcomp(r.acks, r.conn.version, id, packets.CodeSuccess)
	case packets.TypePingresp:
		r.pong <- struct{}{}
	default:
		return unexpected(first, body, r.conn.version)
	}
	return nil
}

func (r *receiver) message(p *packets.Publish) {
	r.count++
	r.acks = appendAck(r.acks, r.conn.version, p)
	s, ok := readStamp(p.Payload, r.b.tag, r.b.filler)
	i := int(s.publisher) - r.first
	if !ok || i < 0 || i >= len(r.from) {
		r.corrupt.Add(1)
		return
	}
	r.times = append(r.times, s.due)
	r.order(&r.from[i], int64(s.number))
}

// handleSlowly spends the time of one message, and then acknowledges it.
func (r *receiver) handleSlowly() error {
	r.pace.start = max(r.pace.at(1), r.b.now()) // a late wake-up does not slow down the following messages
	for r.b.now() < r.pace.start {
		preciseSleep(time.Duration(r.pace.start - r.b.now()))
	}
	return r.batch(r.b.now())
}

// appendAck appends the PUBACK or PUBREC that a message requires.
func appendAck(dst []byte, v packets.Version, p *packets.Publish) []byte {
	switch p.QoS {
	case 1:
		return packets.AppendPuback(dst, v, p.PacketID, packets.CodeSuccess)
	case 2:
		return packets.AppendPubrec(dst, v, p.PacketID, packets.CodeSuccess)
	}
	return dst
}

// order checks a message's sequence number, and reports progress to the flow.
func (r *receiver) order(from *source, number int64) {
	switch {
	case number >= from.next:
		from.missing += number - from.next
		from.next = number + 1
	case from.missing > 0: // it is late, or the gap belonged to another subscriber of the group
		from.missing--
		r.disordered.Add(1)
	default:
		r.duplicates.Add(1)
		return
	}
	if r.shared {
		if from.fresh == 0 {
			r.touched = append(r.touched, from)
		}
		from.fresh++
	} else if number+1 >= from.edge {
		from.reported = from.flow.pass(from.reported, number)
		from.edge = from.reported + from.flow.block
	}
}

// batch counts the messages of one read and acknowledges them.
func (r *receiver) batch(now int64) error {
	if r.count > 0 {
		if r.began.Load() == 0 {
			r.began.Store(now)
		}
		r.seen.Store(now)
		for i, due := range r.times {
			r.times[i] = now - due
		}
		r.b.record(r.number, r.times)
		r.times = r.times[:0]
		r.received.Add(r.count)
		r.count = 0
		for _, from := range r.touched {
			from.flow.add(from.fresh)
			from.fresh = 0
		}
		r.touched = r.touched[:0]
	}
	if len(r.acks) == 0 {
		return nil
	}
	err := r.conn.write(r.acks)
	r.acks = r.acks[:0]
	return err
}
