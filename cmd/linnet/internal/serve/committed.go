package serve

import (
	"context"
	"errors"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// committed returns the cluster's configuration, or nil unless this is a data node.
func (p *process) committed() *replica.Configuration {
	if p.replica == nil {
		return nil
	}
	return p.replica.Committed
}

// deferValidation drops a data node's validation errors in the settings that the cluster commits. Those are validated
// along with the committed run-time changes, and the node can run with the committed version if they are invalid.
func deferValidation(cfg *config.Config, err error) (*config.Config, error) {
	if cfg != nil && cfg.Cluster.Address != "" && config.ConcernsOnlyChangeable(err) {
		return cfg, nil
	}
	return cfg, err
}

// reloadCluster commits the leader's own files, and applies them. The caller holds mu.
func (r *reloader) reloadCluster(ctx context.Context, loaded *config.Config) (apitypes.Reloaded, error) {
	p, err := r.process.committed().Reread(loaded, r.trigger == byOverride)
	if err == nil {
		err = r.confirmProposal(ctx, loaded, p)
	}
	if err != nil {
		return apitypes.Reloaded{}, err
	}
	return r.commit(loaded, p)
}

// commit commits and applies a proposal, with this node's own settings from cfg. The caller holds mu.
func (r *reloader) commit(cfg *config.Config, p replica.Proposal) (apitypes.Reloaded, error) {
	next, undo, err := r.process.committed().Commit(cfg, p)
	if err != nil {
		return apitypes.Reloaded{}, err
	}
	done, err := r.switchTo(next)
	if err != nil {
		return done, errors.Join(err, undo())
	}
	done.Changed, done.Outdated = withFiles(done.Changed, p), p.Outdated
	return done, nil
}

// withFiles adds the settings whose files a proposal changes.
func withFiles(changed []string, p replica.Proposal) []string {
	return append(changed, slices.DeleteFunc(p.Files(), func(key string) bool { return slices.Contains(changed, key) })...)
}

// applyProposal handles a proposal that does not come from a reload of this node.
func (r *reloader) applyProposal(p replica.Proposal) (waiting []string, err error) {
	defer r.lock(byProposal)()
	stored := r.current.Stored()
	done, err := r.commit(r.current, p)
	if err != nil {
		return nil, err
	}
	r.metrics.reloads.Add(1) // makes the file alarms compare again
	r.logOutcomes(stored)
	r.logs.Info("cluster configuration applied", "changed", done.Changed, "waiting_for_restart", done.WaitingForRestart)
	return done.WaitingForRestart, nil
}

// loadForRestart returns the valid configuration for a restart in place or an upgrade. A leader commits its files first.
func (p *process) loadForRestart() (*config.Config, error) {
	next, err := p.load()
	if err != nil {
		return nil, err
	}
	if c := p.committed(); c == nil || next.Cluster.Address == "" {
		next, err = withOwnChanges(next)
	} else if proposal, failed := c.Reread(next, false); failed != nil {
		err = failed
	} else {
		next, _, err = c.Commit(next, proposal)
	}
	if err != nil {
		return nil, err
	}
	return next, CheckFiles(next)
}

// withOwnChanges completes the validation that deferValidation has skipped, for a broker that is becoming a data node.
func withOwnChanges(cfg *config.Config) (*config.Config, error) {
	if cfg.Cluster.Address == "" {
		return cfg, nil
	}
	changes, err := datadir.ChangesIn(cfg.DataDir).Load()
	if err != nil {
		return nil, err
	}
	return withStored(cfg, changes)
}

// loadOwnFiles returns what a restart of this node would put into effect, but with its own files in place of the
// committed copies, for the alarms about files.
func (p *process) loadOwnFiles() (*config.Config, error) {
	cfg, err := p.load()
	if err != nil {
		return nil, err
	}
	return p.committed().Preview(cfg)
}
