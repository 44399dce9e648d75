package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/timetext"
)

// objectFlags collects the changes that the flags of add and set request, in their order.
type objectFlags struct {
	apiFlags
	flags    *pflag.FlagSet
	changes  []func(*databaseObject) error
	priority int
}

// change defines a flag that changes an object. It can be repeated.
func (f *objectFlags) change(name, usage string, apply func(o *databaseObject, value string) error) {
	f.flags.Func(name, usage, func(value string) error {
		f.changes = append(f.changes, func(o *databaseObject) error {
			if err := apply(o, value); err != nil {
				return cli.Usagef("--%s %q: %w", name, value, err)
			}
			return nil
		})
		return nil
	})
}

func (f *objectFlags) text(name, usage string, field func(*databaseObject) *string) {
	f.change(name, usage, func(o *databaseObject, value string) error {
		*field(o) = value
		return nil
	})
}

func (f *objectFlags) boolean(name, usage string, field func(*databaseObject) *bool) {
	f.flags.BoolFunc(name, usage, func(text string) error {
		value, err := strconv.ParseBool(text)
		if err != nil {
			return errors.New("use true or false")
		}
		f.changes = append(f.changes, func(o *databaseObject) error {
			*field(o) = value
			return nil
		})
		return nil
	})
}

// links defines the flags for the roles or the groups of an object.
func (f *objectFlags) links(kind string, isNew bool, field func(*databaseObject) *[]userdb.Link) {
	remove := func(o *databaseObject, name string) (found bool) {
		before := len(*field(o))
		*field(o) = slices.DeleteFunc(*field(o), func(l userdb.Link) bool { return l.Name == name })
		return len(*field(o)) < before
	}
	add := kind
	if !isNew {
		add = "add-" + kind
		f.change("remove-"+kind, "remove this `"+kind+"` (repeatable)", func(o *databaseObject, name string) error {
			if !remove(o, name) {
				return fmt.Errorf("%q does not have this %s", o.name(), kind)
			}
			return nil
		})
	}
	f.change(add, "assign this `"+kind+"` (repeatable)", func(o *databaseObject, name string) error {
		if f.flags.Changed("priority") || !slices.ContainsFunc(*field(o), func(l userdb.Link) bool { return l.Name == name }) {
			remove(o, name)
			*field(o) = append(*field(o), userdb.Link{Name: name, Priority: f.priority})
		}
		return nil
	})
}

// define adds the flags for the fields that a kind of object has.
func (f *objectFlags) define(cmd *cobra.Command, kind userdb.Kind, isNew bool) {
	f.flags = cmd.Flags()
	f.text("display-name", "`name` to show to people", func(o *databaseObject) *string { return &o.DisplayName })
	f.text("description", "free `text`", func(o *databaseObject) *string { return &o.Description })
	if kind == userdb.KindRole {
		f.boolean("deny-wildcards", "deny subscriptions with + or #", func(o *databaseObject) *bool { return &o.DenyWildcards })
	} else {
		f.links("role", isNew, func(o *databaseObject) *[]userdb.Link { return &o.Roles })
		f.flags.IntVar(&f.priority, "priority", 0, "priority of what this command assigns; a higher `number` is evaluated first")
	}
	if kind == userdb.KindUser {
		f.links("group", isNew, func(o *databaseObject) *[]userdb.Link { return &o.Groups })
		f.text("client", "the only client `ID` with which the user can connect", func(o *databaseObject) *string { return &o.ClientID })
		f.change("login-method", "limit the user to one login `method`: password, certificate or any", func(o *databaseObject, value string) error {
			o.LoginMethod = cmp.Or(userdb.LoginMethod(value), userdb.AnyMethod)
			return nil
		})
		f.text("tenant", "`name` of the user's tenant", func(o *databaseObject) *string { return &o.Tenant })
		f.boolean("operator", "let the user connect without a tenant, and see the topics of all tenants", func(o *databaseObject) *bool { return &o.Operator })
		f.boolean("read-only", "do not allow the user to publish", func(o *databaseObject) *bool { return &o.ReadOnly })
		f.change("expires", "`when` the user expires: "+expiryForms, setExpiry)
	}
	if kind != userdb.KindGroup {
		for _, action := range []userdb.Action{userdb.Publish, userdb.Subscribe} {
			f.change(string(action), "allow clients to "+string(action)+" to this topic `filter` (repeatable)", func(o *databaseObject, filter string) error {
				if rule := (userdb.Rule{Allow: true, Action: action, Topic: filter}); !slices.Contains(o.Rules, rule) {
					o.Rules = append(o.Rules, rule)
				}
				return nil
			})
		}
	}
}

const expiryForms = `a duration such as 90d, a time such as "2030-01-31 22:00", or never`

func setExpiry(o *databaseObject, value string) error {
	now := time.Now()
	expires, err := timetext.Future(value, now)
	if err != nil && value != "never" || expires.Equal(now) {
		return errors.New("use " + expiryForms)
	}
	o.Expires = expires.UTC().Truncate(time.Second)
	return nil
}

func (f *objectFlags) apply(o *databaseObject) error {
	for _, change := range f.changes {
		if err := change(o); err != nil {
			return err
		}
	}
	return nil
}

func (c objectCommands) add() *cobra.Command {
	f, password := &objectFlags{}, &passwordFlags{}
	cmd := c.command("add NAME", "Add a KIND", "", &f.apiFlags, func(ctx context.Context, api *apiClient, args []string) error {
		o := &databaseObject{Name: args[0]}
		err := f.apply(o)
		if err == nil && c.kind == userdb.KindUser {
			o.Username, o.Name = o.Name, ""
			err = password.read(c.std, o)
		}
		if err == nil {
			err = api.call(ctx, http.MethodPost, c.listPath(), nil, o, nil)
		}
		first := c.kind == userdb.KindUser && isUnknownPath(err)
		if first {
			err = api.call(ctx, http.MethodPost, userDatabasePath+"first-user", nil, o, nil)
		}
		switch {
		case err != nil:
			return err
		case password.generate:
			return password.print(c.std, args[0], f.json)
		case c.kind == userdb.KindUser && !first && !o.HasOwnPermissions():
			return c.report(&f.apiFlags, args[0], "added, without permissions of its own; grant them with linnet users add-rule or linnet users set --add-role")
		}
		return c.report(&f.apiFlags, args[0], "added")
	})
	if f.define(cmd, c.kind, true); c.kind == userdb.KindUser {
		cmd.Long = "Add a user. It can do only what its rules, roles and groups allow.\n\n" +
			"On a broker without authentication, this enables the user database. Clients then\n" +
			"need a username and a password, even on localhost. Unless you specify permissions,\n" +
			"that first user can use all topics.\n\n" + promptHelp
		password.define(cmd)
		cmd.Flags().BoolVar(&password.none, "no-password", false, "set no password; a certificate or another backend authenticates the user")
		asking(cmd)
	}
	return cmd
}

func (c objectCommands) set() *cobra.Command {
	f := &objectFlags{}
	cmd := c.command("set NAME", "Change a KIND", "Change the fields of a KIND that the flags specify. To clear a field, pass an\nempty string, or append =false to a flag that has no value.",
		&f.apiFlags, func(ctx context.Context, api *apiClient, args []string) error {
			if len(f.changes) == 0 {
				return cli.Usagef("%ss set requires a flag that specifies what to change", c.kind)
			}
			if f.flags.Changed("publish") || f.flags.Changed("subscribe") {
				api.warnings = append(api.warnings, fmt.Sprintf("existing rules still apply; remove them with linnet %ss remove-rule", c.kind))
			}
			return c.editAndPrint(ctx, api, args[0], f.json, f.apply)
		})
	f.define(cmd, c.kind, false)
	return asking(cmd)
}

func (c objectCommands) editAndPrint(ctx context.Context, api *apiClient, name string, asJSON bool, change func(*databaseObject) error) error {
	if err := editResource(ctx, api, c.path(name), change); err != nil {
		return err
	}
	return c.print(ctx, api, name, asJSON)
}

func (c objectCommands) setDisabled(verb, short string, disabled bool) *cobra.Command {
	f := &apiFlags{}
	return asking(c.command(verb+" NAME", short, "", f, func(ctx context.Context, api *apiClient, args []string) error {
		if err := editResource(ctx, api, c.path(args[0]), func(o *databaseObject) error {
			if o.Disabled = false; disabled {
				o.Disable()
			}
			return nil
		}); err != nil {
			return err
		}
		return c.report(f, args[0], verb+"d")
	}))
}
