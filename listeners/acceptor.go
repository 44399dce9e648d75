package listeners

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/internal/errinfo"
	"github.com/linnetmq/linnet/internal/refusals"
	"github.com/linnetmq/linnet/internal/workerpool"
	"github.com/linnetmq/linnet/internal/wrongport"
	"github.com/linnetmq/linnet/internal/yield"
)

var (
	errNotListening = errors.New("the listener is not bound; call Listen before Serve")
	errClosedBefore = errors.New("the listener has been closed; create a new one")
)

// reporter lets a listener embed a refusals.Reporter as an unexported field.
type reporter = refusals.Reporter

var _ refusals.Listener = (*acceptor)(nil)

// acceptor is the part that all listeners share. It binds once, accepts until it is closed, prepares each
// connection on its own goroutine (PROXY header, TLS) and passes it to the server.
type acceptor struct {
	reporter
	id       string
	protocol string
	cfg      Config
	alpn     string // the ALPN name offered when TLSConfig names none
	// bind opens the socket. It is called once, by Listen.
	bind func() (net.Listener, error)

	admission admission
	refused   atomic.Uint64
	handlers  *workerpool.Pool // connections between accept and the return of establish

	ports func(protocol string) string // the port of another protocol; nil if not set

	mu       sync.Mutex
	address  string
	ln       net.Listener // nil until Listen
	steps    preparation
	log      *slog.Logger
	logLimit logLimiter
	pending  map[net.Conn]struct{} // connections being prepared
	closed   bool
	done     chan struct{} // closed by Close
}

// newAcceptor returns an acceptor for addr which is not yet bound.
func newAcceptor(id, protocol, addr string, cfg *Config) acceptor {
	return acceptor{
		id: id, protocol: protocol, address: addr, cfg: cfg.withDefaults(), alpn: "mqtt",
		log: slog.New(slog.DiscardHandler), pending: map[net.Conn]struct{}{}, handlers: workerpool.New(), done: make(chan struct{}),
	}
}

// ID returns the ID that the listener was created with.
func (a *acceptor) ID() string { return a.id }

// Protocol returns the kind of the listener in one word: tcp, tls, ws, wss,
// unix, memory, http, https, or the network of a caller's net.Listener.
func (a *acceptor) Protocol() string { return a.protocol }

// Address returns the bound address after Listen and the configured one before.
func (a *acceptor) Address() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.address
}

// Refused returns how many connections were closed before they were handed
// over: bad PROXY headers, failed TLS handshakes, refused WebSocket upgrades.
func (a *acceptor) Refused() uint64 { return a.refused.Load() }

// KnowPorts sets a function that returns the port of another protocol, or "" if there is none, so that the
// error for a client on the wrong port can name the right one. mqtt.Server calls it before Listen.
func (a *acceptor) KnowPorts(port func(protocol string) string) { a.ports = port }

// Listen checks the configuration and binds the address. Its errors name the
// address and what to do about it. A nil log disables logging.
func (a *acceptor) Listen(log *slog.Logger) error {
	if err := a.listen(log); err != nil {
		return &errinfo.ListenerError{ID: a.id, Err: err}
	}
	return nil
}

func (a *acceptor) listen(log *slog.Logger) error {
	if err := a.cfg.validate(); err != nil {
		return err
	}
	steps, err := newPreparation(&a.cfg, a.alpn)
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.closed:
		return errClosedBefore
	case a.ln != nil:
		return fmt.Errorf("already listening on %s", a.address)
	}
	ln, err := a.bind()
	if err != nil {
		return bindError(a.address, err)
	}
	if a.cfg.Relayed != nil {
		ln = newMergedListener(ln, a.cfg.Relayed)
	}
	a.admission.init(&a.cfg, a.done)
	steps.admission = &a.admission
	steps.wrongPort = func(first []byte) (answer []byte, err error) {
		speech := wrongport.Of(first)
		if speech == "" {
			return nil, nil
		}
		text := wrongport.Explain(speech, a.protocol, a.ports)
		return wrongport.Answer(first, text), fmt.Errorf("received %s: %s", speech, text)
	}
	if log != nil {
		a.log = log
	}
	if steps.tls != nil {
		steps.handshakes = limitHandshakes(steps.tls, &a.cfg, a.done, a.log.With("listener", a.id))
	}
	a.ln, a.steps = ln, steps
	a.address = boundAddress(ln, a.address)
	return nil
}

// Serve accepts connections until Close and then returns nil, once every call of
// establish has returned. It calls establish once per connection, on a goroutine
// of its own; establish owns the connection and closes it. If the socket fails
// permanently, Serve logs the error at once and returns it when the connections
// have ended; it waits out temporary errors, such as too many open files.
func (a *acceptor) Serve(establish func(net.Conn) error) error {
	defer a.handlers.Wait()
	a.mu.Lock()
	ln, log, closed := a.ln, a.log, a.closed
	a.mu.Unlock()
	if closed {
		return nil
	}
	if ln == nil {
		return &errinfo.ListenerError{ID: a.id, Err: errNotListening}
	}
	var yieldPoint *yield.Point
	if _, overTCP := ln.Addr().(*net.TCPAddr); overTCP {
		yieldPoint = yield.New()
		defer yieldPoint.Close()
	}
	p := retryAcceptor{ln: ln, log: log, id: a.id, done: a.done}
	for {
		yieldPoint.Pass() // let connected clients run while thousands connect at once
		conn, err := p.accept()
		if err == nil { // even if Close has begun: the connection has left the backlog, so no successor could serve it
			a.handlers.Go(func() { a.handle(conn, establish) })
		}
		if a.isClosed() {
			return nil
		}
		if err != nil {
			// Logged now, because Serve still waits for its connections.
			log.Error("listener failed and no longer accepts connections", "listener", a.id, "err", err)
			return fmt.Errorf("listener %s: accept on %s: %w", a.id, a.Address(), err)
		}
	}
}

// handle prepares one connection and hands it over.
func (a *acceptor) handle(raw net.Conn, establish func(net.Conn) error) {
	conn := raw
	if a.steps.needed() {
		if conn = a.prepare(raw); conn == nil {
			return
		}
	}
	if err := establish(conn); err != nil {
		a.log.Debug("connection closed", "listener", a.id, "remote", conn.RemoteAddr().String(), "err", err)
	}
}

// prepare reads the PROXY header and performs the TLS handshake. It returns nil if it had to close the
// connection.
func (a *acceptor) prepare(raw net.Conn) net.Conn {
	if !a.track(raw) {
		raw.Close() // closed while it was being accepted
		return nil
	}
	conn, err := a.steps.run(raw)
	stillOpen := a.untrack(raw)
	if err == nil && stillOpen {
		return conn
	}
	raw.Close() // no close_notify after an unfinished handshake
	if err != nil && stillOpen {
		a.refuse(cmp.Or(conn, raw).RemoteAddr(), err)
	}
	return nil
}

// track registers a connection that is being prepared, so that Close can abort it. It returns false if the
// listener is closed.
func (a *acceptor) track(conn net.Conn) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return false
	}
	a.pending[conn] = struct{}{}
	return true
}

// untrack undoes track. It returns false if the listener has been closed in the meantime.
func (a *acceptor) untrack(conn net.Conn) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.pending, conn)
	return !a.closed
}

// refuse counts and logs a connection that is not handed over.
func (a *acceptor) refuse(remote net.Addr, err error) { a.refuseWithLimiter(&a.logLimit, remote, err) }

// refuseWithLimiter is like refuse, but uses the given log limiter, so that other kinds of refusal do not
// suppress this one.
func (a *acceptor) refuseWithLimiter(quiet *logLimiter, remote net.Addr, err error) {
	a.refused.Add(1)
	if errors.Is(err, errClosedEarly) {
		a.log.Debug("connection refused", "listener", a.id, "remote", remote.String(), "err", err)
		return
	}
	err = refusals.WithName(err)
	refusals.Report(&a.reporter, remote, err)
	if suppressed, ok := quiet.allow(); ok {
		a.log.Warn("connection refused", "listener", a.id, "remote", remote.String(), "err", err, "suppressed", suppressed)
	}
}

// Close stops accepting and closes connections that are still in their handshake; those handed over stay
// open. It does not wait for Serve, and a second call does nothing.
func (a *acceptor) Close(context.Context) error {
	ln, pending := a.markClosed()
	for _, conn := range pending {
		conn.Close() // the handshake's own error is not logged after Close
	}
	if ln == nil {
		return nil
	}
	defer a.cfg.Sockets.release(a)
	if h := a.steps.handshakes; h != nil {
		h.yieldPoint.Close()
	}
	if err := ln.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return fmt.Errorf("listener %s: close %s: %w", a.id, a.Address(), err)
	}
	return nil
}

// markClosed marks the acceptor as closed. The first call returns the socket and the pending connections,
// which the caller must close.
func (a *acceptor) markClosed() (net.Listener, []net.Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return nil, nil
	}
	a.closed = true
	close(a.done)
	pending := make([]net.Conn, 0, len(a.pending))
	for conn := range a.pending {
		pending = append(pending, conn)
	}
	return a.ln, pending
}

func (a *acceptor) isClosed() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.closed
}

// boundAddress returns the address of ln, or the configured address if ln reports none.
func boundAddress(ln net.Listener, configured string) string {
	if addr := ln.Addr(); addr != nil && addr.String() != "" {
		return addr.String()
	}
	return configured
}
