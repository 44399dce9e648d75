//go:build !linux

package loadgen

import "net"

// withRawSocket returns the connection unchanged.
func withRawSocket(conn net.Conn) net.Conn { return conn }
