package manage

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/internal/timetext"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// showObject prints the fields of a JSON object, one on each line.
func showObject(out io.Writer, asJSON bool, raw json.RawMessage) error {
	if asJSON {
		return printJSON(out, raw)
	}
	dec := json.NewDecoder(bytes.NewReader(raw))
	dec.UseNumber()
	var fields map[string]any
	if err := dec.Decode(&fields); err != nil {
		return err
	}
	width := 0
	for name := range fields {
		width = max(width, len(name))
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		lines := []string{formatValue(fields[name])}
		if inner, ok := fields[name].(map[string]any); ok {
			lines = nil
			for _, key := range slices.Sorted(maps.Keys(inner)) {
				lines = append(lines, key+": "+formatValue(inner[key]))
			}
		}
		for _, line := range lines {
			if slices.Contains(timeFields, name) || strings.HasSuffix(name, "_at") || name == "disconnect_reason" || name == "problem" {
				line = timetext.Localize(line)
			}
			if _, err := fmt.Fprintf(out, "%-*s  %s\n", width, name, printable(line)); err != nil {
				return err
			}
		}
	}
	return nil
}

// formatValue is a value of a JSON document as people write it.
func formatValue(v any) string {
	switch v := v.(type) {
	case nil:
		return "none"
	case map[string]any:
		var words []string
		for _, key := range slices.Sorted(maps.Keys(v)) {
			words = append(words, key+" "+formatValue(v[key]))
		}
		return strings.Join(words, ", ")
	case []any:
		var words []string
		for _, each := range v {
			words = append(words, formatValue(each))
		}
		return "[" + strings.Join(words, " ") + "]"
	}
	return fmt.Sprint(v)
}

func newStats(std cli.Streams) *cobra.Command {
	f, all := &apiFlags{}, false
	cmd := apiCommand("stats", "Show the statistics of a running broker",
		"Show a summary of the statistics of a running broker. Totals cover the time since\n"+
			"the broker started. Use --all or --json for every counter.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			var raw json.RawMessage
			if err := api.call(ctx, http.MethodGet, "/stats", nil, nil, &raw); err != nil {
				return err
			}
			if all || f.json {
				return showObject(std.Out, f.json, raw)
			}
			if err := showStatsSummary(std, raw, countInternal(ctx, api)); err != nil {
				return err
			}
			return std.Print(diskSummary(ctx, api))
		})
	cmd.Flags().BoolVar(&all, "all", false, "print every counter instead of a summary")
	return cmd
}

// internalCounts is how much the broker's own sessions add to clients_connected and sessions_offline.
type internalCounts struct{ connected, offline int64 }

// countInternal counts the broker's own sessions. It returns nil if they cannot be listed, which must not prevent the summary.
func countInternal(ctx context.Context, api *apiClient) *internalCounts {
	query := url.Values{"search": {mqtt.CollectorPrefix}, "limit": {digits(pageSize)}}
	var n internalCounts
	for {
		var page struct {
			Clients []clientEntry `json:"clients"`
			Next    string        `json:"next"`
		}
		if api.call(ctx, http.MethodGet, "/clients", query, nil, &page) != nil {
			return nil
		}
		for i := range page.Clients {
			switch c := &page.Clients[i]; {
			case !c.isInternal(): // the search also matches usernames and substrings
			case !c.Connected:
				n.offline++
			default:
				n.connected++
			}
		}
		if page.Next == "" {
			return &n
		}
		query.Set("cursor", page.Next)
	}
}

func showStatsSummary(std cli.Streams, raw json.RawMessage, internal *internalCounts) error {
	var s apitypes.Stats
	if err := json.Unmarshal(raw, &s); err != nil {
		return err
	}
	var b strings.Builder
	line := func(name, text string) {
		if text != "" {
			fmt.Fprintf(&b, "%-13s  %s\n", name, printable(text))
		}
	}
	size := bytesize.Format
	line("version", s.Version)
	line("uptime", uptimeText(s.UptimeSeconds))
	clients := fmt.Sprintf("%d connected (peak %d), %s", s.ClientsConnected, s.ClientsMaximum, plural(s.SessionsOffline, "offline session"))
	switch {
	case internal == nil:
		line("clients", clients+"; includes bridges and rules")
	case *internal == internalCounts{}:
		line("clients", clients)
	default: // the counts come from two requests, so a difference can be negative
		line("clients", fmt.Sprintf("%d connected (peak %d including internal), %s", max(0, s.ClientsConnected-internal.connected),
			s.ClientsMaximum, plural(max(0, s.SessionsOffline-internal.offline), "offline session")))
		line("internal", fmt.Sprintf("%d connected, %d offline (the broker's own sessions, such as bridges and rules)", internal.connected, internal.offline))
	}
	line("subscriptions", digits(s.Subscriptions))
	line("retained", fmt.Sprintf("%s (%s), including $SYS topics", plural(s.Retained, "message"), size(s.RetainedBytes)))
	line("messages", fmt.Sprintf("%d received, %d sent, %d dropped", s.MessagesReceived, s.MessagesSent, s.MessagesDropped-s.Withheld))
	if s.Withheld > 0 && s.Dropped != nil {
		s.Dropped["not_authorized"] -= s.Withheld
		line("withheld", plural(s.Withheld, "message")+" that the ACL does not allow a subscriber to receive")
	}
	delete(s.Dropped, "not_connected") // not part of MessagesDropped
	line("dropped", byReason(s.Dropped))
	if timeout := packets.ErrKeepAliveTimeout.String(); s.Refused[timeout] > 0 { // the API counts every failure with a Reason Code
		line("timed out", plural(s.Refused[timeout], "connection"))
		delete(s.Refused, timeout)
	}
	line("refused", byReason(s.Refused))
	line("backlog", fmt.Sprintf("%d queued (%s in memory), %d in flight", s.Queued, size(s.QueuedBytes), s.Inflight))
	line("traffic", fmt.Sprintf("%s received, %s sent", size(s.BytesReceived), size(s.BytesSent)))
	line("memory", size(s.MemoryBytes))
	if s.BudgetBytes > 0 {
		line("memory budget", fmt.Sprintf("%s of %s used", size(s.HeldBytes), size(s.BudgetBytes)))
	}
	if s.Panics > 0 {
		line("panics", digits(s.Panics))
	}
	return std.Print(b.String())
}

// diskSummary returns the summary's lines about the store and its disk, or "" if they are unknown.
func diskSummary(ctx context.Context, api *apiClient) string {
	var s apitypes.StoreState
	if api.call(ctx, http.MethodGet, "/store", nil, nil, &s) != nil || s.DiskFreeBytes == nil {
		return ""
	}
	size, queues := bytesize.Format, ""
	if s.QueueBytes > 0 {
		queues = ", including about " + size(s.QueueBytes) + " for queues"
	}
	return fmt.Sprintf("%-13s  %s on disk%s; histories hold %s before compression\n%-13s  %s free of %s; backups use %s\n",
		"store", size(s.DiskBytes), queues, size(s.HistoryBytes), "disk", size(*s.DiskFreeBytes), size(s.DiskTotalBytes), size(s.BackupBytes))
}

// byReason lists the counts that are not zero, largest first.
func byReason(counts map[string]int64) string {
	reasons := slices.Sorted(maps.Keys(counts))
	slices.SortStableFunc(reasons, func(a, b string) int { return cmp.Compare(counts[b], counts[a]) })
	var parts []string
	for _, reason := range reasons {
		if counts[reason] > 0 {
			parts = append(parts, digits(counts[reason])+" "+reason)
		}
	}
	return strings.Join(parts, ", ")
}

// uptimeText formats a number of seconds with its two largest units.
func uptimeText(seconds int64) string {
	switch minutes, hours := seconds/60, seconds/3600; {
	case hours >= 24:
		return fmt.Sprintf("%dd %dh", hours/24, hours%24)
	case hours > 0:
		return fmt.Sprintf("%dh %dm", hours, minutes%60)
	case minutes > 0:
		return fmt.Sprintf("%dm %ds", minutes, seconds%60)
	}
	return fmt.Sprintf("%ds", seconds)
}

// timeFields are the times whose names do not end with _at.
var timeFields = []string{"at", "created", "expires", "oldest", "since", "until", "used"}
