package serve

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/access"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
)

// asDeployed returns the effective configuration once a checked file has replaced the broker's own. Deployment tools check a
// file under a temporary name, for which effective uses no history. replaced is the broker's file, if that matters.
func asDeployed(cfg *config.Config, loadErr error) (_ *config.Config, replaced string, err error) {
	if cfg == nil || inCluster(cfg) {
		return cfg, "", loadErr
	}
	h, err := revisions.LoadConfigHistory(cfg.DataDir)
	candidate := h.ForCandidate(cfg)
	if err != nil || candidate.Path == h.Path {
		cfg, err = effective(cfg, loadErr)
		return cfg, "", err
	}
	changes, err := datadir.ChangesIn(cfg.DataDir).Load()
	if err == nil {
		changes, err = candidate.Changes(cfg, changes)
	}
	if err != nil {
		return nil, "", fmt.Errorf("as a replacement for %s: %w", h.Path, err)
	}
	if len(changes) == 0 {
		return cfg, "", loadErr
	}
	cfg, err = withStored(cfg, changes)
	return cfg, h.Path, err
}

// previewDifferences returns the list of differences that a broker would have with a checked configuration.
func previewDifferences(cfg *config.Config) (d config.Drift, err error) {
	switch {
	case cfg.Cluster.IsEdge():
		return d, nil
	case inCluster(cfg) && datadir.Exists(cfg.DataDir, datadir.ClusterDir):
		d, err = replica.Preview(cfg, checkLists)
		return d.Plus(access.CompareAPIUsers(cfg)), err
	}
	d, err = revisions.PreviewAccessFiles(cfg)
	return cfg.DriftFrom(cfg.WithoutStored()).Plus(d).Plus(access.CompareAPIUsers(cfg)), err
}

// CheckOptions select how a check reports the list of differences.
type CheckOptions struct {
	JSON     bool // print it in place of the verdict
	ExitCode bool // see config.Drift.NeedsAttention
}

// printDifferences prints the list along with the verdict. A pipeline that asks for the list fails if there is none.
func (p *plan) printDifferences(std cli.Streams, o CheckOptions) error {
	if err := p.err(); err != nil {
		return err
	}
	d, err := previewDifferences(p.config)
	isRequired := o.JSON || o.ExitCode
	switch {
	case isRequired && !datadir.Exists(p.config.DataDir, datadir.LockFile):
		return fmt.Errorf("cannot list the differences, because %s has no data; run the check on the broker's host, as its user and with --data", p.config.DataDir)
	case isRequired && err != nil:
		return fmt.Errorf("cannot list the differences: %w", err)
	case err != nil:
		cli.Eprintf(std.Err, "not inspected: differences from the deployed files (%v)\n", err)
	}
	if o.JSON {
		err = json.NewEncoder(cli.PlainJSON(std.Out)).Encode(d.Plus(config.Drift{}))
	} else {
		_, _ = io.WriteString(std.Err, d.Text(len(d.Differences)+len(d.Overridden))) // like a warning
		err = p.printVerdict(std)
	}
	if err == nil && o.ExitCode && d.NeedsAttention() {
		return cli.ExitCode(cli.ExitIncomplete)
	}
	return err
}
