package listeners

import "net"

// Beneath wraps a socket that the caller has dialed or accepted, for use as the raw transport under TLS. The
// server can then treat the TLS connection like one from a listener: it reads and writes many records at a
// time, and needs no writer goroutine.
func Beneath(conn net.Conn) net.Conn { return &borrowedTransport{rawTransport{Conn: conn}} }

// borrowedTransport is a rawTransport whose socket the caller still references, and may close.
type borrowedTransport struct{ rawTransport }

// Strip leaves the socket as it is.
func (*borrowedTransport) Strip() {}
