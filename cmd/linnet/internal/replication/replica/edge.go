package replica

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/internal/edge"
	"github.com/linnetmq/linnet/internal/filewatch"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
)

// Edge is this process's membership in a cluster as an edge node, which serves clients and stores nothing. It outlives
// reloads.
type Edge struct {
	gateway
	node      *cluster.Edge
	conf      config.Cluster
	started   chan struct{}                     // closed when the gateway has started
	expiry    atomic.Pointer[time.Time]         // the earliest of the listeners' certificates
	listeners atomic.Pointer[map[string]string] // see listenerSummaries

	differingFiles atomic.Pointer[[]string]
}

// EdgeOptions returns the options of an edge node for a configuration.
func EdgeOptions(cfg *config.Config) (o cluster.EdgeOptions, err error) {
	o = cluster.EdgeOptions{Join: cfg.Cluster.JoinAddresses(), Name: edgeName(cfg), Release: cli.Release()}
	if o.TLS, err = identity(&cfg.Cluster); err != nil {
		return o, err
	}
	return o, o.Check()
}

// edgeName returns the address of the first listener, with the host's name in place of an address that every host has.
func edgeName(cfg *config.Config) string {
	host, _ := os.Hostname() // "" if unknown
	for i := range cfg.Listeners {
		if bound, port, err := net.SplitHostPort(cfg.Listeners[i].Address); err == nil {
			if !slices.Contains([]string{"", "0.0.0.0", "::", "localhost", "127.0.0.1", "::1"}, bound) {
				host = bound
			}
			return net.JoinHostPort(host, port)
		}
	}
	return host
}

// JoinAsEdge starts looking for the cluster that the configuration names.
func JoinAsEdge(ctx context.Context, cfg *config.Config, log *slog.Logger) (*Edge, error) {
	o, err := EdgeOptions(cfg)
	if err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	e := &Edge{conf: cfg.Cluster, started: make(chan struct{})}
	e.LogTo(log)
	o.Logger, o.Status = slog.New(&switchingHandler{to: &e.log}), e.status
	if e.node, err = cluster.OpenEdge(o); err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	e.start(ctx, e.node, cfg.Limits.MemoryBudget)
	e.serveCallbacks(e.node.Callbacks(), e.nodeMetrics("", o.TLS))
	close(e.started)
	e.wg.Go(func() { e.load.run(e.relay.ctx, e.links.clients) })
	e.wg.Go(func() { e.logLeaders("") })
	e.wg.Go(func() { e.watchFiles(e.relay.ctx) })
	return e, nil
}

func (e *Edge) status(s *cluster.EdgeStatus) {
	<-e.started
	s.Load, s.Problem, s.Draining = e.load.read(), e.links.problem(), e.links.draining.Load()
	if end := e.expiry.Load(); end != nil {
		s.ListenersExpire = *end
	}
	if files := e.differingFiles.Load(); files != nil {
		s.Files = *files
	}
	if summaries := e.listeners.Load(); summaries != nil {
		s.Listeners = *summaries
	}
}

// listenerSummaries returns, by listener ID, the settings that determine a client's address and identity.
func listenerSummaries(cfg *config.Config) map[string]string {
	all := map[string]string{}
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		summary := "protocol: " + l.Protocol
		if l.ProxyProtocol {
			summary += ", proxy_protocol: true"
		}
		if l.TLS.VerifyClient != "" {
			summary += ", verify_client: " + l.TLS.VerifyClient
		}
		all[l.ID] = summary
	}
	return all
}

// watchExpiry keeps e.expiry current until ctx ends. The leader cannot see this node's certificate files.
func (e *Edge) watchExpiry(ctx context.Context, cfg *config.Config) {
	files := filewatch.New(0, cfg.Files()...)
	e.expiry.Store(new(certificates.EarliestExpiry(cfg)))
	for retry.Wait(ctx.Done(), time.Second) {
		if files.CheckNow() {
			e.expiry.Store(new(certificates.EarliestExpiry(cfg)))
		}
	}
}

// Is reports whether cfg has the cluster settings and the memory budget that e was started with.
func (e *Edge) Is(cfg *config.Config) bool {
	return reflect.DeepEqual(e.conf, cfg.Cluster) && e.links.memoryBudget == cfg.Limits.MemoryBudget
}

// Serving is an edge node's listeners while they accept clients.
type Serving struct {
	edge         *Edge
	binding      *binding
	api          *followerAPI
	stopWatching context.CancelFunc // ends watchExpiry
}

// Accept binds the listeners. The caller must close the result.
func (e *Edge) Accept(o *Listeners) (*Serving, error) {
	api := newFollowerAPI(&e.gateway, nil, o)
	b, err := e.bind(o, api)
	if err != nil {
		api.close()
		return nil, err
	}
	s := &Serving{edge: e, binding: b, api: api}
	s.report(o)
	return s, nil
}

// Update adds and removes listeners to match o. The others are not affected.
func (s *Serving) Update(o *Listeners) error {
	s.api.update(o.Config)
	err := s.binding.update(o)
	s.stopWatching()
	s.report(o)
	return err
}

// report includes the listeners and their certificates in the node's status.
func (s *Serving) report(o *Listeners) {
	e, b := s.edge, s.binding
	summaries := listenerSummaries(o.Config)
	maps.DeleteFunc(summaries, func(id, _ string) bool { // a default listener may have been skipped
		return !slices.ContainsFunc(b.open, func(l mqtt.Listener) bool { return l.ID() == id })
	})
	e.listeners.Store(&summaries)
	e.links.forgetRefusal()
	ctx, cancel := context.WithCancel(b.ctx)
	s.stopWatching = cancel
	e.wg.Go(func() { e.watchExpiry(ctx, o.Config) })
}

// Listeners returns the bound listeners.
func (s *Serving) Listeners() []mqtt.Listener { return s.binding.open }

// Close stops accepting. Clients that have already connected stay, unless they use QUIC.
func (s *Serving) Close() {
	s.api.close()
	s.binding.close()
}

// Leave closes the remaining clients, and leaves the cluster.
func (e *Edge) Leave() {
	e.cancel()
	e.node.Close()
	e.wait()
}

var _ guard.RemoteHasher = (*edge.Stream)(nil)
