package rest

import (
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/hangup"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/internal/format"
	"github.com/linnetmq/linnet/rest/internal/recorder"
)

// clientEvent is a lifecycle event of a client.
type clientEvent struct {
	Event    string    `json:"event" enum:"connected,disconnected,subscribed,unsubscribed,session_expired"`
	At       time.Time `json:"at"`
	ClientID string    `json:"client_id"`
	Username string    `json:"username,omitzero"`
	Remote   string    `json:"remote,omitzero"`
	Listener string    `json:"listener,omitzero"`
	Protocol string    `json:"protocol,omitzero"`
	Reason   string    `json:"reason,omitzero" doc:"Why the connection closed. Omitted if the client sent DISCONNECT."`
	Ended    bool      `json:"session_ended,omitzero" doc:"Whether the session ended when the connection closed."`
	Filters  []string  `json:"filters,omitempty" nullable:"false"`
}

// clientEvents is a hook that sends client lifecycle events to streams, and records closed and refused
// connections. It does not run per message.
type clientEvents struct {
	recorder *recorder.Recorder

	mu    sync.RWMutex
	feeds map[*feed]tenantView
}

func newClientEvents(r *recorder.Recorder) *clientEvents {
	return &clientEvents{recorder: r, feeds: make(map[*feed]tenantView)}
}

// ID names the hook.
func (*clientEvents) ID() string { return "management-api" }

func (ce *clientEvents) join(f *feed, v tenantView) {
	ce.mu.Lock()
	defer ce.mu.Unlock()
	ce.feeds[f] = v
}

func (ce *clientEvents) leave(f *feed) {
	ce.mu.Lock()
	defer ce.mu.Unlock()
	delete(ce.feeds, f)
}

// broadcast sends an event to all feeds. It builds the event only if there is a feed.
func (ce *clientEvents) broadcast(event string, cl *mqtt.Client, fill func(*clientEvent)) {
	ce.mu.RLock()
	defer ce.mu.RUnlock()
	if len(ce.feeds) == 0 || cl.Inline() {
		return
	}
	e := clientEvent{
		Event: event, At: time.Now(), ClientID: cl.ID(), Username: cl.Username(), Listener: cl.Listener(), Protocol: format.Protocol(cl.Version()),
	}
	if cl.Conn() != nil {
		e.Remote = cl.RemoteAddr()
	}
	if fill != nil {
		fill(&e)
	}
	for f, v := range ce.feeds {
		seen := e
		if v.confined() {
			if cl.Tenant() != v.name() {
				continue
			}
			seen.ClientID, seen.Filters = cl.LocalID(), mapNames(e.Filters, v.local)
		}
		f.offer(event, seen, 256+len(e.ClientID)+len(e.Username)+len(e.Reason))
	}
}

// OnSessionEstablished reports a connection.
func (ce *clientEvents) OnSessionEstablished(cl *mqtt.Client, _ *packets.Connect) {
	if !cl.Inline() {
		ce.recorder.Connected(cl)
	}
	ce.broadcast("connected", cl, nil)
}

// OnDisconnect reports the end of a connection.
func (ce *clientEvents) OnDisconnect(cl *mqtt.Client, err error, expire bool) {
	ce.recorder.Disconnected(cl, err, expire)
	ce.broadcast("disconnected", cl, func(e *clientEvent) {
		e.Ended = expire
		if err != nil {
			e.Reason = hangup.Describe(err)
		}
	})
}

// OnConnectRefused records a refused connection.
func (ce *clientEvents) OnConnectRefused(cl *mqtt.Client, err error) {
	ce.recorder.Refused(cl, err)
}

// OnSubscribed reports the filters that were granted.
func (ce *clientEvents) OnSubscribed(cl *mqtt.Client, pk *packets.Subscribe, codes []packets.Code) {
	ce.broadcast("subscribed", cl, func(e *clientEvent) {
		for i, sub := range pk.Subscriptions {
			if i < len(codes) && !codes[i].Failed() {
				e.Filters = append(e.Filters, sub.Filter)
			}
		}
	})
}

// OnUnsubscribed reports the filters that were removed.
func (ce *clientEvents) OnUnsubscribed(cl *mqtt.Client, pk *packets.Unsubscribe) {
	if pk.PacketID == 0 {
		return // the session was deleted, which has its own event
	}
	ce.broadcast("unsubscribed", cl, func(e *clientEvent) { e.Filters = append(e.Filters, pk.Filters...) })
}

// OnClientExpired reports the end of an offline session.
func (ce *clientEvents) OnClientExpired(cl *mqtt.Client) {
	ce.recorder.SessionExpired(cl.ID())
	ce.broadcast("session_expired", cl, nil)
}

var (
	_ mqtt.OnSessionEstablished = (*clientEvents)(nil)
	_ mqtt.OnDisconnect         = (*clientEvents)(nil)
	_ mqtt.OnConnectRefused     = (*clientEvents)(nil)
	_ mqtt.OnSubscribed         = (*clientEvents)(nil)
	_ mqtt.OnUnsubscribed       = (*clientEvents)(nil)
	_ mqtt.OnClientExpired      = (*clientEvents)(nil)
)
