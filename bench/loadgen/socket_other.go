//go:build !linux

package loadgen

import "net"

// lean returns the connection as it is.
func lean(conn net.Conn) net.Conn { return conn }
