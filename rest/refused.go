package rest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// RefusedMessage is a message or client event in a bridge's dead-letter queue.
type RefusedMessage struct {
	ID        uint64
	RefusedAt time.Time
	Reason    string

	Event              string // "published" for a message
	At                 time.Time
	ClientID, Username string
	Message            *packets.Publish // nil for an event
}

// FirstDeferredID is the lowest ID of the messages that wait for their destination. Only Refused.Each knows these.
const FirstDeferredID = 1 << 63

// ErrNotRefused is returned for an ID that no refused message has.
var ErrNotRefused = errors.New("no dead-lettered message has this ID")

// Refused gives access to the dead-letter queues of the bridges. It is safe for concurrent use. Methods that
// take a name return ErrNoBridge if there is no such bridge. Methods that take IDs act on all messages if
// given none, change nothing if an ID is unknown, and return how many messages they processed, even with an
// error.
type Refused interface {
	// Counts returns one entry for each bridge.
	Counts() []apitypes.RefusedCount
	// Each calls f for the messages with an ID of at least from, in order, until f returns false: for the dead letters,
	// or from FirstDeferredID on, for the messages that wait.
	Each(name string, from uint64, f func(*RefusedMessage) bool) error
	// Resend appends messages to the bridge's queue.
	Resend(ctx context.Context, name string, ids []uint64) (int, error)
	Delete(ctx context.Context, name string, ids []uint64) (int, error)
}

type refusedCounts struct {
	Bridges []apitypes.RefusedCount `json:"bridges" nullable:"false" doc:"The bridges that have dead-lettered or deferred messages, or have discarded some."`
}

type refusedView apitypes.Refused

type refusedPage struct {
	Messages []refusedView `json:"messages" nullable:"false" doc:"Oldest first."`
	Next     string        `json:"next,omitzero" doc:"The cursor for the next page. Omitted on the last page."`
}

type listRefusedInput struct {
	PageInput
	Name     string `path:"name" maxLength:"1000"`
	Preview  bool   `query:"preview" doc:"Truncate payloads to 1 KiB."`
	Deferred bool   `query:"deferred" doc:"After the dead letters, list the queued messages that wait for their destination."`
}

type getRefusedInput struct {
	Name string `path:"name" maxLength:"1000"`
	ID   uint64 `path:"id"`
}

type chooseRefusedInput struct {
	Name string   `path:"name" maxLength:"1000"`
	IDs  []uint64 `query:"id" maxItems:"1000" doc:"Message IDs, separated by commas."`
	All  bool     `query:"all" doc:"Select all messages. Use instead of id."`
}

const (
	previewBytes     = 1 << 10
	refusedPageBytes = 4 << 20 // payload bytes after which a page is cut off
)

func (api *bridgeAPI) refusedOperations(a huma.API) {
	notFound := []int{http.StatusNotFound}
	register(a, operation{
		id: "countRefused", method: http.MethodGet, path: "/refused", scope: apitypes.ScopeInspect, tag: "bridges",
		summary: "Count the dead-lettered messages of bridges, rules and webhooks",
	}, api.countRefused)
	register(a, operation{
		id: "listRefused", method: http.MethodGet, path: "/bridges/{name}/refused", scope: apitypes.ScopeRead, tag: "bridges",
		summary: "List the messages in a bridge's dead-letter queue", errors: notFound,
	}, api.listRefused)
	register(a, operation{
		id: "getRefused", method: http.MethodGet, path: "/bridges/{name}/refused/{id}", scope: apitypes.ScopeRead, tag: "bridges",
		summary: "Get a dead-lettered message", errors: notFound,
	}, api.getRefused)
	register(a, operation{
		id: "resendRefused", method: http.MethodPost, path: "/bridges/{name}/refused/resend", scope: apitypes.ScopeAdmin, tag: "bridges",
		summary: "Resend dead-lettered messages", errors: notFound,
		description: "The messages are appended to the bridge's queue. A message that is dead-lettered again gets a new ID.",
	}, func(ctx context.Context, in *chooseRefusedInput) (*body[apitypes.RefusedDone], error) {
		return api.withRefused(ctx, in, Refused.Resend)
	})
	register(a, operation{
		id: "deleteRefused", method: http.MethodDelete, path: "/bridges/{name}/refused", scope: apitypes.ScopeAdmin, tag: "bridges", asks: true,
		summary: "Delete dead-lettered messages", errors: notFound,
	}, func(ctx context.Context, in *chooseRefusedInput) (*body[apitypes.RefusedDone], error) {
		return api.withRefused(ctx, in, deleteConfirmed)
	})
}

func (api *bridgeAPI) countRefused(context.Context, *struct{}) (*body[refusedCounts], error) {
	counts := refusedCounts{Bridges: []apitypes.RefusedCount{}}
	if api.refused == nil {
		return respond(counts), nil
	}
	for _, c := range api.refused.Counts() {
		if c.Messages > 0 || c.Discarded > 0 || c.Deferred > 0 {
			counts.Bridges = append(counts.Bridges, c)
		}
	}
	return respond(counts), nil
}

func (api *bridgeAPI) eachRefused(name string, from uint64, f func(*RefusedMessage) bool) error {
	if api.refused == nil {
		return problemOf(ErrNoBridge)
	}
	return problemOf(api.refused.Each(name, from, f))
}

func (api *bridgeAPI) listRefused(_ context.Context, in *listRefusedInput) (*body[refusedPage], error) {
	from, err := strconv.ParseUint(in.Cursor, 10, 64)
	if err != nil && in.Cursor != "" {
		return nil, huma.Error422UnprocessableEntity("invalid cursor: use the value of next from the previous page")
	}
	page, size := refusedPage{Messages: []refusedView{}}, 0
	add := func(m *RefusedMessage) bool {
		if len(page.Messages) == in.Limit || size >= refusedPageBytes {
			page.Next = strconv.FormatUint(m.ID, 10)
			return false
		}
		v := viewRefused(m, in.Preview)
		if page.Messages = append(page.Messages, v); !in.Preview {
			size += v.Size
		}
		return true
	}
	err = api.eachRefused(in.Name, from, add)
	if in.Deferred && err == nil && page.Next == "" && from < FirstDeferredID {
		err = api.eachRefused(in.Name, FirstDeferredID, add)
	}
	return respond(page), err
}

func (api *bridgeAPI) getRefused(_ context.Context, in *getRefusedInput) (*body[refusedView], error) {
	var found *RefusedMessage
	if err := api.eachRefused(in.Name, in.ID, func(m *RefusedMessage) bool { found = m; return false }); err != nil {
		return nil, err
	}
	if found == nil || found.ID != in.ID || in.ID >= FirstDeferredID {
		return nil, problemOf(ErrNotRefused)
	}
	return respond(viewRefused(found, false)), nil
}

func viewRefused(m *RefusedMessage, preview bool) refusedView {
	v := refusedView{ID: m.ID, RefusedAt: m.RefusedAt, Reason: m.Reason, Event: m.Event, At: m.At, ClientID: m.ClientID, Username: m.Username}
	if m.ID >= FirstDeferredID {
		v.ID, v.RefusedAt, v.Deferred = 0, time.Now(), true
	}
	if m.Message == nil {
		return v
	}
	pk := *m.Message
	if v.Size = len(pk.Payload); preview && v.Size > previewBytes {
		end := previewBytes
		for end > previewBytes-utf8.UTFMax && !utf8.RuneStart(pk.Payload[end]) { // do not split a UTF-8 character
			end--
		}
		pk.Payload = append([]byte(nil), pk.Payload[:end]...) // a copy, so that the page does not retain the whole payload
	}
	v.Message = new(viewMessage(&pk))
	return v
}

// withRefused calls f for the dead letters that a request selects.
func (api *bridgeAPI) withRefused(ctx context.Context, in *chooseRefusedInput, f func(Refused, context.Context, string, []uint64) (int, error)) (*body[apitypes.RefusedDone], error) {
	switch {
	case in.All == (len(in.IDs) > 0):
		return nil, huma.Error422UnprocessableEntity("select messages with either id or all=true")
	case api.refused == nil:
		return nil, problemOf(ErrNoBridge)
	}
	n, err := f(api.refused, ctx, in.Name, in.IDs)
	addAudit(ctx, slog.String("bridge", in.Name), slog.Int("messages", n))
	if err != nil && n > 0 {
		err = fmt.Errorf("partially completed (messages processed: %d): %w", n, err)
	}
	return respond(apitypes.RefusedDone{Messages: n}), problemOf(err)
}
