package upgradecheck

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/rest"
)

func isDataNode(c *config.Config) bool { return c.Cluster.Address != "" }

func dataNode(c *config.Config) []string { return when(isDataNode(c), "node "+c.Cluster.Address) }

// inClusterStatus returns a finder for the leader's comparison of the data nodes.
func inClusterStatus(find func(*rest.ClusterState) []string) finder {
	return func(ctx context.Context, in *Installation) ([]string, error) {
		if !isDataNode(in.Config) {
			return nil, nil
		}
		var s rest.ClusterState
		if err := in.Get(ctx, "/cluster", nil, &s); err != nil {
			return nil, err
		}
		uncompared := collect(s.Machines, func(m *rest.ClusterMachine) []string {
			return when(m.State == "silent" || m.State != "outside" && m.Release != s.Machines[0].Release, m.Address)
		})
		if len(uncompared) > 0 {
			return find(&s), fmt.Errorf("unreachable, or on another release than the leader: %s", shortList(uncompared))
		}
		return find(&s), nil
	}
}

func otherDifferences(s *rest.ClusterState) []string {
	return replica.UncommittedDifferences(s, "listeners", "limits", "queues", "alarms", "admin", "rules", "bridges", "history")
}

func clusterPasswordFile(c *config.Config) []string {
	return when(isDataNode(c) && c.Access.PasswordFile != "", c.Access.PasswordFile)
}

func defaultListenerIDs(c *config.Config) []string {
	return collect(c.Listeners, func(b *config.Listener) []string {
		return when(isDataNode(c) && c.HasAccessSettings(b) && !c.OwnListeners()[b.ID].ExplicitID, "listener "+b.ID)
	})
}

func committedChanges(_ context.Context, in *Installation) ([]string, error) {
	if !isDataNode(in.Config) || !isBefore(datadir.Release04, datadir.LastRelease(in.Config.DataDir)) { // 0.4 writes them to the file
		return nil, nil
	}
	return nil, errors.New("the check reads only this node's own configuration")
}

func loadBalancer(_ context.Context, in *Installation) ([]string, error) {
	if !isDataNode(in.Config) {
		return nil, nil
	}
	return nil, errors.New("it is not part of the configuration")
}

// edgeReport is the whole check of an edge node, which has neither a record of its release nor a key for the API.
func edgeReport(c *config.Config) Report {
	const reason = "the check cannot see this node's release or the leader's configuration"
	lines := []string{"listeners of an edge node (" + reason + "): after an upgrade from 0.4, the node refuses the clients of a listener whose id or access settings " +
		"differ from the leader's; make them identical, and run the check on the data nodes too"}
	copies := collect(c.SharedFiles(), func(f *config.SharedFile) []string {
		_, err := os.Stat(f.Path)
		return when(err == nil, f.Path)
	})
	if len(copies) > 0 {
		lines = append(lines, "files of an edge node ("+reason+"): a copy that differs from the leader's file can raise an alarm; compare "+shortList(copies))
	}
	return Report{Uninspected: lines}
}
