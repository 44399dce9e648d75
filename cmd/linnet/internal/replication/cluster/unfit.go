package cluster

import (
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
)

// maxUnfitLen bounds the reason in a report.
const maxUnfitLen = 1000

// SetUnfit records why this node could not serve as the leader, or nil if it could. An unfit node does not
// stand for election, and reports the reason to the others.
func (n *Node) SetUnfit(err error) {
	reason := ""
	if err != nil {
		reason = err.Error()
		reason = reason[:min(len(reason), maxUnfitLen)]
	}
	if before := n.unfit.Swap(&reason); before != nil && *before == reason || before == nil && err == nil {
		return
	}
	if err != nil {
		n.opts.Logger.Error("this node could not serve clients as the leader; fix the error", "err", err)
	} else {
		n.opts.Logger.Info("this node is eligible for leadership again")
	}
}

// SetExpiry records the earliest expiry of the certificates for clients, or the zero time if there are none.
// It is reported to the other nodes, so that they can warn before this one leads.
func (n *Node) SetExpiry(end time.Time) { n.expiry.Store(&end) }

// SetConfigProblem records how this node's files differ from the committed configuration, or "". It affects only the status.
func (n *Node) SetConfigProblem(reason string) {
	n.configProblem.Store(reason[:min(len(reason), maxUnfitLen)])
}

// Unfit returns the reason given to SetUnfit, truncated; empty: this node could serve.
func (n *Node) Unfit() string {
	if reason := n.unfit.Load(); reason != nil {
		return *reason
	}
	return ""
}

// whyUnfit replaces the advice of a node that is older than a release to discard a stored change, which may merely be too new for it.
func (r *report) whyUnfit(release string) string {
	if change, _, found := strings.Cut(r.Unfit, " does not fit this node's own settings"); found && cli.IsBefore(r.Release, release) {
		return change + " does not fit its release or its own settings; upgrade the node first"
	}
	return r.Unfit
}

// IsBlank reports whether this node still lacks the cluster's data, if there is a cluster.
func (n *Node) IsBlank() bool { return n.grant.isBlank() }

// IsJoining reports whether this node does not count toward the quorum yet.
func (n *Node) IsJoining() bool { return n.IsBlank() || !slices.Contains(n.voters(), n.opts.Address) }

// mayCampaign returns why this node must not stand for election, nil if it may.
func (n *Node) mayCampaign() error {
	if reason := n.Unfit(); reason != "" {
		return unfitError(reason)
	}
	if n.isDiverged() {
		return errDiverged
	}
	return n.log.checkSpace()
}

type unfitError string

func (e unfitError) Error() string { return "the node cannot serve clients: " + string(e) }
