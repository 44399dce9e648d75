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

// relay merges the event streams of the peers into a local stream.
type relay struct {
	feed      *feed
	uri       string
	event     func(member, name string, data []byte) // receives every event except "cut"
	reconnect bool                                   // reopen a peer's stream after it closes
}

// relayPause is the delay before a peer's stream is reopened.
const relayPause = time.Second

// relayPeers starts relaying, and returns when every peer's stream has started or failed.
func (h *Handler) relayPeers(ctx context.Context, r *relay) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var relaying, beginning sync.WaitGroup
	for _, member := range h.peerNames(ctx) {
		beginning.Add(1)
		relaying.Go(func() { h.relayFrom(ctx, member, r, sync.OnceFunc(beginning.Done)) })
	}
	beginning.Wait()
	return func() {
		cancel()
		relaying.Wait()
	}
}

// relayFrom relays the events of one member, and notifies the reader once per outage.
func (h *Handler) relayFrom(ctx context.Context, member string, r *relay, begun func()) {
	for reported := false; ; reported = true {
		err := h.readPeerStream(ctx, member, r, func() {
			reported = false
			begun()
		})
		if err != nil && !reported {
			r.feed.reportMissing(member, err.Error())
		}
		if begun(); !r.reconnect || !retry.Wait(ctx.Done(), relayPause) {
			return
		}
	}
}

// readPeerStream reads a member's stream, and returns an error if it closes early.
func (h *Handler) readPeerStream(ctx context.Context, member string, r *relay, ready func()) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	late := time.AfterFunc(memberTimeout, cancel)
	defer late.Stop()
	var cut struct{ Reason string }
	w := &memberReply{event: func(name string, data []byte) {
		if name == "cut" {
			_ = json.Unmarshal(data, &cut) // on error, the reason stays empty
			return
		}
		if r.event(member, name, data); name == "ready" {
			late.Stop()
			ready()
		}
	}}
	if err := h.queryMember(ctx, member, r.uri, w); err != nil || cut.Reason == traceIsOver {
		return err
	}
	return errors.New(cmp.Or(cut.Reason, "it has ended the connection"))
}

// reportMissing notifies the reader that a member's events are missing.
func (f *feed) reportMissing(member, reason string) {
	f.offer("partial", memberFailure{Member: member, Reason: reason}, 128+len(reason))
}

// tracePeers starts the same trace on the peers.
func (h *Handler) tracePeers(ctx context.Context, t *trace) (stop func()) {
	q := url.Values{"client_id": {t.in.ClientID}, "username": {t.in.Username}, "ip": {t.in.IP}, "topic": {t.in.Topic}, "seconds": {"3600"}}
	return h.relayPeers(ctx, &relay{feed: t.feed, uri: "/trace?" + q.Encode(), event: func(member, name string, data []byte) {
		var s traceStep
		switch {
		case name == "ready" && t.in.Payload:
			t.feed.reportMissing(member, "it shows payloads only at its own management API")
		case name == "step" && json.Unmarshal(data, &s) == nil:
			t.emit(s)
		}
	}})
}

// relayPeerEvents adds the client events of the peers to a feed.
func (h *Handler) relayPeerEvents(ctx context.Context, in *eventsInput, f *feed) (stop func()) {
	q := url.Values{"client_id": {in.ClientID}}
	if len(in.Event) > 0 {
		q.Set("event", strings.Join(in.Event, ","))
	}
	return h.relayPeers(ctx, &relay{feed: f, uri: "/events?" + q.Encode(), reconnect: true, event: func(member, name string, data []byte) {
		var e clientEvent
		if json.Unmarshal(data, &e) == nil && e.Event != "" {
			e.Member = member
			f.offer(name, e, 128+len(data))
		}
	}})
}
