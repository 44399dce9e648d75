package manage

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const userDatabasePath = "/user-database/"

// objectCommands creates the commands for the users, the groups or the roles of the user database.
type objectCommands struct {
	std  cli.Streams
	kind userdb.Kind
}

func newUsers(std cli.Streams) *cobra.Command {
	c := objectCommands{std, userdb.KindUser}
	return c.root(c.addRule(), c.removeRule(), c.passwd(),
		c.setDisabled("disable", "Disable a user and disconnect its clients", true), c.setDisabled("enable", "Enable a disabled user", false),
		newImportUsers(std), newConvertUsers(std), newExportUsers(std), newDatabaseSettings(std))
}

func newGroups(std cli.Streams) *cobra.Command { return objectCommands{std, userdb.KindGroup}.root() }

func newRoles(std cli.Streams) *cobra.Command {
	c := objectCommands{std, userdb.KindRole}
	return c.root(c.addRule(), c.removeRule(), newAssignRole(std))
}

func (c objectCommands) root(more ...*cobra.Command) *cobra.Command {
	cmd := c.list(c.text("KINDs"), "Manage the KINDs of the user database")
	cmd.AddCommand(append(more, c.list("list", "List the KINDs"), c.show(), c.add(), c.set(), c.remove())...)
	return cmd
}

// text replaces KIND in a string.
func (c objectCommands) text(s string) string { return strings.ReplaceAll(s, "KIND", string(c.kind)) }

// command creates a command that requires all the arguments in use.
func (c objectCommands) command(use, short, long string, f *apiFlags, run apiRun) *cobra.Command {
	operands := strings.Count(use, " ")
	return apiCommand(use, c.text(short), c.text(long), f, operands, operands, needsDatabase(func(ctx context.Context, api *apiClient, args []string) error {
		if operands > 0 && args[0] == "" {
			return cli.Usagef("the name of the %s is empty", c.kind)
		}
		return run(ctx, api, args)
	}))
}

// needsDatabase explains the error of a broker without a user database.
func needsDatabase(run apiRun) apiRun {
	return func(ctx context.Context, api *apiClient, args []string) error {
		err := run(ctx, api, args)
		if isUnknownPath(err) {
			return errors.New("the broker has no user database; if it has no authentication yet, add the first user with linnet users add; " +
				"if it has a password file, run linnet users convert, or use linnet passwd; otherwise set access.user_database to true")
		}
		return err
	}
}

func isUnknownPath(err error) bool {
	e, ok := errors.AsType[*apiError](err)
	return ok && e.code == apitypes.CodeUnknownPath
}

func (c objectCommands) listPath() string { return userDatabasePath + c.text("KINDs") }

// path also escapes periods, so that the names . and .. are not taken for directories.
func (c objectCommands) path(name string) string {
	return c.listPath() + "/" + strings.ReplaceAll(url.PathEscape(name), ".", "%2E")
}

// report confirms a change.
func (c objectCommands) report(f *apiFlags, name, what string) error {
	if f.json {
		return nil
	}
	return c.std.Print(fmt.Sprintf("%s %s %s\n", c.kind, printable(name), what))
}

// databaseObject is a user, group or role. The fields that its kind lacks are empty.
type databaseObject struct {
	userdb.User
	Username      string `json:"username,omitempty"`
	Name          string `json:"name,omitempty"`
	Password      string `json:"password,omitempty"`
	HasPassword   bool   `json:"has_password,omitempty"`
	DenyWildcards bool   `json:"deny_wildcards,omitempty"`

	KeepOldSeconds *int64    `json:"keep_old_password_seconds,omitempty"`
	OldUntil       time.Time `json:"old_password_until,omitzero"`
}

func (o *databaseObject) name() string { return cmp.Or(o.Username, o.Name) }

// editResource reads a resource, changes it and writes it back. That fails if someone else has changed it meanwhile.
func editResource[T any](ctx context.Context, api *apiClient, path string, change func(*T) error) error {
	reading, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	read, err := api.send(reading, http.MethodGet, path, nil, http.NoBody, http.Header{})
	if err != nil {
		return err
	}
	value, decoder := new(T), json.NewDecoder(read.Body)
	decoder.DisallowUnknownFields() // writing back would delete them
	if err := errors.Join(decoder.Decode(value), read.Body.Close()); err != nil {
		return fmt.Errorf("invalid response from %s: %w; use the same release of linnet as the broker", api.base, err)
	}
	if err := change(value); err != nil {
		return err
	}
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	written, err := api.send(ctx, http.MethodPut, path, nil, bytes.NewReader(text), http.Header{"Content-Type": {"application/json"}, "If-Match": {read.Header.Get("ETag")}})
	if err != nil {
		return err
	}
	return written.Body.Close()
}
