package loadgen

import (
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// publisher is a connection that publishes. Its reader goroutine handles acknowledgements, and sends more
// messages as they open the window. Any other event that opens the window wakes the run goroutine.
type publisher struct {
	b         *bench
	number    int
	conn      *conn
	flow      *flow
	templates []template
	inflight  int64
	pace      pace
	paced     bool // scheduled by runPacer

	limit     atomic.Int64 // total messages to send
	sending   sync.Mutex
	finished  bool         // no more messages are sent; guarded by sending
	buf       []byte       // guarded by sending
	sent      atomic.Int64 // written under sending
	acked     atomic.Int64 // QoS 1 and 2; written by the reader only
	began     atomic.Int64 // when the first message was sent
	ended     atomic.Int64 // when the last message was sent
	pong      chan struct{}
	stalled   bool
	timer     *time.Timer
	released  []byte         // PUBRELs for the current batch
	times     []int64        // acknowledgement latencies of the current batch
	sentAt    []atomic.Int64 // nil unless acknowledgements are timed
	timed     func(i int, times []int64)
	doneCount int64 // acknowledgements in the current batch
}

// batchSize is how many bytes a publisher writes at once.
const batchSize = 64 << 10

func newPublisher(b *bench, number int, c *conn, f *flow) *publisher {
	p := &publisher{b: b, number: number, conn: c, flow: f, inflight: int64(b.cfg.Inflight)}
	p.pong = make(chan struct{}, 1) // at most one PINGREQ is outstanding
	if n := c.connack.Properties.ReceiveMaximum; n > 0 {
		p.inflight = min(p.inflight, int64(n)) // [MQTT-3.3.4-7]
	}
	p.limit.Store(math.MaxInt64)
	p.timer = time.NewTimer(time.Hour)
	return p
}

// timeAcknowledgements passes the times from sending to PUBACK or PUBCOMP to record.
func (p *publisher) timeAcknowledgements(record func(i int, times []int64)) {
	p.sentAt, p.timed = make([]atomic.Int64, p.inflight), record
}

// run publishes until the limit is reached or stop is closed, and then waits until the broker has received
// everything.
func (p *publisher) run(stop <-chan struct{}) error {
	p.began.Store(p.b.now())
	for {
		select {
		case <-stop:
			return p.finish()
		default:
		}
		if p.sent.Load() >= p.limit.Load() {
			return p.finish()
		}
		room, err := p.advance()
		switch {
		case err != nil:
			return err
		case room > 0 && p.paced:
			p.wait(stop) // until its next message is due, with no timeout
		case room > 0:
			p.pace.sleep(p.timer, p.pace.at(p.sent.Load())-p.b.now(), stop)
		case room == 0 && !p.wait(stop):
			p.stalled = true
			return p.finish()
		}
	}
}

// advance sends all messages that may be sent now, in one write, and returns -1. If there are none, it
// returns the free space in the window.
func (p *publisher) advance() (room int64, err error) {
	p.sending.Lock()
	defer p.sending.Unlock()
	sent := p.sent.Load()
	n := min(p.limit.Load()-sent, p.flow.room(sent))
	if p.b.cfg.QoS > 0 {
		n = min(n, p.inflight-(sent-p.acked.Load()))
	}
	if n <= 0 || p.finished {
		return 0, nil
	}
	if p.pace.interval > 0 {
		if room, n = n, min(n, p.pace.due(p.b.now())-sent); n <= 0 {
			return room, nil
		}
	}
	if err := p.send(n); err != nil {
		return -1, fmt.Errorf("publisher %d: %w", p.number, err)
	}
	return -1, nil
}

// nonBlockingBytes is how many bytes may be in flight, including the next message, for a socket to still
// accept a write without blocking.
const nonBlockingBytes = 32 << 10

// sendDue sends the messages that are due. If that might block the caller, it leaves them to run.
func (p *publisher) sendDue() {
	inflight := (p.sent.Load() + 1 - p.flow.arrived.Load()) * int64(p.b.cfg.Size)
	if p.flow.window == 0 || inflight > nonBlockingBytes {
		p.flow.notify()
		return
	}
	if _, err := p.advance(); err != nil || p.sent.Load() >= p.limit.Load() {
		p.flow.notify() // run fails with the same error
	}
}

// send sends up to n messages in one write. p.sending is held.
func (p *publisher) send(n int64) error {
	sent, now, b := p.sent.Load(), p.b.now(), p.buf[:0]
	for ; n > 0 && (len(b) == 0 || len(b) < batchSize); n-- {
		s := stamp{publisher: uint32(p.number), number: uint32(sent), due: now}
		if p.pace.interval > 0 {
			s.due = p.pace.at(sent)
		}
		if p.sentAt != nil {
			p.sentAt[sent%p.inflight].Store(now)
		}
		t := &p.templates[sent%int64(len(p.templates))]
		b = t.append(b, packetID(sent), s, p.b.tag)
		sent++
	}
	p.buf = b
	p.sent.Store(sent)
	err := p.conn.write(b)
	p.ended.Store(p.b.now())
	return err
}

// packetID returns the identifier of message number n. No two in flight share one.
func packetID(n int64) uint16 { return uint16(n%65535) + 1 }

// wait waits until the flow or an acknowledgement wakes the publisher. It returns false if there was no
// progress for Config.IdleTimeout.
func (p *publisher) wait(stop <-chan struct{}) bool {
	acked := p.acked.Load()
	p.timer.Reset(p.b.cfg.IdleTimeout)
	select {
	case <-p.flow.wake:
	case <-stop:
	case <-p.timer.C:
		return p.acked.Load() != acked // the reader goroutine also sends
	}
	return true
}

// finish waits for all acknowledgements. For QoS 0 messages without receivers, it waits for a PINGRESP, which
// proves that the broker has read them all.
func (p *publisher) finish() error {
	p.sending.Lock()
	p.finished = true
	p.sending.Unlock()
	if p.b.cfg.QoS == 0 {
		if p.flow.window > 0 {
			return nil
		}
		return p.ping()
	}
	for p.acked.Load() < p.sent.Load() && !p.stalled {
		p.stalled = !p.wait(p.b.failed)
		if p.b.hasFailed() {
			return nil
		}
	}
	return nil
}

func (p *publisher) ping() error {
	if err := p.conn.send(&packets.Pingreq{}); err != nil {
		return fmt.Errorf("publisher %d: %w", p.number, err)
	}
	p.timer.Reset(p.b.cfg.IdleTimeout)
	select {
	case <-p.pong:
	case <-p.b.failed:
	case <-p.timer.C:
		p.stalled = true
	}
	return nil
}

// packet handles an acknowledgement.
func (p *publisher) packet(first byte, body []byte) error {
	t := packets.Type(first >> 4)
	if t == packets.TypePingresp {
		p.pong <- struct{}{}
		return nil
	}
	if len(body) < 2 || t < packets.TypePuback || t > packets.TypePubcomp || t == packets.TypePubrel {
		return unexpected(first, body, p.conn.version)
	}
	if len(body) > 2 && packets.Code(body[2]).Failed() {
		return fmt.Errorf("publisher %d: the broker refused a message: %w", p.number, packets.Code(body[2]))
	}
	if t == packets.TypePubrec {
		id := uint16(body[0])<<8 | uint16(body[1])
		p.released = packets.AppendPubrel(p.released, p.conn.version, id, packets.CodeSuccess)
		return nil
	}
	p.doneCount++
	return nil
}

// batch counts and responds to the acknowledgements of one read, and refills the window.
func (p *publisher) batch(now int64) error {
	if n := p.doneCount; n > 0 {
		acked := p.acked.Load()
		for i := acked; p.sentAt != nil && i < acked+n; i++ { // they come in order [MQTT-4.6.0-2]
			p.times = append(p.times, now-p.sentAt[i%p.inflight].Load())
		}
		if p.timed != nil {
			p.timed(p.number, p.times)
		}
		p.times, p.doneCount = p.times[:0], 0
		p.acked.Store(acked + n)
	}
	if len(p.released) > 0 {
		if err := p.conn.write(p.released); err != nil {
			return err
		}
		p.released = p.released[:0]
	}
	if p.pace.interval == 0 {
		if room, err := p.advance(); room < 0 {
			return err
		}
	}
	p.flow.notify()
	return nil
}
