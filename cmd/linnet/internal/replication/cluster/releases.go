package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
)

// PreviousRelease is the oldest release that can run in one cluster with this one.
const PreviousRelease = "0.8.0"

// OldReleaseRemedy is the remedy for a node that runs a release before PreviousRelease.
const OldReleaseRemedy = "first upgrade all nodes to " + PreviousRelease + ", or stop all nodes and upgrade them together"

// releaseCheckTimeout is how long an unreachable node delays a start.
const releaseCheckTimeout = time.Second

// checkRelease returns an error if a node's release is too old to run beside this one.
func checkRelease(node, release string) error {
	if !cli.IsBefore(release, PreviousRelease) {
		return nil
	}
	return fmt.Errorf("node %s runs release %s, which cannot be in a cluster with this one; %s", node, release, OldReleaseRemedy)
}

// checkPeerReleases keeps this node from being the first to be upgraded beside a release that is too old. It opens no data, so
// the old binary can be started again. Once another node runs this release, an old one is only reported, so that it
// cannot keep the others from restarting.
func checkPeerReleases(ctx context.Context, o Options) error {
	ctx, cancel := context.WithTimeout(ctx, releaseCheckTimeout)
	defer cancel()
	o.Timeout = releaseCheckTimeout
	dial := withHandshake(newPort(o.TLS).dial, func() string { return "" })
	answers := make([]report, len(o.Machines))
	var wg sync.WaitGroup
	for i, address := range o.Machines {
		if address != o.Address {
			wg.Go(func() { answers[i], _ = probe(ctx, dial, &o, address) }) // a node that is down may be upgraded too
		}
	}
	wg.Wait()
	if slices.ContainsFunc(answers, func(r report) bool { return r.Release != "" && !cli.IsBefore(r.Release, o.Release) }) {
		return nil
	}
	for i := range answers {
		if err := checkRelease(answers[i].Machine, answers[i].Release); err != nil {
			return err
		}
	}
	return nil
}
