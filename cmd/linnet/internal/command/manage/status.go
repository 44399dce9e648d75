package manage

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// maxStatusAlarms is how many alarms fit on one screen with the statistics.
const maxStatusAlarms = 4

const healthy = "healthy"

func newStatus(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	cmd := apiCommand("status", "Show the health, alarms and main statistics of a running broker",
		"Show whether a running broker is healthy, with its alarms, the clients that\n"+
			"need attention, and its main statistics.\n"+
			"Exit with status 1 if it is unreachable, or has an alarm that is not muted.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			var list struct{ Alarms []apitypes.Alarm }
			if err := api.call(ctx, http.MethodGet, "/alarms", nil, nil, &list); err != nil {
				return err
			}
			var stats json.RawMessage
			err := api.call(ctx, http.MethodGet, "/stats", nil, nil, &stats)
			if err != nil {
				return err
			}
			health, text := healthOf(list.Alarms)
			troubled := clientsWithProblems(ctx, api)
			var node apitypes.Node
			_ = api.call(ctx, http.MethodGet, "/node", nil, nil, &node) // the caller may not be allowed to see it
			if f.json {
				err = printJSON(std.Out, map[string]any{
					"status": health, "alarms": list.Alarms, "stats": stats, "clients_with_problems": troubled, "store": node.Store,
				})
			} else if err = std.Print(text + troubled.String() + "\n"); err == nil {
				if err = showStatsSummary(std, stats, countInternal(ctx, api)); err == nil {
					err = std.Print(originSummary(node.Store) + diskSummary(ctx, api) + listenerSummary(node.Listeners) + integrationSummary(ctx, api))
				}
			}
			if err == nil && health != healthy {
				return cli.ExitCode(cli.ExitFailed)
			}
			return err
		})
	cmd.Example = "  linnet status\n  linnet status --json"
	return cmd
}

// healthOf returns healthy, warning or critical, and the lines that explain it.
func healthOf(all []apitypes.Alarm) (health, text string) {
	var critical, warnings []string
	for i := range all {
		name := all[i].Name
		if all[i].Client && !strings.Contains(all[i].Text, all[i].Subject) {
			name += " (" + all[i].Subject + ")"
		}
		switch line := "  " + printable(name+": "+all[i].Text) + "\n"; {
		case !all[i].MutedUntil.IsZero():
		case all[i].Critical:
			critical = append(critical, line)
		default:
			warnings = append(warnings, line)
		}
	}
	active, muted := slices.Concat(critical, warnings), ""
	if n := len(all) - len(active); n > 0 {
		muted = " (" + plural(n, "muted alarm") + ")"
	}
	if len(active) == 0 {
		return healthy, "Healthy" + muted + "\n"
	}
	title := "Warning"
	if len(critical) > 0 {
		title = "Critical"
	}
	return strings.ToLower(title), fmt.Sprintf("%s: %s%s; see \"linnet alarms\" for what to do\n%s",
		title, plural(len(active), "alarm"), muted, strings.Join(active[:min(len(active), maxStatusAlarms)], ""))
}

// originSummary returns a line that shows where the store is and when it was created, or "" if both are unknown.
func originSummary(o apitypes.StoreOrigin) string {
	var facts []string
	if o.Directory != "" {
		facts = append(facts, printable(o.Directory))
	}
	if !o.CreatedAt.IsZero() {
		facts = append(facts, fmt.Sprintf("created %s (%s ago)", o.CreatedAt.Local().Format(time.DateTime), ago(&o.CreatedAt)))
	}
	if facts == nil {
		return ""
	}
	return fmt.Sprintf("%-13s  %s\n", "data", strings.Join(facts, ", "))
}

// listenerSummary returns a line with the addresses of the listeners, or "" if there are none.
func listenerSummary(listeners []apitypes.Listener) string {
	if len(listeners) == 0 {
		return ""
	}
	var all []string
	for _, l := range listeners {
		text := printable(l.Protocol + " " + l.Address)
		if !l.CertificateExpires.IsZero() {
			text += " (certificate valid until " + l.CertificateExpires.Local().Format(time.DateOnly) + ")"
		}
		if l.Protocol != "memory" {
			all = append(all, text)
		}
	}
	return fmt.Sprintf("%-13s  %s\n", "listeners", strings.Join(all, ", "))
}

// integrationSummary returns a line each about bridges, webhooks and rules, if there are any and the caller may list them.
func integrationSummary(ctx context.Context, api *apiClient) (text string) {
	if list, err := api.bridges(ctx); err == nil {
		text = bridgeSummary("bridges", list.Bridges) + bridgeSummary("webhooks", list.Webhooks)
	}
	if rules, err := api.rules(ctx); err == nil && len(rules) > 0 {
		text += ruleSummary(rules)
	}
	return text
}

func ruleSummary(all []apitypes.Rule) string {
	var passed, failed int64
	states, queued := counts{}, 0
	for i := range all {
		r := &all[i]
		if r.Paused {
			states["paused"]++
		} else {
			states["running"]++
		}
		passed, failed, queued = passed+r.Passed, failed+r.Failed, queued+r.Waiting
	}
	return fmt.Sprintf("%-13s  %s; %s passed, %d failed, %d queued\n", "rules", states, plural(passed, "message"), failed, queued)
}

func bridgeSummary(title string, all []apitypes.Bridge) string {
	if len(all) == 0 {
		return ""
	}
	states, queued := counts{}, 0
	for i := range all {
		if mainQueue(all[i].Name) == all[i].Name {
			state, _, _ := strings.Cut(bridgeState(&all[i]), ",")
			states[state]++
		}
		queued += all[i].Waiting
	}
	return fmt.Sprintf("%-13s  %s; %d queued\n", title, states, queued)
}
