// Package memnet is a network in memory, for tests that run several nodes in a testing/synctest bubble. Fake time stands
// still while a goroutine waits for a socket, but not while it waits for one of these connections. They are those of
// listeners.Memory, with addresses: each direction has a bounded buffer and deadlines, and can be closed by itself.
package memnet

import (
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/listeners"
)

// Network connects dialers to listeners by address. Addresses are compared as strings, so nothing is resolved, and port 0
// is a port like any other. The zero value is an empty network. Use it in one bubble only.
type Network struct {
	mu        sync.Mutex
	listening map[string]*listener
	dialed    int // numbers the local ends
}

// Listen accepts the connections to an address. The error matches syscall.EADDRINUSE if another listener has it.
func (n *Network) Listen(_ context.Context, address string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listening[address] != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Addr: addr(address), Err: syscall.EADDRINUSE}
	}
	if n.listening == nil {
		n.listening = map[string]*listener{}
	}
	l := &listener{network: n, address: addr(address), conns: make(chan net.Conn), done: make(chan struct{})}
	n.listening[address] = l
	return l, nil
}

// Dial connects to an address from the host 127.0.0.1. There is no backlog, so it waits until the connection is accepted or
// ctx ends. The error is a *net.OpError, which matches syscall.ECONNREFUSED if nothing listens there.
func (n *Network) Dial(ctx context.Context, address string) (net.Conn, error) {
	n.mu.Lock()
	n.dialed++
	l, local := n.listening[address], addr("127.0.0.1:dialed-"+strconv.Itoa(n.dialed)) // never a listener's address
	n.mu.Unlock()
	err := ctx.Err()
	if err == nil && l == nil {
		err = syscall.ECONNREFUSED
	}
	var c net.Conn
	if err == nil {
		c, err = l.connect(ctx, local)
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: addr(address), Err: err}
	}
	return c, nil
}

const network = "memory"

type addr string

func (addr) Network() string  { return network }
func (a addr) String() string { return string(a) }

type listener struct {
	network *Network
	address addr
	conns   chan net.Conn // unbuffered: to Accept
	done    chan struct{} // closed by Close
}

// connect passes one end of a new connection to Accept, and returns the other.
func (l *listener) connect(ctx context.Context, from addr) (net.Conn, error) {
	near, far, err := pipe()
	if err != nil {
		return nil, err
	}
	select {
	case l.conns <- &conn{Conn: far, local: l.address, remote: from}:
		return &conn{Conn: near, local: from, remote: l.address}, nil
	case <-l.done:
		return nil, syscall.ECONNREFUSED
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// pipe returns both ends of a connection to a listeners.Memory.
func pipe() (near, far net.Conn, err error) {
	m := listeners.NewMemory(network)
	if err := m.Listen(nil); err != nil {
		return nil, nil, err
	}
	var serving sync.WaitGroup
	var served error
	serving.Go(func() { served = m.Serve(func(c net.Conn) error { far = c; return nil }) })
	near, err = m.Dial(context.Background())
	closed := m.Close(context.Background())
	serving.Wait()
	return near, far, errors.Join(err, closed, served)
}

// Accept returns the next connection.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close frees the address. Connections that were accepted stay open.
func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.listening[string(l.address)] != l {
		return net.ErrClosed
	}
	delete(l.network.listening, string(l.address))
	close(l.done)
	return nil
}

// Addr returns the address that was passed to Listen.
func (l *listener) Addr() net.Addr { return l.address }

type conn struct {
	net.Conn

	local, remote addr
	reset         atomic.Bool // a write has found the other end closed
}

// Write drops the first write after the other end has closed, and fails from then on. So does TCP, where only the answer to
// that write shows that nobody reads.
func (c *conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if errors.Is(err, io.ErrClosedPipe) && !c.reset.Swap(true) {
		return len(p), nil
	}
	return n, err
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// CloseWrite shuts down the sending side.
func (c *conn) CloseWrite() error { return conninfo.CloseWrite(c.Conn) }

var _ conninfo.HalfCloser = (*conn)(nil)
