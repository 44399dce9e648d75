package testport

import (
	"context"
	"net"
)

// HasIPv6 reports whether this host can listen on ::1, which many containers cannot.
func HasIPv6() bool {
	ln, err := new(net.ListenConfig).Listen(context.Background(), "tcp6", "[::1]:0")
	return err == nil && ln.Close() == nil
}
