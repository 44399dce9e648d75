package serve

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// gatewayReloader applies configuration changes to a follower or an edge node. Its methods return a request if the node
// must restart in place, which disconnects only QUIC clients unless the cluster settings have changed.
type gatewayReloader struct {
	*instance
	service *service
	update  func(*replica.Listeners) error

	fileChanges uint64 // of the cluster when sync last succeeded, plus one
	retryAt     time.Time
	resets      bool // the reload in progress is a reset to the deployed files
}

// reload reads the node's files. The node restarts in place by itself, so only the leader can postpone a setting.
func (g *gatewayReloader) reload(ctx context.Context) (done apitypes.Reloaded, request *restartRequest, err error) {
	g.service.check(g.service.reloading())
	next, done, err := g.loadAndPropose(ctx, true)
	if err == nil {
		request, err = g.switchTo(next)
	}
	switch {
	case err != nil:
		err = errors.Join(err, g.sockets.Trim())
		g.log.Error("cannot reload configuration, keeping the previous one", "err", err)
		g.service.check(g.service.ready(followingStatus + "; configuration reload failed"))
	case request == nil:
		g.log.Info("configuration reloaded", "changed", done.Changed, "waiting_for_restart", done.WaitingForRestart)
		g.service.check(g.service.ready(followingStatus))
	}
	g.service.check(g.service.reloaded(err))
	return done, request, err
}

func changedKeys(from, to *config.Config) []string {
	keys := []string{}
	for _, c := range config.Changes(from, to) {
		keys = append(keys, c.Key)
	}
	return keys
}

// loadAndPropose returns the next configuration. On a follower, the cluster has then committed its part.
func (g *gatewayReloader) loadAndPropose(ctx context.Context, isReload bool) (next *config.Config, done apitypes.Reloaded, err error) {
	var p replica.Proposal
	var waiting []string
	c := g.committed()
	if next, err = g.load(); err == nil && c != nil && removesAny(next, g.config.WithoutStored()) { // perhaps the file is being written
		<-time.After(rereadDelay)
		next, err = g.load()
	}
	if err = errors.Join(err, g.log.reopen()); err != nil {
		return nil, done, err
	}
	if isReload && !inCluster(next) {
		return nil, done, replica.ErrNoClusterSection
	}
	if next.Cluster.Address == "" {
		c = nil
	}
	switch {
	case g.resets && !c.Exists():
		err = errResetNeedsDataNode
	case g.resets:
		p, err = c.ResetProposal(next)
	case c.Exists():
		p, err = c.Reread(next, rest.Overrides(ctx))
	default:
		err = couldLead(next, c != nil)
	}
	if err == nil && config.ListenersNeedRestart(g.config, next) == "" {
		err = replica.ReserveAddresses(g.config, next, g.sockets)
	}
	if err == nil && c != nil {
		if waiting, err = c.Propose(ctx, p); isReload && len(p.Parts) == 0 {
			waiting = c.RefreshLeader(ctx)
		}
	}
	if err == nil {
		next, err = c.Effective(next)
	}
	if err != nil {
		return nil, done, err
	}
	changed := slices.DeleteFunc(withFiles(changedKeys(g.config, next), p), func(key string) bool { return slices.Contains(waiting, key) })
	return next, apitypes.Reloaded{Changed: changed, WaitingForRestart: append([]string{}, waiting...), Outdated: p.Outdated}, nil
}

func (g *gatewayReloader) switchTo(next *config.Config) (*restartRequest, error) {
	useACME, err := g.acme.Prepare(next)
	if err != nil {
		return nil, err
	}
	if config.GatewayNeedsRestart(g.config, next) {
		return &restartRequest{config: next, cause: restart}, nil
	}
	if err := g.listenWith(next); err != nil {
		return nil, errors.Join(err, g.listenWith(g.config))
	}
	g.config = next
	useACME()
	return nil, g.log.setLevel(next.Log.Level)
}

func (g *gatewayReloader) listenWith(cfg *config.Config) error {
	return g.update(gatewayListeners(cfg, g.sockets, &g.acme, g.log.Logger))
}

// answer handles a reload request of the management API.
func (g *gatewayReloader) answer(ctx context.Context, r replica.ReloadRequest) *restartRequest {
	if r.Compared != nil {
		r.Reply(apitypes.Reloaded{}, g.compare(r.Compared))
		return nil
	}
	if r.Proposed != nil {
		g.preview(r.Override, r.Proposed)
		r.Reply(apitypes.Reloaded{}, nil)
		return nil
	}
	g.resets = r.Reset
	defer func() { g.resets = false }()
	done, next, err := g.reload(rest.WithOverride(ctx, r.Override))
	if r.Reply(done, err); next != nil {
		<-time.After(restartDelay)
	}
	return next
}

// preview reports what a reload would propose. It leaves errors to that reload.
func (g *gatewayReloader) preview(override bool, found func(replica.Proposal)) {
	c := g.committed()
	if next, err := g.load(); err == nil && c.Exists() && next.Cluster.Address != "" {
		if p, err := c.Reread(next, override); err == nil {
			found(p)
		}
	}
}

const (
	syncInterval = 250 * time.Millisecond // how often a follower looks for a new committed configuration
	syncRetry    = 10 * time.Second
)

// sync applies the committed configuration to a follower, if it has changed.
func (g *gatewayReloader) sync() (request *restartRequest) {
	changes := g.replica.FileChanges() + 1
	if changes == g.fileChanges || time.Now().Before(g.retryAt) {
		return nil
	}
	next, err := g.committed().Effective(g.config)
	if err == nil && (len(changedKeys(g.config, next)) > 0 || !g.retryAt.IsZero()) {
		request, err = g.switchTo(next)
	}
	if err == nil {
		g.fileChanges, g.retryAt = changes, time.Time{}
		return request
	}
	if g.retryAt.IsZero() {
		g.log.Error("cannot apply the cluster's configuration on this node", "err", errors.Join(err, g.listenWith(withoutAccounts(g.config))))
	}
	g.retryAt = time.Now().Add(syncRetry)
	return nil
}

// withoutAccounts is for a follower that cannot tell which accounts still exist.
func withoutAccounts(cfg *config.Config) *config.Config {
	next := cfg.Clone()
	next.Admin.Users = nil
	return next
}
