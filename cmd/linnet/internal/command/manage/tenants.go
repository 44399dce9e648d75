package manage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// tenantQuotas lists the quotas by their names in the API. Those with "bytes" in the name are sizes.
var tenantQuotas = []struct{ name, usage string }{
	{"connections", "maximum `number` of connections"},
	{"sessions", "maximum `number` of sessions, including offline ones"},
	{"subscriptions", "maximum `number` of subscriptions"},
	{"messages_per_second", "maximum `number` of messages published per second"},
	{"bytes_per_second", "maximum `size` of the messages published per second"},
	{"queued_bytes", "maximum `size` of all queued messages"},
	{"retained_bytes", "maximum `size` of all retained messages"},
	{"history_bytes", "maximum `size` of the message history"},
	{"delayed_bytes", "maximum `size` of all delayed messages"},
}

const quotaHelp = "Each quota accepts a number or a size such as 10MiB, or the word default or unlimited."

// tenantEntry is a tenant as the API describes it.
type tenantEntry struct {
	Name, State                   string
	Quota, Limits, Usage, Refused counts
	Resources                     counts
}

func quotaAmount(quota string, n int64) string {
	if strings.Contains(quota, "bytes") {
		return bytesize.Format(n)
	}
	return digits(n)
}

func (t *tenantEntry) cells() []string {
	cells := []string{t.Name, t.State}
	for _, quota := range []string{"connections", "sessions", "subscriptions", "queued_bytes", "retained_bytes"} {
		cell := quotaAmount(quota, t.Usage[quota])
		if limit := t.Limits[quota]; limit > 0 {
			cell += "/" + quotaAmount(quota, limit)
		}
		cells = append(cells, cell)
	}
	var refused int64
	for _, n := range t.Refused {
		refused += n
	}
	return append(cells, digits(t.Usage["messages"]), digits(refused))
}

func newTenants(std cli.Streams) *cobra.Command {
	cmd := newListTenants(std, "tenants", "List, create, suspend and delete tenants")
	cmd.AddCommand(newListTenants(std, "list", "List the tenants with their usage"), newShowTenant(std), newCreateTenant(std), newSetTenant(std),
		newSuspendTenant(std, "suspend", "Disconnect a tenant's clients and refuse its logins", true),
		newSuspendTenant(std, "resume", "Let a suspended tenant connect again", false), newDeleteTenant(std))
	return cmd
}

func newListTenants(std cli.Streams, use, short string) *cobra.Command {
	f, search, limit := &apiFlags{}, "", 0
	cmd := apiCommand(use, short, "List the tenants of a running broker, with their usage and quotas.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			var first struct{ Enabled bool }
			if err := api.call(ctx, http.MethodGet, "/tenants", url.Values{"limit": {"1"}}, nil, &first); err != nil {
				return err
			}
			if !first.Enabled {
				return errors.New("tenants are disabled; set tenants.enabled to true")
			}
			t := newTable(std.Out, f.json, "TENANT", "STATE", "CONNECTIONS", "SESSIONS", "SUBS", "QUEUED", "RETAINED", "MESSAGES", "REFUSED")
			return printPages(ctx, api, std, pages{"/tenants", "tenants", url.Values{"search": {search}}, limit}, t.ifEmpty(std.Err, "no tenants"), (*tenantEntry).cells)
		})
	cmd.Flags().StringVarP(&search, "search", "s", "", "list only the names that contain this `string`")
	limitFlag(cmd, &limit)
	return cmd
}

// tenantCommand creates a command whose argument is the name of a tenant.
func tenantCommand(verb, short, long string, f *apiFlags, run func(ctx context.Context, api *apiClient, name string) error) *cobra.Command {
	return apiCommand(verb+" NAME", short, long, f, 1, 1, func(ctx context.Context, api *apiClient, args []string) error {
		if err := mqtt.ValidTenantName(args[0]); err != nil {
			return cli.Usagef("%w", err)
		}
		return run(ctx, api, args[0])
	})
}

// printTenant sends a request, and prints the tenant in its response.
func printTenant(ctx context.Context, api *apiClient, std cli.Streams, asJSON bool, method, path string, body any) error {
	var e tenantEntry
	if err := api.call(ctx, method, path, nil, body, printedOrDecoded(std.Out, asJSON, &e)); err != nil || asJSON {
		return err
	}
	t := newTable(std.Out, false, "QUOTA", "USED", "LIMIT", "REFUSED")
	for _, q := range tenantQuotas {
		used, limit := "", "unlimited"
		if n, ok := e.Usage[q.name]; ok {
			used = quotaAmount(q.name, n)
		}
		if n := e.Limits[q.name]; n > 0 {
			limit = quotaAmount(q.name, n)
		}
		if e.Quota[q.name] == 0 {
			limit += " (default)"
		}
		if err := t.row(nil, q.name, used, limit, digits(e.Refused[q.name])); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(e.Resources)) {
		if _, isQuota := e.Limits[name]; isQuota {
			continue
		}
		if err := t.row(nil, name, quotaAmount(name, e.Resources[name]), "", ""); err != nil {
			return err
		}
	}
	return errors.Join(std.Print(fmt.Sprintf("tenant %s is %s\n\n", printable(e.Name), printable(e.State))), t.flush())
}

func newShowTenant(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	return tenantCommand("show", "Show a tenant's quotas and usage", "", f, func(ctx context.Context, api *apiClient, name string) error {
		return printTenant(ctx, api, std, f.json, http.MethodGet, "/tenants/"+name, nil)
	})
}

// quotaFlags defines a flag for each quota, which adds its value to quota.
func quotaFlags(cmd *cobra.Command, quota counts) {
	for _, q := range tenantQuotas {
		cmd.Flags().Func(strings.ReplaceAll(q.name, "_", "-"), q.usage, func(text string) error {
			n, err := strconv.ParseInt(text, 10, 64)
			ok, form := err == nil, "a positive number"
			if strings.Contains(q.name, "bytes") {
				n, ok = bytesize.Parse(text)
				form = "a size such as 10MiB"
			}
			switch {
			case text == "default":
				n = 0
			case text == "unlimited":
				n = -1
			case !ok || n <= 0:
				return fmt.Errorf("use %s, default or unlimited", form)
			}
			quota[q.name] = n
			return nil
		})
	}
}

func newCreateTenant(std cli.Streams) *cobra.Command {
	f, quota, adopt := &apiFlags{}, counts{}, false
	cmd := tenantCommand("create", "Create a tenant", "Create a tenant, which owns the topics under NAME/.\n\n"+quotaHelp, f,
		func(ctx context.Context, api *apiClient, name string) error {
			err := printTenant(ctx, api, std, f.json, http.MethodPost, "/tenants", map[string]any{"name": name, "adopt": adopt, "quota": quota})
			if e, ok := errors.AsType[*apiError](err); ok && e.status == http.StatusPreconditionRequired {
				return errors.New(printable(e.Error()) + " (to set it, pass --adopt)")
			}
			return err
		})
	quotaFlags(cmd, quota)
	cmd.Flags().BoolVar(&adopt, "adopt", false, "give the tenant the existing topics under its name, and their messages")
	return cmd
}

func newSetTenant(std cli.Streams) *cobra.Command {
	f, quota := &apiFlags{}, counts{}
	cmd := tenantCommand("set", "Change a tenant's quotas", "Change the quotas that the flags specify.\n\n"+quotaHelp, f,
		func(ctx context.Context, api *apiClient, name string) error {
			if len(quota) == 0 {
				return cli.Usagef("tenants set requires a quota, such as --connections 100")
			}
			return printTenant(ctx, api, std, f.json, http.MethodPatch, "/tenants/"+name, map[string]any{"quota": quota})
		})
	quotaFlags(cmd, quota)
	return cmd
}

func newSuspendTenant(std cli.Streams, verb, short string, suspended bool) *cobra.Command {
	f := &apiFlags{}
	return asking(tenantCommand(verb, short, "", f, func(ctx context.Context, api *apiClient, name string) error {
		var e tenantEntry
		if err := api.call(ctx, http.MethodPatch, "/tenants/"+name, nil, map[string]bool{"suspended": suspended}, &e); err != nil || f.json {
			return err
		}
		return std.Print(fmt.Sprintf("tenant %s is %s\n", name, printable(e.State)))
	}))
}

func newDeleteTenant(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	cmd := tenantCommand("delete", "Delete a tenant and its data", "Permanently delete a tenant with its sessions, messages, users and API keys.", f,
		func(ctx context.Context, api *apiClient, name string) error {
			api.insistOn(apitypes.TenantDeleted)
			if err := api.call(ctx, http.MethodDelete, "/tenants/"+name, nil, nil, nil); err != nil || f.json {
				return err
			}
			return std.Print("tenant " + name + " deleted\n")
		})
	return asking(cmd)
}
