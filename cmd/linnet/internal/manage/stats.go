package manage

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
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
	cmd := apiCommand("stats", "Show the statistics of a running broker", "", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			query := url.Values{}
			if all {
				query.Set("all_members", "true")
			}
			var raw json.RawMessage
			if err := api.call(ctx, http.MethodGet, "/stats", query, nil, &raw); err != nil {
				return err
			}
			lacks := map[string]error{}
			addOmissions(lacks, raw)
			return errors.Join(showObject(std.Out, f.json, raw), errors.Join(slices.Collect(maps.Values(lacks))...))
		})
	cmd.Flags().BoolVar(&all, "all-members", false, "show totals across all members")
	return cmd
}
