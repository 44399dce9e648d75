package manage

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/timetext"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func (c objectCommands) list(use, short string) *cobra.Command {
	f, search, role, group, tenant, limit := &apiFlags{}, "", "", "", "", 0
	header := map[userdb.Kind][]string{
		userdb.KindUser:  {"NAME", "STATUS", "ROLES", "GROUPS", "RULES"},
		userdb.KindGroup: {"NAME", "ROLES", "DESCRIPTION"},
		userdb.KindRole:  {"NAME", "RULES", "DESCRIPTION"},
	}[c.kind]
	cmd := c.command(use, short, "", f, func(ctx context.Context, api *apiClient, _ []string) error {
		p := pages{path: c.listPath(), key: "items", query: url.Values{}, limit: limit}
		set(p.query, "search", search)
		set(p.query, "role", role)
		set(p.query, "group", group)
		set(p.query, "tenant", tenant)
		err := printPages(ctx, api, c.std, p, newTable(c.std.Out, f.json, header...).ifEmpty(c.std.Err, "no "+string(c.kind)+"s found"), func(o *databaseObject) []string {
			switch c.kind {
			case userdb.KindGroup:
				return []string{o.Name, linkNames(o.Roles), o.Description}
			case userdb.KindRole:
				return []string{o.Name, digits(len(o.Rules)), o.Description}
			default:
				return []string{o.Username, o.status(), linkNames(o.Roles), linkNames(o.Groups), digits(len(o.Rules))}
			}
		})
		if c.kind == userdb.KindUser && isUnknownPath(err) && role+group+tenant == "" {
			if ofFile := printFileUsers(ctx, api, c.std, f.json, search, limit); !hasStatus(ofFile, http.StatusNotImplemented) {
				return ofFile
			}
		}
		return err
	})
	cmd.Flags().StringVar(&search, "search", "", "list only the names that contain this `string`")
	if c.kind != userdb.KindRole {
		cmd.Flags().StringVar(&role, "role", "", "list only those that have this `role` themselves")
	}
	if c.kind == userdb.KindUser {
		cmd.Flags().StringVar(&group, "group", "", "list only the members of this `group`")
		cmd.Flags().StringVar(&tenant, "tenant", "", "list only the users of this `tenant`")
	}
	limitFlag(cmd, &limit)
	return cmd
}

// status summarizes the restrictions of a user or role.
func (o *databaseObject) status() string {
	var words []string
	expired := !o.Expires.IsZero() && time.Now().After(o.Expires)
	for _, s := range []struct {
		word    string
		applies bool
	}{
		{"enabled", o.Username != "" && !o.Disabled && !expired},
		{"disabled", o.Disabled},
		{"expired", expired},
		{"tenant " + o.Tenant, o.Tenant != ""},
		{"operator", o.Operator},
		{string(o.LoginMethod) + " only", o.LoginMethod.Limited()},
		{"read-only", o.ReadOnly},
		{"no password", o.Username != "" && !o.HasPassword},
		{"old password valid", !o.OldUntil.IsZero()},
		{"denies wildcard subscriptions", o.DenyWildcards},
	} {
		if s.applies {
			words = append(words, s.word)
		}
	}
	return strings.Join(words, ", ")
}

func linkNames(links []userdb.Link) string {
	names := make([]string, len(links))
	for i, l := range links {
		if names[i] = l.Name; l.Priority != 0 {
			names[i] += fmt.Sprintf(" (priority %d)", l.Priority)
		}
	}
	return strings.Join(names, ", ")
}

// ruleText returns a rule with the fields that its String method omits.
func ruleText(rule userdb.Rule) string {
	var details []string
	if rule.Match == userdb.Mosquitto {
		details = append(details, "match "+string(rule.Match))
	}
	if rule.Priority != 0 {
		details = append(details, fmt.Sprintf("priority %d", rule.Priority))
	}
	if details == nil {
		return rule.String()
	}
	return fmt.Sprintf("%s (%s)", rule, strings.Join(details, ", "))
}

func (c objectCommands) show() *cobra.Command {
	f := &apiFlags{}
	return c.command("show NAME", "Show a KIND", "", f, func(ctx context.Context, api *apiClient, args []string) error {
		return c.print(ctx, api, args[0], f.json)
	})
}

// print prints an object's fields that are not empty, and its numbered rules.
func (c objectCommands) print(ctx context.Context, api *apiClient, name string, asJSON bool) error {
	var o databaseObject
	if err := api.call(ctx, http.MethodGet, c.path(name), nil, nil, printedOrDecoded(c.std.Out, asJSON, &o)); err != nil || asJSON {
		return err
	}
	fields := [][2]string{
		{string(c.kind), o.name()},
		{"display name", o.DisplayName},
		{"description", o.Description},
		{"status", o.status()},
		{"client ID", o.ClientID},
		{"roles", linkNames(o.Roles)},
		{"groups", linkNames(o.Groups)},
	}
	if !o.Expires.IsZero() {
		fields = append(fields, [2]string{"expires", timetext.Format(o.Expires)})
	}
	if !o.OldUntil.IsZero() {
		fields = append(fields, [2]string{"old password", "valid until " + timetext.Format(o.OldUntil)})
	}
	for i, rule := range o.Rules {
		fields = append(fields, [2]string{"rule " + digits(i+1), ruleText(rule)})
	}
	var b strings.Builder
	for _, field := range fields {
		if field[1] != "" {
			fmt.Fprintf(&b, "%-14s%s\n", field[0], printable(field[1]))
		}
	}
	return c.std.Print(b.String())
}

// printFileUsers lists the users of the password file.
func printFileUsers(ctx context.Context, api *apiClient, std cli.Streams, asJSON bool, search string, limit int) error {
	t := newTable(std.Out, asJSON, "NAME", "HASH", "DEFINED IN").ifEmpty(std.Err, "no users found")
	return printPages(ctx, api, std, pages{"/users", "users", url.Values{"search": {search}}, limit}, t, func(u *apitypes.User) []string {
		return []string{u.Username, u.Hash, u.DefinedIn}
	})
}
