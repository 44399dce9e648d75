//go:build !linux

package bare

import "net"

// Listener returns l.
func Listener(l net.Listener) (net.Listener, error) { return l, nil }

// Stripped returns conn: only on Linux are connections bare.
func Stripped(conn net.Conn) net.Conn { return conn }
