package coap

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"sync"
	"time"

	"github.com/plgd-dev/go-coap/v3/message"
	"github.com/plgd-dev/go-coap/v3/message/codes"

	"github.com/linnetmq/linnet/internal/boundedmap"
)

// A message is sent again after two to three seconds, then after twice the time, four times in all
// (RFC 7252, 4.8).
const (
	ackTimeout    = 2 * time.Second
	maxRetransmit = 4
)

const (
	// idleTime is how long a silent device stays logged in. One that observes is sent a ping instead.
	idleTime = 2 * time.Minute
	// secureIdleTime is idleTime for a device that has logged in over DTLS and observes nothing, since
	// the next handshake would cost it much.
	secureIdleTime = time.Hour
	// duplicateTime is how long a device repeats a request, 45 seconds, and some time for the way.
	duplicateTime = time.Minute
	// rememberedAnswers is how many answers are kept for requests that come again. A device waits for
	// the answer to one before it sends the next (RFC 7252, 4.7).
	rememberedAnswers = 32
)

// device is CoAP's message layer for one port of a peer: it finds duplicates, sends again what is not
// acknowledged, and decides how much the address may be sent. All of it belongs to the goroutine of run.
type device struct {
	*endpoint
	link   *link
	in     <-chan []byte
	out    func([]byte)
	tls    *tls.ConnectionState // nil without DTLS
	joined bool                 // it has logged in once

	proof   proof
	answers boundedmap.Map[[sha256.Size]byte, answered] // by their requests
	nextID  uint16
	heard   time.Time
	unacked *confirmable // one at a time
	gone    bool

	sessions   map[login]*session
	goroutines sync.WaitGroup // of the sessions
	wake       chan struct{}  // a session has a message, or has ended; one signal is enough

	uploads        uploads
	read, notified *download // what a GET, and what the last notification has begun
}

// confirmable is a notification or a ping that waits for its acknowledgement.
type confirmable struct {
	*message.Message
	of *observation // nil: a ping, or the error that has ended an observation
	backoff
}

// backoff is the retransmission schedule of a confirmable message.
type backoff struct {
	sent  int
	pause time.Duration
	due   time.Time
}

// next notes a transmission.
func (b *backoff) next() {
	if b.pause *= 2; b.sent == 0 {
		b.pause = ackTimeout + ackTimeout*time.Duration(random())/(2<<16)
	}
	b.sent, b.due = b.sent+1, time.Now().Add(b.pause)
}

func newDevice(e *endpoint, l *link, in <-chan []byte, out func([]byte)) *device {
	return &device{
		endpoint: e, link: l, in: in, out: out, answers: boundedmap.New[[sha256.Size]byte, answered](rememberedAnswers),
		nextID: random(), heard: time.Now(), sessions: map[login]*session{}, wake: make(chan struct{}, 1),
	}
}

// run serves the device until it is gone or ctx ends.
func (d *device) run(ctx context.Context) {
	defer d.goroutines.Wait()
	defer d.logOut()
	timer := time.NewTimer(idleTime)
	defer timer.Stop()
	closing := d.door.Done()
	for !d.gone {
		select {
		case b, open := <-d.in:
			if !open {
				return
			}
			d.receive(ctx, b)
		case <-d.wake:
		case <-timer.C:
			d.expire()
		case <-d.proof.retransmission():
			d.ping()
		case <-closing:
			closing = nil
		case <-ctx.Done():
			return
		}
		d.dropEnded()
		d.uploads.trim()
		if len(d.sessions) == 0 && (closing == nil || d.tls == nil && d.removeIdle(d.link)) {
			return // strangers get no memory
		}
		d.notify()
		timer.Reset(time.Until(d.due()))
	}
}

// due is when expire has something to do.
func (d *device) due() time.Time {
	switch {
	case d.unacked != nil:
		return d.unacked.due
	case d.notified != nil:
		return d.notified.until
	case d.tls != nil && d.joined && !d.observes():
		return d.heard.Add(secureIdleTime)
	}
	return d.heard.Add(idleTime)
}

func (d *device) expire() {
	switch u := d.unacked; {
	case u != nil && u.sent <= maxRetransmit:
		d.transmit()
	case u != nil:
		d.door.Log().Info("a device does not acknowledge any more, and is dropped", "remote", d.link.path.String())
		d.gone = true
	case d.notified != nil:
		d.notified = nil
	case d.observes() && d.proven():
		d.renewProof()
	default:
		d.gone = true
	}
}

func (d *device) receive(ctx context.Context, b []byte) {
	m, err := decode(b)
	switch {
	case m.Type == message.Acknowledgement || m.Type == message.Reset:
		d.acknowledged(m)
	case err == nil && m.Code != codes.Empty && m.Code>>5 == 0:
		d.heard = time.Now()
		d.answer(ctx, m, b)
	case m.Type == message.Confirmable: // a ping, or nothing that a server understands (RFC 7252, 4.2)
		d.heard = time.Now()
		d.out(encode(&message.Message{Type: message.Reset, MessageID: m.MessageID}))
	}
}

// answered is the answer to a request, for as long as that may come again.
type answered struct {
	bytes     []byte
	observing bool // it begins an observation
	until     time.Time
}

// answer carries out a request, once however often it comes (RFC 7252, 4.5). A duplicate is told by
// all of its bytes: devices that restart use their Message IDs again.
func (d *device) answer(ctx context.Context, m *message.Message, datagram []byte) {
	known := d.answers.Get(sha256.Sum256(datagram))
	if !time.Now().Before(known.until) {
		until := time.Now().Add(duplicateTime)
		var answer *message.Message
		if len(datagram) > largestDatagram {
			answer = answerTo(&tooLarge{most: d.payloadLimit, useBlocks: true})
		} else {
			answer = d.carryOut(ctx, m)
		}
		*known = answered{d.encodeAnswer(answer, m, len(datagram)), answer.Options.HasOption(message.Observe), until}
	}
	d.sendAnswer(known, len(datagram))
}

func (d *device) encodeAnswer(answer, to *message.Message, size int) []byte {
	answer.Type, answer.MessageID, answer.Token = message.Acknowledgement, to.MessageID, to.Token
	if to.Type == message.NonConfirmable {
		answer.Type, answer.MessageID = message.NonConfirmable, d.newID()
	}
	if answer.Code >= codes.BadRequest && !d.affords(len(encode(answer)), size) {
		answer.Payload = nil // the code has to do
	}
	return encode(answer)
}

// confirm sends a message until it is acknowledged.
func (d *device) confirm(m *message.Message, of *observation) {
	m.Type = message.Confirmable
	d.unacked = &confirmable{Message: m, of: of}
	d.transmit()
}

func (d *device) transmit() {
	d.unacked.next()
	b := encode(d.unacked.Message)
	d.spend(len(b))
	d.out(b)
}

func (d *device) acknowledged(m *message.Message) {
	d.checkProof(m)
	u := d.unacked
	if u == nil || u.MessageID != m.MessageID {
		return
	}
	d.unacked, d.heard = nil, time.Now()
	if m.Type == message.Reset && u.of != nil { // RFC 7641, 3.6
		d.notified = nil
		u.of.session.cancel(u.of)
	}
}

// newID returns the next Message ID. They do not repeat soon, or a device would take a message for a duplicate.
func (d *device) newID() int32 {
	d.nextID++
	return int32(d.nextID)
}

func random() uint16 {
	var b [2]byte
	_, _ = rand.Read(b[:]) // it never fails
	return binary.BigEndian.Uint16(b[:])
}
