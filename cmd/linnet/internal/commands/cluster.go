package commands

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/cluster"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/manage"
	"github.com/linnetmq/linnet/cmd/linnet/internal/migrate"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replica"
)

func newCluster(std cli.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use: "cluster", Short: "See, change and repair a cluster", Args: cli.NoCommand,
		RunE: cli.NameCommand,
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
		Short: "Let this machine go on alone when most others are lost for good",
		Long: `Let this machine of a cluster go on alone, with what it has, when so many others are
lost for good that those left are not more than half. The broker must not run; start
it afterwards. What only the lost machines had is lost: the command says since when
that may be and, in a terminal, asks first. It refuses where other machines serve, or
could with this one.

Machines with empty data directories join it again. One of the lost that turns up with
its data takes no part until that is removed.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := migrate.Load(file, os.Environ())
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
				return cli.Usagef("name this machine by --cluster, or the file with its configuration by --config")
			}
			o, err := replica.Options(cfg)
			if err != nil {
				return err
			}
			begun, err := cluster.Bootstrapped(o.Dir)
			if err == nil && !begun {
				err = fmt.Errorf("%s has no data of a cluster: name the broker's data directory by --data", cfg.DataDir)
			}
			if err == nil {
				err = cluster.Force(cmd.Context(), o, func(p cluster.ForcePreview) error { return confirmForce(std, yes, describeLoss(p)) })
			}
			if err != nil {
				return err
			}
			return std.Print("this machine goes on alone when its broker is started\n")
		},
	}
	flags := cmd.Flags()
	flags.StringVarP(&file, "config", "c", "", "configuration `file` of the broker (or the variable LINNET_CONFIG)")
	flags.StringVar(&data, "data", config.DefaultData, "the broker's data `directory`")
	flags.StringVar(&address, "cluster", "", "`host:port` of this machine in the cluster")
	flags.BoolVarP(&yes, "yes", "y", false, "do not ask")
	return cmd
}

// confirmForce prints what may be lost, and asks for confirmation on a terminal. Scripts are not prompted.
func confirmForce(std cli.Streams, yes bool, text string) error {
	if _, typed := std.Terminal(); yes || !typed {
		cli.Eprintf(std.Err, "%s\n", text)
		return nil
	}
	if !std.Confirm(text + "\nLet it go on alone?") {
		return errors.New("nothing was changed")
	}
	return nil
}

// describeLoss says what may be lost.
func describeLoss(p cluster.ForcePreview) string {
	var text strings.Builder
	if len(p.Silent) > 0 {
		fmt.Fprintf(&text, "No answer from %s: look whether they run, clients may be served there.\n", strings.Join(p.Silent, ", "))
	}
	since := "It is not known since when this machine lacks what the others have"
	if !p.Current.IsZero() {
		since = fmt.Sprintf("This machine had everything on %s, %v ago", p.Current.UTC().Format("2006-01-02 at 15:04 MST"), time.Since(p.Current).Round(time.Minute))
	}
	return text.String() + since + ": what clients have sent since then may be lost."
}
