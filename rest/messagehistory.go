package rest

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/internal/format"
	"github.com/linnetmq/linnet/topics"
)

// messageHistoryView describes a message history and its retention limits.
type messageHistoryView struct {
	Name            string     `json:"name"`
	Filters         []string   `json:"filters" nullable:"false" doc:"Empty: it is not configured any more, and its messages stay until they are deleted."`
	Messages        int64      `json:"messages"`
	Bytes           int64      `json:"bytes" doc:"Before the store compresses them."`
	Oldest          *time.Time `json:"oldest,omitempty" doc:"It has nothing from before this time."`
	MaximumAge      float64    `json:"maximum_age_seconds,omitzero"`
	MaximumBytes    int64      `json:"maximum_bytes,omitzero"`
	MaximumMessages int        `json:"maximum_messages,omitzero" doc:"Of each topic."`
}

type messageHistoryList struct {
	Histories []messageHistoryView `json:"histories" nullable:"false"`
}

// historyLine is one line of the response to readHistory.
type historyLine struct {
	At string `json:"at"`
	receivedView
}

// PeriodInput selects a time range. It is exported for the same reason as PageInput.
type PeriodInput struct {
	From string `query:"from" maxLength:"100" doc:"The earliest time: like 1h or 7d before now, or a date by RFC 3339. Missing: from the beginning." example:"1h"`
	To   string `query:"to" maxLength:"100" doc:"The time before which it ends, written as from is. Missing: now."`
}

type readHistoryInput struct {
	PeriodInput
	Filter string `query:"filter" maxLength:"65535" default:"#"`
	Last   int    `query:"last" minimum:"0" doc:"Only the last so many of each topic. With more topics than limits.maximum_history_topics the answer is 422."`
	Limit  int    `query:"limit" minimum:"0" doc:"How many to return at most, the oldest; 0 for all. To go on, add a microsecond to the last time and give that as from."`
	Format string `query:"format" enum:"jsonl,csv" default:"jsonl"`
}

type deleteHistoryInput struct {
	Filter string `query:"filter" required:"true" minLength:"1" maxLength:"65535"`
}

type deletedHistory struct {
	Deleted int64 `json:"deleted"`
}

// historyAPI implements the operations for message histories.
type historyAPI struct {
	server   *mqtt.Server
	payloads Payloads
}

func (api *historyAPI) register(a huma.API) {
	register(a, operation{
		id: "listHistories", method: http.MethodGet, path: "/histories", scope: ScopeInspect, tag: "history",
		summary: "List the histories that keep messages",
	}, api.listHistories)
	read := operation{
		id: "readHistory", method: http.MethodGet, path: "/history", scope: ScopeRead, tag: "history",
		summary: "Read the messages that were kept",
		description: "A stream of messages, the oldest first: one JSON document on each line, with its time in \"at\", or CSV. " +
			"The times are in UTC and sort as texts, so that the answers of several brokers can be merged.",
	}
	op, lines := read.describe(a), &huma.Schema{Type: huma.TypeString, Format: "binary"}
	op.Responses = map[string]*huma.Response{"200": {Description: "OK", Content: map[string]*huma.MediaType{ndjson: {Schema: lines}, "text/csv": {Schema: lines}}}}
	huma.Register(a, op, api.readHistory)
	register(a, operation{
		id: "deleteHistory", method: http.MethodDelete, path: "/history", scope: ScopeAdmin, tag: "history",
		summary:     "Delete the past of the topics that a filter matches",
		description: "Retained messages stay, as do those that are queued for a session.", errors: []int{http.StatusServiceUnavailable},
	}, func(ctx context.Context, in *deleteHistoryInput) (*body[deletedHistory], error) {
		deleted, err := api.server.DeleteMessageHistory(ctx, in.Filter)
		addAudit(ctx, slog.String("filter", in.Filter), slog.Int64("deleted", deleted))
		return respond(deletedHistory{deleted}), problemOf(err)
	})
	register(a, operation{
		id: "getHistoryCurve", method: http.MethodGet, path: "/history/curve", scope: ScopeRead, tag: "history",
		summary: "Get the course of a number in the messages that were kept of a topic",
	}, api.getHistoryCurve)
}

func (api *historyAPI) listHistories(context.Context, *struct{}) (*body[messageHistoryList], error) {
	out := messageHistoryList{Histories: []messageHistoryView{}}
	for _, info := range api.server.MessageHistories() {
		out.Histories = append(out.Histories, messageHistoryView{
			Name: info.Name, Filters: append([]string{}, info.Filters...), Messages: info.Messages, Bytes: info.Bytes, Oldest: format.OptionalTime(info.Oldest),
			MaximumAge: info.MaximumAge.Seconds(), MaximumBytes: info.MaximumBytes, MaximumMessages: info.MaximumMessages,
		})
	}
	return respond(out), nil
}

// query returns the history query for a filter in the time range.
func (p *PeriodInput) query(filter string) (q mqtt.HistoryQuery, err error) {
	now := time.Now()
	parse := func(name, text string) (time.Time, error) {
		if text == "" {
			return time.Time{}, nil
		}
		request, err := mqtt.ParseHistoryQuery(strings.Replace(text, " ", "+", 1), now) // callers often forget to escape the + of a time zone
		if err != nil || request.Last > 0 {
			return time.Time{}, fmt.Errorf("%s: %q is neither a time like 1h or 7d nor a date like 2026-12-21T10:00:00Z", name, text)
		}
		return request.From, nil
	}
	from, wrongFrom := parse("from", p.From)
	to, wrongTo := parse("to", p.To)
	return mqtt.HistoryQuery{Filter: filter, From: from, To: to}, problemOf(errors.Join(wrongFrom, wrongTo, validatePlainFilter(filter)))
}

// validatePlainFilter rejects invalid filters and shared subscription filters.
func validatePlainFilter(filter string) error {
	err := topics.ValidFilter(filter)
	if _, _, shared := topics.SplitShare(filter); shared {
		err = errors.New("write it without $share")
	}
	if err != nil {
		return fmt.Errorf("filter %.200q: %w", filter, err)
	}
	return nil
}

func (api *historyAPI) readHistory(_ context.Context, in *readHistoryInput) (*huma.StreamResponse, error) {
	q, err := in.query(in.Filter)
	if q.Last = in.Last; err != nil {
		return nil, err
	}
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		r, w := humago.Unwrap(ctx)
		out := &deadlineWriter{w: w, control: http.NewResponseController(w), timeout: responseTimeout}
		b := bufio.NewWriterSize(out, 64<<10)
		kind, write := historyWriter(in.Format, b)
		w.Header().Set("Content-Type", kind)
		written := 0
		err := api.server.ReadMessageHistory(ctx.Context(), q, func(m *mqtt.HistoryMessage) bool {
			written++
			return write(viewHistoryLine(m)) == nil && written != in.Limit
		})
		if err != nil && written == 0 { // nothing has been sent yet, so the status can still report the error
			refused := &httpError{http.StatusServiceUnavailable, err.Error()}
			if errors.Is(err, mqtt.ErrHistoryTopics) {
				refused.status = http.StatusUnprocessableEntity
			}
			writeError(w, r, refused)
			return
		}
		if err = errors.Join(err, b.Flush(), out.err); err != nil {
			panic(http.ErrAbortHandler) // the reader must not mistake it for a complete response
		}
	}}, nil
}

func viewHistoryLine(m *mqtt.HistoryMessage) *historyLine {
	pk := &packets.Publish{Topic: m.Topic, Payload: m.Payload, QoS: m.QoS, Retain: m.Retain}
	pk.Properties, _ = m.Properties()
	return &historyLine{m.At.Format(mqtt.HistoryTimeLayout), receivedView{MessageView: viewMessage(pk), Publisher: m.Origin}}
}

// historyWriter returns the Content-Type of the named format and a function that writes one message in it. w must
// remember its first error, as a bufio.Writer does.
func historyWriter(name string, w io.Writer) (kind string, write func(*historyLine) error) {
	if name != "csv" {
		enc := json.NewEncoder(w)
		enc.SetEscapeHTML(false)
		return ndjson, func(m *historyLine) error { return enc.Encode(m) }
	}
	rows := csv.NewWriter(w) // reuses w if it is a bufio.Writer
	_ = rows.Write([]string{"at", "topic", "qos", "retain", "publisher", "payload", "payload_base64"})
	return "text/csv", func(m *historyLine) error {
		var text string
		if m.Payload != nil {
			text = *m.Payload
		}
		return rows.Write([]string{
			m.At, escapeFormula(m.Topic), strconv.Itoa(int(m.QoS)), strconv.FormatBool(m.Retain), escapeFormula(m.Publisher), escapeFormula(text),
			base64.StdEncoding.EncodeToString(m.PayloadBase64),
		})
	}
}

// escapeFormula puts an apostrophe before a string that a spreadsheet would interpret as a formula, as
// owasp.org/www-community/attacks/CSV_Injection advises. Numbers are not changed.
func escapeFormula(text string) string {
	if text == "" || !strings.Contains("=+-@\t\r\n", text[:1]) {
		return text
	}
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		return text
	}
	return "'" + text
}
