//go:build !linux

package listeners

import (
	"net"
	"time"
)

// configure makes accepted connections send keep-alive probes, if idle is
// positive; sending without delay is Go's default.
func configure(lc *net.ListenConfig, idle time.Duration) {
	lc.KeepAlive = idle
	if idle > 0 {
		lc.KeepAliveConfig = net.KeepAliveConfig{Enable: true, Idle: idle, Interval: idle, Count: keepAliveProbes}
	}
}

// adjust has nothing to do: accepted connections inherit no options here.
func adjust(*net.TCPListener, time.Duration) error { return nil }
