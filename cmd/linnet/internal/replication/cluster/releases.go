package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
)

// PreviousRelease is the oldest release that can run in one cluster with this one.
const PreviousRelease = "0.9.0"

// OldReleaseRemedy is the remedy for a node that runs a release before PreviousRelease.
const OldReleaseRemedy = "first upgrade all nodes to " + PreviousRelease + ", or stop all nodes and upgrade them together"

// releaseCheckTimeout is how long an unreachable node delays a start.
const releaseCheckTimeout = time.Second

// ReleaseError means that a node's release is too old to run beside this one.
type ReleaseError struct{ Node, Release string }

// Error names the cause and the remedy.
func (e *ReleaseError) Error() string {
	return fmt.Sprintf("node %s runs release %s, which cannot be in a cluster with this one; %s", e.Node, e.Release, OldReleaseRemedy)
}

func isOldRelease(err error) bool { return errors.As(err, new(*ReleaseError)) }

// checkRelease returns a ReleaseError if a node's release is before PreviousRelease.
func checkRelease(node, release string) error {
	if !cli.IsBefore(release, PreviousRelease) {
		return nil
	}
	return &ReleaseError{node, release}
}

// runsOldRelease reports whether the last poll of a node found a release before PreviousRelease.
func (n *Node) runsOldRelease(node string) bool {
	n.mu.Lock()
	o := n.peers[node]
	n.mu.Unlock()
	if o == nil {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return isOldRelease(o.err)
}

// checkPeerReleases keeps this node from being the first to be upgraded beside a release that is too old. It opens no data, so
// the old binary can be started again. Once another node runs this release, an old one is refused and counts as
// unreachable, so that it cannot keep the others from restarting.
func checkPeerReleases(ctx context.Context, o Options) error {
	ctx, cancel := context.WithTimeout(ctx, releaseCheckTimeout)
	defer cancel()
	o.Timeout = releaseCheckTimeout
	dial := withHandshake(newPort(o.Network, o.TLS).dial, anyCluster)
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
