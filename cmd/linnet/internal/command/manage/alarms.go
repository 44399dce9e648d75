package manage

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/internal/timetext"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func newAlarms(std cli.Streams) *cobra.Command {
	f, past := &apiFlags{}, false
	cmd := apiCommand("alarms", "List active alarms and how to resolve them",
		"List the active alarms of a running broker: current and imminent problems, when\n"+
			"each one started, and how to resolve it.\n\n"+
			"To be alerted when a device goes silent or a value is out of range, add a rule\n"+
			"with an alarm target; \"linnet rules add --help\" has examples.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			var body json.RawMessage
			if err := api.call(ctx, http.MethodGet, "/alarms", nil, nil, &body); err != nil {
				return err
			}
			key, cells, columns := "alarms", alarmCells, []string{"ALARM", "SUBJECT", "SINCE", "DESCRIPTION"}
			if past {
				key, cells, columns = "past", pastAlarmCells, []string{"ALARM", "SUBJECT", "CLEARED", "DURATION", "DESCRIPTION"}
			}
			t := newTable(std.Out, f.json, columns...)
			n, _, err := addRows(t, body, key, cells)
			if err == nil && n == 0 && !f.json {
				return std.Print("none\n")
			}
			if err != nil {
				return err
			}
			return t.flush()
		})
	cmd.Flags().BoolVar(&past, "past", false, "list past alarms instead, newest first")
	cmd.AddCommand(newMute(std), newUnmute(std), newDismiss(std), newAlarmTest(std))
	return cmd
}

func newAlarmTest(std cli.Streams) *cobra.Command {
	return apiCommand("test", "Send a test notification", "Send a test notification to alarms.webhook and alarms.mail. The command fails unless\nall their servers accept it.", &apiFlags{}, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			var result alarms.NotificationTest
			err := api.call(ctx, http.MethodPost, "/alarms/test", nil, nil, &result)
			for _, c := range result.Channels {
				if c.Error == "" {
					err = errors.Join(err, std.Print("alarms."+c.Name+": sent\n"))
				} else {
					err = errors.Join(err, fmt.Errorf("alarms.%s: %s", c.Name, c.Error))
				}
			}
			return err
		})
}

func newMute(std cli.Streams) *cobra.Command {
	var period string
	cmd := apiCommand("mute ALARM [SUBJECT]", "Mute an alarm for a time",
		"Mute an active or past alarm. It stays in the list, but sends no notifications and\n"+
			"does not affect the health status. Without SUBJECT, all its subjects are muted.", &apiFlags{}, 1, 2,
		func(ctx context.Context, api *apiClient, args []string) error {
			if err := callMute(ctx, api, http.MethodPut, args, map[string]string{"duration": period}); err != nil {
				return err
			}
			return std.Print(args[0] + " is muted for " + period + "\n")
		})
	cmd.Flags().StringVar(&period, "for", "1h", "`duration`, such as 30m or 7d")
	return cmd
}

func newUnmute(std cli.Streams) *cobra.Command {
	return apiCommand("unmute ALARM [SUBJECT]", "Unmute an alarm", "End an alarm's mute early.", &apiFlags{}, 1, 2,
		func(ctx context.Context, api *apiClient, args []string) error {
			if err := callMute(ctx, api, http.MethodDelete, args, nil); err != nil {
				return err
			}
			return std.Print(args[0] + " is no longer muted\n")
		})
}

func newDismiss(std cli.Streams) *cobra.Command {
	cmd := apiCommand("dismiss RULE [TOPIC]", "End a rule's alarm",
		"End an alarm that no message will resolve, such as that of a retired sensor. Without\n"+
			"TOPIC, all alarms of the rule end. The rule's next output raises the alarm again.", &apiFlags{}, 1, 2,
		func(ctx context.Context, api *apiClient, args []string) error {
			if err := api.call(ctx, http.MethodDelete, "/rules/"+url.PathEscape(args[0])+"/alarms", url.Values{"topic": args[1:]}, nil, nil); err != nil {
				return err
			}
			return std.Print("dismissed\n")
		})
	cmd.Example = "  linnet alarms dismiss hot sensors/attic/temp"
	return cmd
}

func callMute(ctx context.Context, api *apiClient, method string, args []string, body any) error {
	return api.call(ctx, method, "/alarms/"+url.PathEscape(args[0])+"/mute", url.Values{"subject": args[1:]}, body, nil)
}

func alarmCells(a *apitypes.Alarm) []string {
	name := a.Name
	if a.Critical {
		name += " (critical)"
	}
	if !a.MutedUntil.IsZero() {
		name += " (muted until " + a.MutedUntil.Local().Format("2006-01-02 15:04") + ")"
	}
	return []string{name, a.Subject, ago(&a.Since), joinSentences(timetext.Localize(a.Text), a.Help)}
}

// joinSentences appends help to text as a new sentence. The name of the command stays in lower case.
func joinSentences(text, help string) string {
	if help == "" {
		return text
	}
	if first, size := utf8.DecodeRuneInString(help); !strings.HasPrefix(help, "linnet ") {
		help = string(unicode.ToUpper(first)) + help[size:]
	}
	return strings.TrimSuffix(text, ".") + ". " + help
}

func pastAlarmCells(a *apitypes.Alarm) []string {
	text := timetext.Localize(a.Text)
	if a.EndReason != "" {
		text += " (" + a.EndReason + ")"
	}
	return []string{a.Name, a.Subject, ago(&a.Ended), cmp.Or(alarms.Lasted(a), "unknown"), text}
}
