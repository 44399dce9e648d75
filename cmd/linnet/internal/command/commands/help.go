package commands

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
)

// Group is a heading in the list of commands.
type Group struct {
	Title    string
	Commands []*cobra.Command
}

// groupNames lists the top-level commands in the order of the help. "service" exists only on Windows.
var groupNames = []struct{ title, names string }{
	{"Run and configure", "serve setup config listeners reload upgrade healthcheck service"},
	{"Publish and subscribe", "pub sub bench"},
	{"Clients and messages", "clients sessions subscriptions consumers topics retained history delayed"},
	{"Monitoring and troubleshooting", "status stats top alarms connections drops why trace log-level changes diagnose"},
	{"Security", "users groups roles tenants passwd acl certs accounts keys bans"},
	{"Data integration", "rules bridges sites sources"},
	{"Clustering and storage", "cluster backup restore backups store"},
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
	all := find(root, "help").Flags().Bool("all", false, "describe every top-level command, and the flags of the broker")
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		text := commandUsage(cmd)
		if cmd == root && *all {
			text = fullUsage(root, server)
		} else if cmd == root {
			text = rootUsage(root)
		}
		_, err := io.WriteString(cmd.OutOrStdout(), text)
		return err
	})
}

const rootUseLines = "Usage:\n  linnet [flags]\n  linnet <command> [flags]\n\nExamples:\n"

// rootUsage names the commands. It fits on two screens of 80 by 24 characters.
func rootUsage(root *cobra.Command) string {
	var b strings.Builder
	b.WriteString(rootUseLines + root.Example + "\n\n")
	for _, g := range Groups(root) {
		b.WriteString(g.Title + ":\n ")
		for _, cmd := range g.Commands {
			b.WriteString(" " + cmd.Name())
		}
		b.WriteString("\n")
	}
	return b.String() + `
Most nouns accept list, show, add, set and delete, as in "linnet rules add".

More help:
  linnet <command> --help   a command's flags and examples
  linnet serve --help       the broker's flags, such as -c FILE and -p PORT
  linnet help --all         a description of each command
`
}

// fullUsage describes the commands, and the flags of plain "linnet".
func fullUsage(root, server *cobra.Command) string {
	var b strings.Builder
	b.WriteString(rootUseLines + root.Example + "\n")
	for _, g := range Groups(root) {
		listCommands(&b, g.Title, g.Commands)
	}
	return b.String() + serveUsage(server) + "\nRun \"linnet <command> --help\" for more information about a command.\n"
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
		b.WriteString("\nFlags:\n" + cmdline.FlagUsages(own))
	}
	if api.HasAvailableFlags() {
		b.WriteString("\nManagement API flags:\n" + cmdline.FlagUsages(api))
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
			also := ""
			if len(cmd.Aliases) > 0 {
				also = " (also: " + strings.Join(cmd.Aliases, ", ") + ")"
			}
			fmt.Fprintf(b, "  %-13s %s%s\n", cmd.Name(), cmd.Short, also)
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
		if _, shared := f.Annotations[cmdline.APIFlag]; shared {
			api.AddFlag(f)
		} else {
			own.AddFlag(f)
		}
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	return own, api
}
