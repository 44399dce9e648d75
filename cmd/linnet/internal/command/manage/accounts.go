package manage

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const accountsPath = "/config/accounts"

func accountPath(name string) string { return accountsPath + "/" + url.PathEscape(name) }

func newAccounts(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	cmd := apiCommand("accounts", "List and manage dashboard accounts",
		"List the named accounts of the dashboard and the management API (admin.users).\n"+
			`For the users of MQTT clients, see "linnet users".`, f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			t := newTable(std.Out, f.json, "NAME", "SCOPES", "TENANT", "SOURCE").ifEmpty(std.Err, "no named accounts")
			return printList(ctx, api, accountsPath, t, func(a *apitypes.Account) []string {
				return []string{a.Name, strings.Join(a.Scopes, ","), a.Tenant, a.Source}
			})
		})
	cmd.Example = "  linnet accounts\n  linnet accounts add maria --scope read,publish\n  linnet accounts scopes maria admin\n  linnet accounts delete maria"
	cmd.AddCommand(newShowListed(std, accountsPath, "an account"), newSetAccount(), newAddAccount(std), newAccountPassword(std),
		asking(apiCommand("scopes NAME SCOPE[,SCOPE...]", "Replace the scopes of an account", "", &apiFlags{}, 2, 2,
			func(ctx context.Context, api *apiClient, args []string) error {
				return setScopes(ctx, api, args[0], strings.Split(args[1], ","))
			})),
		newDeleteAccount())
	return cmd
}

func setScopes(ctx context.Context, api *apiClient, account string, scopes []string) error {
	return api.call(ctx, http.MethodPatch, accountPath(account), nil, map[string]any{"scopes": scopes}, nil)
}

func newDeleteAccount() *cobra.Command {
	var keysTo string
	const short = "Delete an account, end its sessions and revoke its API keys"
	cmd := apiCommand("delete NAME", short, short+".\nOn a terminal, it first lists the keys and asks for confirmation.", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			query := url.Values{}
			set(query, "keys_to", keysTo)
			return api.call(ctx, http.MethodDelete, accountPath(args[0]), query, nil, nil)
		})
	cmd.Flags().StringVar(&keysTo, "keys-to", "", "hand the API keys over to this `account`, or to admin, instead of revoking them")
	return asking(cmd)
}

const accountPromptHelp = "The password is prompted for, or read from standard input. Only its hash is saved."

func newAddAccount(std cli.Streams) *cobra.Command {
	var scopes []string
	var tenant string
	cmd := apiCommand("add NAME", "Add an account", "Add an account.\n"+accountPromptHelp, &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			password, err := cli.ReadPassword(std, "", true)
			if err != nil {
				return err
			}
			in := map[string]any{"name": args[0], "password": string(password), "scopes": scopes}
			if tenant != "" {
				in["tenant"] = tenant
			}
			return api.call(ctx, http.MethodPost, accountsPath, nil, in, nil)
		})
	cmd.Flags().StringSliceVar(&scopes, "scope", []string{"read"}, "permissions of the account: metrics, inspect (read without payloads), read, publish or admin")
	cmd.Flags().Var((*cmdline.FuncText)(&tenant), "tenant", "confine the account to this `tenant`")
	return cmd
}

func newAccountPassword(std cli.Streams) *cobra.Command {
	const short = "Change the password of an account and end its sessions"
	return apiCommand("password NAME", short, short+".\n"+accountPromptHelp+
		"\nThe password of the built-in admin is in the data directory's file admin-secret.", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			password, err := cli.ReadPassword(std, "", true)
			if err != nil {
				return err
			}
			return api.call(ctx, http.MethodPatch, accountPath(args[0]), nil, map[string]any{"password": string(password)}, nil)
		})
}

func newSetAccount() *cobra.Command {
	var scopes []string
	cmd := apiCommand("set NAME", "Change an account", "", &apiFlags{}, 1, 1, func(ctx context.Context, api *apiClient, args []string) error {
		if len(scopes) == 0 {
			return cli.Usagef("accounts set requires --scope; to change the password, use linnet accounts password NAME")
		}
		return setScopes(ctx, api, args[0], scopes)
	})
	cmd.Flags().StringSliceVar(&scopes, "scope", nil, "new permissions of the account: metrics, inspect, read, publish or admin")
	return cmd
}
