package manage

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// ConfigCommands are the subcommands of "linnet config" that work on a broker instead of a file.
func ConfigCommands(std cli.Streams) []*cobra.Command {
	return []*cobra.Command{
		newConfigShow(std), newConfigSet(std), newGetEntry(std), newApplyEntry(std), newDeleteEntry(),
		newStoredChanges(std), newConfigDiff(std), newExportChanges(std), newResetChanges(std),
	}
}

func newConfigShow(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	var all bool
	cmd := apiCommand("show [KEY]", "Show the settings of a running broker, and where each comes from",
		"Show the settings that are not defaults, or all whose key starts with KEY.\nSecrets are hidden.", f, 0, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			var list apitypes.SettingList
			if err := api.call(ctx, http.MethodGet, "/config/settings", nil, nil, &list); err != nil {
				return err
			}
			t, prefix := newTable(std.Out, f.json, "SETTING", "VALUE", "SOURCE").ifEmpty(std.Err, "no matching settings; --all includes the defaults"), cmp.Or(args...)
			for i := range list.Settings {
				s := &list.Settings[i]
				if !strings.HasPrefix(s.Key, prefix) || prefix == "" && !all && s.Source == config.SourceDefault {
					continue
				}
				if err := t.row(s, s.Key, s.Value, strings.TrimSpace(s.Source+" "+s.Location)); err != nil {
					return err
				}
			}
			return t.flush()
		})
	cmd.Flags().BoolVar(&all, "all", false, "include the defaults")
	cmd.Example = "  linnet config show\n  linnet config show limits"
	return cmd
}

func newConfigSet(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	cmd := apiCommand("set KEY=VALUE...", "Change settings of a running broker",
		"Change settings. Either all of them are saved and applied, or none. Separate the\n"+
			"items of a list with commas, and write a list of sections, such as webhooks, as\n"+
			"a whole in YAML. With the value -, a secret is prompted for, or read from standard\n"+
			"input. For listeners, see \"linnet listeners\".", f, 1, math.MaxInt,
		func(ctx context.Context, api *apiClient, args []string) error {
			values, err := settingValues(std, args)
			if err != nil {
				return err
			}
			var done apitypes.Reloaded
			if err := api.callAsking(ctx, http.MethodPatch, "/config/settings", map[string]any{"settings": values}, &done); err != nil {
				return err
			}
			if f.json {
				return printJSON(std.Out, done)
			}
			return showReloaded(std, &done)
		})
	asking(cmd)
	cmd.Example = "  linnet config set limits.maximum_clients=5000 queues.maximum_bytes=128MiB\n" +
		"  linnet config set capabilities.maximum_packet_size=64KiB\n" +
		"  linnet config set backups.interval=24h"
	return cmd
}

func settingValues(std cli.Streams, args []string) (map[string]string, error) {
	values := map[string]string{}
	for _, arg := range args {
		key, value, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, cli.Usagef("%q has no value; write KEY=VALUE, as in limits.maximum_clients=5000", arg)
		}
		if value == "-" {
			secret, err := cli.ReadPassword(std, "", false)
			if err != nil {
				return nil, err
			}
			value = string(secret)
		}
		values[key] = value
	}
	return values, nil
}

// printSetting prints the value of a setting.
func printSetting(ctx context.Context, api *apiClient, std cli.Streams, key string, asJSON bool) error {
	var list apitypes.SettingList
	if err := api.call(ctx, http.MethodGet, "/config/settings", nil, nil, &list); err != nil {
		return err
	}
	i := slices.IndexFunc(list.Settings, func(s apitypes.Setting) bool { return s.Key == key })
	switch {
	case i < 0:
		return cli.Usagef("%q is neither a setting nor an entry such as rules/hot; \"linnet config show --all\" lists the settings", key)
	case asJSON:
		return printJSON(std.Out, list.Settings[i])
	}
	return std.Print(printable(list.Settings[i].Value) + "\n")
}
