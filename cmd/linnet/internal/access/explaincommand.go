package access

import (
	"io"
	"log/slog"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/migrate"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt"
)

// explainFlags are the flags of acl explain as they were given.
type explainFlags struct {
	configFile                   string
	aclFiles, ledgers            []string
	client, username, ip, action string
	topic, listener              string
}

// NewExplainCommand creates "linnet acl explain".
func NewExplainCommand(std cli.Streams) *cobra.Command {
	var f explainFlags
	cmd := &cobra.Command{
		Use:   "explain",
		Short: "Say which access rule decides, and why those before it do not",
		Long: `Ask the rules of a configuration, or of ACL files and ledgers in this order, what a
client may do, and show every rule asked. The exit code is 0 if it may, 1 if it may
not, or if the password decides. Whether a client is banned, or has a certificate,
does not count. Among members, ask the files of the one that has the client's session:
"linnet members status" says whether they differ.

  linnet acl explain --config linnet.yaml --username joe --action connect
  linnet acl explain --acl-file acl.conf --client dev1 --username joe \
    --ip 192.0.2.7 --action publish --topic toCloud/dev1`,
		Args: cli.NoArgs,
		RunE: func(*cobra.Command, []string) error { return f.run(std.Out) },
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVarP(&f.configFile, "config", "c", "", "configuration `file` whose access files are asked, as the broker does")
	flags.StringArrayVar(&f.aclFiles, "acl-file", nil, "ACL `file` of five columns; may be given several times")
	flags.StringArrayVar(&f.ledgers, "ledger", nil, "ledger `file` in JSON or YAML; may be given several times")
	flags.StringVar(&f.client, "client", "", "client `ID`")
	flags.StringVar(&f.username, "username", "", "user `name`")
	flags.StringVar(&f.ip, "ip", "", "`address` of the client, with or without port")
	flags.StringVar(&f.listener, "listener", "", "`ID` of the listener it comes by (default with --config: its first)")
	flags.StringVar(&f.action, "action", "", "`action`: connect, publish, subscribe or receive")
	flags.StringVar(&f.topic, "topic", "", "`topic` to publish or receive, or filter to subscribe")
	return cmd
}

func (f *explainFlags) run(out io.Writer) error {
	r, err := f.request()
	if err != nil {
		return cli.WrongUsage(err)
	}
	explain, err := f.rules(r)
	if err != nil {
		return err
	}
	e, err := explain(r)
	if err != nil {
		return cli.WrongUsage(err)
	}
	if err := printExplanation(out, &e); err != nil {
		return err
	}
	if e.Decision != mqtt.Allow {
		return cli.ExitCode(cli.ExitFailed)
	}
	return nil
}

// request is the question that the flags ask.
func (f *explainFlags) request() (*auth.Request, error) {
	return adapt.AccessRequest(rest.AccessQuestion{
		Action: f.action, Topic: f.topic, ClientID: f.client, Username: f.username, Remote: f.ip, Listener: f.listener,
	})
}

// rules reads the files, and returns what explains their decisions.
func (f *explainFlags) rules(r *auth.Request) (func(*auth.Request) (auth.Explanation, error), error) {
	var sources []auth.Source
	if f.configFile != "" {
		if len(f.aclFiles)+len(f.ledgers) > 0 {
			return nil, cli.Usagef("flag --config: the configuration names the files; leave out --acl-file and --ledger")
		}
		return configuredRules(f.configFile, r)
	}
	for _, path := range f.aclFiles {
		s, err := auth.OpenACLFile(path)
		if err != nil {
			return nil, err
		}
		sources = append(sources, s)
	}
	for _, path := range f.ledgers {
		s, err := auth.OpenLedger(path)
		if err != nil {
			return nil, err
		}
		sources = append(sources, s)
	}
	if len(sources) == 0 {
		return nil, cli.Usagef("acl explain: name the rules with --config, or with --acl-file or --ledger")
	}
	hook := new(auth.Hook)
	return hook.Explain, hook.Init(&auth.Options{Sources: sources})
}

// configuredRules returns the rules of a configuration, and fills in the
// listener if r has none.
func configuredRules(file string, r *auth.Request) (func(*auth.Request) (auth.Explanation, error), error) {
	cfg, err := migrate.Load(file, os.Environ())
	if err == nil {
		err = cfg.Validate()
	}
	if err != nil {
		return nil, err
	}
	if err := completeListener(cfg, r); err != nil {
		return nil, err
	}
	a, err := Open(nil, cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	return a.explain, nil
}

// printExplanation writes the decision, then a line for every rule asked.
func printExplanation(out io.Writer, e *auth.Explanation) error {
	var b strings.Builder
	b.WriteString(e.Decision.String() + ": " + e.Rule + "\n")
	if e.Narrower {
		b.WriteString("A rule denies a part of what the filter matches: those messages are not delivered.\n")
	}
	for _, s := range e.Steps {
		b.WriteString("  " + strings.Join([]string{s.Rule, s.Decision.String(), s.Text, s.Why}, "\t") + "\n")
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	if _, err := io.WriteString(w, b.String()); err != nil {
		return err
	}
	return w.Flush()
}
