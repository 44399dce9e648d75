// Package replica is everything that a cluster node does besides replicating the store: it relays clients to
// the leader while it follows, and it replicates a few files.
//
// A follower binds the same addresses as the broker would (Accept), but does not parse what arrives. For each
// client it opens a stream to the leader, sends a header with the listener ID and the client's addresses, and
// copies bytes both ways (relay.go). On the leader, the stream is delivered to the broker's listener with
// that ID, which handles the PROXY protocol, TLS and WebSocket as for a direct client. When the leader
// changes, the follower closes its relayed clients, and they reconnect. While there is no leader, new clients
// wait for a limited time.
//
// The management API is relayed in the same way, but without a leader the follower answers health and cluster
// requests itself (follower_api.go). files*.go replicate bans, keys and users. state.go, health.go and
// metrics.go report the cluster's status.
package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/cluster"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/stores"
	"github.com/linnetmq/linnet/internal/datagram"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
)

// Replica is this process's membership in a cluster. It outlives in-place restarts of the broker.
type Replica struct {
	*cluster.Node
	Endpoints *Endpoints

	conf          config.Cluster
	relay         *relay
	log           atomic.Pointer[slog.Logger] // the logger of the current broker instance
	cancel        context.CancelFunc
	secretCreated atomic.Bool    // this node generated the management API's secret, which has not been shown yet
	wg            sync.WaitGroup // the goroutines that accept and relay clients
}

// Join starts this node in the cluster that the configuration describes.
func Join(ctx context.Context, cfg *config.Config, log *slog.Logger) (*Replica, error) {
	o, err := Options(cfg)
	if err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	m := &Replica{conf: cfg.Cluster}
	m.Endpoints = newEndpoints(m.isLedElsewhere)
	m.log.Store(log)
	o.Logger = slog.New(&switchingHandler{to: &m.log})
	begun, err := cluster.Bootstrapped(o.Dir)
	if err != nil {
		return nil, err
	}
	if !begun { // the broker may have run standalone since the last copy
		if err := stores.CopyForCluster(cfg, cluster.Replica(o.Dir), log); err != nil {
			return nil, err
		}
	}
	if m.Node, err = cluster.Open(ctx, o); err != nil {
		return nil, err
	}
	lasting, leave := context.WithCancel(context.WithoutCancel(ctx))
	m.cancel, m.relay = leave, &relay{leader: m.Leader, dialLeader: m.DialLeader, ctx: lasting, log: m.log.Load}
	m.wg.Go(func() { m.Endpoints.dispatch(m.Clients(), m.log.Load) })
	return m, nil
}

// Options returns the options of the cluster's store for a configuration.
func Options(cfg *config.Config) (cluster.Options, error) {
	c := &cfg.Cluster
	o := cluster.Options{
		Address: c.Address, Listen: c.Listen, Machines: c.Machines, Dir: filepath.Join(cfg.DataDir, datadir.ClusterDir), Release: cli.Release(),
		MaximumBytes: uint64(cfg.Store.Maximum),
	}
	if cfg.Store.Engine != config.Pebble {
		return o, errors.New("cluster nodes require the pebble engine; remove store.engine from the configuration")
	}
	var err error
	if c.CertFile != "" || c.KeyFile != "" || c.CAFile != "" {
		o.TLS, err = cluster.Identity(c.CertFile, c.KeyFile, c.CAFile)
	}
	return o, err
}

// Is reports whether cfg has the cluster settings that m was started with.
func (m *Replica) Is(cfg *config.Config) bool { return reflect.DeepEqual(m.conf, cfg.Cluster) }

// LogTo switches to the logger of a new broker instance.
func (m *Replica) LogTo(log *slog.Logger) { m.log.Store(log) }

// SecretIsNew reports, once, whether this node generated the management API's secret while it was a follower,
// so that the secret has not been shown yet.
func (m *Replica) SecretIsNew() bool { return m.secretCreated.Swap(false) }

// isLedElsewhere implements Endpoints.elsewhere.
func (m *Replica) isLedElsewhere() (bool, <-chan struct{}) {
	leader, changed := m.Leader()
	return leader != "" && leader != m.conf.Address, changed
}

// Leave stops this node. If it is the leader, another node takes over at once.
func (m *Replica) Leave() error {
	close(m.Endpoints.ended)
	if err := m.TransferLeadership(); err != nil {
		m.log.Load().Warn("cannot transfer leadership before shutdown; the other nodes will elect a new leader", "err", err)
	}
	m.cancel()
	err := m.Close()
	m.wg.Wait()
	return err
}

// Accept relays the listeners' clients to the leader until shut is called. Clients that have already
// connected stay.
func (m *Replica) Accept(cfg *config.Config, sockets *listeners.Sockets, log *slog.Logger) (shut func(), err error) {
	var open []mqtt.Listener
	api := newFollowerAPI(m, cfg, log)
	shut = func() {
		api.close()
		for _, l := range open {
			_ = l.Close(context.Background()) // the socket stays open in sockets
		}
	}
	all := cfg.Listeners
	if cfg.Admin.Address != "" && cfg.AdminAt() == nil {
		all = append(slices.Clip(all), cfg.Admin.Listener())
	}
	for i := range all {
		wanted := &all[i]
		l, err := bind(wanted, sockets, log)
		if errors.Is(err, syscall.EADDRINUSE) && cfg.IsOptional(wanted) {
			log.Warn("skipping a default listener: its address is in use", "listener", wanted.ID, "address", wanted.Address)
			continue
		}
		if err != nil {
			shut()
			return nil, err
		}
		open = append(open, l)
		serve := func(client net.Conn) error { return m.relay.forward(wanted.ID, client) }
		if wanted.ID == config.AdminID {
			serve = api.handle
			api.announce(l.Address())
		}
		m.wg.Go(func() { _ = l.Serve(serve) }) // it has been logged
	}
	return shut, nil
}

// bind creates a listener that accepts raw connections, whatever the configured protocol.
func bind(wanted *config.Listener, sockets *listeners.Sockets, log *slog.Logger) (mqtt.Listener, error) {
	c := &listeners.Config{Sockets: sockets, KeepAlive: wanted.TCPKeepAlive}
	l := mqtt.Listener(listeners.NewTCP(wanted.ID, wanted.Address, c))
	if wanted.OverUDP() {
		l = datagram.NewForwarder(wanted.ID, wanted.Address)
	}
	if wanted.Protocol == config.Unix {
		var err error
		if c.UnixMode, err = wanted.UnixPermissions(); err != nil {
			return nil, err
		}
		l = listeners.NewUnixSock(wanted.ID, wanted.Address, c)
	}
	return l, l.Listen(log)
}

// switchingHandler is a slog.Handler that forwards to the current logger.
type switchingHandler struct {
	to    *atomic.Pointer[slog.Logger]
	attrs []slog.Attr
}

// Enabled implements slog.Handler.
func (l *switchingHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return l.to.Load().Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (l *switchingHandler) Handle(ctx context.Context, r slog.Record) error {
	return l.to.Load().Handler().WithAttrs(l.attrs).Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (l *switchingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &switchingHandler{to: l.to, attrs: append(slices.Clip(l.attrs), attrs...)}
}

// WithGroup implements slog.Handler. It ignores the group, since no caller uses groups.
func (l *switchingHandler) WithGroup(string) slog.Handler { return l }
