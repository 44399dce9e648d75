package manage

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/rest"
)

func newAlarms(std cli.Streams) *cobra.Command {
	f, past := &apiFlags{}, false
	cmd := apiCommand("alarms", "List active alarms and how to resolve them",
		"List the active alarms of a running broker: current and imminent problems, when\n"+
			"each one started, and how to resolve it.", f, 0, 0,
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
	cmd.Flags().BoolVar(&past, "past", false, "list resolved alarms instead, newest first")
	return cmd
}

func alarmCells(a *rest.Alarm) []string {
	name := a.Name
	if a.Critical {
		name += " (critical)"
	}
	return []string{name, a.Subject, ago(&a.Since), joinSentences(a.Text, a.Help)}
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

func pastAlarmCells(a *rest.Alarm) []string {
	return []string{a.Name, a.Subject, ago(&a.Ended), a.Ended.Sub(a.Since).Round(time.Second).String(), a.Text}
}
