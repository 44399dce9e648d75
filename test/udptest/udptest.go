// Package udptest is an in-memory datagram network for testing UDP listeners in fake time.
package udptest

import (
	"bytes"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/datagram"
)

// Network delivers datagrams immediately. It drops those without a destination socket or buffer space.
type Network struct {
	mu      sync.Mutex
	sockets map[netip.AddrPort]*Socket
}

// Socket is a datagram.Conn.
type Socket struct {
	network *Network
	inbox   chan packet

	mu       sync.Mutex
	address  netip.AddrPort
	deadline time.Time
	closed   bool
	changed  chan struct{} // closed, and replaced, when deadline or closed changes
}

type packet struct {
	path datagram.Path
	data []byte
}

// Open returns a socket at "address:port".
func (n *Network) Open(address string) *Socket {
	s := &Socket{network: n, inbox: make(chan packet, 1024), changed: make(chan struct{})}
	s.Move(address)
	return s
}

// Move gives the socket another address, as a router or a change of networks does.
func (s *Socket) Move(address string) {
	n := s.network
	n.mu.Lock()
	defer n.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if n.sockets == nil {
		n.sockets = map[netip.AddrPort]*Socket{}
	}
	delete(n.sockets, s.address)
	s.address = netip.MustParseAddrPort(address)
	n.sockets[s.address] = s
}

// Address returns where the socket is now.
func (s *Socket) Address() netip.AddrPort {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.address
}

// Name implements datagram.Conn.
func (s *Socket) Name() string { return s.Address().String() }

// LocalAddr implements net.PacketConn.
func (s *Socket) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(s.Address()) }

// ReadFrom implements net.PacketConn.
func (s *Socket) ReadFrom(p []byte) (int, net.Addr, error) {
	for {
		s.mu.Lock()
		deadline, closed, changed := s.deadline, s.closed, s.changed
		s.mu.Unlock()
		if closed {
			return 0, nil, net.ErrClosed
		}
		var expired <-chan time.Time
		if !deadline.IsZero() {
			expired = time.After(time.Until(deadline))
		}
		select {
		case got := <-s.inbox:
			return copy(p, got.data), got.path, nil
		case <-expired:
			return 0, nil, os.ErrDeadlineExceeded
		case <-changed:
		}
	}
}

// WriteTo implements net.PacketConn.
func (s *Socket) WriteTo(p []byte, to net.Addr) (int, error) {
	path := datagram.Path{Remote: s.Address(), Local: datagram.PathOf(to).Remote}
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	if receiver := s.network.sockets[path.Local]; receiver != nil {
		select {
		case receiver.inbox <- packet{path, bytes.Clone(p)}:
		default:
		}
	}
	return len(p), nil
}

// Close implements net.PacketConn.
func (s *Socket) Close() error { return s.change(func() { s.closed = true }) }

// SetDeadline implements net.PacketConn.
func (s *Socket) SetDeadline(t time.Time) error { return s.SetReadDeadline(t) }

// SetReadDeadline implements net.PacketConn.
func (s *Socket) SetReadDeadline(t time.Time) error { return s.change(func() { s.deadline = t }) }

// SetWriteDeadline does nothing: writing does not wait.
func (*Socket) SetWriteDeadline(time.Time) error { return nil }

func (s *Socket) change(f func()) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	close(s.changed)
	s.changed = make(chan struct{})
	return nil
}
