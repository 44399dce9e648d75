package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// kind is the first byte of a connection between machines, after the TLS handshake if there
// is one. It says what the connection is for.
type kind byte

const (
	kindRaft   kind = 'r' // Raft's own messages
	kindReport kind = 's' // reports, see report
	kindClient kind = 'c' // a client that another machine has accepted
	kindShared kind = 'm' // many of them, see shared
)

// Limits on connections that have not yet stated their purpose.
const (
	greetingTimeout  = 10 * time.Second
	maximumGreetings = 1024 // per host: all clients of a machine may reconnect at once
)

// port is the one port on which a machine talks to the others.
type port struct {
	tls      *tls.Config // of connections to others; nil: none
	greeter  *tls.Config // of those from others
	listener net.Listener
	queues   map[kind]*queue
	log      *slog.Logger
	wg       sync.WaitGroup
	ctx      context.Context // ends with the port
	end      context.CancelFunc

	mu       sync.Mutex
	conns    map[net.Conn]struct{}
	greeting map[string]int // how many of each host have not said what they are for
	closed   bool
	refused  map[CertificateError]time.Time // when that was logged last
}

// queue has the connections of one kind. It is a net.Listener.
type queue struct {
	addr  net.Addr
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

// address is a machine's, as the others know it.
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

// newPort returns a port from which a machine can dial.
func newPort(conf *tls.Config) *port {
	p := &port{tls: conf, queues: map[kind]*queue{}, greeting: map[string]int{}, refused: map[CertificateError]time.Time{}, conns: map[net.Conn]struct{}{}}
	p.ctx, p.end = context.WithCancel(context.Background())
	return p
}

func listen(ctx context.Context, on, name string, conf, greeter *tls.Config, log *slog.Logger) (*port, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", on)
	if err != nil {
		return nil, err
	}
	p := newPort(conf)
	p.greeter, p.listener, p.log = greeter, l, log
	for _, k := range []kind{kindRaft, kindReport, kindClient, kindShared} {
		p.queues[k] = &queue{addr: address(name), conns: make(chan net.Conn), done: make(chan struct{})}
	}
	p.wg.Go(p.accept)
	p.wg.Go(p.unbundle)
	return p, nil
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
		host, _, _ := net.SplitHostPort(conn.RemoteAddr().String()) // it is an address
		if !p.begins(host) {
			_ = conn.Close() // silent ones must not keep other machines out
			continue
		}
		p.wg.Go(func() {
			defer p.ends(host)
			p.greet(conn)
		})
	}
}

// begins notes one more greeting of a host, false if it has too many.
func (p *port) begins(host string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.greeting[host] >= maximumGreetings {
		return false
	}
	p.greeting[host]++
	return true
}

func (p *port) ends(host string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.greeting[host]--
	if p.greeting[host] == 0 {
		delete(p.greeting, host)
	}
}

// greet hands a connection on to those who wait for its kind.
func (p *port) greet(raw net.Conn) {
	if !p.track(raw) {
		return
	}
	c := &portConn{Conn: raw, raw: raw, port: p}
	if p.greeter != nil {
		c.Conn = tls.Server(raw, p.greeter)
	}
	var first [1]byte
	_ = raw.SetDeadline(time.Now().Add(greetingTimeout)) // else the next read fails
	if _, err := io.ReadFull(c, first[:]); err != nil {
		p.refuse(raw, err)
		_ = c.Close()
		return
	}
	q := p.queues[kind(first[0])]
	if q == nil {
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

// refuse logs why another machine's certificate is refused, once an hour for each reason.
func (p *port) refuse(raw net.Conn, err error) {
	reason, ok := errors.AsType[CertificateError](aboutCertificate(err))
	p.mu.Lock()
	defer p.mu.Unlock()
	if ok && time.Since(p.refused[reason]) > time.Hour {
		p.refused[reason] = time.Now()
		p.log.Warn("refused a cluster connection from another machine", "remote", raw.RemoteAddr(), "err", reason)
	}
}

// portConn is a connection that ends with the port.
type portConn struct {
	net.Conn

	raw  net.Conn // below TLS
	port *port
}

// track notes a connection that ends with the port; false if that has ended.
func (p *port) track(raw net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		_ = raw.Close()
		return false
	}
	p.conns[raw] = struct{}{}
	return true
}

// Close ends the connection.
func (c *portConn) Close() error {
	c.port.mu.Lock()
	delete(c.port.conns, c.raw)
	c.port.mu.Unlock()
	return c.Conn.Close()
}

// Abort ends the connection as a crash would: the other end reads an error.
func (c *portConn) Abort() {
	if tcp, ok := c.raw.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // else it fails with the connection
	}
	_ = c.raw.Close() // the owner's Close does the rest
}

// CloseWrite tells the other end that nothing more comes.
func (c *portConn) CloseWrite() error {
	half, ok := c.Conn.(interface{ CloseWrite() error }) // both *net.TCPConn and *tls.Conn implement it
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
	p.end()
	_ = p.listener.Close()
	for _, q := range p.queues {
		_ = q.Close()
	}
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

// Addr returns this machine's address as the others know it.
func (q *queue) Addr() net.Addr { return q.addr }

// dial connects to another machine.
func (p *port) dial(ctx context.Context, to string, k kind) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)() // shutdown must not wait for a machine that is gone
	raw, err := (&net.Dialer{Control: boundSilence}).DialContext(ctx, "tcp", to)
	if err != nil {
		return nil, err
	}
	if !p.track(raw) {
		return nil, net.ErrClosed
	}
	c := &portConn{Conn: raw, raw: raw, port: p}
	if err := p.introduce(ctx, c, to, k); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("dial %s: %w", to, err)
	}
	return c, nil
}

// introduce tells the other machine who this one is and what the connection is for.
func (p *port) introduce(ctx context.Context, c *portConn, to string, k kind) error {
	if c.LocalAddr().String() == c.RemoteAddr().String() {
		return errors.New("nobody listens") // the system chose that same port for the local end
	}
	if p.tls != nil {
		conf := p.tls.Clone()
		var err error
		if conf.ServerName, _, err = net.SplitHostPort(to); err != nil {
			return err
		}
		secure := secureClient(c.raw, conf, k)
		if err := secure.HandshakeContext(ctx); err != nil {
			return aboutCertificate(err)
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
	if k == kindRaft {
		return newGatheringClient(raw, conf)
	}
	return tls.Client(raw, conf)
}

// streams is what Raft's transport needs of the port.
type streams struct {
	*queue

	dial dialer
}

type dialer func(ctx context.Context, to string, k kind) (net.Conn, error)

// Dial connects to another machine for Raft.
func (s streams) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.dial(ctx, string(to), kindRaft)
}

var _ raft.StreamLayer = streams{}
