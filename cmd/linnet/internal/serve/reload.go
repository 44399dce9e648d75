package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replica"
	"github.com/linnetmq/linnet/rest"
)

// reloader applies configuration changes to a running broker.
type reloader struct {
	load     func() (*config.Config, error) // file, environment and flags, validated
	appliers []applier
	cleanUp  func()         // called after the appliers, even if one has failed; may be nil
	lists    *replica.Lists // nil without a cluster
	logs     *logs
	process  *process // nil if restarts are not available
	metrics  *reloadMetrics

	mu        sync.Mutex     // one reload at a time
	current   *config.Config // the one in effect
	applyErrs []error        // errors of the components that failed to apply the last reload
}

// applier applies the configuration to one part of the broker. prepare checks
// everything the part needs from next without changing anything; after that
// apply cannot fail.
type applier struct {
	name    string
	prepare func(next *config.Config) (apply func(), err error)
}

func newReloader(cfg *config.Config, b *broker, l *logs, load func() (*config.Config, error)) *reloader {
	r := &reloader{load: load, logs: l, metrics: newReloadMetrics(), current: cfg}
	r.appliers = []applier{
		{"log", l.prepare},
		{"listeners", b.prepareRemovedListeners},
		{"certificates", func(next *config.Config) (func(), error) { return b.certs.Prepare(next, b.access, b.log) }},
		{"access", b.access.Prepare},
		{"history", r.reporting(func(next *config.Config) (func() error, error) {
			return func() error { return b.SetMessageHistories(next.MessageHistories()) }, nil
		})},
		{"payloads", b.preparePayloads},
		{"bridges", r.reporting(b.prepareBridges)},
		{"rules", r.reporting(b.rules.Prepare)},
		{"sources", r.reporting(b.prepareSources)},
		{"members", r.reporting(b.members.Prepare)},
		{"watched topics", func(next *config.Config) (func(), error) {
			return func() { b.watches.follow(next.Metrics.Topics) }, nil
		}},
		{"maximum clients", func(next *config.Config) (func(), error) {
			return func() { b.SetMaximumClients(next.Limits.MaximumClients) }, nil
		}},
		{"maximum session expiry", func(next *config.Config) (func(), error) {
			return func() { b.SetMaximumSessionExpiry(capabilities(next).MaximumSessionExpiryInterval) }, nil
		}},
		{"listeners", r.reporting(b.prepareNewListeners)},
		{"acme", b.acme.Prepare}, // a new listener may have to answer the challenge
	}
	r.cleanUp = b.closeUnusedSockets
	return r
}

// reporting adapts a prepare function whose apply step can fail. Its error is collected in applyErrs.
func (r *reloader) reporting(prepare func(*config.Config) (func() error, error)) func(*config.Config) (func(), error) {
	return func(next *config.Config) (func(), error) {
		apply, err := prepare(next)
		return func() {
			if err := apply(); err != nil {
				r.applyErrs = append(r.applyErrs, err)
			}
		}, err
	}
}

// Reload reads the configuration again and applies what can change while the broker runs.
// After an error everything is as before, except for a part that failed to apply it. One log
// line gives the outcome, which keys changed and which wait for a restart.
func (r *reloader) Reload() error {
	_, err := r.reload()
	return err
}

func (r *reloader) reload() (rest.Reloaded, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.applyErrs = nil
	done, err := r.reloadLocked()
	applyErr := errors.Join(r.applyErrs...)
	r.metrics.count(cmp.Or(err, applyErr))
	switch {
	case err != nil:
		r.logs.Error("cannot reload configuration, keeping the previous one", "err", err)
		return done, err
	case applyErr != nil:
		r.logs.Error("configuration only partially applied", "err", applyErr)
		return done, fmt.Errorf("the configuration was reloaded, but only partially applied: %w", applyErr)
	}
	r.logs.Info("configuration reloaded", "changed", done.Changed, "waiting_for_restart", done.WaitingForRestart)
	return done, nil
}

func (r *reloader) reloadLocked() (done rest.Reloaded, err error) {
	next, err := r.load()
	if err == nil && removesAny(next, r.current) { // perhaps the file is being written
		<-time.After(rereadDelay)
		next, err = r.load()
	}
	if err != nil {
		return done, err
	}
	next = r.lists.Sync(next)
	if err := CheckFiles(next); err != nil { // includes settings that need a restart, which would otherwise fail
		return done, err
	}
	done = rest.Reloaded{Changed: []string{}, WaitingForRestart: []string{}}
	for _, c := range config.Changes(r.current, next) {
		if c.Live {
			done.Changed = append(done.Changed, c.Key)
		} else {
			done.WaitingForRestart = append(done.WaitingForRestart, c.Key)
		}
	}
	if why := config.ListenersNeedRestart(r.current, next); why != "" {
		r.logs.Warn("adding or removing these listeners requires a restart", "reason", why)
	}
	next.Keep(r.current)
	if r.cleanUp != nil {
		defer r.cleanUp()
	}
	var applies []func()
	var errs []error
	for _, a := range r.appliers {
		apply, err := a.prepare(next)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", a.name, err))
			continue
		}
		applies = append(applies, apply)
	}
	if err := errors.Join(errs...); err != nil {
		return rest.Reloaded{}, err
	}
	for _, apply := range applies {
		apply()
	}
	r.current = next
	if err := r.lists.Publish(next); err != nil {
		r.applyErrs = append(r.applyErrs, err)
	}
	return done, nil
}

// rereadDelay is the delay before the file is read again if a list has lost an entry. A partly
// written file may be valid, and a bridge never receives what is published while it is absent.
const rereadDelay = 200 * time.Millisecond

// removesAny reports whether next lacks any of the current listeners, histories, bridges, rules and members.
func removesAny(next, now *config.Config) bool {
	bridges, rules := make(map[string]bool), make(map[string]bool)
	for i := range next.Bridges {
		bridges[next.Bridges[i].Name] = true
	}
	for i := range next.Rules {
		rules[next.Rules[i].Name] = true
	}
	return len(next.Members.Others) < len(now.Members.Others) || len(next.History) < len(now.History) || len(now.ListenersNotIn(next)) > 0 ||
		slices.ContainsFunc(now.Bridges, func(b config.Bridge) bool { return !bridges[b.Name] }) ||
		slices.ContainsFunc(now.Rules, func(r config.Rule) bool { return !rules[r.Name] })
}

// config is the configuration in effect. It is never changed, only replaced.
func (r *reloader) config() *config.Config {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.current
}

// prepare is the applier of the log. The file is reopened, since another
// program may have moved it.
func (l *logs) prepare(next *config.Config) (apply func(), err error) {
	if err := l.reopen(); err != nil {
		return nil, err
	}
	return func() {
		if err := l.setLevel(next.Log.Level); err != nil {
			l.Error("cannot change log level", "err", err) // cannot happen with a validated configuration
		}
	}, nil
}

// clusterAPI returns the cluster operations for the management API, or nil without a cluster.
func (r *reloader) clusterAPI() rest.Cluster {
	return r.replica().ClusterAPI(func(machine string) {
		r.process.requestRestart(restartRequest{config: r.config(), cause: handover, leader: machine})
	})
}

// replica returns the local cluster node, or nil without a cluster.
func (r *reloader) replica() *replica.Replica {
	if r.process == nil {
		return nil
	}
	return r.process.replica
}

// Manage adds the configuration, reload, restart and upgrade operations to the API's options.
func (r *reloader) Manage(o *rest.Options) {
	o.Config = func() any { return r.config().Values() }
	o.Cluster = r.clusterAPI()
	o.Reload = func(ctx context.Context) (rest.Reloaded, error) {
		if replica.IsRelayed(ctx) {
			return replica.ReloadRelayed(ctx)
		}
		return r.reload()
	}
	if r.process != nil {
		o.Restart, o.Upgrade = r.process.restart, r.process.upgrade
	}
}
