package serve

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// reloader applies configuration changes to a running broker.
type reloader struct {
	load       func() (*config.Config, error) // file, environment and flags, validated
	components []reloadFunc
	logs       *logs
	changes    changeStore
	files      trackedFiles // set by prepareDifferences
	clearUsers func() error // likewise; deletes the users that the API has added to the password file
	process    *process
	metrics    *reloadMetrics
	server     *mqtt.Server                                 // set by prepareStoredChanges
	stored     storedMessages                               // set by prepareDeadLetters
	protect    func(*config.Config) (*config.Config, error) // see prepareProtection; may be nil

	mu      sync.Mutex     // one reload at a time
	current *config.Config // the one in effect
	trigger trigger        // of the change in progress
	changed []string       // the settings that it applies
	asking  asking

	setsLevel bool // the change replaces a temporary log level, even if log.level stays the same
}

// trigger is why the configuration changes.
type trigger int

const (
	byChange   trigger = iota // a run-time change, which prepares only the components concerned
	byProposal                // the files of a cluster node
	byReload                  // an operator's request
	byOverride                // the same, but see rest.WithOverride
)

// lock begins a change of the configuration.
func (r *reloader) lock(why trigger) (unlock func()) {
	r.mu.Lock()
	r.trigger, r.asking, r.setsLevel = why, asking{}, why != byChange
	return r.mu.Unlock
}

// reloadFunc validates what a component needs from the next configuration, without changing anything.
type reloadFunc func(next *config.Config) (change, error)

// change applies a configuration to one component. All fields are optional. If a step fails, the components that have
// been changed are reloaded with the previous configuration.
type change struct {
	try     func() error // a step that depends on the store or the disk
	commit  func() error // runs after every try, because it disconnects clients or deletes data; it should not fail
	release func()       // always called at the end, even if the reloadFunc has returned an error

	disconnects func(*mqtt.Client) bool // predicts the effect of commit
	lockouts    []string                // why clients may fail at their next connection
	effects     []apitypes.Effect       // others that need a confirmation
	warnings    []string                // lesser problems
}

// trying returns a reloadFunc whose change has only a try.
func trying(prepare func(*config.Config) (func() error, error)) reloadFunc {
	return func(next *config.Config) (change, error) {
		apply, err := prepare(next)
		return change{try: apply}, err
	}
}

// committing returns a reloadFunc whose change has only a commit.
func committing(prepare func(*config.Config) (func(), error)) reloadFunc {
	return func(next *config.Config) (change, error) {
		apply, err := prepare(next)
		return change{commit: neverFails(apply)}, err
	}
}

// onChange returns a reloadFunc that calls reload only if a section of the configuration has changed, or a file that it
// names. The change must have a commit.
func onChange(initial *config.Config, section string, reload reloadFunc) reloadFunc {
	applied := initial.Fingerprint(section)
	return func(next *config.Config) (change, error) {
		wanted := next.Fingerprint(section)
		if wanted == applied {
			return change{}, nil
		}
		c, err := reload(next)
		commit := c.commit
		c.commit = func() error { applied = wanted; return commit() }
		return c, err
	}
}

// prepareReloads is the component that changes the configuration through the API, and compares it with the files.
func prepareReloads(p *plan) startFunc {
	return func() (running, error) {
		r := p.reload
		current := func() *config.Config { return r.config().WithOwnFiles() }
		files := &alarms.Files{Log: p.log.Logger, Current: current, Load: p.loadOwnFiles, Check: CheckFiles, Reloads: r.metrics.outcome}
		lists := &listFile{reloader: r, bridges: p.broker.bridges, rules: p.broker.rules, server: p.broker.Server}
		return running{
			stop:    neverFails(files.Watch()),
			alarms:  []alarms.Source{files.Alarms},
			metrics: []prometheus.Collector{r.metrics.total, r.metrics.last, p.starts},
			manage:  func(o *rest.Options) { r.Manage(o); lists.Manage(o) },
		}, nil
	}
}

// Reload reads the configuration again and applies what can change while the broker runs.
// After an error everything is as before. One log
// line gives the outcome, which keys changed and which wait for a restart.
func (r *reloader) Reload() error {
	_, err := r.reload(context.Background())
	return err
}

// reload implements rest.Options.Reload for this node's files.
func (r *reloader) reload(ctx context.Context) (apitypes.Reloaded, error) {
	why := byReload
	if rest.Overrides(ctx) {
		why = byOverride
	}
	defer r.lock(why)()
	stored := r.current.Stored()
	done, err := r.reloadLocked(ctx)
	if errors.As(err, new(*rest.Unconfirmed)) {
		return done, err
	}
	if r.metrics.count(err); err != nil {
		r.logs.Error("cannot reload configuration, keeping the previous one", "err", err)
		return done, err
	}
	r.logOutcomes(stored)
	r.logDifferences()
	r.logs.Info("configuration reloaded", "changed", done.Changed, "waiting_for_restart", done.WaitingForRestart)
	return done, nil
}

func (r *reloader) reloadLocked(ctx context.Context) (done apitypes.Reloaded, err error) {
	next, err := r.loadNext()
	if err == nil && removesAny(next, r.current) { // perhaps the file is being written
		<-time.After(rereadDelay)
		next, err = r.loadNext()
	}
	if err != nil {
		return done, err
	}
	if r.process.replica != nil {
		return r.reloadCluster(ctx, next)
	}
	r.asking = r.askingAboutFiles(ctx)
	if done, err = r.switchTo(next); err == nil {
		recordFile(r.current, r.logs)
	}
	return done, err
}

// switchTo applies the settings of next that need no restart. The caller holds mu.
func (r *reloader) switchTo(next *config.Config) (done apitypes.Reloaded, err error) {
	if err := r.current.CheckStoredStayActive(next); err != nil {
		return done, err
	}
	if r.protect != nil {
		next, err = r.protect(next)
	}
	if err == nil && r.trigger != byChange {
		err = CheckFiles(next) // includes settings that need a restart, which would otherwise fail
	}
	if err != nil {
		return done, err
	}
	done = apitypes.Reloaded{Changed: []string{}, WaitingForRestart: []string{}}
	for _, c := range config.Changes(r.replaced(), next) {
		if c.Live {
			done.Changed = append(done.Changed, c.Key)
		} else {
			done.WaitingForRestart = append(done.WaitingForRestart, c.Key)
		}
	}
	if why := config.ListenersNeedRestart(r.current, next); why != "" {
		r.logs.Warn("changing these listeners requires a restart", "reason", why)
	}
	next.Keep(r.current)
	if len(done.WaitingForRestart) > 0 && len(done.Changed) > 0 {
		if err := next.Clone().Validate(); err != nil {
			return apitypes.Reloaded{}, fmt.Errorf("some changes depend on %s; apply them with linnet reload --restart: %w", strings.Join(done.WaitingForRestart, ", "), err)
		}
	}
	r.changed = done.Changed
	losses := r.lossesOfFiles(next)
	if done.Warnings, err = r.apply(next); err != nil {
		return apitypes.Reloaded{}, err
	}
	if losses != nil {
		r.logs.Warn("the reload has deleted or stranded messages", "effects", losses)
	}
	if done.Warnings != nil {
		r.logs.Warn("a change of the configuration may not work as intended", "warnings", done.Warnings)
	}
	r.current = next
	return done, nil
}

// replaced returns the settings that the change in progress replaces. The caller holds mu.
func (r *reloader) replaced() *config.Config {
	if r.setsLevel {
		return r.current.WithLogLevel(r.logs.level.Level())
	}
	return r.current
}

// apply changes all components or none. The caller holds mu.
func (r *reloader) apply(next *config.Config) (warnings []string, err error) {
	all := slices.Concat([]reloadFunc{r.saveStored}, r.components)
	changes, errs := make([]change, len(all)), make([]error, len(all))
	defer release(changes)
	for i, prepare := range all {
		changes[i], errs[i] = prepare(next)
		warnings = slices.Concat(warnings, changes[i].lockouts, changes[i].warnings)
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	if err := r.confirmEffects(next, changes); err != nil {
		return nil, err
	}
	tried, err := runSteps(changes, func(c change) func() error { return c.try })
	if err != nil {
		return nil, errors.Join(err, r.rollBack(all[:tried], 0))
	}
	committed, err := runSteps(changes, func(c change) func() error { return c.commit })
	if err != nil {
		return nil, errors.Join(err, r.rollBack(all, committed))
	}
	return warnings, nil
}

// runSteps runs one step of each change until one fails. n counts the changes that it has reached.
func runSteps(changes []change, stepOf func(change) func() error) (n int, err error) {
	for ; n < len(changes) && err == nil; n++ {
		if step := stepOf(changes[n]); step != nil {
			err = step()
		}
	}
	return n, err
}

// rollBack applies the current configuration again to the components that have tried another. The first ones, as many
// as committed says, have also committed it.
func (r *reloader) rollBack(tried []reloadFunc, committed int) error {
	changes, errs := make([]change, len(tried)), make([]error, len(tried))
	defer release(changes)
	for i, prepare := range tried {
		c, err := prepare(r.current)
		if err == nil && c.try != nil {
			err = c.try()
		}
		if err == nil && c.commit != nil && i < committed {
			err = c.commit()
		}
		changes[i], errs[i] = c, err
	}
	if err := errors.Join(errs...); err != nil {
		r.logs.Error("cannot undo a failed reload", "err", err)
		return fmt.Errorf("the previous configuration may not be fully in effect either; fix this error and reload again: %w", err)
	}
	return nil
}

func release(changes []change) {
	for _, c := range changes {
		if c.release != nil {
			c.release()
		}
	}
}

// rereadDelay is the delay before the file is read again if a list has lost an entry. A partly
// written file may be valid, and a bridge never receives what is published while it is absent.
const rereadDelay = 200 * time.Millisecond

// removesAny reports whether next lacks any of the current listeners, histories, bridges, rules, webhooks and accounts.
func removesAny(next, now *config.Config) bool {
	bridges, rules := make(map[string]bool), make(map[string]bool)
	for i := range next.Bridges {
		bridges[next.Bridges[i].Name] = true
	}
	for i := range next.Rules {
		rules[next.Rules[i].Name] = true
	}
	return len(next.History) < len(now.History) || len(next.Consumers) < len(now.Consumers) ||
		len(next.Webhooks) < len(now.Webhooks) || len(next.Admin.Users) < len(now.Admin.Users) || len(now.ListenersNotIn(next)) > 0 ||
		slices.ContainsFunc(now.Bridges, func(b config.Bridge) bool { return !bridges[b.Name] }) ||
		slices.ContainsFunc(now.Rules, func(r config.Rule) bool { return !rules[r.Name] })
}

// config is the configuration in effect. It is never changed, only replaced.
func (r *reloader) config() *config.Config {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.current
}

// clusterAPI returns the cluster operations for the management API, or nil without a cluster.
func (r *reloader) clusterAPI() rest.Cluster {
	return r.process.replica.ClusterAPI(func(machine string) {
		r.process.requestRestart(restartRequest{config: r.config(), cause: handover, leader: machine})
	})
}

// Manage adds the configuration, reload, restart and upgrade operations to the API's options.
func (r *reloader) Manage(o *rest.Options) {
	o.Config = func() any { return r.config().Values() }
	o.Cluster = r.clusterAPI()
	o.Reload, o.Restart, o.Upgrade = r.reload, r.process.restart, r.process.upgrade
	replica.PassBackRelayed(o)
	reload := o.Reload
	o.Reload = func(ctx context.Context) (apitypes.Reloaded, error) {
		if err := r.confirmRelayed(ctx); err != nil {
			return apitypes.Reloaded{}, err
		}
		return reload(ctx)
	}
}
