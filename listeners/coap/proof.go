package coap

import (
	"time"

	"github.com/plgd-dev/go-coap/v3/message"
)

// UDP source addresses can be spoofed, so an attacker could flood a victim with our responses. A response is
// therefore at most three times as large as its request (RFC 9175, 2.4). To receive more, the address must be
// validated: by DTLS, or by replying to a ping with an unpredictable Message ID. Every device replies to a
// ping (RFC 7252, 4.2), while few support the Echo option.
//
// A Message ID can be guessed with some tens of thousands of four-byte datagrams. So a reply does not
// validate the address permanently, but earns a byte credit of about what the guessing would cost. Once an
// address is validated, a reply that no wrong guess preceded earns more, because each attempt to forge one
// costs a whole round of guessing. This keeps large downloads fast for libcoap, which replies to at most four
// pings a second.
const (
	amplification    = 3
	creditPerPing    = 64 << 10
	creditPerRenewal = maxPayload
	// maxNotificationSize is a block with the longest options.
	maxNotificationSize = 1500
)

// proof is the address validation state of a device without DTLS. It limits how much may be sent to it.
type proof struct {
	credit   int
	replied  bool    // at least once
	asking   bool    // a ping is outstanding
	ping     int32   // its Message ID
	deferred []byte  // the response to send once the ping is answered
	guessed  bool    // a reply with another Message ID has come while asking
	resend   backoff // retransmission schedule of the ping, while a response is deferred
}

// retransmission returns a channel that fires when the ping is to be sent again (RFC 7252, 4.2), nil if it is not.
// All transmissions together are smaller than three times the shortest request.
func (p *proof) retransmission() <-chan time.Time {
	if p.resend.sent == 0 || p.resend.sent > maxRetransmit {
		return nil
	}
	return time.After(time.Until(p.resend.due))
}

func (d *device) proven() bool { return d.tls != nil || d.proof.replied }

// maySend reports whether the amplification limit allows a response of the given size to a request of the
// given size.
func (d *device) maySend(answer, request int) bool {
	return d.tls != nil || answer <= amplification*request+d.proof.credit
}

// sendAnswer sends an answer, or a ping first.
func (d *device) sendAnswer(answer *cachedResponse, request int) {
	if !d.maySend(len(answer.bytes), request) || answer.observing && !d.proven() {
		d.proof.deferred = answer.bytes
		d.askForProof()
		return
	}
	d.spend(len(answer.bytes) - amplification*request)
	d.out(answer.bytes)
}

func (d *device) spend(bytes int) { d.proof.credit = max(0, d.proof.credit-max(0, bytes)) }

// askForProof sends a ping, the same until it has its reply.
func (d *device) askForProof() {
	if !d.proof.asking {
		d.proof.asking, d.proof.ping = true, d.pingID()
	}
	d.proof.resend = backoff{}
	d.ping()
}

func (d *device) ping() {
	d.proof.resend.next()
	d.out(encode(&message.Message{Type: message.Confirmable, MessageID: d.proof.ping}))
}

// renewProof sends a ping until it has its reply, to an observer that is silent or has no credit left.
func (d *device) renewProof() {
	d.proof.asking, d.proof.ping = true, d.pingID()
	d.confirm(&message.Message{MessageID: d.proof.ping}, nil)
}

// pingID returns a Message ID that cannot be foreseen, and that no notification will have soon.
func (d *device) pingID() int32 { return int32(d.nextID - random()/2) }

// checkProof grants credit and sends the deferred response, if m is the reply to the ping.
func (d *device) checkProof(m *message.Message) {
	if !d.proof.asking {
		return
	}
	if m.MessageID != d.proof.ping {
		d.proof.guessed = true
		return
	}
	owed, credit := d.proof.deferred, creditPerPing
	if d.proof.replied && !d.proof.guessed {
		credit = creditPerRenewal
	}
	if d.proof = (proof{replied: true, credit: credit - len(owed)}); owed != nil {
		d.out(owed)
	}
}
