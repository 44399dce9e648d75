package datagram

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/linnetmq/linnet/internal/syserr"
)

// The port is occupied without package net, which cannot open a UDP socket under Wine.
func TestPortInUse(t *testing.T) {
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_DGRAM, syscall.IPPROTO_UDP)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Closesocket(socket)
	if err := syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	name, err := syscall.Getsockname(socket)
	bound, ok := name.(*syscall.SockaddrInet4)
	if !ok {
		t.Fatal(err)
	}
	err = NewEndpoint("udp", fmt.Sprint("127.0.0.1:", bound.Port), nil).Listen(nil)
	if !errors.Is(err, syserr.EADDRINUSE) || !strings.Contains(err.Error(), "choose another") {
		t.Error(err)
	}
}
