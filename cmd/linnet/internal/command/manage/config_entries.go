package manage

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/bridges"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// listRoutes are the API's paths for the lists of the configuration.
var listRoutes = map[string]string{"rules": "/config/rules", "bridges": "/config/bridges", "history": "/config/histories", "consumers": "/config/consumers"}

// parseEntryID splits an ID such as rules/hot.
func parseEntryID(id string) (route, name string, err error) {
	list, name, _ := strings.Cut(id, "/") //arch:ok not a topic
	if route = listRoutes[list]; route == "" || name == "" {
		return "", "", cli.Usagef("%q does not name an entry; use rules/NAME, bridges/NAME, history/NAME or consumers/NAME", id)
	}
	return route, name, nil
}

// entryText returns the YAML of an entry, or "" if there is no such entry.
func (c *apiClient) entryText(ctx context.Context, route, name string) (string, error) {
	var list struct{ Rules, Entries []apitypes.ConfigEntry }
	err := c.call(ctx, http.MethodGet, route, nil, nil, &list)
	for _, e := range slices.Concat(list.Rules, list.Entries) {
		if e.Name == name {
			return e.Text, err
		}
	}
	return "", err
}

func newGetEntry(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	cmd := apiCommand("get KEY|LIST/NAME", "Print a setting, or a rule, bridge or history as YAML", "", f, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			if !strings.Contains(args[0], "/") && listRoutes[args[0]] == "" { //arch:ok not a topic
				return printSetting(ctx, api, std, args[0], f.json)
			}
			route, name, err := parseEntryID(args[0])
			if err != nil {
				return err
			}
			switch text, err := api.entryText(ctx, route, name); {
			case err != nil:
				return err
			case text == "":
				return fmt.Errorf("the configuration has no entry %s", args[0])
			case f.json:
				return printJSON(std.Out, map[string]string{"name": name, "text": text})
			default:
				return std.Print(text)
			}
		})
	cmd.Example = "  linnet config get limits.maximum_clients\n  linnet config get rules/hot > hot.yaml"
	return cmd
}

func newApplyEntry(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	cmd := apiCommand("apply LIST FILE", "Add or replace a rule, bridge or history of a running broker",
		"Save the YAML in FILE as one entry of LIST, which is rules, bridges, history or consumers.\n"+
			"It replaces the entry with the same name. Use - to read standard input.", f, 2, 2,
		func(ctx context.Context, api *apiClient, args []string) error {
			if listRoutes[args[0]] == "" {
				return cli.Usagef("unknown list %q; use rules, bridges, history or consumers", args[0])
			}
			read := textfile.Read
			if args[1] == "-" {
				read = func(string) ([]byte, error) { return io.ReadAll(io.LimitReader(std.In, 1<<20)) }
			}
			text, err := read(args[1])
			if err != nil {
				return err
			}
			if strings.TrimSpace(string(text)) == "" {
				return cli.Usagef("the input is empty; provide the YAML of one %s, such as name: NAME followed by its settings", config.List(args[0]).Noun())
			}
			saved, err := entryCommands{std, config.List(args[0])}.apply(ctx, api, string(text))
			if err != nil {
				return err
			}
			return showSaved(std, api, f.json, args[0], &saved)
		})
	asking(cmd)
	cmd.Example = "  linnet config apply rules hot.yaml"
	return cmd
}

func showSaved(std cli.Streams, api *apiClient, asJSON bool, list string, saved *apitypes.ConfigEntry) error {
	if r := config.ParseRule(saved.Text); config.List(list) == config.RuleList && r != nil {
		if advice, _ := bridges.AlarmAdvice(r); advice != "" {
			api.warnings = append(api.warnings, advice)
		}
	}
	if api.warnings = append(api.warnings, saved.Warnings...); asJSON {
		return printJSON(std.Out, saved)
	}
	return std.Print(fmt.Sprintf("saved %s/%s (source: %s)\n", list, printable(saved.Name), printable(saved.Source)))
}

// apply adds an entry, or replaces the one with the same name.
func (c entryCommands) apply(ctx context.Context, api *apiClient, text string) (saved apitypes.ConfigEntry, err error) {
	replaces := ""
	if name := config.EntryName(text); name != "" { // otherwise the broker explains what is wrong
		old, err := api.entryText(ctx, c.route(), name)
		if err != nil {
			return saved, err
		}
		if old != "" {
			replaces = name
		}
	}
	return c.save(ctx, api, replaces, text)
}

func newDeleteEntry() *cobra.Command {
	cmd := apiCommand("delete LIST/NAME", "Delete a rule, bridge or history of a running broker", "", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			route, name, err := parseEntryID(args[0])
			if err != nil {
				return err
			}
			return api.call(ctx, http.MethodDelete, route+"/"+url.PathEscape(name), nil, nil, nil)
		})
	cmd.Example = "  linnet config delete bridges/cloud"
	return asking(cmd)
}
