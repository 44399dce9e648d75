//go:build !linux

package hangup

import "net"

// Detected returns false, because detection is implemented only on Linux.
func Detected(net.Conn) bool { return false }
