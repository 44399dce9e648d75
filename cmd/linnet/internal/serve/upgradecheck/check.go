// Package upgradecheck tells an operator what an upgrade to this release changes for one installation.
//
// It only reads: the configuration, and GET routes of the broker that is still running. Each item of a later
// release than the installation's is reported if it applies, omitted if it does not, and otherwise listed as not
// inspected. The items are in items.go.
package upgradecheck

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
)

// Get decodes the running broker's response to a GET request for a path under /api/v1.
type Get func(ctx context.Context, path string, query url.Values, out any) error

// Installation is a broker before its upgrade.
type Installation struct {
	Config *config.Config
	Get    Get
}

// item is a change of behavior that an operator may have to act on.
type item struct {
	release datadir.Release // the first one with the new behavior
	name    string          // the subject, in a few words
	find    finder
	text    string // what changes, and what to do
	blocks  bool   // the check fails if the item applies, because the upgrade would do harm
}

// finder returns the settings, files or names that an item applies to. An error explains why there may be others.
type finder func(context.Context, *Installation) (affected []string, err error)

// Report has one line for each item.
type Report struct {
	Changes     []string
	Blockers    []string // must be resolved before the upgrade
	Uninspected []string
}

// oldestRelease is the first one whose installations the items describe completely.
const oldestRelease datadir.Release = "0.9"

const earlierSteps = "the data still opens, but the earlier steps are only in the changelog and the upgrade check of release 0.9.0, commit d4ce673b"

// Run checks an installation.
func Run(ctx context.Context, in *Installation) Report {
	if in.Config.Cluster.IsEdge() { // it has no data
		return Report{}
	}
	dir := in.Config.DataDir
	if !datadir.Exists(dir, datadir.LockFile) && !datadir.Exists(dir, datadir.StoreDir) {
		return Report{Uninspected: []string{"the effects of an upgrade (" + dir + " has no data): for an existing broker, run the check on its host, with --data"}}
	}
	release := in.release(ctx)
	r := run(ctx, in, release, items)
	text := earlierSteps
	if in.Config.Cluster.Address != "" {
		text += "; " + cluster.OldReleaseRemedy
	}
	switch {
	case release == datadir.UnknownRelease:
		r.Uninspected = append(r.Uninspected, fmt.Sprintf("releases before %s (%s does not record its release, so it may be that old): %s", oldestRelease, dir, text))
	case isBefore(release, oldestRelease):
		r.Changes = append(r.Changes, fmt.Sprintf("releases before %s (last served by %s): %s", oldestRelease, release, text))
	}
	return r
}

// release asks the broker only if the data does not tell. In a cluster the leader responds, which may be upgraded already.
func (in *Installation) release(ctx context.Context) datadir.Release {
	recorded := datadir.LastRelease(in.Config.DataDir)
	var node struct{ Version string }
	if recorded == datadir.UnknownRelease && in.Get(ctx, "/node", nil, &node) == nil {
		alone := in.Config.Cluster.Address == ""
		if running := datadir.ParseRelease(node.Version); alone || running != datadir.CurrentRelease() {
			return running
		}
	}
	return recorded
}

func run(ctx context.Context, in *Installation, installed datadir.Release, table []item) (r Report) {
	for _, it := range table {
		if !isBefore(installed, it.release) {
			continue
		}
		affected, err := it.find(ctx, in)
		if err != nil {
			r.Uninspected = append(r.Uninspected, fmt.Sprintf("%s (%v): %s", it.name, err, it.text))
		}
		switch line := fmt.Sprintf("%s (%s): %s", it.name, shortList(affected), it.text); {
		case len(affected) == 0:
		case it.blocks:
			r.Blockers = append(r.Blockers, line)
		default:
			r.Changes = append(r.Changes, line)
		}
	}
	return r
}

// isBefore compares two releases.
func isBefore(a, b datadir.Release) bool {
	numbers := func(r datadir.Release) []int {
		n := make([]int, 2)
		_, _ = fmt.Sscanf(string(r), "%d.%d", &n[0], &n[1]) // an unknown release is 0.0, which omits no item
		return n
	}
	return slices.Compare(numbers(a), numbers(b)) < 0
}

const maxListed = 10

func shortList(names []string) string {
	if len(names) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListed], ", "), len(names)-maxListed)
	}
	return strings.Join(names, ", ")
}
