package manage

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/topics"
)

func newRetained(std cli.Streams) *cobra.Command {
	f, limit := &apiFlags{}, 0
	cmd := apiCommand("retained [FILTER]", "List, get, delete, export and import retained messages",
		"List the retained messages of a running broker, optionally only those whose topic\nmatches a filter.", f, 0, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			t := newTable(std.Out, f.json, "TOPIC", "QOS", "BYTES", "PUBLISHED", "PAYLOAD").ifEmpty(std.Err, "no retained messages found")
			return printPages(ctx, api, std, pages{"/retained", "messages", filterQuery(args), limit}, t, func(m *retainedEntry) []string {
				return []string{m.Topic, digits(m.QoS), digits(len(m.bytes())), ago(m.PublishedAt), m.preview()}
			})
		})
	limitFlag(cmd, &limit)
	cmd.AddCommand(newSetRetained(), newGetRetained(std), newDeleteRetained(std), newExport(std), newImport(std))
	return cmd
}

func filterQuery(args []string) url.Values {
	q := url.Values{}
	if len(args) == 1 {
		set(q, "filter", args[0])
	}
	return q
}

// retainedEntry is a retained message as the API shows it.
type retainedEntry struct {
	apitypes.MessageView
	PublishedAt *time.Time `json:"published_at"`
}

func (m *retainedEntry) bytes() []byte {
	if m.Payload != nil {
		return []byte(*m.Payload)
	}
	return m.PayloadBase64
}

// preview is the beginning of the payload.
func (m *retainedEntry) preview() string {
	const width = 40
	text := []rune(string(m.bytes()))
	if len(text) > width {
		return string(text[:width]) + "…"
	}
	return string(text)
}

func newGetRetained(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	return apiCommand("get TOPIC", "Print the retained message of a topic", "Print the raw payload, or the whole message with --json.", f, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			var m retainedEntry
			if err := api.call(ctx, http.MethodGet, "/retained/message", url.Values{"topic": {args[0]}}, nil, printedOrDecoded(std.Out, f.json, &m)); err != nil || f.json {
				return err
			}
			_, err := std.Out.Write(m.bytes())
			return err
		})
}

func newSetRetained() *cobra.Command {
	cmd := apiCommand("set TOPIC PAYLOAD", "Publish a retained message with QoS 1", "", &apiFlags{}, 2, 2,
		func(ctx context.Context, api *apiClient, args []string) error {
			if args[1] == "" {
				return cli.Usagef("a retained message cannot be empty; to remove it, use linnet retained delete")
			}
			return api.call(ctx, http.MethodPost, "/publish", nil, map[string]any{"topic": args[0], "payload_base64": []byte(args[1]), "qos": 1, "retain": true}, nil)
		})
	cmd.Aliases = []string{"add"}
	return cmd
}

func newDeleteRetained(std cli.Streams) *cobra.Command {
	cmd := apiCommand("delete TOPIC|FILTER", "Delete the retained message of a topic, or of all topics that match a filter",
		"Delete the retained message of a topic. With a filter, such as 'home/+/state',\n"+
			"the command asks for confirmation.", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			if topics.ValidName(args[0]) == nil {
				return api.call(ctx, http.MethodDelete, "/retained/message", url.Values{"topic": {args[0]}}, nil, nil)
			}
			if err := topics.ValidFilter(args[0]); err != nil {
				return cli.Usagef("%q: %w", args[0], err)
			}
			api.insistOn(apitypes.RetainedDeleted)
			return api.deleteAndReport(ctx, std, "/retained", filterQuery(args), "retained message")
		})
	return asking(cmd)
}

func newExport(std cli.Streams) *cobra.Command {
	return apiCommand("export [FILTER]", "Export retained messages as JSON Lines", "", &apiFlags{}, 0, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			body, err := api.open(ctx, http.MethodGet, "/retained/export", filterQuery(args), http.NoBody, "")
			if err != nil {
				return err
			}
			_, err = printExport(std, body)
			return err
		})
}

func newImport(std cli.Streams) *cobra.Command {
	return apiCommand("import", "Import retained messages from an export on standard input, and publish them", "", &apiFlags{}, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			progress := &cli.Progress{Streams: std}
			if _, typed := std.Terminal(); !typed { // the status line would overwrite the input
				progress = std.StartProgress("importing")
				defer progress.Stop()
			}
			body, err := api.open(ctx, http.MethodPost, "/retained/import", nil, progress.CountReads(std.In), "application/x-ndjson")
			if err != nil {
				return err
			}
			defer func() { _ = body.Close() }() // read-only, so the error does not matter
			var done apitypes.ImportResult
			if err := json.NewDecoder(body).Decode(&done); err != nil {
				return err
			}
			return progress.Print(plural(done.Stored, "message") + " stored\n")
		})
}
