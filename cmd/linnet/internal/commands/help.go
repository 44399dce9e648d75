package commands

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/serve"
)

// Group is a heading in the list of commands.
type Group struct {
	Title    string
	Commands []*cobra.Command
}

// groupNames lists the top-level commands in the order of the help. "service" exists only on Windows.
var groupNames = []struct{ title, names string }{
	{"Run and configure", "serve setup config reload upgrade service"},
	{"Publish and subscribe", "pub sub bench"},
	{"Clients and messages", "clients sessions subscriptions topics retained history delayed"},
	{"Monitoring and troubleshooting", "stats top alarms healthcheck connections drops why trace changes diagnose"},
	{"Security", "users groups roles tenants passwd acl certs keys bans"},
	{"Data integration", "rules bridges sources"},
	{"Clustering and storage", "cluster members backup backups store"},
	{"Other commands", "completion version"},
}

// Groups returns the top-level commands by topic.
func Groups(root *cobra.Command) []Group {
	groups := make([]Group, len(groupNames))
	for i, g := range groupNames {
		groups[i].Title = g.title
		for name := range strings.FieldsSeq(g.names) {
			if cmd := find(root, name); cmd != nil {
				groups[i].Commands = append(groups[i].Commands, cmd)
			}
		}
	}
	return groups
}

// find returns the command with a path such as "config doc", or nil.
func find(root *cobra.Command, path string) *cobra.Command {
	if cmd, rest, err := root.Find(strings.Fields(path)); err == nil && len(rest) == 0 {
		return cmd
	}
	return nil
}

// addHelp gives the commands their examples and their usage text.
func addHelp(root, server *cobra.Command) {
	for path, lines := range examples {
		if cmd := find(root, path); cmd != nil {
			cmd.Example = "  " + strings.Join(lines, "\n  ")
		}
	}
	completion := find(root, "completion")
	completion.Short = "Generate a shell completion script"
	completion.Long = "Generate a script that completes commands, flags and their values, settings and\n" +
		"client IDs. The help of each subcommand explains how to install its script."
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		text := commandUsage(cmd)
		if cmd == root {
			text = rootUsage(root, server)
		}
		_, err := io.WriteString(cmd.OutOrStdout(), text)
		return err
	})
}

// rootUsage lists the commands, and the flags of plain "linnet".
func rootUsage(root, server *cobra.Command) string {
	var b strings.Builder
	b.WriteString("Usage:\n  linnet [flags]\n  linnet <command> [flags]\n\nExamples:\n" + root.Example + "\n")
	for _, g := range Groups(root) {
		listCommands(&b, g.Title, g.Commands)
	}
	return b.String() + serve.Usage(server) + "\nRun \"linnet <command> --help\" for more information about a command.\n"
}

func commandUsage(cmd *cobra.Command) string {
	var b strings.Builder
	b.WriteString("Usage:\n  " + strings.Join(UseLines(cmd), "\n  ") + "\n")
	if cmd.HasExample() {
		b.WriteString("\nExamples:\n" + cmd.Example + "\n")
	}
	if cmd.HasAvailableSubCommands() {
		listCommands(&b, "Commands", cmd.Commands())
	}
	own, api := Flags(cmd)
	if own.HasAvailableFlags() {
		b.WriteString("\nFlags:\n" + cli.FlagUsages(own))
	}
	if api.HasAvailableFlags() {
		b.WriteString("\nManagement API flags:\n" + cli.FlagUsages(api))
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "\nRun \"%s <command> --help\" for more information about a command.\n", cmd.CommandPath())
	}
	return b.String()
}

func listCommands(b *strings.Builder, title string, list []*cobra.Command) {
	b.WriteString("\n" + title + ":\n")
	for _, cmd := range list {
		if cmd.IsAvailableCommand() {
			fmt.Fprintf(b, "  %-13s %s\n", cmd.Name(), cmd.Short)
		}
	}
}

// UseLines returns the ways to call a command.
func UseLines(cmd *cobra.Command) (lines []string) {
	// Of the commands with subcommands, only those that query the management API do something themselves.
	if _, api := Flags(cmd); !cmd.HasAvailableSubCommands() || api.HasFlags() {
		lines = append(lines, cmd.UseLine())
	}
	if cmd.HasAvailableSubCommands() {
		lines = append(lines, cmd.CommandPath()+" <command>")
	}
	return lines
}

// Flags returns the flags of a command: those that all commands of the management API share, and the others.
func Flags(cmd *cobra.Command) (own, api *pflag.FlagSet) {
	own, api = pflag.NewFlagSet("", pflag.ContinueOnError), pflag.NewFlagSet("", pflag.ContinueOnError)
	own.SortFlags = cmd.Flags().SortFlags
	add := func(f *pflag.Flag) {
		if _, shared := f.Annotations[cli.APIFlag]; shared {
			api.AddFlag(f)
		} else {
			own.AddFlag(f)
		}
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	return own, api
}
