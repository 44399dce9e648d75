package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Limits on streams. A reader that falls further behind is disconnected.
const (
	feedEvents         = 4096
	feedBytes          = 8 << 20
	streamWriteTimeout = 10 * time.Second // for one write
	heartbeat          = 15 * time.Second
	maximumStreams     = 64
)

var streamLimits = slotLimits{operators: maximumStreams, tenants: 2 * maximumStreams, perTenant: 8}

// errKeyInvalid terminates a request whose API key is no longer valid.
var errKeyInvalid = errors.New("the login or API key was revoked or has expired")

// feed buffers events for the reader of a stream. Adding an event never blocks.
type feed struct {
	events  chan feedEvent
	bytes   atomic.Int64
	done    chan struct{} // closed when the stream must stop
	stopped atomic.Bool
	reason  string // why it stops; written before done is closed
}

type feedEvent struct {
	name string
	data any
	size int
}

func newFeed() *feed {
	return &feed{events: make(chan feedEvent, feedEvents), done: make(chan struct{})}
}

// offer queues an event of about size bytes, or stops the stream if the buffer is full. An empty buffer
// accepts an event of any size. The caller must not modify data afterward.
func (f *feed) offer(name string, data any, size int) {
	if f.stopped.Load() {
		return
	}
	if waiting := f.bytes.Add(int64(size)); waiting <= feedBytes || waiting == int64(size) {
		select {
		case f.events <- feedEvent{name, data, size}:
			return
		default:
		}
	}
	f.stop("the reader is too slow")
}

// stop terminates the stream. The reader gets the reason from the first call.
func (f *feed) stop(reason string) {
	if f.stopped.CompareAndSwap(false, true) {
		f.reason = reason
		close(f.done)
	}
}

type messagesInput struct {
	Filter   string `query:"filter" required:"true" minLength:"1" maxLength:"65535" doc:"The topic filter for the messages to stream."`
	Retained bool   `query:"retained" doc:"Send the retained messages first."`
	Most     int    `query:"most" minimum:"0" maximum:"100000" doc:"The maximum number of messages per second. The skipped field of the next message reports how many were omitted. 0 means no limit."`
}

type eventsInput struct {
	ClientID string   `query:"client_id" maxLength:"65535" doc:"Stream only this client's events."`
	Event    []string `query:"event" maxItems:"5" enum:"connected,disconnected,subscribed,unsubscribed,session_expired" nullable:"false" doc:"A comma-separated list of the event types to stream."`
}

// streamAPI implements the operations for streams of events, messages and traces, and the test client.
type streamAPI struct {
	server   *mqtt.Server
	log      *slog.Logger
	keys     *Keys
	payloads Payloads
	explain  explainer
	connect  func(context.Context) (net.Conn, error)
	events   *clientEvents
	auditor  *auditor
	done     <-chan struct{} // closed when the Handler closes

	open   streamSlots // open streams
	traces streamSlots // open streams that are traces
}

func (api *streamAPI) register(a huma.API) {
	api.streamOperations(a)
	api.traceOperations(a)
}

func (api *streamAPI) streamOperations(a huma.API) {
	registerStream(a, operation{
		id: "streamEvents", method: http.MethodGet, path: "/events", scope: apitypes.ScopeInspect, tag: "streams",
		summary:     "Stream client events",
		description: streamDescription,
	}, typeSchema[clientEvent](a), api.streamEvents)
	registerStream(a, operation{
		id: "streamMessages", method: http.MethodGet, path: "/messages", scope: apitypes.ScopeRead, tag: "streams",
		summary: "Stream messages", description: streamDescription,
	}, typeSchema[receivedView](a), api.streamMessages)
}

const streamDescription = `A stream of Server-Sent Events with JSON data. The first event is "ready"; no events are missed after it. A client that ` +
	`reads too slowly is disconnected and, if it can still receive it, gets a final "cut" event with the reason.`

func typeSchema[T any](a huma.API) *huma.Schema {
	return huma.SchemaFromType(a.OpenAPI().Components.Schemas, typeOf[T]())
}

// registerStream registers an operation that responds with Server-Sent Events.
func registerStream[I any](a huma.API, op operation, data *huma.Schema, f func(context.Context, *I) (*huma.StreamResponse, error)) {
	described := op.describe(a)
	described.Errors = append(described.Errors, http.StatusServiceUnavailable)
	described.Responses = map[string]*huma.Response{"200": {
		Description: "An event stream. The schema describes the data of each event.",
		Content:     map[string]*huma.MediaType{"text/event-stream": {Schema: data}},
	}}
	huma.Register(a, described, f)
}

func (api *streamAPI) streamEvents(ctx context.Context, in *eventsInput) (*huma.StreamResponse, error) {
	return api.stream(ctx, func(f *feed) (stop func(), err error) {
		api.events.join(f, viewOf(ctx))
		return func() { api.events.leave(f) }, nil
	}, nil, func(e *feedEvent) bool {
		life, ok := e.data.(clientEvent)
		return !ok || (in.ClientID == "" || life.ClientID == in.ClientID) && (len(in.Event) == 0 || slices.Contains(in.Event, life.Event))
	})
}

func (api *streamAPI) streamMessages(ctx context.Context, in *messagesInput) (*huma.StreamResponse, error) {
	v := viewOf(ctx)
	filter := v.selector(in.Filter)
	if _, err := api.server.Retained(mqtt.RetainedQuery{Filter: filter, Limit: 1}); err != nil {
		return nil, huma.Error422UnprocessableEntity(fmt.Sprintf("filter %q: %v", in.Filter, err))
	}
	limit := &messageLimiter{perSecond: in.Most}
	begin := func(f *feed) (stop func(), err error) {
		return api.server.SubscribeFunc(filter, func(pk *packets.Publish) {
			if pk.Retain || f.stopped.Load() || !v.mayRead(pk.Topic) { // retained messages are sent below, at the reader's pace
				return
			}
			if api.payloads != nil {
				api.payloads.Witness(pk.Topic, pk.Payload)
			}
			now := time.Now()
			if skipped, wanted := limit.allow(now); wanted {
				f.offer("message", receivedView{MessageView: v.message(pk.Clone()), PublishedAt: now.UTC(), Skipped: skipped, DecodeAt: api.decodeTime(pk.Topic)}, 256+len(pk.Topic)+2*len(pk.Payload))
			}
		})
	}
	var first func(*eventWriter) error
	if in.Retained {
		first = func(w *eventWriter) error { return api.sendRetained(ctx, w, filter) }
	}
	return api.stream(ctx, begin, first, nil)
}

// messageLimiter allows a fixed number of messages per second.
type messageLimiter struct {
	perSecond int // 0 means unlimited

	mu      sync.Mutex
	began   time.Time // start of the current second
	allowed int       // messages allowed in that second
	skipped int
}

// allow reports whether a message may be sent, and how many were skipped before it.
func (l *messageLimiter) allow(now time.Time) (skipped int, wanted bool) {
	if l.perSecond == 0 {
		return 0, true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.began) >= time.Second {
		l.began, l.allowed = now, 0
	}
	if l.allowed == l.perSecond {
		l.skipped++
		return 0, false
	}
	skipped, l.skipped = l.skipped, 0
	l.allowed++
	return skipped, true
}

func (api *streamAPI) sendRetained(ctx context.Context, w *eventWriter, filter string) error {
	var failed error
	err := api.server.EachRetained(filter, func(m mqtt.RetainedMessage) bool {
		if !viewOf(ctx).mayRead(m.Topic) {
			return true
		}
		if failed = ctx.Err(); failed != nil {
			return false
		}
		if failed = w.event("message", viewOf(ctx).retained(m)); failed == nil && w.buf.Len() > 32<<10 {
			failed = w.flush()
		}
		return failed == nil
	})
	if err != nil {
		return err
	}
	return failed
}

// stream responds with the events that begin routes into a feed, until the reader disconnects or falls
// behind, or the handler closes. If first is not nil, it writes before the feed is read. If wanted is not
// nil, it filters the events.
func (api *streamAPI) stream(ctx context.Context, begin func(*feed) (stop func(), err error), first func(*eventWriter) error, wanted func(*feedEvent) bool) (*huma.StreamResponse, error) {
	tenant := viewOf(ctx).name()
	if limit := api.open.acquire(tenant, streamLimits); limit > 0 {
		return nil, huma.Error503ServiceUnavailable(fmt.Sprintf("the limit of %d open streams has been reached", limit))
	}
	f := newFeed()
	stop, err := begin(f)
	if err != nil {
		api.open.release(tenant)
		return nil, problemOf(err)
	}
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		defer api.open.release(tenant)
		defer stop()
		_, rw := humago.Unwrap(ctx)
		rw.Header().Set("Content-Type", "text/event-stream")
		rw.Header().Set("X-Accel-Buffering", "no") // nginx would buffer the stream: ngx_http_proxy_module, proxy_buffering
		w := &eventWriter{w: rw, control: http.NewResponseController(rw)}
		api.serveFeed(ctx.Context(), w, f, first, wanted)
	}}, nil
}

func (api *streamAPI) serveFeed(ctx context.Context, w *eventWriter, f *feed, first func(*eventWriter) error, wanted func(*feedEvent) bool) {
	if w.event("ready", struct{}{}) != nil || w.flush() != nil {
		return
	}
	if first != nil && (first(w) != nil || w.flush() != nil) {
		return
	}
	beat := time.NewTicker(heartbeat)
	defer beat.Stop()
	for {
		select {
		case <-ctx.Done():
			if errors.Is(context.Cause(ctx), errTenantInactive) {
				w.cut(errTenantInactive.Error())
			}
			return
		case <-api.done:
			w.cut("the server is shutting down")
			return
		case <-f.done:
			w.cut(f.reason)
			return
		case <-beat.C:
			if !api.keys.stillValid(identityOf(ctx)) {
				w.cut(errKeyInvalid.Error())
				return
			}
			w.buf.WriteString(": still here\n\n")
		case e := <-f.events:
			f.bytes.Add(-int64(e.size))
			if ctx.Err() != nil || wanted != nil && !wanted(&e) {
				continue
			}
			if w.event(e.name, e.data) != nil {
				return
			}
		}
		if (len(f.events) == 0 || w.buf.Len() > 32<<10) && w.flush() != nil {
			return
		}
	}
}

// eventWriter writes Server-Sent Events.
type eventWriter struct {
	w       http.ResponseWriter
	control *http.ResponseController
	buf     bytes.Buffer
}

// event buffers an event for the next flush.
func (w *eventWriter) event(name string, data any) error {
	w.buf.WriteString("event: " + name + "\ndata: ")
	enc := json.NewEncoder(&w.buf)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(data); err != nil {
		return err
	}
	w.buf.WriteByte('\n')
	return nil
}

// flush sends the buffered events, and fails if the reader is too slow.
func (w *eventWriter) flush() error {
	// This fails only if the writer has no deadlines, as in tests.
	_ = w.control.SetWriteDeadline(time.Now().Add(streamWriteTimeout))
	_, err := w.w.Write(w.buf.Bytes())
	w.buf.Reset()
	if err != nil {
		return err
	}
	return w.control.Flush()
}

// cut sends the final event, with the reason why the stream closes.
func (w *eventWriter) cut(reason string) {
	data := map[string]string{"reason": reason}
	if reason == traceIsOver {
		data["code"] = "finished"
	}
	_ = w.event("cut", data) // a map of strings always encodes
	_ = w.flush()            // the stream closes either way
}

// decodeTime returns receivedView.DecodeAt for a message that is published now.
func (api *streamAPI) decodeTime(topic string) time.Time {
	if timed, ok := api.payloads.(TimedPayloads); ok {
		return timed.DecodeTime(topic)
	}
	return time.Time{}
}
