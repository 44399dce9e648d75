package commands

import (
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/manage"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/access"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
	"github.com/linnetmq/linnet/cmd/linnet/internal/serve"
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
	broker                       manage.Explainer
}

// newACLExplain creates "linnet acl explain".
func newACLExplain(std cli.Streams) *cobra.Command {
	var f explainFlags
	cmd := &cobra.Command{
		Use:   "explain",
		Short: "Show which ACL rule allows or denies a request, and why",
		Long: "Evaluate a request against the ACL rules of a configuration, or against ACL files and\n" +
			"then ledgers, and show every rule that was checked. The exit code is 0 if the request\n" +
			"is allowed, and 1 if it is denied or the result depends on the password. Bans and\n" +
			"client certificates are not considered.\n" +
			"Without files, or if the configuration enables the user database, the running broker is\n" +
			"asked, which also considers bans.\n\n" +
			"  linnet acl explain --config linnet.yaml --username joe --action connect\n" +
			"  linnet acl explain --acl-file acl.conf --client dev1 --username joe \\\n" +
			"    --ip 192.0.2.7 --action publish --topic toCloud/dev1",
		Args: cmdline.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context(), std.Out) },
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVarP(&f.configFile, "config", "c", "", "configuration `file` whose access settings are evaluated, as in the broker")
	flags.StringArrayVar(&f.aclFiles, "acl-file", nil, "ACL `file` in the five-column format (repeatable)")
	flags.StringArrayVar(&f.ledgers, "ledger", nil, "ledger `file` in JSON or YAML (repeatable)")
	flags.StringVar(&f.client, "client", "", "client `ID`")
	flags.StringVar(&f.username, "username", "", "user `name`")
	flags.StringVar(&f.ip, "ip", "", "client IP `address`, with an optional port")
	flags.StringVar(&f.listener, "listener", "", "`ID` of the listener that the client connects to (default with --config: the first listener)")
	flags.StringVar(&f.action, "action", "", "`action`: connect, publish, subscribe or receive")
	flags.StringVar(&f.topic, "topic", "", "`topic` to publish to or receive from, or topic filter to subscribe to")
	f.broker.Register(flags)
	return cmd
}

func (f *explainFlags) run(ctx context.Context, out io.Writer) error {
	r, err := adapt.AccessRequest(f.question())
	if err != nil {
		return cli.WrongUsage(err)
	}
	e, err := f.explain(ctx, r)
	if err != nil {
		return err
	}
	if err := printExplanation(out, &e); err != nil {
		return err
	}
	if e.Decision != mqtt.Allow {
		return cli.ExitCode(cli.ExitFailed)
	}
	return nil
}

// question is the question that the flags ask.
func (f *explainFlags) question() rest.AccessQuestion {
	return rest.AccessQuestion{
		Action: f.action, Topic: f.topic, ClientID: f.client, Username: f.username, Remote: f.ip, Listener: f.listener,
	}
}

// explain answers the question from the files, or asks the running broker if there are none or it has the user database.
func (f *explainFlags) explain(ctx context.Context, r *auth.Request) (e auth.Explanation, err error) {
	cfg, err := f.config(r)
	if err != nil {
		return e, err
	}
	if cfg != nil && cfg.Access.UserDatabase {
		return f.askBroker(ctx, cfg.DataDir, "only the running broker can read the user database")
	}
	if cfg != nil {
		return access.ExplainOffline(ctx, cfg, serve.ServerOptions, r)
	}
	if len(f.aclFiles)+len(f.ledgers) == 0 {
		return f.askBroker(ctx, "", "without --config, --acl-file or --ledger, the running broker is asked")
	}
	explain, err := f.rules()
	if err != nil {
		return e, err
	}
	if e, err = explain(r); err != nil {
		return e, cli.WrongUsage(err)
	}
	return e, nil
}

// askBroker returns the explanation of the broker that runs with a data directory.
func (f *explainFlags) askBroker(ctx context.Context, dataDir, why string) (auth.Explanation, error) {
	answer, err := f.broker.Explain(ctx, dataDir, f.question())
	if err != nil {
		return auth.Explanation{}, fmt.Errorf("%s: %w", why, err)
	}
	decisions := map[string]mqtt.Decision{mqtt.Allow.String(): mqtt.Allow, mqtt.Deny.String(): mqtt.Deny, mqtt.Pass.String(): mqtt.Pass}
	e := auth.Explanation{Decision: decisions[answer.Decision], Rule: answer.Rule, Narrower: answer.Narrower}
	for _, s := range answer.Steps {
		e.Steps = append(e.Steps, auth.Step{Rule: s.Rule, Text: s.Text, Decision: decisions[s.Decision], Why: s.Why})
	}
	return e, nil
}

// rules reads the files of the flags. It returns what explains their decisions.
func (f *explainFlags) rules() (func(*auth.Request) (auth.Explanation, error), error) {
	var sources []auth.Source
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
	hook, err := auth.New(auth.Options{Sources: sources})
	if err != nil {
		return nil, err
	}
	return hook.Explain, nil
}

// config loads the configuration, and checks that it has the listener. It returns nil without --config.
func (f *explainFlags) config(r *auth.Request) (*config.Config, error) {
	if f.configFile == "" {
		return nil, nil
	}
	if len(f.aclFiles)+len(f.ledgers) > 0 {
		return nil, cli.Usagef("flag --config cannot be combined with --acl-file or --ledger; the configuration specifies the files")
	}
	cfg, err := migrate.Load(f.configFile, config.ServiceEnvironment(f.configFile))
	if err == nil {
		cfg, err = serve.Effective(cfg)
	}
	if err != nil {
		return nil, err
	}
	return cfg, access.CompleteListener(cfg, new(*r))
}

// stepsShown is how many of the first and of the last steps of an explanation are printed even if they decide nothing.
const stepsShown = 100

// printExplanation writes the decision, then a line for each rule asked.
func printExplanation(out io.Writer, e *auth.Explanation) error {
	var b strings.Builder
	b.WriteString(e.Decision.String() + ": " + e.Rule + "\n")
	if e.Narrower {
		b.WriteString("An ACL rule denies some of the topics that this filter matches. Messages on those topics are not delivered.\n")
	}
	omitted := 0
	for i, s := range e.Steps {
		if s.Decision == mqtt.Pass && i >= stepsShown && i < len(e.Steps)-stepsShown {
			omitted++
			continue
		}
		if omitted > 0 {
			fmt.Fprintf(&b, "  ... %d more that did not decide\n", omitted)
			omitted = 0
		}
		b.WriteString("  " + strings.Join([]string{s.Rule, s.Decision.String(), s.Text, s.Why}, "\t") + "\n")
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	if _, err := io.WriteString(w, b.String()); err != nil {
		return err
	}
	return w.Flush()
}
