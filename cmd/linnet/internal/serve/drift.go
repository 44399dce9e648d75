package serve

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/access"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/configapi"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
)

// trackedFiles are the password files and other access files of a single broker or of a cluster.
type trackedFiles interface {
	Compare(inEffect *config.Config) config.Drift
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
	ofFiles := files.Compare(inEffect).Plus(access.CompareAPIUsers(inEffect))
	if err != nil { // a reload and the check report it
		d := config.UnusableFile("configuration", inEffect.SourceFile())
		d.Overridden = inEffect.OverriddenChanges()
		return d.Plus(ofFiles)
	}
	return inEffect.DriftFrom(deployed).Plus(ofFiles)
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

// maxNamed limits the IDs in a log line.
const maxNamed = 50

func someOf(ids []string) string {
	if len(ids) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(ids[:maxNamed], ", "), len(ids)-maxNamed)
	}
	return strings.Join(ids, ", ")
}

// accountConflicts describes the passwords in the configuration file that have no effect.
func accountConflicts(cfg *config.Config) (all []string) {
	for _, name := range config.AccountList.Names(cfg) {
		if place, conflicts := cfg.AccountDefinedAt(name); conflicts {
			all = append(all, fmt.Sprintf(`%s: this password has no effect, because the API has changed it; `+
				`put the current one there, and run "linnet config reset %s/%s"`, place, config.AccountList, name))
		}
	}
	return all
}

// logDifferences follows a start or a reload. The caller holds mu.
func (r *reloader) logDifferences() {
	if r.files == nil || r.load == nil { // the broker has no management stage, or no source to compare with
		return
	}
	for _, conflict := range accountConflicts(r.current) {
		r.logs.Error("an account is defined twice", "err", conflict)
	}
	d := compareWithFiles(r.current, r.load, r.files)
	if len(d.Differences) > 0 {
		r.logs.Info("the configuration in effect differs from the deployed files; see linnet config diff", "changes", someOf(config.DifferenceIDs(d.Differences)))
	}
	if len(d.Overridden) > 0 {
		r.logs.Warn("the files override run-time changes; see linnet config diff", "changes", someOf(config.DifferenceIDs(d.Overridden)))
	}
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
		r.clearUsers = p.broker.access.ClearAPIUsers
		api := configapi.DeployedFiles{
			Current: r.config, Compare: r.differences, Reset: replica.PassBackReset(r.resetToFiles), ResetEffects: r.resetEffects,
			AcceptOverridden: r.acceptOverridden,
		}
		return running{manage: api.Manage}, nil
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
