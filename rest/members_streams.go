package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
)

// relay adds what happens at the other members to a stream.
type relay struct {
	feed  *feed
	uri   string
	event func(member, name string, data []byte) // gets all but "cut"
	again bool                                   // a member whose stream has ended is asked again
}

// relayPause is the time before that.
const relayPause = time.Second

// relayOthers returns when each of the other members has begun its stream, or is left out.
func (h *Handler) relayOthers(ctx context.Context, r *relay) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var relaying, beginning sync.WaitGroup
	for _, member := range h.otherMembers(ctx) {
		beginning.Add(1)
		relaying.Go(func() { h.relayFrom(ctx, member, r, sync.OnceFunc(beginning.Done)) })
	}
	beginning.Wait()
	return func() {
		cancel()
		relaying.Wait()
	}
}

// relayFrom relays the events of one member, and tells the reader once each time that they stop.
func (h *Handler) relayFrom(ctx context.Context, member string, r *relay, begun func()) {
	for told := false; ; told = true {
		err := h.streamAt(ctx, member, r, func() {
			told = false
			begun()
		})
		if err != nil && !told {
			r.feed.omit(member, err.Error())
		}
		if begun(); !r.again || !retry.Wait(ctx.Done(), relayPause) {
			return
		}
	}
}

// streamAt reads the stream of a member, and returns why it ends before its time.
func (h *Handler) streamAt(ctx context.Context, member string, r *relay, ready func()) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	late := time.AfterFunc(memberPatience, cancel)
	defer late.Stop()
	var cut struct{ Reason string }
	w := &memberReply{event: func(name string, data []byte) {
		if name == "cut" {
			_ = json.Unmarshal(data, &cut) // else there is no reason
			return
		}
		if r.event(member, name, data); name == "ready" {
			late.Stop()
			ready()
		}
	}}
	if err := h.askAlone(ctx, member, r.uri, w); err != nil || cut.Reason == traceIsOver {
		return err
	}
	return errors.New(cmp.Or(cut.Reason, "it has ended the connection"))
}

// omit tells the reader what the stream lacks.
func (f *feed) omit(member, reason string) {
	f.offer("partial", omission{Member: member, Reason: reason}, 128+len(reason))
}

// traceOthers has the other members trace, too.
func (h *Handler) traceOthers(ctx context.Context, t *trace) (stop func()) {
	q := url.Values{"client_id": {t.in.ClientID}, "username": {t.in.Username}, "ip": {t.in.IP}, "topic": {t.in.Topic}, "seconds": {"3600"}}
	return h.relayOthers(ctx, &relay{feed: t.feed, uri: "/trace?" + q.Encode(), event: func(member, name string, data []byte) {
		var s traceStep
		switch {
		case name == "ready" && t.in.Payload:
			t.feed.omit(member, "it shows payloads only at its own management API")
		case name == "step" && json.Unmarshal(data, &s) == nil:
			t.tell(s)
		}
	}})
}

// eventsOfOthers adds those about the clients of the other members to a feed.
func (h *Handler) eventsOfOthers(ctx context.Context, in *eventsInput, f *feed) (stop func()) {
	q := url.Values{"client_id": {in.ClientID}}
	if len(in.Event) > 0 {
		q.Set("event", strings.Join(in.Event, ","))
	}
	return h.relayOthers(ctx, &relay{feed: f, uri: "/events?" + q.Encode(), again: true, event: func(member, name string, data []byte) {
		var e lifeEvent
		if json.Unmarshal(data, &e) == nil && e.Event != "" {
			e.Member = member
			f.offer(name, e, 128+len(data))
		}
	}})
}
