package serve

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/configapi"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// trackedFiles are the password files and other access files of a single broker or of a cluster.
type trackedFiles interface {
	Compare(inEffect *config.Config) config.Drift
	Overridden() []config.Difference
	ForgetOverridden() error
}

// changesError means that a configuration file was parsed, but is not usable along with the run-time changes.
type changesError struct {
	error
	file *config.Config // without them
}

func (e changesError) Unwrap() error { return e.error }

// loadDeployed returns the configuration on disk. It has no stored changes, and is not validated.
func loadDeployed(load func() (*config.Config, error), inEffect *config.Config) (*config.Config, error) {
	if info, err := os.Stat(inEffect.SourceFile()); err == nil && !info.Mode().IsRegular() { // a pipe can be read only once
		return inEffect.WithoutStored().WithOwnFiles(), nil
	}
	onDisk, err := load()
	if e, ok := errors.AsType[changesError](err); ok {
		onDisk = e.file
	}
	if onDisk == nil {
		return nil, err
	}
	return onDisk.WithoutStored(), nil
}

// compareWithFiles returns the list of differences for a running node.
func compareWithFiles(inEffect *config.Config, load func() (*config.Config, error), files trackedFiles) config.Drift {
	deployed, err := loadDeployed(load, inEffect)
	if err != nil { // a reload and the check report it
		d := config.UnusableFile("configuration", inEffect.SourceFile())
		d.Overridden = inEffect.OverriddenChanges()
		return d.Plus(files.Compare(inEffect))
	}
	return inEffect.DriftFrom(deployed).Plus(files.Compare(inEffect))
}

// differences compares with the files of the node that has received a request. For an edge node, those are the leader's.
func (r *reloader) differences(ctx context.Context) (config.Drift, error) {
	ofFollower, err := replica.RelayedDifferences(ctx)
	if err != nil {
		return config.Drift{}, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if ofFollower != nil {
		return ofFollower.Plus(r.pendingOnLeader()), nil
	}
	return compareWithFiles(r.current, r.load, r.files), nil
}

// pendingOnLeader returns the settings that await a reload or restart of the leader. Its own settings, such as webhooks, are
// in effect for the whole cluster, and no follower can change them. The caller holds mu.
func (r *reloader) pendingOnLeader() config.Drift {
	path := r.current.SourceFile() + " on the leader " + r.current.Cluster.Address
	next, err := loadDeployed(r.load, r.current)
	if err == nil {
		next, err = r.process.committed().Preview(next)
	}
	if err != nil {
		return config.UnusableFile("configuration", path)
	}
	pending := r.current.DriftFrom(next).Differences
	for i := range pending {
		pending[i].Path = path
	}
	return config.Drift{Differences: pending}
}

// maxNamed limits the IDs in a log line or an alarm.
const maxNamed = 50

func someOf(ids []string) string {
	if len(ids) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(ids[:maxNamed], ", "), len(ids)-maxNamed)
	}
	return strings.Join(ids, ", ")
}

// logDifferences follows a start or a reload. The caller holds mu.
func (r *reloader) logDifferences() {
	if r.files == nil || r.load == nil { // the broker has no management stage, or no source to compare with
		return
	}
	d := compareWithFiles(r.current, r.load, r.files)
	if len(d.Differences) > 0 {
		r.logs.Info("the configuration in effect differs from the deployed files; see linnet config diff", "changes", someOf(config.DifferenceIDs(d.Differences)))
	}
	if len(d.Overridden) > 0 {
		r.logs.Warn("the files override run-time changes; see linnet config diff", "changes", someOf(config.DifferenceIDs(d.Overridden)))
	}
}

// loginMonitor raises the alarm about revoked logins, without waiting for a reload to finish.
type loginMonitor struct {
	files    trackedFiles
	settings atomic.Pointer[[]config.Difference] // the overridden changes of the configuration in effect
}

func (m *loginMonitor) use(cfg *config.Config) { m.settings.Store(new(cfg.OverriddenChanges())) }

func (m *loginMonitor) alarms() []apitypes.Alarm {
	ids := config.Drift{Overridden: slices.Concat(*m.settings.Load(), m.files.Overridden())}.RestoredLogins()
	if len(ids) == 0 {
		return nil
	}
	return []apitypes.Alarm{{
		Name: "login_restored", Text: "a file has overridden a deletion or a password change, so a revoked login may work again: " + someOf(ids),
		Help: "remove the login from the deployed file, or revoke it again; if the file is right, run linnet config reset --overridden",
	}}
}

// prepareDifferences is the component that compares the configuration with the deployed files, and resets it to them.
func prepareDifferences(p *plan) startFunc {
	return func() (running, error) {
		r := p.reload
		if c := p.committed(); c != nil {
			r.files = c
		} else {
			r.files = p.broker.access.Histories()
		}
		m := &loginMonitor{files: r.files}
		m.use(p.config)
		api := configapi.DeployedFiles{Current: r.config, Compare: r.differences, Reset: replica.PassBackReset(r.resetToFiles), AcceptOverridden: r.acceptOverridden}
		return running{
			reload: committing(func(next *config.Config) (func(), error) { return func() { m.use(next) }, nil }),
			alarms: []alarms.Source{m.alarms},
			manage: api.Manage,
		}, nil
	}
}

// compare answers a request for the differences of a follower.
func (g *gatewayReloader) compare(found func(config.Drift)) error {
	c := g.committed()
	if c == nil {
		return nil
	}
	inEffect, err := c.Effective(g.config)
	if err == nil {
		found(compareWithFiles(inEffect, g.load, c))
	}
	return err
}
