package manage

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
)

// Commands are the commands that speak to a running broker, most of them to its
// management API.
func Commands(std cli.Streams, tryRules TryRules) []*cobra.Command {
	return []*cobra.Command{
		newStatus(std), newLogLevel(std), newAccounts(std), newListeners(std),
		newClients(std), newSessions(std), newSubscriptions(std), newTopics(std), newRetained(std), newMessageHistory(std), newConsumers(std), newDelayed(std),
		newKeys(std), newBans(std), newBridges(std), newSites(std), newSources(std), newAlarms(std), newConnections(std), newChanges(std), newRules(std, tryRules), newBackup(std), newReload(std), newUpgrade(std), newStats(std), newWhy(std), newTrace(std), newTop(std),
		newUsers(std), newGroups(std), newRoles(std), newTenants(std), newDrops(std), newHealthcheck(), newBackups(std), newDiagnose(std),
	}
}

// apiRun is what a command does with the API.
type apiRun func(ctx context.Context, api *apiClient, args []string) error

// apiCommand creates a command that takes between minArgs and maxArgs arguments.
func apiCommand(use, short, long string, f *apiFlags, minArgs, maxArgs int, run apiRun) *cobra.Command {
	cmd := &cobra.Command{
		Use: use, Short: short, Long: long,
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) < minArgs:
				return cli.Usagef("%s requires an argument: %s", cmd.CommandPath(), cmd.UseLine())
			case len(args) > maxArgs && maxArgs == 0:
				return cmdline.NoArgs(cmd, args)
			case len(args) > maxArgs && cmd.HasSubCommands():
				return cmdline.NoCommand(cmd, args)
			case len(args) > maxArgs:
				return cli.Usagef("%s: unexpected argument %q", cmd.CommandPath(), args[maxArgs])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			api, err := f.client()
			if err != nil {
				return err
			}
			api.asker = newAsker(cmd)
			err = run(cmd.Context(), api, args)
			api.printWarnings(cmd.ErrOrStderr())
			return err
		},
	}
	f.register(cmd.Flags())
	switch _, operands, _ := strings.Cut(use, " "); {
	case strings.HasPrefix(operands, "CLIENT"):
		completeClientIDs(cmd, f, 1)
	case operands == "[CLIENT...]":
		completeClientIDs(cmd, f, maxArgs)
	}
	return cmd
}

// limitFlag bounds how much a list command prints.
func limitFlag(cmd *cobra.Command, limit *int) {
	cmd.Flags().IntVarP(limit, "limit", "n", 100, "maximum `number` of entries to print; 0 for all")
}

// pageSize is how many entries a command asks for at once.
const pageSize = 1000

// pages describes a paginated listing.
type pages struct {
	path, key string // key is the JSON field that holds the entries
	query     url.Values
	limit     int // entries to print; 0 for all
}

// printPages prints a listing, and says so if that may not be all.
func printPages[E any](ctx context.Context, api *apiClient, std cli.Streams, p pages, t *table, cells func(*E) []string) error {
	if p.limit < 0 {
		return cli.Usagef("invalid --limit %d; use a positive number, or 0 for all", p.limit)
	}
	more := true
	for left := p.limit; more && (p.limit == 0 || left > 0); {
		size := pageSize
		if p.limit > 0 {
			size = min(size, left)
		}
		p.query.Set("limit", strconv.Itoa(size))
		var body json.RawMessage
		if err := api.call(ctx, http.MethodGet, p.path, p.query, nil, &body); err != nil {
			return err
		}
		n, next, err := addRows(t, body, p.key, cells)
		if err != nil {
			return err
		}
		left -= n
		more = next != ""
		p.query.Set("cursor", next)
	}
	if err := t.flush(); err != nil {
		return err
	}
	if more {
		cli.Eprintf(std.Err, "linnet: showing the first %d entries; use --limit 0 to print all\n", p.limit)
	}
	return nil
}

// listOf decodes a page whose entries are under key.
func listOf[T any](body json.RawMessage, key string) (list []T, next string, err error) {
	var page map[string]json.RawMessage
	if err := json.Unmarshal(body, &page); err != nil {
		return nil, "", err
	}
	if err := json.Unmarshal(page[key], &list); err != nil {
		return nil, "", err
	}
	if text, ok := page["next"]; ok {
		err = json.Unmarshal(text, &next)
	}
	return list, next, err
}

// addRows adds the entries of a page to a table. It returns how many there are, and the cursor
// of the next page.
func addRows[E any](t *table, body json.RawMessage, key string, cells func(*E) []string) (n int, next string, err error) {
	list, next, err := listOf[json.RawMessage](body, key)
	if err != nil {
		return 0, "", err
	}
	for _, raw := range list {
		e := new(E)
		if err := json.Unmarshal(raw, e); err != nil {
			return 0, "", err
		}
		if err := t.row(raw, cells(e)...); err != nil {
			return 0, "", err
		}
	}
	return len(list), next, nil
}

// printList prints a list that has no pages. In the answer its key is the last word of listPath.
func printList[E any](ctx context.Context, api *apiClient, listPath string, t *table, cells func(*E) []string) error {
	var body json.RawMessage
	if err := api.call(ctx, http.MethodGet, listPath, nil, nil, &body); err != nil {
		return err
	}
	if _, _, err := addRows(t, body, path.Base(listPath), cells); err != nil {
		return err
	}
	return t.flush()
}

// newShowListed creates the command "show" for a list without pages whose entries have a name, and perhaps an ID.
func newShowListed(std cli.Streams, listPath, what string) *cobra.Command {
	f, noun := &apiFlags{}, path.Base(listPath)
	return apiCommand("show NAME", "Show the details of "+what, "", f, 1, 1, func(ctx context.Context, api *apiClient, args []string) error {
		var body json.RawMessage
		if err := api.call(ctx, http.MethodGet, listPath, nil, nil, &body); err != nil {
			return err
		}
		list, _, err := listOf[json.RawMessage](body, noun)
		list = slices.DeleteFunc(list, func(raw json.RawMessage) bool {
			var e struct{ ID, Name string }
			return json.Unmarshal(raw, &e) != nil || e.Name != args[0] && cmp.Or(e.ID, e.Name) != args[0]
		})
		if err == nil && len(list) == 0 {
			return fmt.Errorf("%q was not found; see \"linnet %s list\"", args[0], noun)
		}
		for _, raw := range list { // API keys can have the same name
			err = errors.Join(err, showObject(std.Out, f.json, raw))
		}
		return err
	})
}

// set adds a parameter that is not empty.
func set(query url.Values, name, value string) {
	if value != "" {
		query.Set(name, value)
	}
}

func (c *apiClient) printWarnings(to io.Writer) {
	for _, warning := range c.warnings {
		cli.Eprintf(to, "linnet: warning: %s\n", printableText(warning))
	}
}
