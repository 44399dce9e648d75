package manage

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/internal/timetext"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func newBans(std cli.Streams) *cobra.Command {
	cmd := newListBans(std, "bans", "List, add and remove client bans")
	cmd.AddCommand(newListBans(std, "list", "List active bans"), newAddBan(), newRemoveBan())
	return cmd
}

func newListBans(std cli.Streams, use, short string) *cobra.Command {
	f, search, limit := &apiFlags{}, "", 0
	cmd := apiCommand(use, short, "List the active bans of a running broker, newest first.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			t := newTable(std.Out, f.json, "CLIENT", "USER", "NETWORK", "SINCE", "UNTIL", "BY", "REASON").ifEmpty(std.Err, "no active bans")
			if search == "" && limit == 0 {
				return printList(ctx, api, "/bans", t, banCells)
			}
			return printPages(ctx, api, std, pages{"/bans", "bans", url.Values{"search": {search}}, limit}, t, banCells)
		})
	cmd.Flags().StringVarP(&search, "search", "s", "", "only bans whose criteria or reason contain this `text`")
	cmd.Flags().IntVarP(&limit, "limit", "n", 0, "maximum `number` of entries to print; 0 for all")
	return cmd
}

func banCells(b *apitypes.Ban) []string {
	until, by := "-", "operator"
	if !b.Until.IsZero() {
		until = timetext.Format(b.Until)
	}
	if b.Automatic {
		by = "broker"
	}
	user := b.Username
	if b.Tenant != "" {
		user = strings.TrimSpace(user + " (tenant " + b.Tenant + ")")
	}
	return []string{b.ClientID, user, b.Network, ago(&b.Created), until, by, b.Reason}
}

// banFlags are the criteria of a ban.
type banFlags struct {
	apiFlags
	client, username, network, tenant string
}

func (f *banFlags) criteria(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.client, "client", "", "client `ID`")
	cmd.Flags().StringVarP(&f.username, "username", "u", "", "user `name`")
	cmd.Flags().StringVar(&f.network, "network", "", "IP `address`, or a network such as 10.0.0.0/8")
	cmd.Flags().StringVar(&f.tenant, "tenant", "", "only clients of this `tenant`")
}

func (f *banFlags) check(command string) error {
	if f.client == "" && f.username == "" && f.network == "" {
		return cli.Usagef("%s requires at least one of --client, --username and --network", command)
	}
	return nil
}

func newAddBan() *cobra.Command {
	f, reason, duration, until := &banFlags{}, "", time.Duration(0), time.Time{}
	cmd := apiCommand("add", "Ban clients and disconnect them",
		"Ban the clients that match all given criteria, and disconnect any that are\n"+
			"connected. Bans persist across restarts. A ban with the same criteria is replaced.", &f.apiFlags, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			if err := f.check("bans add"); err != nil {
				return err
			}
			in := apitypes.Ban{ClientID: f.client, Username: f.username, Network: f.network, Tenant: f.tenant, Reason: reason, Until: until}
			if duration > 0 {
				in.Until = time.Now().Add(duration).UTC().Truncate(time.Second)
			}
			return api.call(ctx, http.MethodPost, "/bans", nil, in, nil)
		})
	f.criteria(cmd)
	cmdline.DurationVar(cmd.Flags(), &duration, "for", 0, "`duration` of the ban, such as 24h or 7d (default: until it is removed)")
	cmdline.FutureVar(cmd.Flags(), &until, "until", "`time` at which the ban ends, such as \"2027-01-04 22:00\"")
	cmd.MarkFlagsMutuallyExclusive("for", "until")
	cmd.Flags().StringVar(&reason, "reason", "", "`text` to record with the ban, for operators")
	return asking(cmd)
}

func newRemoveBan() *cobra.Command {
	f := &banFlags{}
	cmd := apiCommand("remove", "Remove the ban with exactly these criteria", "", &f.apiFlags, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			if err := f.check("bans remove"); err != nil {
				return err
			}
			q := url.Values{}
			set(q, "client_id", f.client)
			set(q, "username", f.username)
			set(q, "network", f.network)
			set(q, "tenant", f.tenant)
			return api.call(ctx, http.MethodDelete, "/bans", q, nil, nil)
		})
	f.criteria(cmd)
	return cmd
}
