package listeners

import "net"

// Beneath prepares a socket that the program has dialed or accepted itself for a layer of TLS. The server
// then reads and writes that connection as it does those of listeners: many records at a time, and without
// a goroutine for writing.
func Beneath(conn net.Conn) net.Conn { return &lent{junction{Conn: conn}} }

// lent is a junction whose socket the program still has, and may close.
type lent struct{ junction }

// Strip leaves the socket as it is.
func (*lent) Strip() {}
