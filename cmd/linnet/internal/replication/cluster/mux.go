package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/yamux"

	"github.com/linnetmq/linnet/internal/conninfo"
)

// A follower multiplexes its relayed clients over one connection to the leader, because a TLS handshake for
// each would dominate the cost when thousands reconnect at once. Each client has its own flow control window,
// so a stalled one does not block the others.

// muxVersion is the reply to a multiplexed connection.
const muxVersion = 1

const (
	// muxTimeout is how long the other end may be unresponsive. Its clients then reconnect through other
	// nodes.
	muxTimeout = 5 * time.Second
	// muxCloseTimeout is how long the other end may take to read the remaining data of a closed stream.
	muxCloseTimeout = time.Hour
	// muxChunkSize limits a single write, because other clients and keepalives wait for it.
	muxChunkSize = 16 << 10
)

// errPeerGone is the read error when the other node has gone, as opposed to the client.
var errPeerGone = errors.New("the connection to the other node was closed")

func muxConfig() *yamux.Config {
	c := yamux.DefaultConfig()
	c.AcceptBacklog = 4096 // must be the same in all releases; see package yamux
	c.KeepAliveInterval, c.ConnectionWriteTimeout = time.Second, muxTimeout
	c.StreamCloseTimeout = muxCloseTimeout
	c.LogOutput = io.Discard // every stream gets the error anyway
	return c
}

// multiplexer holds this node's outgoing multiplexed connections.
type multiplexer struct {
	dial      dialer
	callbacks *port // queues the streams that the other end opens; may be nil

	mu sync.Mutex
	to map[string]*muxConn // by node
}

type muxConn struct {
	lock    chan struct{}  // capacity one: a lock for session
	session *yamux.Session // nil: none yet
}

// open returns a connection to a node for one client.
func (s *multiplexer) open(ctx context.Context, node string) (net.Conn, error) {
	s.mu.Lock()
	c := s.to[node]
	if c == nil {
		c = &muxConn{lock: make(chan struct{}, 1)}
		if s.to == nil {
			s.to = map[string]*muxConn{}
		}
		s.to[node] = c
	}
	s.mu.Unlock()
	session, err := c.connected(ctx, node, s)
	if err != nil {
		return nil, err
	}
	if err := ping(ctx, session); err != nil {
		return nil, err
	}
	stream, err := session.OpenStream()
	if err != nil {
		return nil, err
	}
	return &muxStream{Stream: stream, session: session}, nil
}

// ping returns an error if the other end does not answer before ctx ends. It may just have lost power, in
// which case the client should go to the next leader.
func ping(ctx context.Context, session *yamux.Session) error {
	answer := make(chan error, 1)
	go func() { //arch:ok ends after muxTimeout
		_, err := session.Ping()
		answer <- err
	}()
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// connected returns the session with a node.
func (c *muxConn) connected(ctx context.Context, node string, s *multiplexer) (*yamux.Session, error) {
	select {
	case c.lock <- struct{}{}:
		defer func() { <-c.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c.session != nil && !c.session.IsClosed() {
		return c.session, nil
	}
	conn, err := s.dial(ctx, node, kindMux)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	var version [1]byte
	_, err = io.ReadFull(conn, version[:])
	if !stop() {
		return nil, ctx.Err()
	}
	if err == nil && version[0] != muxVersion {
		err = fmt.Errorf("unknown multiplexing version %d; upgrade this node", version[0])
	}
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("dial %s: %w", node, asCertificateError(err)) // TLS 1.3 rejects a client certificate after the handshake
	}
	c.session, err = yamux.Client(conn, muxConfig())
	if err == nil && s.callbacks != nil {
		s.callbacks.acceptCallbacks(c.session)
	}
	return c.session, err
}

// acceptMultiplexed accepts multiplexed connections and queues their streams as clients, until the port is
// closed.
func (p *port) acceptMultiplexed() {
	for {
		conn, err := p.queues[kindMux].Accept()
		if err != nil {
			return
		}
		p.wg.Go(func() { p.serveMux(conn) })
	}
}

func (p *port) serveMux(conn net.Conn) {
	defer conn.Close() // which ends the session, too
	if _, err := conn.Write([]byte{muxVersion}); err != nil {
		return
	}
	session, err := yamux.Server(conn, muxConfig())
	if err != nil {
		return
	}
	queueStreams(session, p.clients)
}

// acceptCallbacks queues the streams that the leader opens with CallBack, until the port is closed.
func (p *port) acceptCallbacks(session *yamux.Session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.wg.Go(func() {
			defer context.AfterFunc(p.ctx, func() { _ = session.Close() })()
			queueStreams(session, p.callbacks)
		})
	}
}

// Callbacks returns the listener for the leader's requests to this node.
func (n *Node) Callbacks() net.Listener { return n.port.callbacks }

// Callbacks is as for a Node.
func (e *Edge) Callbacks() net.Listener { return e.port.callbacks }

// CallBack opens a connection to the Callbacks of the node that has relayed a client. It needs no port on that node.
func CallBack(client net.Conn) (net.Conn, error) {
	from, ok := client.(*muxStream)
	if !ok {
		return nil, errors.New("no node has relayed this connection")
	}
	stream, err := from.session.OpenStream()
	if err != nil {
		return nil, err
	}
	return &muxStream{Stream: stream, session: from.session}, nil
}

func queueStreams(session *yamux.Session, clients *queue) {
	for {
		stream, err := session.AcceptStream()
		if err != nil {
			return
		}
		select {
		case clients.conns <- &muxStream{Stream: stream, session: session}:
		case <-clients.done:
			return
		}
	}
}

// muxStream is the connection of one client.
type muxStream struct {
	*yamux.Stream

	session *yamux.Session
	closed  atomic.Bool
	unread  int // bytes read since the receive buffer was last empty
}

// Read returns io.EOF if the other end has closed this connection, and errPeerGone if the shared
// connection has ended.
func (s *muxStream) Read(p []byte) (int, error) {
	n, err := s.Stream.Read(p)
	if s.unread += n; n < len(p) {
		if s.unread > muxChunkSize {
			s.Shrink() // otherwise each stream keeps its peak buffer size
		}
		s.unread = 0
	}
	switch {
	case err == nil:
	case s.closed.Load():
		err = net.ErrClosed
	case errors.Is(err, yamux.ErrTimeout):
		err = os.ErrDeadlineExceeded
	case s.session.IsClosed():
		err = errPeerGone
	}
	return n, err
}

// Write fails with io.ErrClosedPipe if the other end is gone.
func (s *muxStream) Write(p []byte) (n int, err error) {
	for err == nil && n < len(p) {
		var part int
		part, err = s.Stream.Write(p[n:min(len(p), n+muxChunkSize)])
		n += part
	}
	if errors.Is(err, yamux.ErrConnectionWriteTimeout) {
		s.Abort() // no other stream can write either, and readers would block forever
	}
	switch {
	case err == nil:
	case s.closed.Load():
		err = net.ErrClosed
	case errors.Is(err, yamux.ErrTimeout):
		err = os.ErrDeadlineExceeded
	default:
		err = fmt.Errorf("%w: %w", io.ErrClosedPipe, err)
	}
	return n, err
}

var (
	_ conninfo.HalfCloser = (*muxStream)(nil)
	_ conninfo.Aborter    = (*muxStream)(nil)
)

// CloseWrite shuts down the sending side.
func (s *muxStream) CloseWrite() error { return s.Stream.Close() }

// Close ends the connection, and unblocks its readers and writers.
func (s *muxStream) Close() error {
	s.closed.Store(true)
	err := s.Stream.Close()
	return errors.Join(err, s.SetDeadline(time.Now()))
}

// Abort closes the whole multiplexed connection. The other end of each stream reads errPeerGone.
func (s *muxStream) Abort() { _ = s.session.Close() }
