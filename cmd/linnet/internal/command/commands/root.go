// Package commands assembles the command line. It holds the commands that are a thin layer over a service,
// such as serve, config, acl and passwd. Larger commands have their own packages.
package commands

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/certs"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/homeassistant"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/manage"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/pubsub"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/setup"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/storecmd"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/winservice"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/bridges"
	"github.com/linnetmq/linnet/cmd/linnet/internal/serve"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Main runs the program with the arguments after its name and returns its exit
// code: 0 success, 1 failure, 2 wrong usage.
func Main(args []string, in io.Reader, out, err io.Writer) int {
	return run(context.Background(), args, cli.Streams{In: in, Out: out, Err: err})
}

func run(ctx context.Context, args []string, std cli.Streams) int {
	root, needsHelp := newRootFor(std, args), false
	if root != nil {
		root.SetHelpFunc(func(*cobra.Command, []string) { needsHelp = true })
		if code := execute(ctx, root, args, std); !needsHelp {
			return code
		}
	}
	return execute(ctx, newRoot(std), args, std)
}

// execute runs a command, and returns the exit code.
func execute(ctx context.Context, root *cobra.Command, args []string, std cli.Streams) int {
	args, failure := prepareArgs(root, args)
	if failure == nil {
		root.SetArgs(args)
		failure = root.ExecuteContext(ctx)
	}
	return std.Report(withInstallationHint(failure, config.InstallationOf(os.Environ()), args))
}

// newRootFor returns a root with only the command that args name, or nil if they need the whole tree. That takes longer
// to build than "linnet pub" takes to publish, and a broker would keep it in memory. The result has no help.
func newRootFor(std cli.Streams, args []string) *cobra.Command {
	var cmd *cobra.Command
	switch {
	case len(args) == 0, args[0] == "serve", strings.HasPrefix(args[0], "-") && !isHelp(args[0]) && !isVersion(args[0]):
		cmd = newServe(std)
	case args[0] == "pub":
		cmd = pubsub.NewPub(std)
	case args[0] == "sub":
		cmd = pubsub.NewSub(std)
	default:
		return nil
	}
	root := newEmptyRoot(std)
	root.AddCommand(cmd)
	return root
}

// All returns the linnet command with all its subcommands, for inspection only: they have
// no streams and must not be run.
func All() *cobra.Command { return newRoot(cli.Streams{}) }

func newEmptyRoot(std cli.Streams) *cobra.Command {
	root := &cobra.Command{
		Use:   "linnet",
		Short: "An MQTT broker for MQTT 3.1, 3.1.1 and 5.0",
		Long: "Linnet is an MQTT broker for MQTT 3.1, 3.1.1 and 5.0 over TCP, TLS, WebSocket,\n" +
			"QUIC and Unix sockets, with a CoAP gateway. Without a command, linnet runs the\n" +
			"broker with MQTT on port 1883 and WebSocket on port 8083.",
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cmdline.NoCommand,
		RunE:          cmdline.NameCommand, // see prepareArgs
	}
	root.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		findImageInputs(cmd, args)
		return cmdline.CheckSelectors(cmd, args)
	}
	root.SetIn(std.In)
	root.SetOut(std.Out)
	root.SetErr(std.Err)
	root.SetFlagErrorFunc(cmdline.FlagError)
	return root
}

func newRoot(std cli.Streams) *cobra.Command {
	root, server := newEmptyRoot(std), newServe(std)
	root.AddCommand(
		server, pubsub.NewPub(std), pubsub.NewSub(std), newBench(std), newPasswd(std), newACL(std), newConfig(std), newCerts(std), setup.NewCommand(std, serve.CheckConfig), newCluster(std),
		storecmd.NewCommand(std, lockData), storecmd.NewRestore(std, lockData), newVersion(std),
	)
	root.AddCommand(manage.Commands(std, tryRules)...)
	root.AddCommand(homeassistant.NewCommand(std))
	root.AddCommand(winservice.Commands(std)...)
	addVerbs(root)
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	addHelp(root, server)
	addCompletions(root)
	return root
}

func newCerts(std cli.Streams) *cobra.Command {
	cmd := certs.NewCommand(std, func(flags *pflag.FlagSet) certs.Broker { return manage.NewCertsBroker(std, flags) })
	cmd.AddCommand(manage.CertsCommands(std)...)
	return cmd
}

func lockData(dir string) (io.Closer, error) { return datadir.Open(dir) }

// prepareArgs translates what users type into what cobra reads: "serve" where
// no command is named, and the other spellings that each command accepts.
func prepareArgs(root *cobra.Command, args []string) ([]string, error) {
	switch {
	case len(args) == 0:
		return []string{"serve"}, nil
	case isHelp(args[0]):
		return []string{"help"}, nil
	case isVersion(args[0]):
		return []string{"version"}, nil
	case isCompletion(args[0]) && len(args) > 1 && strings.HasPrefix(args[1], "-"):
		return slices.Insert(slices.Clone(args), 1, "serve"), nil
	case strings.HasPrefix(args[0], "-"):
		args = append([]string{"serve"}, args...)
	}
	if args[0] == "help" && len(args) > 1 && args[1] != "--all" {
		if about, _, err := root.Find(args[1:2]); err == nil && about == root {
			return args, cmdline.NoCommand(root, args[1:2])
		}
	}
	cmd, _, err := root.Find(args[:1])
	if err != nil || strings.HasPrefix(args[0], "__") {
		return args, nil // cobra reports the error, or creates the command when it runs
	}
	if cmd == root { // before cobra looks at flags that belong to another word
		return args, cmdline.NoCommand(root, args)
	}
	rest, err := args[1:], error(nil)
	switch cmd.Name() {
	case "serve":
		rest, err = normalizeFlags(cmd.Flags(), rest)
	case "pub", "sub":
		rest, err = pubsub.JoinProperties(cmd.Flags(), rest)
	}
	return append([]string{args[0]}, rest...), err
}

func isCompletion(arg string) bool {
	return arg == cobra.ShellCompRequestCmd || arg == cobra.ShellCompNoDescRequestCmd
}

func isVersion(arg string) bool { return arg == "--version" || arg == "-version" }

func isHelp(arg string) bool { return arg == "-h" || arg == "--help" || arg == "-help" }

// tryRules reports what the rules of a configuration file do with messages.
func tryRules(file, name string, messages func(filters []string) ([]apitypes.RuleMessage, error)) ([]apitypes.RuleOutcome, error) {
	cfg, err := migrate.Load(file, config.ServiceEnvironment(file))
	if err == nil && cfg.Validate() != nil { // a rule may use a stored bridge
		cfg, err = serve.Effective(cfg)
	}
	if err != nil {
		return nil, err
	}
	return bridges.TryRules(cfg, name, messages)
}
