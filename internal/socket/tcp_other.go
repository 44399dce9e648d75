//go:build unix && !linux

package socket

import (
	"net"
	"syscall"
)

// receive reads once.
func receive(fd int, b []byte) (int, error) { return syscall.Read(fd, b) }

// socketOf takes over no connection: where nothing parks, none is ever bare.
func socketOf(net.Conn, int) Transport { return nil }

// send writes once.
func send(fd int, b []byte) (int, error) { return syscall.Write(fd, b) }

// bareWire returns nil: no connection is ever bare.
func bareWire(net.Conn, int) wire { return nil }
