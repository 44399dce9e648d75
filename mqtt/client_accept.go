package mqtt

import (
	"net"
	"time"

	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/loopback"
	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/packets"
)

// EstablishConnection serves a connection that the program accepted or obtained by itself. The server must be
// serving. listener is the name that appears in hooks and statistics. It returns when the connection has
// closed, or has been parked because it is idle.
//
// The server owns conn from then on, and may close it while it serves a duplicate of its socket. To disconnect
// the client, call [Server.Disconnect] instead of conn.Close.
func (s *Server) EstablishConnection(listener string, conn net.Conn) error {
	return s.establish(listener, conn)
}

// establish serves one connection until it closes or is parked. The listener calls it on the connection's own
// goroutine.
func (s *Server) establish(listener string, conn net.Conn) error {
	if !s.runAcceptHooks(conn) {
		return conn.Close()
	}
	c := s.newClient(conn, listener)
	if !s.arriving.Enter(c.RemoteIP(), 1) && !c.Resumed() { // the client's node limits the resumes in progress
		s.arriving.Leave(c.RemoteIP(), 1)
		c.logEnd(errTooManyConnecting, false)
		return c.conn.Close()
	}
	if err := s.track(c); err != nil {
		s.arriving.Leave(c.RemoteIP(), 1)
		_ = conn.Close() // nothing was sent yet
		return err
	}
	if c.parkable {
		s.parker.Load().markAwake(c)
	}
	s.deadlines.Set(&c.deadline, s.clock.After(s.current.Load().ConnectTimeout))
	if stream, ok := c.transport.(*streamClient); ok {
		stream.start()
		return nil
	}
	s.newInbound(c).serve()
	return nil
}

// runAcceptHooks calls the OnAccept hooks in order, and reports whether all accept the connection.
func (s *Server) runAcceptHooks(conn net.Conn) (yes bool) {
	s.guard(func() {
		for _, accept := range s.hooks.Load().onAccept {
			if !accept(conn) {
				return
			}
		}
		yes = true
	})
	return yes
}

func (s *Server) newClient(conn net.Conn, listener string) *Client {
	c := &Client{server: s, conn: conn, listener: listener, version: packets.V311, connectedAt: time.Now()}
	if conn != nil {
		c.local = loopback.End(conn.RemoteAddr()) && conninfo.Elsewhere(conn) == "" // the cheap test first: most clients are remote
		if stream, ok := conn.(socket.Stream); ok {
			kept := c.keepStream()
			c.transport = &streamClient{Stream: stream, client: c, resumed: kept != nil && kept.Request() != nil}
		} else {
			c.transport = socket.NewTransport(conn, s.current.Load().ClientNetReadBufferSize)
		}
		if taken, ok := c.transport.(net.Conn); ok {
			c.conn = taken
		}
		if _, ok := c.transport.(socket.Parkable); ok {
			c.parkable = s.startParker() != nil
		}
		if t, layered := c.transport.(socket.Layered); layered {
			t.OnPendingWrite(c.flushTransport)
		}
	}
	c.shard = uint32(s.nextKey())
	c.deadline.Owner = (*clientTimer)(c)
	return c
}

// track registers a connection, unless the server is stopping.
func (s *Server) track(c *Client) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state != stateServing {
		return ErrServerClosed
	}
	if s.removed[c.listener] {
		return ErrListenerRemoved
	}
	s.clients[c] = struct{}{}
	s.connecting[c.listener]++
	s.stats.sockets.Add(1)
	return nil
}

// markAccepted records that a connection has completed its CONNECT.
func (s *Server) markAccepted(c *Client) {
	s.arriving.Leave(c.RemoteIP(), 1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.connecting[c.listener]--
}

func (s *Server) untrack(c *Client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.clients, c)
	if c.session.Load() == nil {
		s.arriving.Leave(c.RemoteIP(), 1)
		s.connecting[c.listener]--
	}
	if len(s.clients) == 0 && s.drained != nil {
		close(s.drained)
		s.drained = nil
	}
}
