//go:build !linux

package hangup

import "net"

// Seen returns false, because detection is implemented only on Linux.
func Seen(net.Conn) bool { return false }
