package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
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
func (c *clusterAPI) State() apitypes.ClusterState {
	s := c.member.state()
	var err error
	if s.Revoked, err = c.member.Revoked(); err != nil {
		c.member.log.Load().Warn("cannot read the revoked edge certificates", "err", err)
	}
	return s
}

// SetRevoked implements rest.ClusterRevoker.
func (c *clusterAPI) SetRevoked(_ context.Context, name string, revoked bool) error {
	return c.member.SetRevoked(name, revoked)
}

// Sheds implements rest.ClusterShedder. A relayed request asks about the node that has relayed it.
func (c *clusterAPI) Sheds(ctx context.Context) bool {
	if isRelayed(ctx) {
		return relayRefusesClients(ctx)
	}
	return c.member.shedding.Load()
}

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

func (m *Replica) state() apitypes.ClusterState {
	s := clusterState(m.Status())
	s.Shedding = m.shedding.Load()
	return s
}

// clusterState reports problems and their remedies, for each node and for the whole cluster.
func clusterState(s cluster.Status) apitypes.ClusterState {
	own := &s.Machines[0]
	v := apitypes.ClusterState{Clustered: true, Machine: own.Address, Leader: s.Leader, Spare: max(s.Spare(), 0), Machines: []apitypes.ClusterMachine{}, Problems: []string{}}
	v.ID, v.RestartBlockers = s.Cluster, s.RestartBlockers()
	knowsVoters := slices.ContainsFunc(s.Machines, func(m cluster.Machine) bool { return m.Vote })
	switch {
	case s.Err != nil:
		v.Problems = append(v.Problems, fmt.Sprintf("%s has left the cluster until it is restarted: %v", own.Address, s.Err))
	case !knowsVoters && slices.ContainsFunc(s.Machines[1:], func(m cluster.Machine) bool { return isReachable(&m) && !m.Filling }):
		v.Problems = append(v.Problems, own.Address+` has no data yet, and gets it from a leader; if this persists, run "linnet cluster status" on a node that has its data`)
	case !knowsVoters:
		v.Problems = append(v.Problems, "the cluster has not been bootstrapped and is not serving clients; it starts once all its nodes are running")
	case s.IsRemoved():
		v.Problems = append(v.Problems, fmt.Sprintf("%s was removed from the cluster, which is running without it; stop the node; %s", own.Address, cluster.RejoinRemedy))
	case slices.ContainsFunc(s.Machines, func(m cluster.Machine) bool { return m.Removed }):
		v.Problems = append(v.Problems, fmt.Sprintf("another node is serving clients without %s; %s", own.Address, cluster.DisputeRemedy))
	case isForeign(&s):
		v.Problems = append(v.Problems, own.Address+" is refused by the other nodes: "+cluster.ForeignRemedy)
	case s.Leader == "" && s.Reached():
		v.Problems = append(v.Problems, "the cluster has a quorum but no leader, so it is not serving clients; if this persists, check each node's problems and log")
	case !s.Reached(): // the leader notices within a moment
		v.Problems = append(v.Problems, "the cluster has no leader and is not serving clients; a majority of the nodes must be running and able to reach "+
			`each other; if the other nodes are permanently lost, stop this node and run "linnet cluster force", which reports what data may be lost`)
	case !s.Stores():
		v.Problems = append(v.Problems, "too few nodes can write to disk, so operations that need the store are refused or delayed; check the nodes' disks")
	case v.Spare == 0:
		v.Problems = append(v.Problems, "the cluster stops serving clients if one more node fails; repair the unhealthy nodes, or add a node")
	}
	for i := range s.Machines {
		m := &s.Machines[i]
		one := apitypes.ClusterMachine{
			Address: m.Address, State: nodeState(m, s.Leader), Release: m.Release, Heard: m.Heard,
			Behind: m.Behind, Free: m.Free, Ahead: m.Ahead.Seconds(), Problems: []string{},
		}
		if isReachable(m) {
			one.Load = restLoad(m.Load)
		}
		one.Problems = append(one.Problems, nodeProblems(&s, m, one.State)...)
		v.Machines = append(v.Machines, one)
	}
	v.Edges = edgeStates(s.Edges)
	return v
}

// isForeign reports whether most nodes belong to another cluster than this one.
func isForeign(s *cluster.Status) bool {
	others := 0
	for i := range s.Machines {
		if e, ok := errors.AsType[*cluster.MismatchError](s.Machines[i].Err); ok && e.OtherCluster() {
			others++
		}
	}
	return others > len(s.Machines)/2
}

// divergedRemedy is the remedy for a replica that differs from the others.
const divergedRemedy = "while all other nodes are healthy, stop the node, move its data directory aside, and start it with an empty directory"

// divergenceAlarms reports the replicas that differ.
func divergenceAlarms(s cluster.Status) (all []apitypes.Alarm) {
	for i := range s.Machines {
		if m := &s.Machines[i]; m.Diverged {
			all = append(all, apitypes.Alarm{
				Name: "replicas_differ", Subject: m.Address, Critical: true, Help: divergedRemedy,
				Text: "the data of " + m.Address + " differs from that of other nodes, so clients would see other data after a failover",
			})
		}
	}
	return all
}

// restLoad returns nil for a node whose release does not report its load.
func restLoad(l cluster.Load) *apitypes.ClusterLoad {
	if l.Cores == 0 {
		return nil
	}
	return &apitypes.ClusterLoad{Clients: l.Clients, CPU: l.CPU, Cores: l.Cores, Memory: l.Memory}
}

// edgeStates describes the edge nodes. It makes their names unique, since those identify metrics and alarms.
func edgeStates(edges []cluster.EdgeStatus) (all []apitypes.ClusterEdge) {
	taken := map[string]bool{}
	for i := range edges {
		e := &edges[i]
		one := apitypes.ClusterEdge{
			Name: e.Name, State: "serving", Address: e.Remote, Certificate: e.Certificate, Release: e.Release,
			Joined: e.Joined, Heard: e.Heard, Load: restLoad(e.Load), Problems: []string{},
		}
		for n := 2; taken[one.Name]; n++ {
			one.Name = fmt.Sprintf("%s#%d", e.Name, n)
		}
		taken[one.Name] = true
		if e.Draining {
			one.State = "draining"
		} else if e.Problem != "" {
			one.Problems = append(one.Problems, e.Problem)
		}
		more := slices.Concat(e.Mismatches, e.Files, e.Connections, expiryProblem("cluster connections", e.Expires), expiryProblem("clients", e.ListenersExpire), fileLimitProblem(e.Load))
		one.Problems = append(one.Problems, more...)
		all = append(all, one)
	}
	return all
}

// fileLimitProblem returns a problem if a node can accept few more clients. The process metrics show that only for the leader.
func fileLimitProblem(l cluster.Load) []string {
	if l.FileLimit == 0 || float64(l.Clients) <= 0.9*float64(l.FileLimit) {
		return nil
	}
	return []string{fmt.Sprintf("close to its limit of %d open files; raise it with LimitNOFILE= in systemd or with ulimit -Hn, or add nodes", l.FileLimit)}
}

// expiryProblem returns a problem if a certificate expires soon. end is zero if there is no certificate.
func expiryProblem(purpose string, end time.Time) []string {
	if end.IsZero() || time.Until(end) >= certificates.ExpiryWarningPeriod {
		return nil
	}
	does := "expires"
	if time.Until(end) <= 0 {
		does = "expired"
	}
	return []string{fmt.Sprintf("the certificate for %s %s on %s; replace it (no restart is needed)", purpose, does, end.UTC().Format(time.DateOnly))}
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

func nodeProblems(s *cluster.Status, m *cluster.Machine, state string) (all []string) {
	own := &s.Machines[0]
	say := func(is bool, format string, args ...any) {
		if is {
			all = append(all, fmt.Sprintf(format, args...))
		}
	}
	if errors.As(m.Err, new(*cluster.MismatchError)) || errors.As(m.Err, new(*cluster.ReleaseError)) {
		return []string{m.Err.Error()}
	}
	switch state {
	case "silent":
		say(true, "unreachable; start the node, or check its log and the network (%s)", whyUnreachable(m))
		say(m.Slow, "its disk was slow when it last responded; check the disk's latency and I/O limits") // it is silent while it installs a snapshot
		return all
	case "outside":
		return []string{whyOutside(s, m)}
	case "joining":
		say(true, "catching up; the node counts toward the quorum once it has all data")
	}
	say(m.Diverged, "its data differs from that of other nodes; %s", divergedRemedy)
	all = append(all, m.Connections...)
	say(m.Full, "disk full; free up disk space")
	say(m.Hangs, "disk stalled, so the node is lagging; check its system log, and repair or replace the disk")
	isSlow := m.Slow && !m.Hangs
	say(isSlow && state == "leads", "slow disk, which delays all acknowledgments; run linnet cluster transfer, and check the disk's latency and I/O limits")
	say(isSlow && state != "leads", "slow disk; check its latency and I/O limits")
	say(m.Lags > 0 && !m.Full && !m.Hangs && state == "follows", "lagging for %s; check the node's log and the network; if this persists, restart its broker", m.Lags.Round(time.Second))
	say(m.Unfit != "" && state != "leads", "could not serve clients as the leader, so it does not count as a spare: %s", m.Unfit)
	say(m.Unfit != "" && state == "leads", "serving clients, but would fail after a restart: %s", m.Unfit)
	say(m.Config != "", "%s", strings.ReplaceAll(m.Config, "\n", "; "))
	say(m.Ahead.Abs() > clockTolerance, "clock differs by %s from %s; synchronize both with NTP", m.Ahead.Abs().Round(time.Millisecond), own.Address)
	all = slices.Concat(all, expiryProblem("cluster connections", m.Expires), expiryProblem("clients", m.Clients), fileLimitProblem(m.Load))
	say(m.Release != own.Release, "running release %s, but %s runs %s; upgrade the older node", m.Release, own.Address, own.Release)
	say(len(m.Differs) > 0, "settings differ from %s; make these sections identical: %s", own.Address, strings.Join(m.Differs, ", "))
	say(!m.Listed, "not listed in cluster.machines on %s, so the node is dropped from the cluster if it stays offline; add it there", own.Address)
	return all
}

func whyUnreachable(m *cluster.Machine) string {
	if m.Err != nil {
		return m.Err.Error()
	}
	return "no response yet"
}

func whyOutside(s *cluster.Status, m *cluster.Machine) string {
	own := &s.Machines[0]
	switch {
	case !isReachable(m):
		return fmt.Sprintf("unreachable and not part of the cluster; start the node, check the network, or remove it from cluster.machines on %s (%s)", own.Address, whyUnreachable(m))
	case m.Apart && m.Settles:
		return "one of the two nodes was forced to run alone; wait 30 seconds for them to determine which one continues"
	case m.Apart:
		return cluster.Apart
	case !s.MayExclude():
		return fmt.Sprintf("not part of the cluster according to %s; %s", own.Address, cluster.DisputeRemedy)
	}
	return "not part of the cluster; stop the node, move its data directory aside, and start it with an empty directory"
}
