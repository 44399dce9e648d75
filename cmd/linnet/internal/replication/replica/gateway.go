package replica

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/acme"
	"github.com/linnetmq/linnet/internal/datagram"
	"github.com/linnetmq/linnet/internal/refusals"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
)

// gateway accepts connections on a node that does not lead, and takes them to the leader: MQTT clients over links,
// and everything else by the relay.
type gateway struct {
	relay    *relay
	links    *uplinks
	failures failureQueue

	reloads chan ReloadRequest
	control atomic.Pointer[Control]
	metrics http.Handler // of this node

	lifetimes lifetimes
	load      loadMeter
	log       atomic.Pointer[slog.Logger] // the logger of the current instance
	cancel    context.CancelFunc
	wg        sync.WaitGroup // the goroutines that accept and relay clients
}

// leaderFinder is a data node or an edge node.
type leaderFinder interface {
	Leader() (node string, changed <-chan struct{})
	DialLeader(ctx context.Context) (node string, conn net.Conn, err error)
	DialLink(ctx context.Context) (node string, conn net.Conn, err error)
	ReachesQuorum() bool
	SeesLease() bool
	IsJoining() bool
}

// start links the gateway to the leader, until g.cancel is called.
func (g *gateway) start(ctx context.Context, node leaderFinder, memoryBudget int64) {
	ctx, g.cancel = context.WithCancel(context.WithoutCancel(ctx))
	g.relay = &relay{leader: node.Leader, dialLeader: node.DialLeader, ctx: ctx, log: g.log.Load}
	g.links = startUplinks(&relay{leader: node.Leader, dialLeader: node.DialLink, ctx: ctx, log: g.log.Load}, node, memoryBudget)
	g.relay.check = &g.links.check
	g.failures = make(failureQueue, maxFailures)
	g.wg.Go(func() { g.failures.run(g.relay) })
}

// wait waits for the gateway's goroutines, after g.cancel.
func (g *gateway) wait() {
	g.wg.Wait()
	g.links.wait()
}

// LogTo switches to the logger of a new instance.
func (g *gateway) LogTo(log *slog.Logger) { g.log.Store(log) }

// Listeners says what a node that does not lead listens for.
type Listeners struct {
	Config  *config.Config
	Sockets *listeners.Sockets
	Log     *slog.Logger
	ACME    *acme.Manager
	// New creates an unbound listener for MQTT clients, as the broker would. healthy is for listeners.Config.
	New func(l *config.Listener, healthy func(context.Context) bool) (mqtt.Listener, error)
}

// terminates reports whether a node handles a listener's protocol itself. CoAP needs the broker, and so does the
// management API on a WebSocket's port.
func terminates(cfg *config.Config, l *config.Listener) bool {
	return l.ForClients() && l.Protocol != config.CoAP && l.Protocol != config.CoAPs && cfg.AdminAt() != l
}

// binding is a set of bound listeners.
type binding struct {
	gateway *gateway
	api     *followerAPI
	config  *config.Config
	open    []mqtt.Listener
	failed  []string       // the IDs of the listeners that are relayed because of an error
	quic    []string       // the IDs of the QUIC listeners
	udp     sync.WaitGroup // those listeners keep their addresses while they have clients
	ctx     context.Context
	cancel  context.CancelFunc
}

// bind starts accepting on all listeners.
func (g *gateway) bind(o *Listeners, api *followerAPI) (*binding, error) {
	b, cfg := &binding{gateway: g, api: api, config: o.Config}, o.Config
	b.ctx, b.cancel = context.WithCancel(g.relay.ctx)
	g.links.pollers.SetBatching(cfg.Limits.Batching)
	var all []*config.Listener
	for i := range cfg.Listeners {
		all = append(all, &cfg.Listeners[i])
	}
	if cfg.Admin.Address != "" && cfg.AdminAt() == nil {
		all = append(all, new(cfg.Admin.Listener()))
	}
	for _, wanted := range all {
		if err := b.add(o, wanted); err != nil {
			b.close()
			return nil, err
		}
	}
	g.disconnectRemoved(o)
	return b, nil
}

// add binds and serves one listener, unless it is a default one whose address is in use.
func (b *binding) add(o *Listeners, wanted *config.Listener) error {
	err := b.listen(o, wanted, b.api, terminates(o.Config, wanted))
	if errors.Is(err, syserr.EADDRINUSE) && o.Config.IsOptional(wanted) {
		o.Log.Warn("skipping a default listener: its address is in use", "listener", wanted.ID, "address", wanted.Address)
		return nil
	}
	return err
}

func (b *binding) listen(o *Listeners, wanted *config.Listener, api *followerAPI, terminate bool) (err error) {
	g := b.gateway
	var l mqtt.Listener
	if terminate {
		if l, err = o.New(wanted, g.links.healthy); err != nil {
			o.Log.Warn("cannot handle a listener's clients on this node; relaying them to the leader, which costs it more", "listener", wanted.ID, "err", err)
			terminate, b.failed = false, append(b.failed, wanted.ID)
		}
	}
	if !terminate {
		if l, err = rawListener(wanted, o.Sockets); err != nil {
			return err
		}
	}
	if reports, ok := l.(refusals.Listener); ok && terminate {
		reports.ObserveRefusals(func(remote net.Addr, err error) { g.failures.add(wanted.ID, remote, err) })
	}
	if asker, asks := l.(mqtt.PortAdvisor); asks {
		asker.KnowPorts(func(protocol string) string { return portOf(o.Config, protocol) })
	}
	if err := l.Listen(o.Log); err != nil {
		return err
	}
	b.open = append(b.open, l)
	g.links.checkListener(o.Config, wanted.ID, !terminate)
	ctx, group := g.lifetimes.of(g.relay.ctx, wanted.ID), &g.wg
	serve := func(client net.Conn) error { return g.links.carry(ctx, wanted.ID, client) }
	switch {
	case wanted.ID == config.AdminID:
		serve = api.handle
		api.announce(l.Address())
	case !terminate:
		forward := func(client net.Conn) error { return g.relay.forward(wanted.ID, client) }
		if o.Config.AdminAt() == wanted {
			api.announce(l.Address())
			forward = func(client net.Conn) error { return api.handleShared(wanted, client) }
		} else if wanted.Protocol == config.HTTP {
			forward = newStatsPort(g, o, wanted).handle
		}
		serve = func(client net.Conn) error {
			defer context.AfterFunc(ctx, func() {
				if g.relay.ctx.Err() == nil { // otherwise the relay tells the leader that the node is leaving
					client.Close()
				}
			})()
			return forward(client)
		}
	case wanted.Protocol == config.QUIC:
		ctx, group, b.quic = b.ctx, &b.udp, append(b.quic, wanted.ID)
	}
	group.Go(func() { _ = l.Serve(serve) }) // it has been logged
	return nil
}

// portOf returns the port of the first listener with a protocol, or "".
func portOf(cfg *config.Config, protocol string) string {
	for i := range cfg.Listeners {
		if _, port, err := net.SplitHostPort(cfg.Listeners[i].Address); err == nil && cfg.Listeners[i].Protocol == protocol {
			return port
		}
	}
	return ""
}

// stopAccepting closes the listeners. Their sockets stay open in Listeners.Sockets, and their clients stay.
func (b *binding) stopAccepting() {
	for _, l := range b.open {
		_ = l.Close(context.Background())
	}
}

// evictInterval is the time between two rounds of disconnecting clients.
const evictInterval = 100 * time.Millisecond

// close stops accepting, and returns when the addresses are free. QUIC clients must leave for that.
func (b *binding) close() {
	b.stopAccepting()
	b.cancel()
	free := make(chan struct{})
	b.gateway.wg.Go(func() {
		b.udp.Wait()
		close(free)
	})
	for len(b.quic) > 0 {
		b.gateway.links.evict(math.MaxInt, func(id string) bool { return slices.Contains(b.quic, id) })
		select {
		case <-free:
			return
		case <-time.After(evictInterval):
		}
	}
}

// Accepting is a follower's listeners while they accept clients.
type Accepting struct {
	api   *followerAPI
	links *uplinks

	mu      sync.Mutex
	binding *binding
}

// accept binds the listeners.
func (g *gateway) accept(o *Listeners, api *followerAPI) (*Accepting, error) {
	b, err := g.bind(o, api)
	if err != nil {
		api.close()
		return nil, err
	}
	return &Accepting{api: api, links: g.links, binding: b}, nil
}

// Update adds and removes listeners to match o. The others are not affected.
func (a *Accepting) Update(o *Listeners) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.api.update(o.Config)
	return a.binding.update(o)
}

// Close stops accepting. Clients that have already connected stay, unless they use QUIC.
func (a *Accepting) Close() {
	a.api.close()
	a.binding.close()
}

// rawListener creates a listener that accepts raw connections, whatever the configured protocol.
func rawListener(wanted *config.Listener, sockets *listeners.Sockets) (l mqtt.Listener, err error) {
	c := &listeners.Config{Sockets: sockets, KeepAlive: wanted.TCPKeepAlive, AddressFamily: wanted.AddressFamily}
	switch {
	case wanted.OverUDP():
		return datagram.NewForwarder(wanted.ID, wanted.Address), nil
	case wanted.Protocol == config.Unix:
		c.UnixMode, err = wanted.UnixPermissions()
		return listeners.NewUnixSock(wanted.ID, wanted.Address, c), err
	}
	return listeners.NewTCP(wanted.ID, wanted.Address, c), nil
}
