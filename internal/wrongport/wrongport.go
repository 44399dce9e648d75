// Package wrongport recognizes, by its first bytes, a client that speaks the wrong protocol for
// the port it connected to, and provides a reply in the client's protocol. It reads and writes
// nothing itself.
package wrongport

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/linnetmq/linnet/packets"
)

// Protocol is the protocol that a client speaks.
type Protocol string

// The protocols that are recognized.
const (
	MQTT Protocol = "MQTT"
	HTTP Protocol = "HTTP"
	TLS  Protocol = "TLS"
)

// proxyPrefix begins a version 1 PROXY header.
var proxyPrefix = []byte("PROXY ")

// minBytes is how many bytes distinguish TLS and HTTP from the start of an MQTT packet.
const minBytes = 3

// Of returns the protocol of a client that sent these first bytes, "" if it is none of these or
// not yet known.
func Of(first []byte) Protocol {
	switch {
	case len(first) > 0 && first[0] == byte(packets.TypeConnect)<<4:
		return MQTT
	case len(first) < minBytes:
		return ""
	case first[0] == 0x16 && first[1] == 3: // a TLS handshake record
		return TLS
	case bytes.HasPrefix(first, proxyPrefix[:min(len(first), len(proxyPrefix))]): // a PROXY header gets its own hint
		return ""
	}
	for _, letter := range first[:minBytes] { // GET, POST, ...
		if letter < 'A' || letter > 'Z' {
			return ""
		}
	}
	return HTTP
}

// portPurposes describes ports, by the protocol of their listeners.
var portPurposes = map[string]string{
	"tcp": "MQTT without TLS", "tls": "MQTT over TLS", "ws": "WebSocket without TLS", "wss": "WebSocket over TLS", "http": "HTTP", "https": "HTTPS",
}

// intendedProtocol returns the protocol of the listener that a client on the wrong port probably wanted.
func intendedProtocol(s Protocol, here string) string {
	switch {
	case s == MQTT:
		return "tcp"
	case s == TLS && here == "tcp":
		return "tls"
	case s == TLS:
		return here + "s"
	case here == "https":
		return "http"
	}
	return "ws"
}

// Explain says what a port is for, and which port serves the client's protocol. here is the protocol of this
// listener, and port returns the port for another protocol, "" if there is none. port may be nil.
func Explain(s Protocol, here string, port func(protocol string) string) string {
	text := "this port is for " + portPurposes[here]
	if port == nil {
		return text
	}
	there := intendedProtocol(s, here)
	if number := port(there); number != "" {
		text += fmt.Sprintf("; %s is on port %s", portPurposes[there], number)
	}
	return text
}

// Answer returns an explanation, in its own protocol, for a client that sent these first bytes.
// A TLS client gets a reply that is not TLS, from which its library detects and reports that
// the port has no TLS.
func Answer(first []byte, text string) []byte {
	if Of(first) == MQTT {
		return connackRefusal(first, text)
	}
	return fmt.Appendf(nil, "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s\n", len(text)+1, text)
}

// connackRefusal returns a CONNACK that rejects the CONNECT starting with these bytes.
func connackRefusal(first []byte, text string) []byte {
	ack := &packets.Connack{Code: packets.ErrUseAnotherServer}
	version := packets.V311
	_, length := binary.Uvarint(first[1:]) // the Remaining Length is encoded like a uvarint
	if level := 1 + length + len("\x00\x04MQTT"); length > 0 && len(first) > level && first[level] == byte(packets.V5) {
		version, ack.Properties.ReasonString = packets.V5, text
	}
	b, err := ack.Append(nil, version)
	if err != nil {
		return nil // the text is not valid in MQTT
	}
	return b
}
