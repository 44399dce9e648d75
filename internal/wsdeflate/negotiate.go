package wsdeflate

import (
	"github.com/gobwas/httphead"
	"github.com/gobwas/ws/wsflate"
)

// Offer returns what a client puts in its handshake (RFC 7692, 5).
func Offer() []httphead.Option {
	return []httphead.Option{wsflate.Parameters{ServerNoContextTakeover: true, ClientNoContextTakeover: true}.Option()}
}

// Honors reports whether a server's response accepts Offer. A client must fail the connection after any other response
// that names an extension (RFC 7692, 7).
func Honors(response []httphead.Option) bool {
	if len(response) != 1 {
		return false
	}
	p, ok := parse(response[0])
	return ok && p.ServerNoContextTakeover && !p.ClientMaxWindowBits.Defined() // RFC 7692, 7.1.1.1 and 7.1.2.2
}

func parse(option httphead.Option) (p wsflate.Parameters, ok bool) {
	ok = string(option.Name) == wsflate.ExtensionName && p.Parse(option) == nil
	return p, ok
}

// Negotiation is a server's side of one handshake.
type Negotiation struct {
	// MessageSize is the most that the server may compress as one message, or 0 while it has accepted no offer.
	MessageSize int
}

// Negotiate accepts the first valid offer, and declines the others (RFC 7692, 7). The error is always nil.
func (n *Negotiation) Negotiate(offer httphead.Option) (httphead.Option, error) {
	p, ok := parse(offer)
	if !ok || n.MessageSize > 0 {
		return httphead.Option{}, nil
	}
	n.MessageSize = MaxMessage
	if p.ServerMaxWindowBits.Defined() {
		n.MessageSize = p.ServerMaxWindowBits.Bytes() // such a message cannot refer beyond the window (RFC 7692, 7.1.2.1)
	}
	// A server may demand both, whatever the offer is (RFC 7692, 7.1.1).
	return wsflate.Parameters{ServerNoContextTakeover: true, ClientNoContextTakeover: true, ServerMaxWindowBits: p.ServerMaxWindowBits}.Option(), nil
}
