// Package socket reads and writes the connections of a broker that has many, most of them idle. NewTransport
// returns the fastest Transport that a connection allows: a TCP socket is read and written directly, even
// below TLS and WebSocket, and anything else as a net.Conn. On Linux a Transport can be parked: a Poller
// waits for its next bytes, together with all others, and it needs no goroutine meanwhile. A Batch writes to
// many with one system call, and a Loop reads many on one goroutine.
//
// The package does not parse packets or set policy: the broker decides which connections are parked, which is
// woken first, and when to write.
package socket
