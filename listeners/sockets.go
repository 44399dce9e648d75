package listeners

import (
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/linnetmq/linnet/internal/bindaddr"
	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/syserr"
)

// Sockets is only for programs that restart or upgrade their broker in place. It keeps listening sockets open
// from one server to the next, within a process or across processes. A client that connects while no server
// is running waits in the listen backlog and is not refused. Pass the same Sockets to the listeners of each
// server, as Config.Sockets, and call Trim once the new server is listening. On Windows, where sockets cannot
// be shared, each server opens its own.
type Sockets struct {
	mu    sync.Mutex
	saved []*savedSocket
}

// Socket is a listening socket that one process passes to another.
type Socket struct {
	// ID and Address identify the listener that used the socket. If they are empty, as with sockets from a
	// service manager, it goes to the listener whose address matches. A socket on all interfaces also serves a
	// listener on one address of its port, which then closes the connections to other addresses.
	ID      string
	Address string
	// Owned reports whether the file of a Unix socket is removed when the socket is closed.
	Owned bool
	File  *os.File
}

type savedSocket struct {
	id, address string
	listener    net.Listener // never accepts; servers use duplicates of it
	user        *acceptor    // nil between two servers
	network     string       // of its last user; "" if it has had none
	inherited   bool         // another process has chosen its address family
	managed     bool         // a service manager holds it too, so closing it does not free the port
}

// NewSockets returns an empty set, or one with sockets that were inherited. Their files
// are closed, even on error.
func NewSockets(inherited ...Socket) (*Sockets, error) {
	s := new(Sockets)
	var errs []error
	for _, in := range inherited {
		ln, err := net.FileListener(in.File)
		if err == nil && in.Owned {
			ln, err = newOwnedSocket(ln, in.Address)
		}
		errs = append(errs, in.File.Close())
		if err != nil {
			errs = append(errs, fmt.Errorf("inherited socket %s: %w", in.File.Name(), err))
			continue
		}
		managed := in.ID == "" || isWider(ln.Addr(), in.Address)
		s.saved = append(s.saved, &savedSocket{id: in.ID, address: in.Address, listener: ln, managed: managed, inherited: true})
	}
	if err := errors.Join(errs...); err != nil {
		return nil, errors.Join(err, s.Leave())
	}
	return s, nil
}

// open returns a listener on the saved socket for user's ID and address. If there is none, it calls listen
// and saves the new socket.
func (s *Sockets) open(user *acceptor, address string, listen func() (net.Listener, error)) (net.Listener, error) {
	if s == nil || runtime.GOOS == "windows" {
		return listen()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	network := bindaddr.Network(user.cfg.AddressFamily)
	k := s.findLocked(user.id, network, address)
	if k == nil {
		ln, err := listen()
		if errors.Is(err, syserr.EADDRINUSE) && s.clearPortLocked(address) {
			ln, err = listen()
		}
		if err != nil {
			return nil, err
		}
		k = &savedSocket{listener: ln}
		s.saved = append(s.saved, k)
	}
	another, err := duplicate(k.listener)
	if err == nil {
		k.id, k.network, k.address, k.user = user.id, network, address, user
	}
	return another, err
}

// release marks the socket of a closed listener as unused.
func (s *Sockets) release(user *acceptor) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range s.saved {
		if k.user == user {
			k.user = nil
		}
	}
}

// isFreeFor reports whether a listener on a network can use the socket. One whose family has changed needs a new socket.
func (k *savedSocket) isFreeFor(network string) bool {
	fits := k.network == "" || k.network == network || k.managed
	return k.user == nil && fits
}

func (s *Sockets) findLocked(id, network, address string) *savedSocket {
	for _, k := range s.saved {
		if k.isFreeFor(network) && k.id == id && k.address == address {
			return k
		}
	}
	for _, k := range s.saved {
		if k.isFreeFor(network) && (k.address == address || (k.id == "" || k.id == id) && isBoundTo(k.listener.Addr(), address)) {
			return k
		}
	}
	for _, k := range s.saved {
		if bound := k.listener.Addr(); k.isFreeFor(network) && k.managed && (isBoundTo(bound, address) || isWider(bound, address)) {
			return k
		}
	}
	return nil
}

// isWider reports whether a socket is bound to all interfaces, and address is a single one with the same port.
func isWider(bound net.Addr, address string) bool {
	tcp, ok := bound.(*net.TCPAddr)
	if !ok || !tcp.IP.IsUnspecified() {
		return false
	}
	wanted, err := net.ResolveTCPAddr("tcp", address)
	return err == nil && wanted.Port == tcp.Port && wanted.IP != nil && !wanted.IP.IsUnspecified()
}

// restrict makes a listener on all interfaces behave as if it were bound to address.
func restrict(ln net.Listener, address string) (net.Listener, error) {
	if tcp, ok := ln.Addr().(*net.TCPAddr); !ok || !tcp.IP.IsUnspecified() {
		return ln, nil
	}
	wanted, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	if wanted.IP == nil || wanted.IP.IsUnspecified() {
		return ln, nil
	}
	return &restrictedListener{ln, wanted, func(local *net.TCPAddr) bool { return local.IP.Equal(wanted.IP) }}, nil
}

// restrictFamily limits an inherited socket, which may accept both address families, to that of its user.
func (s *Sockets) restrictFamily(user *acceptor, ln net.Listener) net.Listener {
	family := user.cfg.AddressFamily
	bound, ok := ln.Addr().(*net.TCPAddr)
	if !ok || !bound.IP.Equal(net.IPv6unspecified) || bindaddr.Network(family) == "tcp" {
		return ln
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.ContainsFunc(s.saved, func(k *savedSocket) bool { return k.user == user && k.inherited }) {
		return ln
	}
	return &restrictedListener{ln, bound, func(local *net.TCPAddr) bool { return bindaddr.Includes(family, local.AddrPort().Addr()) }}
}

// restrictedListener must not expose its descriptor, or connections would be accepted without it.
type restrictedListener struct {
	net.Listener
	address *net.TCPAddr
	serves  func(local *net.TCPAddr) bool
}

// Addr returns the address that clients can use.
func (l *restrictedListener) Addr() net.Addr { return l.address }

// Accept waits for the next connection to that address.
func (l *restrictedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if local, ok := conn.LocalAddr().(*net.TCPAddr); ok && l.serves(local) {
			return conn, nil
		}
		_ = conn.Close() // nothing was read or written
	}
}

// clearPortLocked closes unused sockets on the port of address, which would conflict with a listener that
// moves to another interface. It reports whether there were any.
func (s *Sockets) clearPortLocked(address string) bool {
	wanted, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return false
	}
	before := len(s.saved)
	s.saved = slices.DeleteFunc(s.saved, func(k *savedSocket) bool {
		tcp, ok := k.listener.Addr().(*net.TCPAddr)
		return ok && k.user == nil && tcp.Port == wanted.Port && k.listener.Close() == nil
	})
	return len(s.saved) < before
}

// duplicate returns a listener with a descriptor of its own for the same socket.
func duplicate(ln net.Listener) (net.Listener, error) {
	file, err := fileOf(ln)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // FileListener has another descriptor
	return net.FileListener(file)
}

func fileOf(ln net.Listener) (*os.File, error) {
	f, ok := ln.(conninfo.FileListener)
	if !ok {
		return nil, fmt.Errorf("%T has no file descriptor: %w", ln, errors.ErrUnsupported)
	}
	return f.File()
}

// isBoundTo reports whether a socket is the one that a listener at address wants.
func isBoundTo(bound net.Addr, address string) bool {
	tcp, ok := bound.(*net.TCPAddr)
	if !ok {
		return bound.String() == address
	}
	wanted, err := net.ResolveTCPAddr("tcp", address)
	if err != nil || wanted.Port != tcp.Port {
		return false
	}
	everywhere := wanted.IP == nil || wanted.IP.IsUnspecified()
	return wanted.IP.Equal(tcp.IP) || everywhere && (tcp.IP == nil || tcp.IP.IsUnspecified())
}

func isAbstract(path string) bool { return strings.HasPrefix(path, "@") }

// Trim closes the sockets that no listener uses.
func (s *Sockets) Trim() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var closed []error
	left := s.saved[:0]
	for _, k := range s.saved {
		if k.user != nil {
			left = append(left, k)
		} else {
			closed = append(closed, k.listener.Close())
		}
	}
	s.saved = left
	return errors.Join(closed...)
}

// Files returns the sockets for another process, which passes them to NewSockets. The caller must close the
// files.
func (s *Sockets) Files() ([]Socket, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []Socket
	for _, k := range s.saved {
		file, err := fileOf(k.listener)
		if err != nil {
			for _, one := range all {
				_ = one.File.Close() // the earlier error is the one to report
			}
			return nil, err
		}
		_, owned := k.listener.(*ownedSocket)
		all = append(all, Socket{ID: k.id, Address: k.address, Owned: owned, File: file})
	}
	return all, nil
}

// Leave closes the sockets in this process only. The files of Unix sockets remain for the process that
// inherited them.
func (s *Sockets) Leave() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var closed []error
	for _, k := range s.saved {
		ln := k.listener
		if owned, ok := ln.(*ownedSocket); ok {
			ln = owned.Listener
		}
		closed = append(closed, ln.Close())
	}
	s.saved = nil
	return errors.Join(closed...)
}

// Close closes the sockets. After that, connections are refused.
func (s *Sockets) Close() error {
	s.mu.Lock()
	for _, k := range s.saved {
		k.user = nil
	}
	s.mu.Unlock()
	return s.Trim()
}

// isManaged reports whether a listener has a socket from a service manager; s may be nil.
func (s *Sockets) isManaged(user *acceptor) bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.saved, func(k *savedSocket) bool { return k.user == user && k.managed })
}
