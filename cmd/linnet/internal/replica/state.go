package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/cluster"
	"github.com/linnetmq/linnet/rest"
)

// clusterAPI implements rest.Cluster.
type clusterAPI struct {
	member   *Replica
	transfer func(node string)
}

// ClusterAPI returns the cluster operations for the management API, or nil without a cluster. transfer moves
// leadership to the given node.
func (m *Replica) ClusterAPI(transfer func(node string)) rest.Cluster {
	if m == nil {
		return nil
	}
	return &clusterAPI{m, transfer}
}

// State implements rest.Cluster.
func (c *clusterAPI) State() rest.ClusterState { return c.member.state() }

// Add implements rest.Cluster.
func (c *clusterAPI) Add(ctx context.Context, address string) error {
	return toRESTError(c.member.Add(ctx, address))
}

// Remove implements rest.Cluster.
func (c *clusterAPI) Remove(ctx context.Context, address string) error {
	return toRESTError(c.member.Remove(ctx, address))
}

// Transfer implements rest.Cluster.
func (c *clusterAPI) Transfer(_ context.Context, address string) (string, error) {
	next, err := c.member.Successor(address)
	if err == nil {
		c.transfer(next)
	}
	return next, toRESTError(err)
}

func toRESTError(err error) error {
	if errors.Is(err, cluster.ErrNoMachine) {
		return rest.ErrNoMachine
	}
	return err
}

func (m *Replica) state() rest.ClusterState { return clusterState(m.Status()) }

// clusterState reports problems and their remedies, for each node and for the whole cluster.
func clusterState(s cluster.Status) rest.ClusterState {
	own := &s.Machines[0]
	v := rest.ClusterState{Clustered: true, Machine: own.Address, Leader: s.Leader, Spare: max(s.Spare(), 0), Machines: []rest.ClusterMachine{}, Problems: []string{}}
	switch {
	case s.Err != nil:
		v.Problems = append(v.Problems, fmt.Sprintf("%s takes no part until it is started again: %v", own.Address, s.Err))
	case !slices.ContainsFunc(s.Machines, func(m cluster.Machine) bool { return m.Vote }):
		v.Problems = append(v.Problems, "the cluster has not begun, so no client is served: it does when all its machines are there")
	case slices.ContainsFunc(s.Machines, func(m cluster.Machine) bool { return m.Removed }):
		v.Problems = append(v.Problems, fmt.Sprintf("%s was removed from the cluster, which serves without it: stop it; %s", own.Address, cluster.RejoinRemedy))
	case s.Leader == "" && s.Reached():
		v.Problems = append(v.Problems, "no machine leads, so no client is served, though enough of them answer: if that lasts, see what is wrong with each, and their logs")
	case !s.Reached(): // the leader notices within a moment
		v.Problems = append(v.Problems, "no machine leads, so no client is served: more than half of them must run and reach each other; "+
			`if the others are lost for good, stop this one and run "linnet cluster force", which says what may be lost`)
	case !s.Stores():
		v.Problems = append(v.Problems, "too few machines can store anything, so what needs that is refused or waits: look after their disks")
	case v.Spare == 0:
		v.Problems = append(v.Problems, "if one more machine is lost no client is served: look after those that are not well, or add one")
	}
	for i := range s.Machines {
		m := &s.Machines[i]
		one := rest.ClusterMachine{
			Address: m.Address, State: nodeState(m, s.Leader), Release: m.Release, Heard: m.Heard,
			Behind: m.Behind, Free: m.Free, Ahead: m.Ahead.Seconds(), Problems: []string{},
		}
		one.Problems = append(one.Problems, nodeProblems(m, own, one.State)...)
		v.Machines = append(v.Machines, one)
	}
	return v
}

func isReachable(m *cluster.Machine) bool { return m.Err == nil && !m.Heard.IsZero() }

func nodeState(m *cluster.Machine, leader string) string {
	switch {
	case !isReachable(m) && leader != "" && !m.Vote && !m.Filling: // only cluster.machines names it
		return "outside"
	case !isReachable(m):
		return "silent"
	case m.Apart:
		return "outside"
	case m.Address == leader:
		return "leads"
	case m.Filling:
		return "joining"
	case m.Vote:
		return "follows"
	}
	return "outside"
}

// clockTolerance is how far clocks may differ: sessions and messages expire by the median of the
// nodes' clocks.
const clockTolerance = time.Second

func nodeProblems(m, own *cluster.Machine, state string) (all []string) {
	say := func(is bool, format string, args ...any) {
		if is {
			all = append(all, fmt.Sprintf(format, args...))
		}
	}
	switch state {
	case "silent":
		return []string{"it does not answer: start it, or see its log and the network between (" + whyUnreachable(m) + ")"}
	case "outside":
		return []string{whyOutside(m, own)}
	case "joining":
		say(true, "it is getting what the others have, and counts when it has everything: wait")
	}
	say(m.Full, "its disk is full: make room")
	say(m.Hangs, "its disk hangs, and it stays behind: see its system's log, and repair or replace the disk")
	say(m.Lags > 0 && !m.Full && !m.Hangs && state == "follows", "it has stayed behind for %s: see its log and the network between; if that lasts, restart its broker", m.Lags.Round(time.Second))
	say(m.Unfit != "" && state != "leads", "it could not serve if it led, so that it does not count: %s", m.Unfit)
	say(m.Unfit != "" && state == "leads", "it serves, but could not after a restart: %s", m.Unfit)
	say(m.Ahead.Abs() > clockTolerance, "its clock differs by %s from that of %s: let NTP set both", m.Ahead.Abs().Round(time.Millisecond), own.Address)
	expires := func(whom string, end time.Time) {
		does := "expires"
		if time.Until(end) <= 0 {
			does = "expired"
		}
		say(!end.IsZero() && time.Until(end) < certificates.ExpiryWarningPeriod,
			"its certificate for %s %s on %s: replace it; no restart is needed", whom, does, end.UTC().Format(time.DateOnly))
	}
	expires("the other machines", m.Expires)
	expires("clients", m.Clients)
	say(m.Release != own.Release, "it runs release %s, and %s runs %s: upgrade the older one", m.Release, own.Address, own.Release)
	say(len(m.Differs) > 0, "its settings differ from those of %s, make them the same: %s", own.Address, strings.Join(m.Differs, ", "))
	say(!m.Listed, "cluster.machines of %s does not name it, so that it leaves the cluster when it is away for a while: add it there", own.Address)
	return all
}

func whyUnreachable(m *cluster.Machine) string {
	if m.Err != nil {
		return m.Err.Error()
	}
	return "nothing was heard of it yet"
}

func whyOutside(m, own *cluster.Machine) string {
	switch {
	case !isReachable(m):
		return fmt.Sprintf("it does not answer, and is not in the cluster: start it, see the network between, or remove it from cluster.machines of %s (%s)", own.Address, whyUnreachable(m))
	case m.Apart && m.Settles:
		return "one of the two was forced to go on alone: wait half a minute for them to settle which one goes on"
	case m.Apart:
		return cluster.Apart
	}
	return "it is not in the cluster: stop it, move its data directory away, and start it with an empty one"
}
