package rest

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/topics"
)

// delayedView is a pending message that was published to $delayed/.
type delayedView struct {
	ID  int64     `json:"id"`
	Due time.Time `json:"due" doc:"When the message will be published."`
	apitypes.MessageView
	Publisher string `json:"publisher,omitempty" doc:"The publisher's client ID."`
	Username  string `json:"username,omitempty"`
}

// delayedPage is a page of delayed messages, ordered by due time.
type delayedPage struct {
	Messages []delayedView `json:"messages" nullable:"false"`
	Total    int64         `json:"total" doc:"The total number of pending delayed messages, on all topics."`
	Next     string        `json:"next,omitzero" doc:"The cursor for the next page. Omitted on the last page."`
}

type listDelayedInput struct {
	PageInput
	Filter string `query:"filter" maxLength:"65535" doc:"Select only messages whose topic matches this filter."`
	DelayedPublisherInput
}

// DelayedPublisherInput selects delayed messages by their publisher. It is exported for the same reason as PageInput.
type DelayedPublisherInput struct {
	Publisher string `query:"publisher" maxLength:"65535" doc:"Select only messages from this client ID."`
	Username  string `query:"username" maxLength:"65535" doc:"Select only messages from this user."`
}

func (in *DelayedPublisherInput) selects(clientID, username string) bool {
	return (in.Publisher == "" || in.Publisher == clientID) && (in.Username == "" || in.Username == username)
}

type delayedInput struct {
	ID int64 `path:"id"`
}

// delayedPageBytes limits the total payload size of a page.
const delayedPageBytes = 4 << 20

// delayedAPI implements the operations for delayed messages.
type delayedAPI struct{ server *mqtt.Server }

func (api *delayedAPI) register(a huma.API) {
	register(a, operation{
		id: "listDelayed", method: http.MethodGet, path: "/delayed", scope: apitypes.ScopeRead, tag: "delayed",
		summary: "List pending delayed messages",
	}, func(ctx context.Context, in *listDelayedInput) (*body[delayedPage], error) {
		page, err := api.delayedPage(viewOf(ctx), in, viewOf(ctx).mayRead)
		return respond(page), problemOf(err)
	})
	register(a, operation{
		id: "deleteDelayed", method: http.MethodDelete, path: "/delayed/{id}", scope: apitypes.ScopeAdmin, tag: "delayed", asks: true,
		summary: "Delete a delayed message", errors: []int{http.StatusNotFound, http.StatusServiceUnavailable},
	}, func(ctx context.Context, in *delayedInput) (*struct{}, error) {
		addAudit(ctx, slog.Int64("id", in.ID))
		deleted, err := api.deleteOne(ctx, in.ID)
		if err == nil && deleted == 0 {
			return nil, huma.Error404NotFound("no delayed message has this ID; it may already have been published")
		}
		return nil, problemOf(err)
	})
	register(a, operation{
		id: "clearDelayed", method: http.MethodDelete, path: "/delayed", scope: apitypes.ScopeAdmin, tag: "delayed", asks: true,
		summary: "Delete delayed messages by topic or publisher",
		description: "At least one of filter, publisher and username is required. Deletes one page at a time. Repeat the request with the returned cursor " +
			"until no cursor is returned." + wholeSelectionDoc, errors: []int{http.StatusServiceUnavailable},
	}, api.clearDelayed)
}

// delayedPage returns the selected messages whose full topic is allowed.
func (api *delayedAPI) delayedPage(v tenantView, in *listDelayedInput, allowed func(topic string) bool) (page delayedPage, err error) {
	if err := validatePlainFilter(in.Filter); in.Filter != "" && err != nil {
		return page, err
	}
	var due time.Time
	var nanoseconds, id int64
	if in.Cursor != "" {
		if _, err := fmt.Sscanf(in.Cursor, "%d-%d", &nanoseconds, &id); err != nil {
			return page, fmt.Errorf("invalid cursor %.40q; use the value of next from the previous page", in.Cursor)
		}
		due = time.Unix(0, nanoseconds)
	}
	page = delayedPage{Messages: []delayedView{}, Total: api.server.DelayedStats().Messages}
	each := api.server.DelayedMessages
	if v.confined() {
		page.Total, each = int64(len(v.tenant.DelayedIDs())), v.tenant.DelayedMessages
	}
	filter, bytes := v.selector(in.Filter), 0
	err = each(due, id, func(m *mqtt.DelayedMessage) bool {
		clientID, username := v.localID(m.ClientID), m.Username
		if v.confined() && clientID == "" { // an operator has published it
			username = ""
		}
		if (filter != "" && !topics.Match(filter, m.Publish.Topic)) || !in.selects(clientID, username) || !allowed(m.Publish.Topic) {
			return true
		}
		if n := len(page.Messages); n == in.Limit || bytes >= delayedPageBytes {
			page.Next = fmt.Sprintf("%d-%d", page.Messages[n-1].Due.UnixNano(), page.Messages[n-1].ID)
			return false
		}
		bytes += len(m.Publish.Payload)
		page.Messages = append(page.Messages, delayedView{ID: m.ID, Due: m.Due, MessageView: v.message(&m.Publish), Publisher: clientID, Username: username})
		return true
	})
	return page, err
}

func (api *delayedAPI) clearDelayed(ctx context.Context, in *listDelayedInput) (*body[apitypes.DeletedPage], error) {
	if in.Filter == "" && in.DelayedPublisherInput == (DelayedPublisherInput{}) {
		return nil, huma.Error422UnprocessableEntity("filter, publisher or username is required")
	}
	ids, next, err := api.delayedToDelete(ctx, *in)
	if err != nil {
		return nil, problemOf(err)
	}
	deleted, err := api.server.DeleteDelayed(ctx, ids...)
	addAudit(ctx, slog.String("filter", in.Filter), slog.String("publisher", in.Publisher), slog.String("username", in.Username), slog.Int("deleted", deleted))
	return respond(apitypes.DeletedPage{Deleted: deleted, Next: next}), problemOf(err)
}

// delayedToDelete returns the IDs of a page of messages, or of all that the caller has confirmed.
func (api *delayedAPI) delayedToDelete(ctx context.Context, in listDelayedInput) (ids []int64, next string, err error) {
	for more := true; more; more = Asks(ctx) && in.Cursor != "" {
		page, err := api.delayedPage(viewOf(ctx), &in, viewOf(ctx).mayWrite)
		if err != nil {
			return nil, "", err
		}
		for i := range page.Messages {
			if id := page.Messages[i].ID; questionOf(ctx).covers(id) {
				ids = append(ids, id)
			}
		}
		in.Cursor, in.Limit = page.Next, 10_000
	}
	return ids, in.Cursor, Confirm(ctx, apitypes.DelayedDeleted.Counting(int64(len(ids)), ""))
}

func (api *delayedAPI) deleteOne(ctx context.Context, id int64) (deleted int, err error) {
	if v := viewOf(ctx); v.confined() {
		var topic string
		if slices.Contains(v.tenant.DelayedIDs(), id) { // saves reading the store for an unknown ID
			err = v.tenant.DelayedMessages(time.Time{}, 0, func(m *mqtt.DelayedMessage) bool {
				if m.ID == id {
					topic = m.Publish.Topic
				}
				return topic == ""
			})
		}
		if topic == "" {
			return 0, err
		}
		if !v.mayWrite(topic) {
			return 0, errReserved(v.localTopic(topic))
		}
	}
	if err := Confirm(ctx, apitypes.DelayedDeleted.Counting(1, "")); err != nil {
		return 0, err
	}
	return api.server.DeleteDelayed(ctx, id)
}
