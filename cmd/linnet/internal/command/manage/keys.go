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
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func newKeys(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	cmd := apiCommand("keys", "List, create and revoke API keys", "List the API keys of a running broker.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			t := newTable(std.Out, f.json, "ID", "NAME", "SCOPES", "CREATED", "EXPIRES", "USED", "CREATOR", "ACCOUNT").ifEmpty(std.Err, "no API keys")
			return printList(ctx, api, "/keys", t, (*keyEntry).cells)
		})
	cmd.AddCommand(newShowListed(std, "/keys", "an API key"), newCreateKey(std), newRevokeKey())
	return cmd
}

// keyEntry is an API key as the API shows it.
type keyEntry apitypes.Key

func (k *keyEntry) cells() []string {
	expires := "never"
	if !k.Expires.IsZero() {
		expires = k.Expires.Local().Format(time.DateOnly)
	}
	names := make([]string, len(k.Scopes))
	for i, scope := range k.Scopes {
		names[i] = string(scope)
	}
	scopes := strings.Join(names, ",")
	if k.Tenant != "" {
		scopes += "@" + k.Tenant
	}
	return []string{k.ID, k.Name, scopes, ago(&k.Created), expires, ago(&k.Used), k.Creator, k.Account}
}

func newCreateKey(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	var scopes []string
	var tenant string
	var expires time.Time
	cmd := apiCommand("create NAME", "Create an API key and print it; it cannot be shown again", "", f, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			in := map[string]any{"name": args[0], "scopes": scopes}
			if tenant != "" {
				in["tenant"] = tenant
			}
			if !expires.IsZero() {
				in["expires"] = expires
			}
			var created struct{ Token string }
			if err := api.call(ctx, http.MethodPost, "/keys", nil, in, printedOrDecoded(std.Out, f.json, &created)); err != nil || f.json {
				return err
			}
			_, err := fmt.Fprintln(std.Out, created.Token)
			return err
		})
	cmd.Flags().StringSliceVar(&scopes, "scope", []string{"read"}, "permissions of the key: metrics (includes health), inspect (read without payloads), read, publish, certificates (issue to devices) or admin")
	cmd.Flags().Var((*cmdline.FuncText)(&tenant), "tenant", "confine the key to this `tenant`")
	cmdline.FutureVar(cmd.Flags(), &expires, "expires", "`when` the key expires, such as 12h, 365d or \"2027-01-04 22:00\" (default: never)")
	return cmd
}

func newRevokeKey() *cobra.Command {
	return asking(apiCommand("revoke ID", "Revoke an API key immediately", "", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			return api.call(ctx, http.MethodDelete, "/keys/"+url.PathEscape(args[0]), nil, nil, nil)
		}))
}
