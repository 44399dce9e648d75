// Package datagram holds the code that UDP listeners share: a socket that replies from the address at which
// it received a datagram, the listener life cycle, and the tunnel through which a cluster node forwards
// datagrams to the leader. It does not interpret the datagrams.
package datagram

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// MaximumSize is the size of the largest datagram.
const MaximumSize = 1<<16 - 1

// Conn carries the datagrams of many peers. Its addresses are Paths. Only one goroutine may read from it.
type Conn interface {
	net.PacketConn
	// Name identifies the node and the socket that peers send to. It is stable across restarts.
	Name() string
}

// Path is the address of a peer, together with the local address that it sent to.
type Path struct{ Remote, Local netip.AddrPort }

// Network returns "udp".
func (Path) Network() string { return "udp" }

// String returns the address of the peer.
func (p Path) String() string { return p.Remote.String() }

// RemoteAddr returns Remote as a net.Addr.
func (p Path) RemoteAddr() net.Addr { return net.UDPAddrFromAddrPort(p.Remote) }

// LocalAddr returns Local as a net.Addr.
func (p Path) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(p.Local) }

// PathOf converts an address from a Conn to its Path.
func PathOf(addr net.Addr) Path {
	p, _ := addr.(Path)
	return p
}

// Socket is a UDP socket as a Conn.
type Socket struct {
	net.PacketConn
	udp   *net.UDPConn
	bound netip.AddrPort
	// control receives the destination address of a datagram. It is nil if the socket is bound to a single
	// address, or the system does not report it.
	control []byte
}

// bufferBytes is the requested socket buffer size in each direction. The system may grant less.
const bufferBytes = 7 << 20

// Listen opens a socket for a listener.
func Listen(address string) (*Socket, error) {
	at, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		return nil, err
	}
	s, err := Open(at)
	if err != nil || !s.bound.Addr().IsUnspecified() {
		return s, err
	}
	err6 := ipv6.NewPacketConn(s.udp).SetControlMessage(ipv6.FlagDst, true)
	err4 := ipv4.NewPacketConn(s.udp).SetControlMessage(ipv4.FlagDst, true)
	if err4 == nil || err6 == nil {
		s.control = append(ipv4.NewControlMessage(ipv4.FlagDst), ipv6.NewControlMessage(ipv6.FlagDst)...)
	}
	return s, nil
}

// Open opens a socket for a client. Without an IP address, the system chooses the source address for each
// datagram.
func Open(at *net.UDPAddr) (*Socket, error) {
	udp, err := net.ListenUDP("udp", at)
	if err != nil {
		return nil, err
	}
	_, _ = udp.SetReadBuffer(bufferBytes), udp.SetWriteBuffer(bufferBytes) // small buffers work, too
	bound, _ := udp.LocalAddr().(*net.UDPAddr)
	return &Socket{PacketConn: udp, udp: udp, bound: unmap(bound.AddrPort())}, nil
}

var hostname = sync.OnceValue(func() string {
	name, _ := os.Hostname() // "" on error
	return name
})

// Name implements Conn.
func (s *Socket) Name() string { return hostname() + " " + s.bound.String() }

// ReadFrom returns the next datagram. p must be large enough for any that the peers send.
func (s *Socket) ReadFrom(p []byte) (int, net.Addr, error) {
	n, controlLen, _, from, err := s.udp.ReadMsgUDPAddrPort(p, s.control)
	if err != nil {
		return 0, nil, err
	}
	path := Path{Remote: unmap(from), Local: s.bound}
	if to, ok := destination(s.control[:controlLen]); ok {
		path.Local = netip.AddrPortFrom(to.Unmap(), s.bound.Port())
	}
	return n, path, nil
}

func destination(control []byte) (netip.Addr, bool) {
	if len(control) == 0 {
		return netip.Addr{}, false
	}
	if m := new(ipv4.ControlMessage); m.Parse(control) == nil && m.Dst != nil {
		return netip.AddrFromSlice(m.Dst)
	}
	if m := new(ipv6.ControlMessage); m.Parse(control) == nil && m.Dst != nil {
		return netip.AddrFromSlice(m.Dst)
	}
	return netip.Addr{}, false
}

// WriteTo sends a datagram. If that fails, as when the network is down, the datagram is treated as lost in
// transit. WriteTo returns an error only if the socket is closed.
func (s *Socket) WriteTo(p []byte, to net.Addr) (int, error) {
	path := PathOf(to)
	source := s.source(path.Local.Addr())
	_, _, err := s.udp.WriteMsgUDPAddrPort(p, source, path.Remote)
	if err != nil && source != nil { // some systems cannot send from every address at which they receive
		_, err = s.udp.WriteToUDPAddrPort(p, path.Remote)
	}
	if errors.Is(err, net.ErrClosed) {
		return 0, err
	}
	return len(p), nil
}

// source returns the control message that sets a datagram's source address. A peer would ignore a reply from
// any address other than the one it sent to.
func (s *Socket) source(from netip.Addr) []byte {
	switch {
	case s.control == nil || !from.IsValid() || from.IsUnspecified():
		return nil
	case from.Is4():
		return (&ipv4.ControlMessage{Src: from.AsSlice()}).Marshal()
	}
	return (&ipv6.ControlMessage{Src: from.AsSlice()}).Marshal()
}

func unmap(a netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(a.Addr().Unmap(), a.Port()) }
