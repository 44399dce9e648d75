//go:build unix && !linux

package socket

import (
	"net"
	"syscall"
)

// receive reads once.
func receive(fd int, b []byte) (int, error) { return syscall.Read(fd, b) }

// socketOf returns nil: connections are never parked or bare on this system.
func socketOf(net.Conn, int) Transport { return nil }

// send writes once.
func send(fd int, b []byte) (int, error) { return syscall.Write(fd, b) }

// bareTransport returns nil: no connection is ever bare.
func bareTransport(net.Conn, int) parkableTransport { return nil }
