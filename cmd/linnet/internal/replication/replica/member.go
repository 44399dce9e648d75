// Package replica is everything that a cluster node does besides replicating the store: it takes clients to the
// leader while it does not lead, and it replicates the configuration and a few files.
//
// A follower or an edge node (edge.go) binds the same addresses as the broker would (gateway.go). It handles the
// PROXY protocol, TLS, WebSocket and QUIC itself, and carries the MQTT bytes of its clients over links to the leader
// (uplinks.go, downlinks.go, and package internal/edge). When the leader changes, it closes its clients, and they
// reconnect. While there is no leader, new clients wait for a limited time.
//
// Other connections are relayed unchanged (relay.go): those of HTTP and CoAP listeners, and all of them while the
// leader runs a release without links. The relay sends a header with the listener ID and the client's addresses, and
// the leader's listener with that ID treats the connection like a direct one. The management API is relayed too, but
// without a leader the node answers health and cluster requests itself (follower_api.go). Each node reloads itself and
// has its own metrics (node_api.go, node_metrics.go). It reports failed handshakes to the leader (handshakes.go).
//
// config*.go maintain the committed configuration, and files*.go replicate bans, API keys and secrets.
// seed.go gives both to a new cluster that starts from existing data.
// state.go, load.go, health.go and metrics.go report the cluster's status.
// shed.go moves clients away from a busy leader.
package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/peerconn"
)

// Replica is this process's membership in a cluster. It outlives in-place restarts of the broker.
type Replica struct {
	*cluster.Node
	Endpoints *Endpoints
	Committed *Configuration

	gateway
	conf          config.Cluster
	downlinks     downlinks
	broker        atomic.Pointer[Broker] // nil unless this node serves
	shedding      atomic.Bool            // see shed.go
	secretCreated atomic.Bool            // this node generated the management API's secret, which has not been shown yet
}

// Join starts this node in the cluster that the configuration describes.
func Join(ctx context.Context, cfg *config.Config, configOptions ConfigOptions, log *slog.Logger) (*Replica, error) {
	o, err := Options(cfg)
	if err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	m := &Replica{conf: cfg.Cluster}
	m.Endpoints = newEndpoints(m.isLedElsewhere)
	m.log.Store(log)
	o.Logger, o.Load = slog.New(&switchingHandler{to: &m.log}), m.load.read
	begun, err := cluster.Bootstrapped(o.Dir)
	if err != nil {
		return nil, err
	}
	if !begun { // the broker may have run standalone since the last copy
		if err := stores.CopyForCluster(cfg, cluster.Replica(o.Dir), log); err != nil {
			return nil, err
		}
		if err := markPendingRestore(cfg.DataDir); err != nil {
			return nil, err
		}
	}
	opened := make(chan struct{})
	o.Seed = func(term *cluster.Term) error {
		<-opened
		return m.Committed.seed(term)
	}
	if m.Node, err = cluster.Open(ctx, o); err != nil {
		return nil, err
	}
	m.Committed = newConfiguration(m.Node, cfg, configOptions, m.log.Load)
	close(opened)
	m.start(ctx, m.Node, cfg.Limits.MemoryBudget)
	m.relay.address = o.Address
	m.serveCallbacks(m.Callbacks(), m.nodeMetrics(o.Address, o.TLS, m))
	m.wg.Go(func() { m.load.run(m.relay.ctx, m.ownClients) })
	m.wg.Go(func() { m.logLeaders(m.conf.Address) })
	m.wg.Go(m.dispatchLinks)
	m.wg.Go(m.Committed.serveProposals)
	m.wg.Go(func() { m.Committed.watch(m.relay.ctx) })
	m.wg.Go(func() { m.Endpoints.dispatch(m.Clients(), m.log.Load) })
	return m, nil
}

// Options returns the options of the cluster's store for a configuration.
func Options(cfg *config.Config) (cluster.Options, error) {
	c := &cfg.Cluster
	o := cluster.Options{
		Address: c.Address, Listen: c.Listen, Machines: c.Machines, Dir: filepath.Join(cfg.DataDir, datadir.ClusterDir), Release: cli.Release(),
		MaximumBytes: uint64(cfg.Store.Maximum), MemoryBudget: cfg.Limits.MemoryBudget, AllowJoin: c.AllowJoin,
	}
	if cfg.Store.Engine != config.Pebble {
		return o, errors.New("cluster nodes require the pebble engine; remove store.engine from the configuration")
	}
	var err error
	o.TLS, err = identity(c)
	return o, err
}

// identity loads the node's certificate, or returns nil if it has none.
func identity(c *config.Cluster) (*peerconn.Credentials, error) {
	if c.CertFile == "" && c.KeyFile == "" && c.CAFile == "" {
		return nil, nil
	}
	return peerconn.LoadCredentials(c.CertFile, c.KeyFile, c.CAFile)
}

// Is reports whether cfg has the cluster settings that m was started with.
func (m *Replica) Is(cfg *config.Config) bool { return reflect.DeepEqual(m.conf, cfg.Cluster) }

// SecretIsNew reports, once, whether this node generated the management API's secret while it was a follower,
// so that the secret has not been shown yet.
func (m *Replica) SecretIsNew() bool { return m.secretCreated.Swap(false) }

// isLedElsewhere implements Endpoints.elsewhere.
func (m *Replica) isLedElsewhere() (bool, <-chan struct{}) {
	leader, changed := m.Leader()
	return leader != "" && leader != m.conf.Address, changed
}

// isUnconfirmedLeader reports whether this node has been elected, but does not have the store. The channel is closed when
// that may have changed.
func (m *Replica) isUnconfirmedLeader() (bool, <-chan struct{}) {
	leader, changed := m.relay.leader()
	return leader == m.conf.Address && !m.Status().Serves, changed
}

// Leave stops this node. If it is the leader, another node takes over at once.
func (m *Replica) Leave() error {
	close(m.Endpoints.ended)
	if err := m.TransferLeadership(); err != nil {
		m.log.Load().Warn("cannot transfer leadership before shutdown; the other nodes will elect a new leader", "err", err)
	}
	m.cancel()
	err := m.Close()
	m.wait()
	return err
}

// Follow keeps this node ready to lead with a configuration, until stop is called.
func (m *Replica) Follow(cfg *config.Config, log *slog.Logger) (stop func()) {
	m.Committed.Use(cfg)
	return m.Files(cfg, log).Follow(cfg, m.Committed.CheckEligible)
}

// AwaitsData reports whether this node is about to receive the data of an existing cluster, including its configuration.
func (m *Replica) AwaitsData() bool {
	return m.IsBlank() && slices.ContainsFunc(m.Status().Machines, func(other cluster.Machine) bool { return isReachable(&other) && !other.Filling })
}

// Accept takes the listeners' clients to the leader until the result is closed.
func (m *Replica) Accept(o *Listeners) (*Accepting, error) {
	tick := time.NewTicker(firstPollTime / 50)
	defer tick.Stop()
	for began := time.Now(); !m.HasPolled() && time.Since(began) < firstPollTime; {
		<-tick.C
	}
	return m.accept(o, newFollowerAPI(&m.gateway, m, o))
}

// firstPollTime is how long a node that has just started waits to learn whether the others support links.
const firstPollTime = 500 * time.Millisecond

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
