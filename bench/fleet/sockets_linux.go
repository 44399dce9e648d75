package main

import (
	"bufio"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"
)

// holdSockets is the child process that connects the streams of one link to a real edge node, each over its own socket. It
// reads frames from the standard input until that ends, and writes frames to the standard output.
func holdSockets(address string) error {
	edge, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	poller, err := unix.EpollCreate1(0)
	if err != nil {
		return err
	}
	done := make(chan error, 2)
	go func() { done <- readSockets(poller) }()        //arch:ok ends with the process
	go func() { done <- writeSockets(poller, edge) }() //arch:ok ends with the process
	return <-done
}

func writeSockets(poller int, edge netip.AddrPort) error {
	var sockets []int // by stream
	frames := scanFrames(os.Stdin)
	for frames.Scan() {
		var err error
		switch stream, kind, body := cutFrame(frames.Bytes()); kind {
		case kindOpen:
			var fd int
			if fd, err = dial([4]byte(body), edge); err == nil {
				sockets = append(sockets, fd)
				err = unix.EpollCtl(poller, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd), Pad: int32(stream)})
			}
		case kindData:
			for n := 0; len(body) > 0 && (err == nil || errors.Is(err, unix.EINTR)); body = body[max(n, 0):] {
				n, err = unix.Write(sockets[stream], body)
			}
		}
		if err != nil {
			return fmt.Errorf("with %d sockets: %w", len(sockets), err)
		}
	}
	return frames.Err()
}

// dial opens a blocking socket. Each has its own source address, so that the ports of the loopback interface are no limit.
func dial(from [4]byte, to netip.AddrPort) (int, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err != nil {
		return 0, err
	}
	err = errors.Join(
		unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1),
		unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1),
		unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}), // leaves nothing in TIME_WAIT
		unix.Bind(fd, &unix.SockaddrInet4{Addr: from}))
	for again := err == nil; again; again = errors.Is(err, unix.EINTR) {
		err = unix.Connect(fd, &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())})
	}
	return fd, err
}

func readSockets(poller int) error {
	events, buf := make([]unix.EpollEvent, 256), make([]byte, initialWindow)
	out := bufio.NewWriter(os.Stdout)
	for {
		ready, err := unix.EpollWait(poller, events, -1)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
		for _, e := range events[:max(ready, 0)] {
			kind := byte(kindData)
			n, err := unix.Read(int(e.Fd), buf)
			if n <= 0 {
				kind, n = kindClose, copy(buf, fmt.Sprint("read: ", err))
			}
			_, _ = out.Write(appendFrame(out.AvailableBuffer(), uint32(e.Pad), kind, buf[:n])) // Flush reports an error
		}
		if err := out.Flush(); err != nil {
			return err
		}
	}
}

// socketsPerProcess returns how many sockets a child process or an edge node can hold.
func socketsPerProcess() (int, error) {
	var limit unix.Rlimit
	err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit)
	return int(min(limit.Max, math.MaxInt32) / 10 * 9), err
}
