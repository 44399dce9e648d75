package manage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
)

const userDatabasePath = "/user-database/"

// databaseCommand is like apiCommand, and explains the error of a broker without a user database.
func databaseCommand(use, short, long string, f *apiFlags, operands int, run apiRun) *cobra.Command {
	return apiCommand(use, short, long, f, operands, operands, func(ctx context.Context, api *apiClient, args []string) error {
		err := run(ctx, api, args)
		if e, ok := errors.AsType[*apiError](err); ok && strings.HasPrefix(e.text, "unknown path") {
			return errors.New("the broker has no user database; set access.user_database to true, or use linnet passwd for a password file")
		}
		return err
	})
}

func newUsers(std cli.Streams) *cobra.Command {
	cmd := newDatabaseObjects(std, "user")
	cmd.AddCommand(newImportUsers(std), newExportUsers(std))
	return cmd
}

// newDatabaseObjects creates the commands for users, groups or roles.
func newDatabaseObjects(std cli.Streams, kind string) *cobra.Command {
	one := func(name string) string { return userDatabasePath + kind + "s/" + url.PathEscape(name) }
	cmd := newListObjects(std, kind, kind+"s", "Manage the "+kind+"s of the user database")
	cmd.AddCommand(newListObjects(std, kind, "list", "List the "+kind+"s"),
		databaseCommand("show NAME", "Print a "+kind+" as JSON", "", &apiFlags{}, 1, func(ctx context.Context, api *apiClient, args []string) error {
			var object json.RawMessage
			if err := api.call(ctx, http.MethodGet, one(args[0]), nil, nil, &object); err != nil {
				return err
			}
			return printJSON(std.Out, object)
		}),
		databaseCommand("set NAME", "Add or replace a "+kind+", from JSON on standard input", "", &apiFlags{}, 1, func(ctx context.Context, api *apiClient, args []string) error {
			body, err := api.open(ctx, http.MethodPut, one(args[0]), nil, std.In, "application/json")
			if err != nil {
				return err
			}
			return body.Close()
		}),
		databaseCommand("delete NAME", "Delete a "+kind, "", &apiFlags{}, 1, func(ctx context.Context, api *apiClient, args []string) error {
			return api.call(ctx, http.MethodDelete, one(args[0]), nil, nil, nil)
		}))
	return cmd
}

// databaseObject has the fields of a user, group or role that a list shows.
type databaseObject struct {
	Name, Username string
	Disabled       bool
	ReadOnly       bool `json:"read_only"`
	Rules          []json.RawMessage
	Roles, Groups  []struct{ Name string }
}

func linkNames(links []struct{ Name string }) string {
	names := make([]string, len(links))
	for i, l := range links {
		names[i] = l.Name
	}
	return strings.Join(names, ", ")
}

func newListObjects(std cli.Streams, kind, use, short string) *cobra.Command {
	f, search, limit := &apiFlags{}, "", 0
	header := map[string][]string{
		"user": {"NAME", "RULES", "ROLES", "GROUPS", "DISABLED", "READ-ONLY"}, "group": {"NAME", "ROLES"}, "role": {"NAME", "RULES"},
	}[kind]
	cmd := databaseCommand(use, short, "", f, 0, func(ctx context.Context, api *apiClient, _ []string) error {
		p := pages{path: userDatabasePath + kind + "s", key: "items", query: url.Values{}, limit: limit}
		set(p.query, "search", search)
		return printPages(ctx, api, std, p, newTable(std.Out, f.json, header...), func(o *databaseObject) []string {
			if kind == "group" {
				return []string{o.Name, linkNames(o.Roles)}
			}
			return []string{
				o.Name + o.Username, digits(len(o.Rules)), linkNames(o.Roles), linkNames(o.Groups), strconv.FormatBool(o.Disabled), strconv.FormatBool(o.ReadOnly),
			}[:len(header)]
		})
	})
	cmd.Flags().StringVar(&search, "search", "", "list only the names that contain this `string`")
	limitFlag(cmd, &limit)
	return cmd
}

func newImportUsers(std cli.Streams) *cobra.Command {
	return databaseCommand("import FILE", "Import users, groups and roles from JSON Lines, or users from CSV",
		"Add or replace the objects in a file, which is CSV if its name ends in .csv, and\n"+
			"otherwise JSON Lines. If a line is invalid, nothing is imported.", &apiFlags{}, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			file, err := os.Open(args[0])
			if err != nil {
				return err
			}
			defer func() { _ = file.Close() }() // read-only, so the error does not matter
			kind := "application/x-ndjson"
			if strings.HasSuffix(strings.ToLower(args[0]), ".csv") {
				kind = "text/csv"
			}
			progress := std.StartProgress("importing")
			defer progress.Stop()
			body, err := api.open(ctx, http.MethodPost, userDatabasePath+"import", nil, progress.CountReads(file), kind)
			if err != nil {
				return err
			}
			defer func() { _ = body.Close() }() // as above
			var done struct {
				Created, Replaced struct{ Users, Groups, Roles int }
			}
			if err := json.NewDecoder(body).Decode(&done); err != nil {
				return err
			}
			c, r := done.Created, done.Replaced
			return progress.Print(fmt.Sprintf("imported %s, %s and %s (%d replaced)\n",
				plural(c.Users+r.Users, "user"), plural(c.Groups+r.Groups, "group"), plural(c.Roles+r.Roles, "role"), r.Users+r.Groups+r.Roles))
		})
}

func newExportUsers(std cli.Streams) *cobra.Command {
	return databaseCommand("export", "Print the user database as JSON Lines, including password hashes", "", &apiFlags{}, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			body, err := api.open(ctx, http.MethodGet, userDatabasePath+"export", nil, http.NoBody, "")
			if err != nil {
				return err
			}
			_, err = io.Copy(std.Out, body)
			return errors.Join(err, body.Close())
		})
}
