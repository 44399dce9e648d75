package manage

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/topics"
)

func (c objectCommands) addRule() *cobra.Command {
	f, client, literal, position := &apiFlags{}, "", false, 0
	cmd := c.command("add-rule NAME allow|deny ACTION TOPIC", "Add an ACL rule to a KIND",
		"Add an ACL rule to a KIND. ACTION is publish, subscribe or all. TOPIC is a topic\n"+
			"filter, in which %u stands for the username and %c for the client ID.\n\n"+
			"As in Mosquitto's dynamic security, ACTION can also be receive, subscribe_only or\n"+
			"unsubscribe. With the last two, TOPIC can have a prefix such as $share/+/.\n\n"+
			"The first rule that matches decides. By default, a deny rule becomes the first and\n"+
			"an allow rule the last. A rule that already exists is moved only with --position.", f,
		func(ctx context.Context, api *apiClient, args []string) error {
			if args[1] != "allow" && args[1] != "deny" {
				return cli.Usagef("expected allow or deny after the name, got %q", args[1])
			}
			rule := userdb.Rule{Allow: args[1] == "allow", Action: userdb.Action(args[2]), Topic: args[3], ClientID: client}
			if literal {
				rule.Match = userdb.Literal
			} else if topics.FirstLevel(rule.Topic) == "$share" && (rule.Action == userdb.SubscribeOnly || rule.Action == userdb.Unsubscribe) {
				rule.Match = userdb.Mosquitto // a plain rule never sees the prefix
			}
			var rules []userdb.Rule
			err := c.editAndPrint(ctx, api, args[0], f.json, func(o *databaseObject) error {
				err := o.insertRule(rule, position)
				rules = o.Rules
				return err
			})
			if i := slices.IndexFunc(rules, allowsEverything); err == nil && i >= 0 && rule.Allow && !allowsEverything(rule) {
				api.warnings = append(api.warnings, fmt.Sprintf("rule %d still allows all topics; to restrict the %s, run linnet %[2]ss remove-rule %s %[1]d", i+1, c.kind, printable(args[0])))
			}
			return err
		})
	cmd.Flags().IntVar(&position, "position", 0, "the `number` that the rule gets; 1 is evaluated first")
	cmd.Flags().StringVar(&client, "client", "", "apply the rule only to the client with this `ID`")
	cmd.Flags().BoolVar(&literal, "literal", false, "match only a topic or filter with exactly this text")
	return asking(cmd)
}

func allowsEverything(r userdb.Rule) bool {
	return r == userdb.Rule{Allow: true, Action: "all", Topic: "#", Priority: r.Priority}
}

// insertRule inserts a rule at a position from 1, or at the default position if that is 0.
func (o *databaseObject) insertRule(rule userdb.Rule, position int) error {
	same := func(other userdb.Rule) bool {
		other.Priority = 0
		return other == rule
	}
	if position == 0 && slices.ContainsFunc(o.Rules, same) {
		return nil
	}
	switch o.Rules = slices.DeleteFunc(o.Rules, same); {
	case position < 0 || position > len(o.Rules)+1:
		return cli.Usagef("invalid --position %d; use 1 to %d", position, len(o.Rules)+1)
	case position == 0 && rule.Allow:
		position = len(o.Rules) + 1
	case position == 0:
		position = 1
	}
	if len(o.Rules) > 0 { // the broker sorts by priority
		following := o.Rules[min(position, len(o.Rules))-1:]
		rule.Priority = slices.MaxFunc(following, func(a, b userdb.Rule) int { return cmp.Compare(a.Priority, b.Priority) }).Priority
	}
	o.Rules = slices.Insert(o.Rules, position-1, rule)
	return nil
}

func (c objectCommands) removeRule() *cobra.Command {
	f := &apiFlags{}
	return asking(c.command("remove-rule NAME NUMBER", "Remove an ACL rule from a KIND", "Remove the rule that has this number in linnet KINDs show.", f,
		func(ctx context.Context, api *apiClient, args []string) error {
			return c.editAndPrint(ctx, api, args[0], f.json, func(o *databaseObject) error {
				n, err := strconv.Atoi(args[1])
				if err != nil || n < 1 || n > len(o.Rules) {
					return cli.Usagef("%s %q has no rule %q; linnet %[1]ss show prints the numbers", c.kind, args[0], args[1])
				}
				o.Rules = slices.Delete(o.Rules, n-1, n)
				return nil
			})
		}))
}

const databaseSettingsPath = userDatabasePath + "settings"

// defineSettings defines a flag for each setting.
func defineSettings(s *userdb.Settings) *pflag.FlagSet {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.StringVar(&s.AnonymousGroup, "anonymous-group", s.AnonymousGroup, "the `group` of clients without a username")
	flags.StringVar(&s.CommonGroup, "common-group", s.CommonGroup, "the `group` that applies to every client")
	flags.StringVar(&s.EnforcedGroup, "enforced-group", s.EnforcedGroup, "the `group` whose rules precede the own rules of tenants' users")
	d := &s.Defaults
	for action, value := range map[string]*bool{"publish": &d.Publish, "subscribe": &d.Subscribe, "receive": &d.Receive, "unsubscribe": &d.Unsubscribe} {
		flags.BoolVar(value, "default-"+action, *value, "allow clients to "+action+" if no rule matches")
	}
	return flags
}

func newDatabaseSettings(std cli.Streams) *cobra.Command {
	f, given := &apiFlags{}, defineSettings(new(userdb.Settings))
	cmd := apiCommand("settings", "Show or change the defaults and the anonymous, common and enforced groups", "", f, 0, 0,
		needsDatabase(func(ctx context.Context, api *apiClient, _ []string) error {
			var changes []string
			given.VisitAll(func(flag *pflag.Flag) {
				if flag.Changed {
					changes = append(changes, "--"+flag.Name+"="+flag.Value.String())
				}
			})
			if len(changes) > 0 {
				if err := editResource(ctx, api, databaseSettingsPath, func(s *userdb.Settings) error { return defineSettings(s).Parse(changes) }); err != nil {
					return err
				}
			}
			var s userdb.Settings
			if err := api.call(ctx, http.MethodGet, databaseSettingsPath, nil, nil, &s); err != nil {
				return err
			}
			if f.json {
				return printJSON(std.Out, s)
			}
			var b strings.Builder
			defineSettings(&s).VisitAll(func(flag *pflag.Flag) { fmt.Fprintf(&b, "%-21s%s\n", flag.Name, printable(flag.Value.String())) })
			return std.Print(b.String())
		}))
	cmd.Flags().AddFlagSet(given)
	return cmd
}
