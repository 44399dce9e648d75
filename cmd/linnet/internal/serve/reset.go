package serve

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/rest/apitypes"
)

var errResetNeedsDataNode = errors.New("this node does not have the cluster's configuration; run the command on a data node")

// resetToFiles gives the broker the configuration of a new one with the deployed files. Like resetStored, it works even if
// run-time changes are turned off.
func (r *reloader) resetToFiles(context.Context) (done apitypes.Reloaded, err error) {
	defer r.lock(byOverride)()
	deployed, err := loadDeployed(r.load, r.current)
	if err != nil {
		return done, err
	}
	switch files := r.files.(type) {
	case *replica.Configuration:
		done, err = r.resetCluster(files, deployed)
	case *revisions.AccessFiles:
		done, err = r.resetSingle(files, deployed)
	}
	if err != nil {
		r.logs.Error("cannot reset the configuration to the deployed files", "err", err)
		return done, err
	}
	r.metrics.count(nil)
	r.logs.Info("configuration reset to the deployed files", "changed", done.Changed, "waiting_for_restart", done.WaitingForRestart)
	return done, nil
}

func (r *reloader) resetCluster(c *replica.Configuration, deployed *config.Config) (apitypes.Reloaded, error) {
	p, err := c.ResetProposal(deployed)
	if err != nil {
		return apitypes.Reloaded{}, err
	}
	return r.commit(deployed, p)
}

func (r *reloader) resetSingle(files *revisions.AccessFiles, deployed *config.Config) (done apitypes.Reloaded, err error) {
	next, err := withStored(deployed, nil)
	if err != nil {
		return done, fmt.Errorf("the deployed configuration is not valid on its own: %w", err)
	}
	// This is the first commit, so a failure undoes everything, and access control then reads the files that it has written.
	save := []reloadFunc{func(cfg *config.Config) (change, error) {
		if isRollback := cfg == r.current; isRollback {
			return change{}, nil
		}
		return change{commit: func() error { return files.Reset(cfg) }}, nil
	}}
	done, err = r.switchTo(next, save...)
	if err != nil {
		return done, err
	}
	recordFile(r.current, r.logs)
	for _, path := range revisions.StampedFiles(r.current) {
		done.Warnings = append(done.Warnings, path+" may still contain run-time changes, because it was edited or copied after the broker had "+
			"saved them there; to discard those, deploy the original file and reset again")
	}
	return done, nil
}

// acceptOverridden forgets the run-time changes that the files have overridden, and returns their IDs. No value changes.
func (r *reloader) acceptOverridden() ([]string, error) {
	defer r.lock(byChange)()
	ids := config.DifferenceIDs(slices.Concat(r.current.OverriddenChanges(), r.files.Overridden()))
	next, err := r.current.WithStored(r.current.WithoutOverridden(), checkLists)
	if err == nil {
		_, err = r.store(next, nil)
	}
	if err != nil {
		return nil, err
	}
	return ids, r.files.ForgetOverridden()
}
