package serve

import (
	"context"
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/rest/apitypes"
)

var errResetNeedsDataNode = errors.New("this node does not have the cluster's configuration; run the command on a data node")

// resetToFiles gives the broker the configuration of a new one with the deployed files. Like resetStored, it works even if
// run-time changes are turned off.
func (r *reloader) resetToFiles(context.Context) (apitypes.Reloaded, error) {
	done, err := r.resetConfiguration()
	if err != nil {
		return done, err
	}
	return done, r.clearUsers() // without mu, which a conversion of the users takes after their lock
}

func (r *reloader) resetConfiguration() (done apitypes.Reloaded, err error) {
	defer r.lock(byOverride)()
	deployed, err := loadDeployed(r.load, r.current)
	if err != nil {
		return done, err
	}
	if c := r.process.committed(); c != nil {
		done, err = r.resetCluster(c, deployed)
	} else {
		done, err = r.resetSingle(deployed)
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

func (r *reloader) resetSingle(deployed *config.Config) (done apitypes.Reloaded, err error) {
	next, err := withStored(deployed, nil)
	if err != nil {
		return done, fmt.Errorf("the deployed configuration is not valid on its own: %w", err)
	}
	r.trigger = byReload // an emptied file is refused
	done, err = r.switchTo(next)
	if err != nil {
		return done, err
	}
	recordFile(r.current, r.logs)
	return done, nil
}

// acceptOverridden forgets the run-time changes that the files have overridden, and returns their IDs. No value changes.
func (r *reloader) acceptOverridden() ([]string, error) {
	defer r.lock(byChange)()
	ids := config.DifferenceIDs(r.current.OverriddenChanges())
	next, err := r.current.WithStored(r.current.WithoutOverridden(), checkLists)
	if err == nil {
		_, err = r.store(next, nil)
	}
	if err != nil {
		return nil, err
	}
	return ids, nil
}
