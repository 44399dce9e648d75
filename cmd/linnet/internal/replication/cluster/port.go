package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/peerconn"
	"github.com/linnetmq/linnet/internal/conninfo"
)

// kind is the first byte on a connection between nodes, after any TLS handshake. It identifies the
// connection's purpose.
type kind byte

const (
	kindRaft     kind = 'r' // Raft's own messages
	kindReport   kind = 's' // reports, see report
	kindMux      kind = 'm' // multiplexed clients, see multiplexer
	kindLink     kind = 'l' // a link, see link.go
	kindJoin     kind = 'j' // an edge node's reports, see edges.go
	kindProposal kind = 'p' // a change to the configuration, see proposals.go
)

// Limits on connections that have not yet sent their kind.
const (
	handshakeTimeout = 10 * time.Second
	maxHandshakes    = 1024 // per host: all clients of a node may reconnect at once
)

// port is the single TCP port for all traffic between nodes.
type port struct {
	network   Network
	tls       *peerconn.Credentials       // for outgoing connections; nil without TLS
	serverTLS *tls.Config                 // for incoming connections
	admit     func(*portConn, kind) error // checks incoming connections
	listener  net.Listener
	queues    map[kind]*queue
	clients   *queue // the streams of the kindMux connections
	callbacks *queue // see CallBack
	log       *slog.Logger
	wg        sync.WaitGroup
	ctx       context.Context // ends with the port
	cancel    context.CancelFunc

	mu         sync.Mutex
	conns      map[net.Conn]*string // by socket: the value of portConn.edge
	handshakes map[string]int       // handshakes in progress, by host
	closed     bool
	refused    map[string]time.Time // when that was logged last
}

// queue is a net.Listener for the connections of one kind.
type queue struct {
	addr  net.Addr
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

func newQueue(name string) *queue {
	return &queue{addr: address(name), conns: make(chan net.Conn), done: make(chan struct{})}
}

// address is a node's advertised address.
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

// newPort returns a port from which a node can dial. A nil network means TCP.
func newPort(network Network, conf *peerconn.Credentials) *port {
	if network == nil {
		network = tcp{}
	}
	p := &port{network: network, tls: conf, queues: map[kind]*queue{}, handshakes: map[string]int{}, refused: map[string]time.Time{}, conns: map[net.Conn]*string{}}
	p.callbacks = newQueue("")
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// listen makes a new port accept connections. name is the address by which the other nodes know it.
func (p *port) listen(ctx context.Context, on, name string, greeter *tls.Config, admit func(*portConn, kind) error, log *slog.Logger) error {
	l, err := p.network.Listen(ctx, on)
	if err != nil {
		return err
	}
	p.serverTLS, p.admit, p.listener, p.clients, p.log = greeter, admit, l, newQueue(name), log
	for _, k := range []kind{kindRaft, kindReport, kindMux, kindLink, kindJoin, kindProposal} {
		p.queues[k] = newQueue(name)
	}
	p.wg.Go(p.accept)
	p.wg.Go(p.acceptMultiplexed)
	return nil
}

// accept ends when the port is closed.
func (p *port) accept() {
	for {
		conn, err := p.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // out of file descriptors, for example
			<-time.After(100 * time.Millisecond)
			continue
		}
		host, _, _ := net.SplitHostPort(conn.RemoteAddr().String()) // cannot fail for a TCP address
		if !p.beginHandshake(host) {
			_ = conn.Close() // idle connections must not lock out other nodes
			continue
		}
		p.wg.Go(func() {
			defer p.endHandshake(host)
			p.handshake(conn)
		})
	}
}

// beginHandshake counts a handshake from host, or returns false if host has too many.
func (p *port) beginHandshake(host string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.handshakes[host] >= maxHandshakes {
		return false
	}
	p.handshakes[host]++
	return true
}

func (p *port) endHandshake(host string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handshakes[host]--
	if p.handshakes[host] == 0 {
		delete(p.handshakes, host)
	}
}

// handshake reads the kind of a connection and passes the connection to that kind's queue.
func (p *port) handshake(raw net.Conn) {
	if !p.track(raw) {
		return
	}
	c := &portConn{Conn: raw, raw: raw, port: p}
	if p.serverTLS != nil {
		c.Conn = tls.Server(raw, p.serverTLS)
	}
	var first [1]byte
	_ = raw.SetDeadline(time.Now().Add(handshakeTimeout)) // on error the next read fails
	if _, err := io.ReadFull(c, first[:]); err != nil {
		if reason, ok := errors.AsType[CertificateError](asCertificateError(err)); ok {
			p.logRefusal(raw, reason)
		}
		_ = c.Close()
		return
	}
	q := p.queues[kind(first[0])&^kindNamed]
	if q == nil {
		_ = c.Close()
		return
	}
	if err := p.admit(c, kind(first[0])); err != nil {
		if !errors.Is(err, net.ErrClosed) {
			p.logRefusal(raw, err)
		}
		_ = c.Close()
		return
	}
	_ = raw.SetDeadline(time.Time{})
	select {
	case q.conns <- c:
	case <-q.done:
		_ = c.Close()
	}
}

// maxRefusals bounds port.refused.
const maxRefusals = 256

// logRefusal logs why a connection is refused, once an hour for each reason.
func (p *port) logRefusal(raw net.Conn, err error) {
	reason := err.Error()
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.refused) >= maxRefusals {
		clear(p.refused)
	}
	if time.Since(p.refused[reason]) > time.Hour {
		p.refused[reason] = time.Now()
		p.log.Warn("cluster connection refused", "remote", raw.RemoteAddr(), "err", reason)
	}
}

// portConn is a connection that is closed when the port closes.
type portConn struct {
	net.Conn

	raw  net.Conn // the socket under TLS
	port *port
	edge *string // the name in the certificate of an edge node; nil for other peers

	check func() error // if not nil, an error ends the connection
}

// Read implements net.Conn.
func (c *portConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.check != nil {
		if err := c.check(); err != nil {
			return 0, err
		}
	}
	return n, err
}

// markEdge records that an incoming connection has an edge node's certificate.
func (p *port) markEdge(c *portConn, name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.edge = &name
	p.conns[c.raw] = c.edge
}

// closeEdges closes the connections of the edge nodes whose certificates have one of the names.
func (p *port) closeEdges(names []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for raw, name := range p.conns {
		if name != nil && slices.Contains(names, *name) {
			_ = raw.Close() // the owner's Close does the rest
		}
	}
}

// track registers a connection to be closed with the port. It returns false if the port is already closed.
func (p *port) track(raw net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		_ = raw.Close()
		return false
	}
	p.conns[raw] = nil
	return true
}

// Close ends the connection.
func (c *portConn) Close() error {
	c.port.mu.Lock()
	delete(c.port.conns, c.raw)
	c.port.mu.Unlock()
	return c.Conn.Close()
}

var (
	_ conninfo.HalfCloser = (*portConn)(nil)
	_ conninfo.Aborter    = (*portConn)(nil)
)

// Abort ends the connection as a crash would: the other end reads an error.
func (c *portConn) Abort() {
	if socket, ok := c.raw.(*net.TCPConn); ok {
		_ = socket.SetLinger(0) // fails only if the connection is already broken
	}
	_ = c.raw.Close() // the owner's Close does the rest
}

// CloseWrite shuts down the sending side.
func (c *portConn) CloseWrite() error {
	half, ok := c.Conn.(conninfo.HalfCloser) // both *net.TCPConn and *tls.Conn implement it
	if !ok {
		return c.Close()
	}
	return half.CloseWrite()
}

// close ends all connections.
func (p *port) close() {
	p.mu.Lock()
	p.closed = true
	for c := range p.conns {
		_ = c.Close()
	}
	p.mu.Unlock()
	p.cancel()
	if p.listener != nil {
		_, _ = p.listener.Close(), p.clients.Close()
	}
	for _, q := range p.queues {
		_ = q.Close()
	}
	_ = p.callbacks.Close()
	p.wg.Wait()
}

// Accept returns the next connection.
func (q *queue) Accept() (net.Conn, error) {
	select {
	case c := <-q.conns:
		return c, nil
	case <-q.done:
		return nil, net.ErrClosed
	}
}

// Close ends Accept. The port stays.
func (q *queue) Close() error {
	q.once.Do(func() { close(q.done) })
	return nil
}

// Addr returns this node's address as the others know it.
func (q *queue) Addr() net.Addr { return q.addr }

// dial connects to another node.
func (p *port) dial(ctx context.Context, to string, k kind) (net.Conn, error) {
	return p.dialWith(ctx, to, k, p.tls.ClientConfig())
}

// dialWith is dial with another TLS configuration, which may be nil.
func (p *port) dialWith(ctx context.Context, to string, k kind, conf *tls.Config) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)() // shutdown must not wait for a node that is gone
	raw, err := p.network.Dial(ctx, to)
	if err != nil {
		return nil, err
	}
	if !p.track(raw) {
		return nil, net.ErrClosed
	}
	c := &portConn{Conn: raw, raw: raw, port: p}
	if err := clientHandshake(ctx, c, to, k, conf); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("dial %s: %w", to, err)
	}
	return c, nil
}

// clientHandshake performs the TLS handshake and sends the connection's kind.
func clientHandshake(ctx context.Context, c *portConn, to string, k kind, conf *tls.Config) error {
	if c.LocalAddr().String() == c.RemoteAddr().String() {
		return errors.New("nothing is listening at this address") // TCP self-connect: the system chose the same port for the local end
	}
	if conf != nil {
		conf = conf.Clone()
		var err error
		if conf.ServerName, _, err = net.SplitHostPort(to); err != nil {
			return err
		}
		secure := secureClient(c.raw, conf, k)
		if err := secure.HandshakeContext(ctx); err != nil {
			return asCertificateError(err)
		}
		c.Conn = secure
	}
	_, err := c.Write([]byte{byte(k)})
	return err
}

// secureConn is a connection with TLS.
type secureConn interface {
	net.Conn
	HandshakeContext(ctx context.Context) error
}

func secureClient(raw net.Conn, conf *tls.Config, k kind) secureConn {
	if k&^kindNamed == kindRaft {
		return newCoalescingClient(raw, conf)
	}
	return tls.Client(raw, conf)
}

// streams adapts the port to raft.StreamLayer.
type streams struct {
	*queue

	dial dialer
}

type dialer func(ctx context.Context, to string, k kind) (net.Conn, error)

// Dial connects to another node for Raft.
func (s streams) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.dial(ctx, string(to), kindRaft)
}

var _ raft.StreamLayer = streams{}
