package client

import (
	"errors"
	"fmt"
	"io"

	"github.com/linnetmq/linnet/packets"
)

// ErrClosed is returned after Disconnect or Close.
var ErrClosed = errors.New("the client is closed")

// ErrClosedByServer is returned when a server closes the connection without a DISCONNECT.
var ErrClosedByServer = errors.New("the server closed the connection")

// ErrNoAnswer is returned when a server closes the connection instead of sending CONNACK.
var ErrNoAnswer = errors.New("the server closed the connection without responding; this port may use another protocol, such as TLS")

// Errors for a server that speaks a different protocol than the client expects
// on that port.
var (
	ErrNoTLS = errors.New("the server does not use TLS on this port")
	ErrTLS   = errors.New("the server expects TLS on this port")
	ErrHTTP  = errors.New("the server expects HTTP (WebSocket or web pages) on this port, not MQTT")
)

// protocolSniffer is a reader that records the first bytes of a stream, to identify its protocol.
type protocolSniffer struct {
	from  io.Reader
	first []byte
}

// sniffLen is the number of bytes needed to distinguish HTTP and TLS from MQTT.
const sniffLen = 5

// Read reads from the stream.
func (s *protocolSniffer) Read(p []byte) (int, error) {
	n, err := s.from.Read(p)
	if missing := sniffLen - len(s.first); missing > 0 {
		s.first = append(s.first, p[:min(n, missing)]...)
	}
	return n, err
}

// protocolError returns ErrHTTP or ErrTLS if the server responded to a CONNECT in that protocol, and nil
// otherwise.
func (s *protocolSniffer) protocolError() error {
	switch {
	case string(s.first) == "HTTP/":
		return ErrHTTP
	case len(s.first) > 1 && s.first[0] == 0x15 && s.first[1] == 3: // a TLS alert record
		return ErrTLS
	}
	return nil
}

// RefusedError is a CONNACK that refuses the client.
type RefusedError struct {
	Code   packets.Code // an MQTT 5.0 code, even with older versions
	Reason string       // the Reason String, if any
}

// Error describes the code, and includes the server's Reason String.
func (e *RefusedError) Error() string {
	return "the server refused the connection: " + describeCode(e.Code, e.Reason)
}

// Unwrap returns the code.
func (e *RefusedError) Unwrap() error { return e.Code }

// DisconnectedError is a DISCONNECT by the server.
type DisconnectedError struct {
	Code   packets.Code
	Reason string // the Reason String, if any
}

// Error describes the code, and includes the server's Reason String.
func (e *DisconnectedError) Error() string {
	return "the server disconnected: " + describeCode(e.Code, e.Reason)
}

// Unwrap returns the code.
func (e *DisconnectedError) Unwrap() error { return e.Code }

func describeCode(code packets.Code, reason string) string {
	if reason == "" || reason == code.String() {
		return code.String()
	}
	return fmt.Sprintf("%s (%s)", code, reason)
}
