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
	"github.com/linnetmq/linnet/internal/pause"
)

// A confirmable message is retransmitted after two to three seconds, then at doubling intervals, up to four
// times (RFC 7252, 4.8).
const (
	ackTimeout    = 2 * time.Second
	maxRetransmit = 4
)

const (
	// idleTime is how long an idle device stays logged in. A device with observations is pinged instead.
	idleTime = 2 * time.Minute
	// secureIdleTime replaces idleTime for a DTLS device without observations, because another handshake
	// would be expensive for it.
	secureIdleTime = time.Hour
	// duplicateTime covers the 45 seconds in which a device retransmits a request, plus network delay.
	duplicateTime = time.Minute
	// responseCacheSize is how many responses are cached for retransmitted requests. A device waits for each
	// response before it sends the next request (RFC 7252, 4.7).
	responseCacheSize = 32
)

// device is CoAP's message layer for one remote address and port. It detects duplicates, retransmits
// unacknowledged messages, and limits amplification. Only its run goroutine accesses it.
type device struct {
	*endpoint
	link     *link
	in       <-chan []byte
	out      func([]byte)
	tls      *tls.ConnectionState // nil without DTLS
	loggedIn bool                 // it has logged in once

	proof        proof
	responses    boundedmap.Map[[sha256.Size]byte, cachedResponse] // keyed by the hash of the request
	nextID       uint16
	lastReceived time.Time
	unacked      *confirmable // one at a time
	gone         bool

	sessions   map[login]*session
	goroutines sync.WaitGroup // the goroutines of the sessions
	wake       chan struct{}  // capacity 1; a session has a message, or has ended

	uploads        uploads
	read, notified *download // block-wise downloads started by a GET and by the last notification
}

// confirmable is a notification or a ping that waits for its acknowledgment.
type confirmable struct {
	*message.Message
	of *observation // nil: a ping, or the error that has ended an observation
	backoff
}

// backoff is the retransmission schedule of a confirmable message.
type backoff struct {
	sent     int
	interval time.Duration
	due      time.Time
}

// next records a transmission and schedules the next one.
func (b *backoff) next() {
	if b.interval *= 2; b.sent == 0 {
		b.interval = ackTimeout + ackTimeout*time.Duration(random())/(2<<16)
	}
	b.sent, b.due = b.sent+1, time.Now().Add(b.interval)
}

func newDevice(e *endpoint, l *link, in <-chan []byte, out func([]byte)) *device {
	return &device{
		endpoint: e, link: l, in: in, out: out, responses: boundedmap.New[[sha256.Size]byte, cachedResponse](responseCacheSize),
		nextID: random(), lastReceived: time.Now(), sessions: map[login]*session{}, wake: make(chan struct{}, 1),
	}
}

// run serves the device until it is gone or ctx ends.
func (d *device) run(ctx context.Context) {
	defer d.goroutines.Wait()
	defer d.logOut()
	timer := time.NewTimer(idleTime)
	defer timer.Stop()
	closing := d.socket.Done()
	var graceEnds time.Time // after a pause of the process
	for !d.gone {
		select {
		case b, open := <-d.in:
			if !open {
				return
			}
			d.receive(ctx, b)
		case <-d.wake:
		case <-timer.C:
			if grace := pause.Grace(d.due()); grace > 0 && graceEnds.Before(d.due()) {
				graceEnds = time.Now().Add(grace)
			} else {
				d.expire()
			}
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
			return // keep no state for unauthenticated devices
		}
		d.notify()
		timer.Reset(max(time.Until(d.due()), time.Until(graceEnds)))
	}
}

// due returns when expire must run next.
func (d *device) due() time.Time {
	switch {
	case d.unacked != nil:
		return d.unacked.due
	case d.notified != nil:
		return d.notified.until
	case d.tls != nil && d.loggedIn && !d.observes():
		return d.lastReceived.Add(secureIdleTime)
	}
	return d.lastReceived.Add(idleTime)
}

func (d *device) expire() {
	switch u := d.unacked; {
	case u != nil && u.sent <= maxRetransmit:
		d.transmit()
	case u != nil:
		d.socket.Log().Info("device stopped acknowledging; disconnecting it", "remote", d.link.path.String())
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
		d.lastReceived = time.Now()
		d.answer(ctx, m, b)
	case m.Type == message.Confirmable: // a ping, or nothing that a server understands (RFC 7252, 4.2)
		d.lastReceived = time.Now()
		d.out(encode(&message.Message{Type: message.Reset, MessageID: m.MessageID}))
	}
}

// cachedResponse is the response to a request, cached while the request may be retransmitted.
type cachedResponse struct {
	bytes     []byte
	observing bool // it begins an observation
	until     time.Time
}

// answer executes a request once, however often it is retransmitted (RFC 7252, 4.5). Duplicates are
// identified by all of their bytes, because devices reuse Message IDs after a restart.
func (d *device) answer(ctx context.Context, m *message.Message, datagram []byte) {
	known := d.responses.Get(sha256.Sum256(datagram))
	if !time.Now().Before(known.until) {
		until := time.Now().Add(duplicateTime)
		var answer *message.Message
		if len(datagram) > maxDatagram {
			answer = errorResponse(&tooLarge{limit: d.payloadLimit(0), useBlocks: true})
		} else {
			answer = d.execute(ctx, m)
		}
		*known = cachedResponse{d.encodeAnswer(answer, m, len(datagram)), answer.Options.HasOption(message.Observe), until}
	}
	d.sendAnswer(known, len(datagram))
}

func (d *device) encodeAnswer(answer, to *message.Message, size int) []byte {
	answer.Type, answer.MessageID, answer.Token = message.Acknowledgement, to.MessageID, to.Token
	if to.Type == message.NonConfirmable {
		answer.Type, answer.MessageID = message.NonConfirmable, d.newID()
	}
	if answer.Code >= codes.BadRequest && !d.maySend(len(encode(answer)), size) {
		answer.Payload = nil // send only the response code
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
	d.unacked, d.lastReceived = nil, time.Now()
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
