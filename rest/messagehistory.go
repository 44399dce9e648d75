package rest

import (
	"bufio"
	"cmp"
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
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/linnetmq/linnet/internal/routestamp"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/timetext"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/browse"
	"github.com/linnetmq/linnet/rest/internal/format"
	"github.com/linnetmq/linnet/topics"
)

// historyLine is one line of the response to readHistory.
type historyLine struct {
	At string `json:"at"`
	receivedView
	PublishedAt string `json:"published_at"`
}

// PeriodInput selects a time range. It is exported for the same reason as PageInput.
type PeriodInput struct {
	From string `query:"from" maxLength:"100" doc:"The start of the period: a duration before now, such as 1h or 7d, or a time. Default: the oldest message." example:"1h"`
	To   string `query:"to" maxLength:"100" doc:"The end of the period (exclusive), in the same format as from. Default: now."`
}

type readHistoryInput struct {
	PeriodInput
	Filter string `query:"filter" maxLength:"65535" default:"#"`
	Last   int    `query:"last" minimum:"0" doc:"Return only this many of the most recent messages per topic. Fails with 422 if more topics match than limits.maximum_history_topics allows."`
	Limit  int    `query:"limit" minimum:"0" doc:"The maximum number of messages, oldest first. 0 means no limit. To continue, set from to the last message's time plus one microsecond."`
	Format string `query:"format" enum:"jsonl,csv" default:"jsonl"`
}

type deleteHistoryInput struct {
	Filter string `query:"filter" required:"true" minLength:"1" maxLength:"65535"`
}

// historyAPI implements the operations for message histories.
type historyAPI struct {
	server   *mqtt.Server
	payloads Payloads
	browser  *browse.Browser
}

func (api *historyAPI) register(a huma.API) {
	register(a, operation{
		id: "listHistories", method: http.MethodGet, path: "/histories", scope: apitypes.ScopeInspect, tag: "history",
		summary: "List message histories",
	}, api.listHistories)
	read := operation{
		id: "readHistory", method: http.MethodGet, path: "/history", scope: apitypes.ScopeRead, tag: "history",
		summary: "Read message history",
		description: `Streams messages, oldest first, as CSV or as one JSON document per line with the timestamp in "at". Timestamps are in UTC and sort ` +
			"correctly as strings, so responses from several brokers can be merged. For a message from another Linnet's bridge, published_at is when that broker accepted it.",
	}
	op, lines := read.describe(a), &huma.Schema{Type: huma.TypeString, Format: "binary"}
	op.Responses = map[string]*huma.Response{"200": {Description: "OK", Content: map[string]*huma.MediaType{ndjson: {Schema: lines}, "text/csv": {Schema: lines}}}}
	huma.Register(a, op, api.readHistory)
	register(a, operation{
		id: "deleteHistory", method: http.MethodDelete, path: "/history", scope: apitypes.ScopeAdmin, tag: "history", asks: true,
		summary:     "Delete the message history of topics that match a filter",
		description: "Retained messages and messages queued for sessions are not affected.", errors: []int{http.StatusServiceUnavailable},
	}, api.deleteHistory)
	register(a, operation{
		id: "listHistoryMessages", method: http.MethodGet, path: "/history/messages", scope: apitypes.ScopeRead, tag: "history",
		summary: "List the recorded messages of a period, page by page", errors: []int{http.StatusServiceUnavailable},
	}, api.listMessages)
	register(a, operation{
		id: "getHistoryCurve", method: http.MethodGet, path: "/history/curve", scope: apitypes.ScopeRead, tag: "history",
		summary: "Get a time series of a numeric field from a topic's message history",
	}, api.getHistoryCurve)
}

func (api *historyAPI) deleteHistory(ctx context.Context, in *deleteHistoryInput) (*body[apitypes.DeletedHistory], error) {
	filter := viewOf(ctx).selector(in.Filter)
	if !viewOf(ctx).mayWrite(filter) {
		return nil, errReserved(in.Filter)
	}
	until := time.UnixMicro(questionOf(ctx).pin(api.server.MessageHistoryTime().UnixMicro()))
	if err := confirmComputed(ctx, func() ([]apitypes.Effect, error) {
		n, err := api.server.CountMessageHistory(ctx, filter, until)
		return []apitypes.Effect{apitypes.HistoryDeleted.Counting(n, in.Filter)}, err
	}); err != nil {
		return nil, err
	}
	deleted, err := api.server.DeleteMessageHistoryUntil(ctx, filter, until)
	api.browser.ForgetHistory()
	addAudit(ctx, slog.String("filter", in.Filter), slog.Int64("deleted", deleted))
	return respond(apitypes.DeletedHistory{Deleted: deleted}), problemOf(err)
}

func (api *historyAPI) listHistories(context.Context, *struct{}) (*body[apitypes.MessageHistoryList], error) {
	out := apitypes.MessageHistoryList{Histories: []apitypes.MessageHistory{}}
	for _, info := range api.server.MessageHistories() {
		out.Histories = append(out.Histories, apitypes.MessageHistory{
			Name: info.Name, Filters: append([]string{}, info.Filters...), Messages: info.Messages, Bytes: info.Bytes, Oldest: format.OptionalTime(info.Oldest),
			MaximumAge: info.MaximumAge.Seconds(), MaximumBytes: cmp.Or(info.MaximumBytes, info.Space), MaximumMessages: info.MaximumMessages,
		})
	}
	return respond(out), nil
}

// query returns the history query for a filter in the time range.
func (p *PeriodInput) query(filter string, now time.Time) (q mqtt.HistoryQuery, err error) {
	parse := func(name, text string) (time.Time, error) {
		if text == "" {
			return time.Time{}, nil
		}
		t, err := timetext.Past(text, now)
		if err != nil {
			return t, fmt.Errorf("%s: %w", name, err)
		}
		return t, nil
	}
	from, wrongFrom := parse("from", p.From)
	to, wrongTo := parse("to", p.To)
	return mqtt.HistoryQuery{Filter: filter, From: from, To: to}, problemOf(errors.Join(wrongFrom, wrongTo, validatePlainFilter(filter)))
}

// validatePlainFilter rejects invalid filters and shared subscription filters.
func validatePlainFilter(filter string) error {
	err := topics.ValidFilter(filter)
	if _, _, shared := topics.SplitShare(filter); shared {
		err = errors.New("remove the $share prefix")
	}
	if err != nil {
		return fmt.Errorf("filter %.200q: %w", filter, err)
	}
	return nil
}

func (api *historyAPI) readHistory(ctx context.Context, in *readHistoryInput) (*huma.StreamResponse, error) {
	v := viewOf(ctx)
	q, err := in.query(v.selector(in.Filter), time.Now())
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
			if !v.mayRead(m.Topic) {
				return true
			}
			written++
			return write(v.historyLine(m)) == nil && written != in.Limit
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

func (v tenantView) historyLine(m *mqtt.HistoryMessage) *historyLine {
	pk := &packets.Publish{Topic: m.Topic, Payload: m.Payload, QoS: m.QoS, Retain: m.Retain}
	pk.Properties, _ = m.Properties()
	tenant, _ := mqtt.SplitClientID(m.Origin)
	publishedAt := routestamp.PublishedAt(pk.Properties.User, tenant, m.Topic, m.Payload)
	if publishedAt.IsZero() {
		publishedAt = m.At
	}
	return &historyLine{
		At: m.At.Format(mqtt.HistoryTimeLayout), PublishedAt: publishedAt.UTC().Format(mqtt.HistoryTimeLayout),
		MessageView: v.message(pk), Publisher: v.localID(m.Origin),
	}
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
	_ = rows.Write([]string{"at", "topic", "qos", "retain", "publisher", "payload", "payload_base64", "published_at"})
	return "text/csv", func(m *historyLine) error {
		var text string
		if m.Payload != nil {
			text = *m.Payload
		}
		return rows.Write([]string{
			m.At, textfile.EscapeFormula(m.Topic), strconv.Itoa(int(m.QoS)), strconv.FormatBool(m.Retain), textfile.EscapeFormula(m.Publisher), textfile.EscapeFormula(text),
			base64.StdEncoding.EncodeToString(m.PayloadBase64), m.PublishedAt,
		})
	}
}
