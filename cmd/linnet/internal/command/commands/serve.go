package commands

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/serve"
)

// flagGroups are the headings of the usage text and the flags below each.
var flagGroups = []struct {
	title string
	names []string
}{
	{"Broker Options", []string{
		"config", "port", "host", "wsport", "wspath", "tls-port", "wss-port", "cert", "key", "ca", "unix", "http", "admin",
		"allow-anonymous", "password-file", "acl-file", "data", "cluster", "cluster-peers", "cluster-join", "durability", "shutdown-timeout",
	}},
	{"Logging Options", []string{"debug", "log-level", "log-format", "log-file", "log-enable"}},
	{"Common Options", []string{"help"}},
}

// newServe creates "linnet serve".
func newServe(std cli.Streams) *cobra.Command {
	var f serveFlags
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run the broker (the default command)",
		Long: "Run the broker until it receives SIGINT or SIGTERM. SIGHUP reloads the\n" +
			"configuration.\n\n" +
			"By default, the broker serves MQTT on port 1883 and MQTT over WebSocket on port\n" +
			"8083, path /mqtt. Flags override environment variables (LINNET_*), which override\n" +
			"the configuration file. Run \"linnet config doc\" for all settings.\n\n" +
			"Long flags can be written with one dash or two: -ws 8083, -config file.",
		Args: cmdline.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			load := func() (*config.Config, error) { return f.config(cmd.Flags(), os.Environ()) }
			return serve.Run(cmd.Context(), load, std, nil)
		},
	}
	f.register(cmd.Flags())
	cmd.Flags().BoolP("help", "h", false, "print this help")
	cmd.SetUsageFunc(func(cmd *cobra.Command) error {
		_, err := fmt.Fprint(cmd.OutOrStdout(), "Usage:\n  linnet [serve] [flags]\n\nExamples:\n", cmd.Example, "\n", serveUsage(cmd))
		return err
	})
	return cmd
}

// serveUsage lists the flags in their groups.
func serveUsage(cmd *cobra.Command) string {
	var b strings.Builder
	for _, group := range flagGroups {
		set := pflag.NewFlagSet(group.title, pflag.ContinueOnError)
		set.SortFlags = false
		for _, name := range group.names {
			set.AddFlag(cmd.Flags().Lookup(name))
		}
		fmt.Fprintf(&b, "\n%s:\n%s", group.title, cmdline.FlagUsages(set))
	}
	return b.String()
}
