package rest

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/browse"
	"github.com/linnetmq/linnet/rest/internal/format"
)

// ndjson is the media type for newline-delimited JSON.
const ndjson = "application/x-ndjson"

// octets is an alternative media type for imports. Generated clients re-encode a body whose type contains
// "json".
const octets = "application/octet-stream"

// retainedPage is a page of retained messages.
type retainedPage struct {
	Messages []receivedView `json:"messages" nullable:"false"`
	Next     string         `json:"next,omitzero" doc:"The cursor for the next page. Omitted on the last page. Other pages may be short or even empty."`
}

type listRetainedInput struct {
	PageInput
	Filter string `query:"filter" maxLength:"65535" default:"#" doc:"The topic filter. To list $SYS topics, use $SYS/#."`
	Search string `query:"search" maxLength:"1000" doc:"Return only messages with this string in the topic or in the first 64 KiB of the payload. Case is ignored."`
}

type retainedInput struct {
	Topic string `query:"topic" required:"true" minLength:"1" maxLength:"65535"`
}

type deleteRetainedInput struct {
	PageInput
	Filter string `query:"filter" required:"true" minLength:"1" maxLength:"65535"`
}

type exportInput struct {
	Filter string `query:"filter" maxLength:"65535" default:"#"`
}

// retainedAPI implements the operations for retained messages.
type retainedAPI struct {
	keys   *Keys
	server *mqtt.Server
	log    *slog.Logger
}

func (api *retainedAPI) register(a huma.API) {
	register(a, operation{
		id: "listRetained", method: http.MethodGet, path: "/retained", scope: apitypes.ScopeRead, tag: "retained",
		summary: "List retained messages",
	}, api.listRetained)
	register(a, operation{
		id: "getRetained", method: http.MethodGet, path: "/retained/message", scope: apitypes.ScopeRead, tag: "retained",
		summary: "Get the retained message of a topic", errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *retainedInput) (*body[receivedView], error) {
		m, ok := api.server.RetainedMessage(viewOf(ctx).fullTopic(in.Topic))
		if !viewOf(ctx).mayRead(viewOf(ctx).fullTopic(in.Topic)) {
			return nil, errReserved(in.Topic)
		}
		if !ok {
			return nil, huma.Error404NotFound("this topic has no retained message")
		}
		return respond(viewOf(ctx).retained(m)), nil
	})
	register(a, operation{
		id: "deleteRetained", method: http.MethodDelete, path: "/retained/message", scope: apitypes.ScopeAdmin, tag: "retained", asks: true,
		summary:     "Clear the retained message of a topic",
		description: "Publishes an empty retained message, as a client would. Subscribers of the topic receive it.",
		errors:      []int{http.StatusNotFound},
	}, api.deleteRetained)
	register(a, operation{
		id: "clearRetained", method: http.MethodDelete, path: "/retained", scope: apitypes.ScopeAdmin, tag: "retained", asks: true,
		summary:     "Clear the retained messages that a filter matches",
		description: "Works like deleteRetained, one page at a time. Repeat the request with the returned cursor until no cursor is returned." + wholeSelectionDoc,
	}, api.clearRetained)
	api.retainedStreams(a)
}

func (api *retainedAPI) retainedStreams(a huma.API) {
	lines := &huma.Schema{Type: huma.TypeString, Format: "binary"}
	export := operation{
		id: "exportRetained", method: http.MethodGet, path: "/retained/export", scope: apitypes.ScopeRead, tag: "retained",
		summary: "Export retained messages", description: "Streams messages as one JSON document per line, in the format that importRetained accepts.",
	}
	op := export.describe(a)
	op.Responses = map[string]*huma.Response{"200": {Description: "OK", Content: map[string]*huma.MediaType{ndjson: {Schema: lines}}}}
	huma.Register(a, op, api.exportRetained)

	imports := operation{
		id: "importRetained", method: http.MethodPost, path: "/retained/import", scope: apitypes.ScopeAdmin, tag: "retained",
		summary: "Import retained messages",
		description: "Publishes and retains a stream of messages, one JSON document per line of at most 16 MiB. Subscribers receive them in order for each " +
			"topic. If a line is invalid, all earlier messages are stored, and a few later ones may be.",
		errors: []int{http.StatusBadRequest, http.StatusUnsupportedMediaType},
	}
	op = imports.describe(a)
	op.RequestBody = &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{ndjson: {Schema: lines}, octets: {Schema: lines}}}
	op.Responses = map[string]*huma.Response{"200": {
		Description: "OK",
		Content:     map[string]*huma.MediaType{"application/json": {Schema: huma.SchemaFromType(a.OpenAPI().Components.Schemas, typeOf[apitypes.ImportResult]())}},
	}}
	huma.Register(a, op, func(_ context.Context, _ *struct{}) (*huma.StreamResponse, error) {
		return &huma.StreamResponse{Body: func(ctx huma.Context) { api.importRetained(a, ctx) }}, nil
	})
}

func (v tenantView) retained(m mqtt.RetainedMessage) receivedView {
	pk := m.Packet()
	return receivedView{MessageView: v.message(pk), Publisher: v.localID(m.Origin), PublishedAt: m.PublishedAt.UTC(), ExpiresAt: format.OptionalTime(m.ExpiresAt)}
}

// retainedSearchTime is how long listRetained looks for a match before it returns a cursor instead.
const retainedSearchTime = 250 * time.Millisecond

// retainedSearchBytes is the total payload size at which a page of matches is cut off.
const retainedSearchBytes = 4 << 20

func (api *retainedAPI) listRetained(ctx context.Context, in *listRetainedInput) (*body[retainedPage], error) {
	out, size := retainedPage{Messages: []receivedView{}, Next: in.Cursor}, 0
	v, matcher, began := viewOf(ctx), browse.NewMatcher(in.Search), time.Now()
	for {
		page, err := api.server.Retained(mqtt.RetainedQuery{Filter: v.selector(in.Filter), After: out.Next, Limit: in.Limit - len(out.Messages)})
		if err != nil {
			return nil, problemOf(err)
		}
		for _, m := range page.Messages {
			if v.mayRead(m.Topic) && matcher.Match(v.localTopic(m.Topic), m.Payload) {
				out.Messages = append(out.Messages, v.retained(m))
				size += len(m.Payload)
			}
		}
		out.Next = page.Next
		if in.Search == "" || out.Next == "" || len(out.Messages) == in.Limit || size >= retainedSearchBytes || time.Since(began) > retainedSearchTime {
			return respond(out), nil
		}
	}
}

func (api *retainedAPI) deleteRetained(ctx context.Context, in *retainedInput) (*struct{}, error) {
	addAudit(ctx, slog.String("topic", in.Topic))
	topic := viewOf(ctx).fullTopic(in.Topic)
	if !viewOf(ctx).mayWrite(topic) {
		return nil, errReserved(in.Topic)
	}
	if _, found := api.server.RetainedMessage(topic); found {
		if err := Confirm(ctx, apitypes.RetainedDeleted.Counting(1, in.Topic)); err != nil {
			return nil, err
		}
	}
	cleared, err := api.server.ClearRetained(topic)
	if err == nil && !cleared {
		err = huma.Error404NotFound("this topic has no retained message")
		return nil, err
	}
	return nil, problemOf(err)
}

func (api *retainedAPI) clearRetained(ctx context.Context, in *deleteRetainedInput) (*body[apitypes.DeletedPage], error) {
	var out apitypes.DeletedPage
	var err error
	selected := retainedSelection{server: api.server}
	if Asks(ctx) {
		err = selected.addAll(ctx, in.Filter)
	} else {
		out.Next, err = selected.addPage(ctx, in)
	}
	if err == nil {
		err = Confirm(ctx, selected.effect(in.Filter))
	}
	if err == nil {
		out.Deleted, err = selected.clear(ctx)
	}
	addAudit(ctx, slog.String("filter", in.Filter), slog.Int("deleted", out.Deleted))
	return respond(out), problemOf(err)
}

func (api *retainedAPI) exportRetained(ctx context.Context, in *exportInput) (*huma.StreamResponse, error) {
	v := viewOf(ctx)
	in.Filter = v.selector(in.Filter)
	if _, err := api.server.Retained(mqtt.RetainedQuery{Filter: in.Filter, Limit: 1}); err != nil {
		return nil, problemOf(err)
	}
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		_, w := humago.Unwrap(ctx)
		w.Header().Set("Content-Type", ndjson)
		out := &deadlineWriter{w: w, control: http.NewResponseController(w), timeout: responseTimeout}
		b := bufio.NewWriterSize(&authorizedWriter{out, api.keys, identityOf(ctx.Context())}, 64<<10)
		enc := json.NewEncoder(b)
		enc.SetEscapeHTML(false)
		err := api.server.EachRetained(in.Filter, func(m mqtt.RetainedMessage) bool {
			return ctx.Context().Err() == nil && (!v.mayRead(m.Topic) || enc.Encode(v.retained(m)) == nil)
		})
		if err = errors.Join(err, ctx.Context().Err(), b.Flush(), out.err); err != nil {
			panic(http.ErrAbortHandler) // the reader must not mistake it for a complete response
		}
	}}, nil
}

// deadlineWriter sets a new deadline for every write.
type deadlineWriter struct {
	w       http.ResponseWriter
	control *http.ResponseController
	timeout time.Duration
	err     error
}

// Write writes within the timeout. After one error, all further writes fail.
func (p *deadlineWriter) Write(b []byte) (int, error) {
	if p.err != nil {
		return 0, p.err
	}
	// This fails only if the writer has no deadlines, as in tests.
	_ = p.control.SetWriteDeadline(time.Now().Add(p.timeout))
	n, err := p.w.Write(b)
	p.err = err
	return n, err
}

const maximumLine = 16 << 20

var errLineTooLong = errors.New("the line is longer than 16 MiB; write one message per line, and publish larger messages over MQTT")

func (api *retainedAPI) importRetained(a huma.API, ctx huma.Context) {
	r, w := humago.Unwrap(ctx)
	control := http.NewResponseController(w)
	lines := bufio.NewScanner(textfile.NewReader(&deadlineReader{r.Body, control}))
	lines.Buffer(nil, maximumLine)
	x := newImporter(func(pk *packets.Publish) (err error) {
		defer func() { // recoverPanic does not cover the goroutines of an import
			if p := recover(); p != nil {
				err = logPanic(api.log, r, p)
			}
		}()
		return viewOf(ctx.Context()).publish(api.server, pk, func(t *mqtt.Tenant, pk *packets.Publish) error { return t.PublishWait(ctx.Context(), pk) })
	})
	n := 1
	for ; !x.failed() && lines.Scan(); n++ {
		if len(bytes.TrimSpace(lines.Bytes())) == 0 {
			continue
		}
		x.add(n, lines.Bytes())
	}
	x.tasks.Wait()
	addAudit(ctx.Context(), slog.Int("stored", x.stored))
	unread := lines.Err()
	if errors.Is(unread, bufio.ErrTooLong) {
		unread = fmt.Errorf("line %d: %w", n, errLineTooLong)
	}
	if err := errors.Join(x.err, unread); err != nil {
		before := x.stored
		if x.err != nil {
			before = x.before
		}
		text := fmt.Sprintf("%v; messages stored before the error: %d", err, before)
		_ = huma.WriteErr(a, ctx, importStatus(err), text) // the client is gone, so there is nobody to report the error to
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(apitypes.ImportResult{Stored: x.stored}) // the client is gone, so there is nobody to report the error to
}

// importStatus distinguishes a line that is not JSON from one with an invalid value.
func importStatus(err error) int {
	if _, unreadable := errors.AsType[*json.SyntaxError](err); unreadable || errors.Is(err, errLineTooLong) {
		return http.StatusBadRequest
	}
	if status, ok := errors.AsType[huma.StatusError](problemOf(err)); ok {
		return status.GetStatus()
	}
	return http.StatusInternalServerError
}

// inputTimeout is how long an import may pause, as when the program that writes it waits for a query.
const inputTimeout = time.Hour

// deadlineReader sets a new deadline for every read.
type deadlineReader struct {
	io.Reader
	control *http.ResponseController
}

// Read reads within inputTimeout.
func (p *deadlineReader) Read(b []byte) (int, error) {
	_ = p.control.SetReadDeadline(time.Now().Add(inputTimeout)) // fails only if the reader has no deadlines
	n, err := p.Reader.Read(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = fmt.Errorf("no input for %v; save slow input to a file, and import that", inputTimeout)
	}
	return n, err
}
