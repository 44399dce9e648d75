package replica

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/peerconn"
	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
)

// RelayHeader is the header of a relayed connection, which identifies a client that another node has
// accepted. It is sent as JSON with a two-byte length prefix, followed by the client's raw bytes. The
// leader's listener with the same ID handles TLS, WebSocket and the PROXY protocol.
type RelayHeader struct {
	Listener string `json:"listener"`
	Network  string `json:"network"`
	Remote   string `json:"remote"` // the client's address
	Local    string `json:"local"`  // where it connected

	Own bool `json:"own,omitempty"` // the leader itself has accepted it, before its broker started
}

// errRelayHeader is returned for a length that a later release may use for another format.
var errRelayHeader = errors.New("this release does not support the proxy format; upgrade this node to the release that the other nodes run")

const (
	maxRelayHeader = 4 << 10
	// relayTimeout is how long a client waits while there is no leader, or the leader is starting up. An
	// election takes about two seconds.
	relayTimeout = 15 * time.Second
)

// relayedConn is a client's connection on the leader.
type relayedConn struct {
	net.Conn
	remote, local net.Addr
	acme          bool // see acmeNetwork
	own           bool // see RelayHeader
}

// Read returns mqtt.ErrInterrupted when the other node has left, rather than the client.
func (c *relayedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, os.ErrDeadlineExceeded) {
		return n, err
	}
	return n, fmt.Errorf("%w: %w", mqtt.ErrInterrupted, err)
}

var _ conninfo.HalfCloser = (*relayedConn)(nil)

// CloseWrite shuts down the sending side. Otherwise the client would find out only when the server stops
// waiting for its last data.
func (c *relayedConn) CloseWrite() error { return conninfo.CloseWrite(c.Conn) }

// RemoteAddr returns the client's address.
func (c *relayedConn) RemoteAddr() net.Addr { return c.remote }

// LocalAddr returns where the client has connected.
func (c *relayedConn) LocalAddr() net.Addr { return relayedAddr{c.local, c.Conn, c.own} }

// relayedAddr is an address of the node that has relayed a client.
type relayedAddr struct {
	net.Addr
	via net.Conn // for cluster.CallBack
	own bool     // see RelayHeader
}

func addressOf(network, text string) net.Addr {
	if network == "unix" {
		return &net.UnixAddr{Name: text, Net: network}
	}
	addr, err := net.ResolveTCPAddr("tcp", text) // always an IP address, so there is no lookup
	if err != nil {
		return &net.TCPAddr{}
	}
	return addr
}

func writeRelayHeader(leader net.Conn, h RelayHeader) error {
	text, err := json.Marshal(h)
	if err == nil {
		_, err = leader.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(text))), text...))
	}
	return err
}

// ReadRelayHeader reads the header of a relayed connection. It returns the ID of the client's listener, and
// a connection that reports the client's addresses.
func ReadRelayHeader(conn net.Conn) (listener string, c net.Conn, err error) {
	var size [2]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return "", nil, err
	}
	text := make([]byte, binary.BigEndian.Uint16(size[:]))
	if len(text) > maxRelayHeader {
		return "", nil, errRelayHeader
	}
	if _, err := io.ReadFull(conn, text); err != nil {
		return "", nil, err
	}
	var in RelayHeader
	if err := json.Unmarshal(text, &in); err != nil {
		return "", nil, err
	}
	return in.Listener, &relayedConn{conn, addressOf(in.Network, in.Remote), addressOf(in.Network, in.Local), in.Network == acmeNetwork, in.Own}, nil
}

// Endpoints delivers relayed clients to the running broker. It has one endpoint for each of the broker's
// listeners.
type Endpoints struct {
	wg   sync.WaitGroup
	acme atomic.Pointer[func(net.Conn)] // see ServeACME

	ended chan struct{} // closed when the process leaves the cluster
	// elsewhere reports whether another node leads, and returns a channel that is closed when
	// that may have changed.
	elsewhere func() (bool, <-chan struct{})

	mu      sync.Mutex
	open    map[string]*endpoint // by listener ID; nil if the broker runs without that listener
	changed chan struct{}        // closed, and replaced, when open changes
}

func newEndpoints(elsewhere func() (bool, <-chan struct{})) *Endpoints {
	return &Endpoints{elsewhere: elsewhere, ended: make(chan struct{}), open: map[string]*endpoint{}, changed: make(chan struct{})}
}

// endpoint is the listeners.Config.Relayed of one listener.
type endpoint struct {
	all   *Endpoints
	id    string
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

// Open returns the endpoint for a listener. The listener must close it.
func (d *Endpoints) Open(id string) net.Listener {
	at := &endpoint{all: d, id: id, conns: make(chan net.Conn), done: make(chan struct{})}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open[id] = at
	close(d.changed)
	d.changed = make(chan struct{})
	return at
}

// Keep closes all endpoints except those of the bound listeners. The other listeners' addresses were in use,
// so their clients should not wait. It does nothing on a nil receiver, as for a standalone broker.
func (d *Endpoints) Keep(bound []mqtt.Listener) {
	if d == nil {
		return
	}
	var others []*endpoint
	d.mu.Lock()
	for id, at := range d.open {
		if at != nil && !slices.ContainsFunc(bound, func(l mqtt.Listener) bool { return l.ID() == id }) {
			others, d.open[id] = append(others, at), nil
		}
	}
	d.mu.Unlock()
	for _, at := range others {
		_ = at.Close()
	}
}

// Discard closes the endpoint of a listener that could not be bound. It does nothing on a nil receiver.
func (d *Endpoints) Discard(id string) {
	if d == nil {
		return
	}
	d.mu.Lock()
	at := d.open[id]
	d.open[id] = nil
	d.mu.Unlock()
	if at != nil {
		_ = at.Close()
	}
}

// Accept returns the next client.
func (at *endpoint) Accept() (net.Conn, error) {
	select {
	case conn := <-at.conns:
		return conn, nil
	case <-at.done:
		return nil, net.ErrClosed
	}
}

// Close closes the endpoint.
func (at *endpoint) Close() error {
	at.once.Do(func() {
		close(at.done)
		at.all.mu.Lock()
		defer at.all.mu.Unlock()
		if at.all.open[at.id] == at {
			delete(at.all.open, at.id)
		}
	})
	return nil
}

// Addr returns an empty address. The endpoint's listener has the real one.
func (*endpoint) Addr() net.Addr { return &net.TCPAddr{} }

// dispatch routes relayed clients to their endpoints until the Node is closed. It logs once if a node with a
// later release sends an unknown header.
func (d *Endpoints) dispatch(clients net.Listener, log func() *slog.Logger) {
	defer d.wg.Wait()
	var said sync.Once
	serveEach(clients, &d.wg, func(conn net.Conn) {
		_ = conn.SetReadDeadline(time.Now().Add(relayTimeout)) // on error the next read fails
		listener, client, err := ReadRelayHeader(conn)
		if errors.Is(err, errRelayHeader) {
			said.Do(func() {
				log().Error("cannot serve clients proxied by another node", "remote", conn.RemoteAddr().String(), "err", err)
			})
		}
		if err != nil || conn.SetReadDeadline(time.Time{}) != nil || !d.deliverACME(client) && !d.deliver(listener, client) {
			_ = conn.Close()
		}
	})
}

// deliver passes a client to its endpoint, waiting up to relayTimeout for the broker to serve. It returns
// false at once if another node leads: a former leader that was restarted still receives clients until the
// others notice.
func (d *Endpoints) deliver(listener string, client net.Conn) bool {
	timer := time.NewTimer(relayTimeout)
	defer timer.Stop()
	for {
		d.mu.Lock()
		at, known := d.open[listener]
		changed := d.changed
		d.mu.Unlock()
		if known && at == nil {
			return false
		}
		if known {
			select {
			case at.conns <- client:
				return true
			case <-at.done:
				continue
			case <-d.ended:
				return false
			case <-timer.C:
				return false
			}
		}
		elsewhere, elected := d.elsewhere()
		if elsewhere {
			return false
		}
		select {
		case <-changed:
		case <-elected:
		case <-d.ended:
			return false
		case <-timer.C:
			return false
		}
	}
}

// relay forwards clients to the leader.
type relay struct {
	leader     func() (node string, changed <-chan struct{})                     // as Node.Leader
	dialLeader func(ctx context.Context) (node string, conn net.Conn, err error) // as Node.DialLeader
	ctx        context.Context                                                   // canceled when this node stops
	log        func() *slog.Logger
	reachable  retry.State    // whether clients reach the leader
	check      *listenerCheck // may be nil
	address    string         // this node's cluster address; "" on an edge node
}

// forward relays a client to the leader until either side closes.
func (r *relay) forward(listener string, client net.Conn) error {
	node, leader, err := r.dial()
	if err != nil {
		if r.ctx.Err() == nil && r.reachable.Down(err) {
			r.log().Warn("cannot proxy clients to the leader", "err", err)
		}
		return errors.Join(err, client.Close())
	}
	r.reachable.Up()
	return r.connect(listener, client, node, leader)
}

// connect copies data between a listener's client and the leader until one of them closes or
// another node leads.
func (r *relay) connect(listener string, client net.Conn, node string, leader net.Conn) error {
	defer client.Close()
	defer leader.Close()
	stop, err := r.check.guardRelay(r.ctx, listener, client)
	if err != nil {
		return err
	}
	defer stop()
	if err := writeRelayHeader(leader, r.headerFor(listener, client, node)); err != nil {
		return err
	}
	done := make(chan struct{})
	defer close(done)
	go func() { //arch:ok ends with done
		r.awaitLeaderChange(node, done)
		select {
		case <-done: // the client has ended
		default:
			if leader, ok := leader.(conninfo.Aborter); ok {
				leader.Abort()
			}
		}
		_, _ = client.Close(), leader.Close()
	}()
	back := make(chan error, 1)
	go func() { back <- peerconn.Pipe(client, leader) }() //arch:ok ends with the connections, and is waited for below
	return errors.Join(peerconn.Pipe(leader, client), <-back)
}

func (r *relay) headerFor(listener string, client net.Conn, leader string) RelayHeader {
	remote, local := client.RemoteAddr(), client.LocalAddr()
	return RelayHeader{listener, remote.Network(), remote.String(), local.String(), leader == r.address}
}

// awaitLeaderChange returns when a different node leads, done is closed, or this node stops. A former leader
// may be frozen, and would keep its clients waiting.
func (r *relay) awaitLeaderChange(node string, done <-chan struct{}) {
	for {
		leader, changed := r.leader()
		if leader != "" && leader != node {
			return
		}
		select {
		case <-changed:
		case <-r.ctx.Done():
			return
		case <-done:
			return
		}
	}
}

// dial connects to the leader, waiting a while for one unless that is pointless.
func (r *relay) dial() (string, net.Conn, error) {
	ctx, cancel := context.WithTimeout(r.ctx, relayTimeout)
	defer cancel()
	for {
		leader, changed := r.leader()
		attempt, stop := context.WithCancel(ctx)
		go func() { //arch:ok ends with attempt
			defer stop()
			r.awaitLeaderChange(leader, attempt.Done()) // a node that has lost power does not even refuse connections
		}()
		node, conn, err := r.dialLeader(attempt)
		stop()
		if err == nil {
			return node, conn, nil
		}
		if errors.As(err, new(cluster.CertificateError)) { // waiting does not fix that
			return "", nil, err
		}
		select {
		case <-changed:
		case <-time.After(100 * time.Millisecond): // it may be starting
		case <-ctx.Done():
			return "", nil, err
		}
	}
}
