package crash

import (
	"net"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// gate is a listener that can block the output of all its connections atomically.
type gate struct {
	mqtt.Listener

	mu     sync.RWMutex // read-locked while a connection writes
	closed bool

	connsMu sync.Mutex
	conns   map[*gated]struct{}
}

func newGate(l mqtt.Listener) *gate { return &gate{Listener: l, conns: make(map[*gated]struct{})} }

// open lets connections through again.
func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = false
}

// shut blocks and closes all connections. It calls moment after the last write and before any peer can
// notice.
func (g *gate) shut(moment func()) {
	conns := g.all()
	for _, c := range conns {
		_ = c.Conn.SetWriteDeadline(time.Now()) // unblocks pending writes; an error means that it is already closed
	}
	g.mu.Lock()
	g.closed = true
	moment()
	g.mu.Unlock()
	for _, c := range g.all() {
		_ = c.Close() // the broker may have closed it already
	}
}

func (g *gate) all() []*gated {
	g.connsMu.Lock()
	defer g.connsMu.Unlock()
	conns := make([]*gated, 0, len(g.conns))
	for c := range g.conns {
		conns = append(conns, c)
	}
	return conns
}

// Serve implements mqtt.Listener.
func (g *gate) Serve(establish func(net.Conn) error) error {
	return g.Listener.Serve(func(conn net.Conn) error { return establish(g.add(conn)) })
}

func (g *gate) add(conn net.Conn) *gated {
	c := &gated{Conn: conn, gate: g}
	g.connsMu.Lock()
	defer g.connsMu.Unlock()
	g.conns[c] = struct{}{}
	return c
}

// gated is the broker's end of a connection.
type gated struct {
	net.Conn
	gate *gate
}

// Write implements net.Conn. It fails while the gate is shut.
func (c *gated) Write(b []byte) (int, error) {
	c.gate.mu.RLock()
	defer c.gate.mu.RUnlock()
	if c.gate.closed {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

// Close implements net.Conn.
func (c *gated) Close() error {
	c.gate.connsMu.Lock()
	delete(c.gate.conns, c)
	c.gate.connsMu.Unlock()
	return c.Conn.Close()
}
