package commands

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/manage"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/internal/timetext"
)

func newCluster(std cli.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use: "cluster", Short: "Inspect, change and repair a high-availability cluster", Args: cmdline.NoCommand,
		RunE: cmdline.NameCommand,
	}
	cmd.AddCommand(manage.ClusterCommands(std)...)
	cmd.AddCommand(newClusterForce(std))
	return cmd
}

func newClusterForce(std cli.Streams) *cobra.Command {
	var file, data, address string
	yes := false
	cmd := &cobra.Command{
		Use:   "force",
		Short: "Recover from a permanent loss of quorum by running this node alone",
		Long: "Turn this node into a single-node cluster, using the data it has. Use this when\n" +
			"so many nodes are permanently lost that the rest cannot form a quorum. Stop the\n" +
			"broker first, and start it again afterward.\n\n" +
			"Data that only the lost nodes had is lost. The command reports how far back the\n" +
			"loss may reach and, on a terminal, asks for confirmation. It refuses to run if\n" +
			"other nodes are serving clients or could form a quorum with this node.\n\n" +
			"Nodes with empty data directories can then join again. A lost node that comes\n" +
			"back with its old data cannot participate until that data is removed.",
		Args: cmdline.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := migrate.Load(file, config.ServiceEnvironment(file))
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("data") {
				cfg.DataDir = data
			} else if cfg.DataDir == config.DefaultData { // the broker's service may give it a different one
				cfg.DataDir = config.FindData()
			}
			if address != "" {
				cfg.Cluster.Address = address
			}
			if cfg.Cluster.Address == "" {
				return cli.Usagef("specify this node's address with --cluster, or its configuration file with --config")
			}
			o, err := replica.Options(cfg)
			if err != nil {
				return err
			}
			begun, err := cluster.Bootstrapped(o.Dir)
			if err == nil && !begun {
				err = fmt.Errorf("%s contains no cluster data; specify the broker's data directory with --data", cfg.DataDir)
			}
			if err == nil {
				err = cluster.Force(cmd.Context(), o, func(p cluster.ForcePreview) error { return confirmForce(std, yes, describeLoss(p)) })
			}
			if err != nil {
				return err
			}
			return std.Print("this node will run as a single-node cluster when you start the broker\n" +
				"empty the data directories of the lost nodes before they start again, or they may serve clients with their old data in place of this node\n")
		},
	}
	flags := cmd.Flags()
	flags.StringVarP(&file, "config", "c", "", "the broker's configuration `file` (default: $LINNET_CONFIG)")
	flags.StringVar(&data, "data", config.DefaultData, "the broker's data `directory`")
	flags.StringVar(&address, "cluster", "", "cluster address of this node, as `host:port`")
	flags.BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

// confirmForce prints what may be lost, and asks for confirmation on a terminal. Scripts are not prompted.
func confirmForce(std cli.Streams, yes bool, text string) error {
	if _, typed := std.Terminal(); yes || !typed {
		cli.Eprintf(std.Err, "%s\n", text)
		return nil
	}
	if !std.Confirm(text + "\nRun this node alone?") {
		return errors.New("nothing was changed")
	}
	return nil
}

// describeLoss says what may be lost.
func describeLoss(p cluster.ForcePreview) string {
	var text strings.Builder
	if len(p.Silent) > 0 {
		fmt.Fprintf(&text, "No response from %s. Check that these nodes are down; they may still be serving clients.\n", strings.Join(p.Silent, ", "))
	}
	since := "It is unknown when this node was last up to date"
	if !p.Current.IsZero() {
		since = fmt.Sprintf("This node was last up to date on %s, %v ago", timetext.Format(p.Current), time.Since(p.Current).Round(time.Minute))
	}
	return text.String() + since + ". Anything that clients have sent since then may be lost."
}
