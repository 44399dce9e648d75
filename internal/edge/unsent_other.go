//go:build !linux

package edge

import "net"

// LimitUnsent does nothing, because it is implemented only on Linux.
func LimitUnsent(net.Conn) {}
