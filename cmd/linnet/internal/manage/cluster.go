package manage

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/rest"
)

// ClusterCommands are those below "linnet cluster" that speak to a running broker.
func ClusterCommands(std cli.Streams) []*cobra.Command {
	return []*cobra.Command{newClusterStatus(std), newClusterAdd(std), newClusterRemove(std), newClusterTransfer(std)}
}

func newClusterStatus(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	var wait time.Duration
	cmd := apiCommand("status", "List the machines of a cluster, and what is wrong",
		`List the machines of the cluster: which one leads, which follow, how far they are
behind, the free space of their disks, and what is wrong and helps. Any machine
may be asked.

The exit code is 1 if something is wrong. With --wait it is 0 as soon as all machines
take part, so that the next one may be restarted: releases and settings may differ then.`, f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			raw, s, err := awaitCluster(ctx, f, api, wait)
			if err == nil && f.json {
				err = printJSON(std.Out, raw)
			} else if err == nil {
				err = showCluster(std, &s)
			}
			if err == nil && !isHealthy(&s) && (wait == 0 || !allParticipate(&s)) {
				err = cli.ExitCode(cli.ExitFailed)
			}
			return err
		})
	cmd.Flags().DurationVar(&wait, "wait", 0, "wait so long until all machines take part, like 2m")
	return cmd
}

// awaitCluster polls the cluster until all nodes participate or the time is up. Brokers that are being
// restarted may not answer in the meantime.
func awaitCluster(ctx context.Context, f *apiFlags, api *apiClient, wait time.Duration) (raw json.RawMessage, s rest.ClusterState, err error) {
	for end := time.Now().Add(wait); ; {
		raw, s = nil, rest.ClusterState{}
		if err = f.refresh(api).call(ctx, http.MethodGet, "/cluster", nil, nil, &raw); err == nil {
			err = json.Unmarshal(raw, &s)
		}
		if err == nil && allParticipate(&s) || !time.Now().Before(end) {
			return raw, s, err
		}
		select {
		case <-time.After(min(time.Second, time.Until(end))):
		case <-ctx.Done():
			return raw, s, ctx.Err()
		}
	}
}

// isHealthy reports whether nothing is wrong.
func isHealthy(s *rest.ClusterState) bool {
	return len(s.Problems) == 0 && !slices.ContainsFunc(s.Machines, func(m rest.ClusterMachine) bool { return len(m.Problems) > 0 })
}

// allParticipate reports whether all nodes of the cluster are participating, so that any one may be
// restarted. During a rolling restart their releases and settings may differ, and some may list a node that
// was removed.
func allParticipate(s *rest.ClusterState) bool {
	return len(s.Problems) == 0 && !slices.ContainsFunc(s.Machines, func(m rest.ClusterMachine) bool { return m.State == "joining" || m.State == "silent" })
}

func showCluster(std cli.Streams, s *rest.ClusterState) error {
	if !s.Clustered {
		return std.Print("this broker is in no cluster\n")
	}
	t := newTable(std.Out, false, "MACHINE", "STATE", "RELEASE", "BEHIND", "FREE", "HEARD", "PROBLEMS")
	for i := range s.Machines {
		m := &s.Machines[i]
		if err := t.row(nil, m.Address, m.State, m.Release, strconv.FormatUint(m.Behind, 10), bytesText(int64(m.Free)), since(m.Heard), strings.Join(m.Problems, "; ")); err != nil {
			return err
		}
	}
	if err := t.flush(); err != nil {
		return err
	}
	for _, p := range s.Problems {
		if err := std.Print(p + "\n"); err != nil {
			return err
		}
	}
	return nil
}

func newClusterAdd(std cli.Streams) *cobra.Command {
	return apiCommand("add HOST:PORT", "Take one more machine into a cluster",
		`Take one more machine into the cluster. Its broker must run with an empty data
directory, and with all machines in its cluster.machines. Write its address there
on the other machines, too: they count it at their next restart as one that stays
when it is away.`, &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			if err := api.call(ctx, http.MethodPost, "/cluster/machines", nil, map[string]string{"address": args[0]}, nil); err != nil {
				return err
			}
			return std.Print(args[0] + ` is getting what the others have, and counts when it has everything: see "linnet cluster status"` + "\n")
		})
}

func newClusterRemove(std cli.Streams) *cobra.Command {
	return apiCommand("remove HOST:PORT", "Take a machine out of a cluster for good",
		`Take a machine out of the cluster for good. Stop its broker, too, and remove its
address from cluster.machines of the others. It can come back with an empty data
directory.`, &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			if err := api.call(ctx, http.MethodDelete, "/cluster/machines/"+url.PathEscape(args[0]), nil, nil, nil); err != nil {
				return err
			}
			return std.Print(args[0] + " is in the cluster no more: stop its broker, and remove it from cluster.machines of the others\n")
		})
}

func newClusterTransfer(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	return apiCommand("transfer [HOST:PORT]", "Have another machine of a cluster lead",
		`Have another machine lead, before work on the one that does. Clients are
disconnected, as at a restart, and wait when they connect again until the other
one serves.`, f, 0, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			query := url.Values{}
			if len(args) == 1 {
				query.Set("machine", args[0])
			}
			var before node
			var next rest.ClusterSuccessor
			err := api.call(ctx, http.MethodGet, "/node", nil, nil, &before)
			if err == nil {
				err = api.call(ctx, http.MethodPost, "/cluster/transfer", query, nil, &next)
			}
			if err != nil {
				return err
			}
			_, pause, err := awaitRestart(ctx, f.refresh, api, before)
			if err != nil {
				return err
			}
			var s rest.ClusterState
			if err := f.refresh(api).call(ctx, http.MethodGet, "/cluster", nil, nil, &s); err != nil {
				return err
			}
			if s.Leader != next.Machine {
				return fmt.Errorf("%s leads, not %s: the log of both says why", s.Leader, next.Machine)
			}
			return std.Print(fmt.Sprintf("%s leads, after a pause of %v\n", next.Machine, pause))
		})
}
