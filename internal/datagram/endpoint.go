package datagram

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/internal/ratelimit"
)

// Endpoint is the protocol-independent part of a UDP listener.
type Endpoint struct {
	id      string
	relayed net.Listener
	done    chan struct{} // closed by Close
	refused atomic.Uint64
	log     *slog.Logger   // set by Listen
	bound   sync.WaitGroup // held by Serve while it owns the socket

	mu      sync.Mutex
	address string
	socket  *Socket // from Listen until Serve takes it
	closed  bool
	warned  ratelimit.Bucket
}

// NewEndpoint returns an unbound endpoint. relayed, which may be nil, accepts the tunnels from the Forwarders
// of other nodes.
func NewEndpoint(id, address string, relayed net.Listener) *Endpoint {
	return &Endpoint{id: id, address: address, relayed: relayed, done: make(chan struct{}), log: slog.New(slog.DiscardHandler)}
}

// ID returns the listener's name.
func (d *Endpoint) ID() string { return d.id }

// Address returns the bound address after Listen and the configured one before.
func (d *Endpoint) Address() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.address
}

// Listen binds the address. A nil log disables logging.
func (d *Endpoint) Listen(log *slog.Logger) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return errors.New("the listener was closed: make a new one")
	}
	if d.socket != nil {
		return fmt.Errorf("already listening on %s", d.address)
	}
	s, err := Listen(d.address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("listen on UDP %s: %w: another program listens there; stop it or choose another address", d.address, syscall.EADDRINUSE)
	}
	if err != nil {
		return err
	}
	d.socket, d.address = s, s.bound.String()
	if log != nil {
		d.log = log.With("listener", d.id)
	}
	return nil
}

// Serve calls serve for the socket and for each tunnel, closes each when its call returns, and waits for all
// calls. After Close, serve must accept no new peers, and return when its peers are gone.
func (d *Endpoint) Serve(serve func(Conn) error) error {
	d.mu.Lock()
	socket, closed := d.socket, d.closed
	if d.socket = nil; socket != nil {
		d.bound.Add(1)
	}
	d.mu.Unlock()
	if closed {
		return nil
	}
	if socket == nil {
		return errors.New("the listener is not bound: call Listen before Serve")
	}
	var tunnels sync.WaitGroup
	defer tunnels.Wait()
	if d.relayed != nil {
		tunnels.Go(func() { d.serveTunnels(serve) })
	}
	defer d.bound.Done()
	return errors.Join(serve(socket), socket.Close())
}

func (d *Endpoint) serveTunnels(serve func(Conn) error) {
	var tunnels sync.WaitGroup
	defer tunnels.Wait()
	for {
		conn, err := d.relayed.Accept()
		if err != nil {
			return
		}
		tunnels.Go(func() {
			defer conn.Close()
			t, err := acceptTunnel(conn)
			if err == nil {
				err = serve(t)
			}
			d.log.Debug("another machine hands on no more datagrams", "err", err)
		})
	}
}

// Close stops accepting new peers. Existing peers stay connected. A second call does nothing.
func (d *Endpoint) Close(context.Context) (err error) {
	d.mu.Lock()
	socket, closed := d.socket, d.closed
	d.socket, d.closed = nil, true
	d.mu.Unlock()
	if closed {
		return nil
	}
	close(d.done)
	if d.relayed != nil {
		err = d.relayed.Close()
	}
	if socket != nil {
		err = errors.Join(err, socket.Close())
	}
	return err
}

// Done returns a channel that is closed by Close.
func (d *Endpoint) Done() <-chan struct{} { return d.done }

// Log returns the log of the listener, for use after Listen.
func (d *Endpoint) Log() *slog.Logger { return d.log }

// MayWarn rate-limits warnings that peers can trigger. It reports whether another one may be logged.
func (d *Endpoint) MayWarn() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.warned.Take(ratelimit.Rate{PerSecond: 0.1, Burst: 5}, 1, time.Now())
}

// Refuse counts and logs a peer that is rejected before it reaches the broker.
func (d *Endpoint) Refuse(remote net.Addr, err error) {
	d.refused.Add(1)
	if d.MayWarn() {
		d.log.Warn("connection refused", "remote", remote.String(), "err", err)
	}
}

// Refused returns how often Refuse was called.
func (d *Endpoint) Refused() uint64 { return d.refused.Load() }
