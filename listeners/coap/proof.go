package coap

import (
	"time"

	"github.com/plgd-dev/go-coap/v3/message"
)

// Anybody can send a datagram in another's name, and would flood that one with the answers. So an
// answer is at most three times as large as its request (RFC 9175, 2.4). For more, the address has to
// show that it receives what is sent to it: by DTLS, or by its reply to a ping whose Message ID nobody
// else knows. Every device replies to a ping (RFC 7252, 4.2), while few know the Echo option.
//
// A Message ID can be guessed with some ten thousand datagrams of four bytes. So a reply does not prove the
// address for good, but is worth credit, about what the guessing would cost. Once an address
// is proven, a reply without a wrong guess before it is worth more: each attempt to forge one costs a whole
// round of guessing. This keeps large downloads fast for libcoap, which replies to four pings a second at most.
const (
	amplification    = 3
	creditPerPing    = 64 << 10
	creditPerRenewal = largestPayload
	// largestNotification is a block with the longest options.
	largestNotification = 1500
)

// proof is how much an address without DTLS may be sent.
type proof struct {
	credit  int
	replied bool    // at least once
	asking  bool    // a ping is on its way
	ping    int32   // its Message ID
	owed    []byte  // the answer that waits for the reply
	guessed bool    // a reply with another Message ID has come while asking
	resend  backoff // of the ping that an answer waits for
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

// affords reports whether an answer of a size may be sent for a request of a size.
func (d *device) affords(answer, request int) bool {
	return d.tls != nil || answer <= amplification*request+d.proof.credit
}

// sendAnswer sends an answer, or a ping first.
func (d *device) sendAnswer(answer *answered, request int) {
	if !d.affords(len(answer.bytes), request) || answer.observing && !d.proven() {
		d.proof.owed = answer.bytes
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

// checkProof gives credit, and sends what is owed, if m is the reply to the ping.
func (d *device) checkProof(m *message.Message) {
	if !d.proof.asking {
		return
	}
	if m.MessageID != d.proof.ping {
		d.proof.guessed = true
		return
	}
	owed, credit := d.proof.owed, creditPerPing
	if d.proof.replied && !d.proof.guessed {
		credit = creditPerRenewal
	}
	if d.proof = (proof{replied: true, credit: credit - len(owed)}); owed != nil {
		d.out(owed)
	}
}
