package manage

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	clientRatesKey = "limits.client_message_rates"
	maxRateRetries = 100
)

func newLimitClient(std cli.Streams) *cobra.Command {
	cmd := apiCommand("limit CLIENT RATE", "Limit the messages per second that one client can publish",
		"Limit the messages per second that one client can publish. The RATE off removes\n"+
			"its limit. This takes effect immediately, and is saved in the setting\n"+
			clientRatesKey+". By default, the broker slows down a faster client,\n"+
			"which loses its backlog if it reconnects; see limits.publish_too_fast.", &apiFlags{}, 2, 2,
		func(ctx context.Context, api *apiClient, args []string) error {
			client, rate := args[0], args[1]
			err := setClientRate(ctx, api, client, rate)
			for i := 0; i < maxRateRetries && hasStatus(err, http.StatusPreconditionFailed); i++ {
				err = setClientRate(ctx, api, client, rate)
			}
			if err != nil {
				return err
			}
			done := "no longer has its own rate limit"
			if rate != "off" {
				done = "is limited to " + printable(rate) + " messages per second"
			}
			if rate != "off" && isNotFound(api.call(ctx, http.MethodGet, clientPath(client), nil, nil, nil)) {
				api.warnings = append(api.warnings, "no session has this client ID; the limit applies when it connects")
			}
			cli.Eprintf(std.Err, "%s %s\n", printable(client), done)
			return nil
		})
	cmd.Example = "  linnet clients limit sensor1 5\n  linnet clients limit sensor1 off"
	return cmd
}

// setClientRate replaces the entry of one client. It fails with status 412 if someone else changes the list meanwhile.
func setClientRate(ctx context.Context, api *apiClient, client, rate string) error {
	var list struct{ Settings []apitypes.Setting }
	if err := api.call(ctx, http.MethodGet, "/config/settings", nil, nil, &list); err != nil {
		return err
	}
	i := slices.IndexFunc(list.Settings, func(s apitypes.Setting) bool { return s.Key == clientRatesKey })
	if i < 0 {
		return errors.New("the broker runs a release without rate limits for individual clients; upgrade it")
	}
	var entries []string
	found := false
	for _, entry := range config.SplitClientRates(list.Settings[i].Value) {
		if id, _, ok := config.ParseClientRate(entry); ok && id == client {
			found = true
		} else if ok {
			entries = append(entries, config.Quote(entry))
		}
	}
	if rate != "off" {
		entries = append(entries, config.Quote(client+"="+rate))
	} else if !found {
		return fmt.Errorf("client %q has no rate limit of its own; see linnet config show limits", client)
	}
	return api.call(ctx, http.MethodPatch, "/config/settings", nil, map[string]map[string]string{
		"settings": {clientRatesKey: "[" + strings.Join(entries, ", ") + "]"},
		"expected": {clientRatesKey: list.Settings[i].Value},
	}, nil)
}
