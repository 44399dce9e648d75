package manage

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// ClusterCommands are those below "linnet cluster" that speak to a running broker.
func ClusterCommands(std cli.Streams) []*cobra.Command {
	return []*cobra.Command{newClusterStatus(std), newClusterAdd(std), newClusterRemove(std), newClusterTransfer(std), newClusterRevoke(std)}
}

func newClusterStatus(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	var wait time.Duration
	cmd := apiCommand("status", "Show the nodes of a cluster and any problems",
		"List the nodes of the cluster with their role (leader or follower), replication\n"+
			"lag, free disk space, clients and load, followed by any edge nodes, and by any\n"+
			"problems and how to fix them. You can query any node.\n\n"+
			"The exit status is 1 if there is a problem. With --wait, it is 0 as soon as it is\n"+
			"safe to restart a data node: each one has all committed data, could lead, and can\n"+
			"connect to the others. Edge nodes, and differences in version or settings, are\n"+
			"ignored in that case.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			raw, s, safe, err := awaitCluster(ctx, f, api, wait)
			if err == nil && f.json {
				err = printJSON(std.Out, raw)
			} else if err == nil {
				err = showCluster(std, &s)
			}
			if err == nil && wait > 0 && !s.Clustered {
				return errors.New("no other node would serve this broker's clients during a restart; check its cluster settings")
			}
			if err == nil && wait > 0 && !safe {
				return fmt.Errorf("it is not safe to restart a node: %s", cmp.Or(strings.Join(slices.Concat(s.RestartBlockers, s.Problems), "; "), "not all nodes are responding"))
			}
			if err == nil && wait == 0 && !isHealthy(&s) {
				err = cli.ExitCode(cli.ExitFailed)
			}
			return err
		})
	cmdline.DurationVar(cmd.Flags(), &wait, "wait", 0, "wait up to this `duration` for all nodes to participate, such as 2m")
	cmd.PreRun = func(cmd *cobra.Command, _ []string) { wait = awaitFirstStart(cmd.Context(), f, wait) }
	return cmd
}

// awaitFirstStart waits until a new local node has created its admin secret, and returns the time that is left. That is
// positive if wait is.
func awaitFirstStart(ctx context.Context, f *apiFlags, wait time.Duration) time.Duration {
	if f.hasKey() || f.url != "" || os.Getenv("LINNET_API") != "" {
		return wait
	}
	for wait > clusterPollInterval && !datadir.Exists(f.data, datadir.SecretFile) && retry.Wait(ctx.Done(), clusterPollInterval) {
		wait -= clusterPollInterval
	}
	return wait
}

const (
	clusterPollInterval = 250 * time.Millisecond
	// confirmationTime is how long awaitCluster may exceed its time to confirm a good state.
	confirmationTime = 2 * time.Second
)

// awaitCluster polls the cluster until it is safe to restart a node, or the time is up. Brokers that are being restarted
// may not answer in the meantime. One good state is not enough, since the leader may not have noticed yet that a node is gone.
func awaitCluster(ctx context.Context, f *apiFlags, api *apiClient, wait time.Duration) (raw json.RawMessage, s apitypes.ClusterState, safe bool, err error) {
	var first *apitypes.ClusterState // of an unbroken series of good states
	for end := time.Now().Add(wait); ; {
		raw, s = nil, apitypes.ClusterState{}
		if err = f.refresh(api).call(ctx, http.MethodGet, "/cluster", nil, nil, &raw); err == nil {
			err = json.Unmarshal(raw, &s)
		}
		if err != nil || !allParticipate(&s) {
			first = nil
		} else if first == nil || first.Machine != s.Machine {
			first = new(s)
		}
		safe = first != nil && allRespondedSince(first, &s)
		if late := time.Since(end); safe || wait == 0 || late >= 0 && first == nil || late >= confirmationTime {
			return raw, s, safe, err
		}
		select {
		case <-time.After(clusterPollInterval):
		case <-ctx.Done():
			return raw, s, false, ctx.Err()
		}
	}
}

// allRespondedSince reports whether every node of the cluster has responded between two states.
func allRespondedSince(before, now *apitypes.ClusterState) bool {
	return !slices.ContainsFunc(now.Machines, func(m apitypes.ClusterMachine) bool {
		return m.State != "outside" && slices.ContainsFunc(before.Machines, func(b apitypes.ClusterMachine) bool { return b.Address == m.Address && b.Heard.Equal(m.Heard) })
	})
}

// isHealthy reports whether nothing is wrong.
func isHealthy(s *apitypes.ClusterState) bool {
	return len(s.Problems) == 0 && !slices.ContainsFunc(s.Machines, func(m apitypes.ClusterMachine) bool { return len(m.Problems) > 0 }) &&
		!slices.ContainsFunc(s.Edges, func(e apitypes.ClusterEdge) bool { return len(e.Problems) > 0 })
}

// allParticipate reports whether all nodes of the cluster are participating, so that any one may be
// restarted. During a rolling restart their releases and settings may differ, and some may list a node that
// was removed.
func allParticipate(s *apitypes.ClusterState) bool {
	return len(s.Problems) == 0 && len(s.RestartBlockers) == 0 &&
		!slices.ContainsFunc(s.Machines, func(m apitypes.ClusterMachine) bool { return m.State == "joining" || m.State == "silent" })
}

// nodeStates has the standard terms for the states that the API names differently.
var nodeStates = map[string]string{"leads": "leader", "follows": "follower", "silent": "unreachable"}

func showCluster(std cli.Streams, s *apitypes.ClusterState) error {
	if !s.Clustered {
		return std.Print("this broker is not part of a cluster\n")
	}
	t := newTable(std.Out, false, "NODE", "STATE", "VERSION", "LAG (ENTRIES)", "FREE DISK", "LAST SEEN", "CLIENTS", "CPU", "MEMORY", "PROBLEMS")
	for i := range s.Machines {
		m := &s.Machines[i]
		state, free := cmp.Or(nodeStates[m.State], m.State), bytesize.Format(int64(m.Free))
		if m.Heard.IsZero() {
			free = "-" // unknown, since the node has never reported
		}
		clients, cpu, memory := loadCells(m.Load)
		if err := t.row(nil, m.Address, state, m.Release, strconv.FormatUint(m.Behind, 10), free, since(m.Heard),
			clients, cpu, memory, strings.Join(m.Problems, "; ")); err != nil {
			return err
		}
	}
	if err := t.flush(); err != nil {
		return err
	}
	if err := showEdges(std, s.Edges); err != nil {
		return err
	}
	var notes []string
	if s.ID != "" {
		notes = append(notes, "cluster ID: "+s.ID)
	}
	if len(s.Revoked) > 0 {
		notes = append(notes, "revoked edge certificates: "+strings.Trim(fmt.Sprintf("%q", s.Revoked), "[]"))
	}
	if s.Shedding {
		notes = append(notes, "the leader is asking load balancers to send it no clients (cluster.shed_clients)")
	}
	for _, line := range append(notes, s.Problems...) {
		if err := std.Print(line + "\n"); err != nil {
			return err
		}
	}
	return nil
}

func showEdges(std cli.Streams, edges []apitypes.ClusterEdge) error {
	if len(edges) == 0 {
		return nil
	}
	if err := std.Print("\n"); err != nil {
		return err
	}
	t := newTable(std.Out, false, "EDGE NODE", "STATE", "VERSION", "CERTIFICATE", "CLIENTS", "CPU", "MEMORY", "PROBLEMS")
	for i := range edges {
		e := &edges[i]
		clients, cpu, memory := loadCells(e.Load)
		if err := t.row(nil, e.Name, e.State, e.Release, cmp.Or(e.Certificate, "-"), clients, cpu, memory, strings.Join(e.Problems, "; ")); err != nil {
			return err
		}
	}
	return t.flush()
}

// loadCells formats a node's load, which is nil if it is unknown.
func loadCells(l *apitypes.ClusterLoad) (clients, cpu, memory string) {
	if l == nil {
		return "-", "-", "-"
	}
	return strconv.Itoa(l.Clients), fmt.Sprintf("%.1f/%d", l.CPU, l.Cores), bytesize.Format(int64(l.Memory))
}

func newClusterRevoke(std cli.Streams) *cobra.Command {
	var undo bool
	cmd := apiCommand("revoke NAME", "Revoke the certificate of edge nodes",
		"Disconnect all edge nodes whose certificate has this name, and refuse them from\n"+
			"now on. Their clients must reconnect to other nodes. \"linnet cluster status\"\n"+
			"shows the name of each node's certificate, and the revoked names.", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			var s apitypes.ClusterState
			if err := api.call(ctx, http.MethodGet, "/cluster", nil, nil, &s); err != nil {
				return err
			}
			method, result, err := planRevocation(&s, args[0], undo)
			if err == nil {
				err = api.call(ctx, method, "/cluster/revoked/"+url.PathEscape(args[0]), nil, nil, nil)
			}
			if err != nil {
				return err
			}
			return std.Print(result + "\n")
		})
	cmd.Flags().BoolVar(&undo, "undo", false, "accept the certificate again")
	return cmd
}

// planRevocation returns the request's method and what to print after it, or an error if the name is invalid.
func planRevocation(s *apitypes.ClusterState, name string, undo bool) (method, result string, err error) {
	switch {
	case name == "":
		return "", "", cli.Usagef("specify the name of a certificate")
	case undo && s.Clustered && !slices.Contains(s.Revoked, name):
		return "", "", fmt.Errorf(`no certificate named %q is revoked; see "linnet cluster status"`, name)
	case undo:
		return http.MethodDelete, fmt.Sprintf("the certificate %q is accepted again", name), nil
	}
	users := 0
	for i := range s.Edges {
		if e := &s.Edges[i]; e.Certificate == name {
			users++
		} else if e.Name == name && e.Certificate != "" {
			return "", "", fmt.Errorf("%q is the name of a node; specify the name of its certificate, %q", name, e.Certificate)
		}
	}
	if users > 0 {
		return http.MethodPut, fmt.Sprintf("the certificate %q is revoked; edge nodes that were using it: %d", name, users), nil
	}
	for i := range s.Machines {
		if address := s.Machines[i].Address; address == name || strings.HasPrefix(address, net.JoinHostPort(name, "")) {
			return "", "", fmt.Errorf(`%q is a data node, and only edge nodes can be revoked; use "linnet cluster remove", and delete it from cluster.machines`, name)
		}
	}
	return http.MethodPut, fmt.Sprintf(`the certificate %q is revoked, but no connected edge node uses it; check the name with "linnet cluster status"`, name), nil
}

func newClusterAdd(std cli.Streams) *cobra.Command {
	return apiCommand("add HOST:PORT", "Add a node to a cluster",
		"Add a node to the cluster. Its broker must be running with an empty data\n"+
			"directory and with all nodes listed in cluster.machines. Add its address to\n"+
			"cluster.machines on the other nodes too. Otherwise they drop it from the cluster\n"+
			"when it goes offline. That change takes effect at their next restart.", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			if err := api.call(ctx, http.MethodPost, "/cluster/machines", nil, map[string]string{"address": args[0]}, nil); err != nil {
				return err
			}
			return std.Print(args[0] + " is copying the cluster's data and becomes a voting node once it has caught up; see \"linnet cluster status\"\n")
		})
}

func newClusterRemove(std cli.Streams) *cobra.Command {
	return apiCommand("remove HOST:PORT", "Permanently remove a node from a cluster",
		"Permanently remove a node from the cluster. Then stop its broker, and remove its\n"+
			"address from cluster.machines on the other nodes. It can rejoin with an empty data\ndirectory.", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			if err := api.call(ctx, http.MethodDelete, "/cluster/machines/"+url.PathEscape(args[0]), nil, nil, nil); err != nil {
				return err
			}
			return std.Print(args[0] + " was removed from the cluster; stop its broker, and remove it from cluster.machines on the other nodes\n")
		})
}

func newClusterTransfer(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	return apiCommand("transfer [HOST:PORT]", "Transfer leadership to another node",
		"Transfer leadership to another node, for example before maintenance on the\n"+
			"leader. Clients of other nodes pause, if their listener's keep_connections\n"+
			"applies to them. The others are disconnected, and their new connections wait\n"+
			"until the new leader is ready.", f, 0, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			query := url.Values{}
			if len(args) == 1 {
				query.Set("machine", args[0])
			}
			var before apitypes.Node
			var next apitypes.ClusterSuccessor
			err := api.call(ctx, http.MethodGet, "/node", nil, nil, &before)
			if err == nil {
				err = api.call(ctx, http.MethodPost, "/cluster/transfer", query, nil, &next)
			}
			if err != nil {
				return err
			}
			_, pause, err := awaitRestart(ctx, f.refresh, api, nil, before)
			if err != nil {
				return err
			}
			var s apitypes.ClusterState
			if err := f.refresh(api).call(ctx, http.MethodGet, "/cluster", nil, nil, &s); err != nil {
				return err
			}
			if s.Leader != next.Machine {
				return fmt.Errorf("the leader is %s, not %s; see the logs of both nodes", s.Leader, next.Machine)
			}
			return std.Print(fmt.Sprintf("%s is the leader, after a pause of %v\n", next.Machine, pause))
		})
}
