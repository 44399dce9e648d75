package rest

import (
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// lifeEvent is something that happened to a client.
type lifeEvent struct {
	Event    string    `json:"event" enum:"connected,disconnected,subscribed,unsubscribed,session_expired"`
	At       time.Time `json:"at"`
	Member   string    `json:"member,omitzero" doc:"The member that has the client, where several share the load."`
	ClientID string    `json:"client_id"`
	Username string    `json:"username,omitzero"`
	Remote   string    `json:"remote,omitzero"`
	Listener string    `json:"listener,omitzero"`
	Protocol string    `json:"protocol,omitzero"`
	Reason   string    `json:"reason,omitzero" doc:"Why the connection ended; missing after a DISCONNECT of the client."`
	Ended    bool      `json:"session_ended,omitzero" doc:"The session ended with the connection."`
	Filters  []string  `json:"filters,omitempty" nullable:"false"`
}

// lifeEvents tells streams about clients, and remembers the ends of connections. It
// is a hook whose events are rare beside messages.
type lifeEvents struct {
	mu    sync.RWMutex
	feeds map[*feed]struct{}

	ended, refused *journal[endedView]
	visits         visits
	present        *present
}

func newLifeEvents() *lifeEvents {
	x := &lifeEvents{feeds: make(map[*feed]struct{}), ended: newJournal[endedView]("ended", recentKept), refused: newJournal[endedView]("refused", recentKept)}
	x.present = newPresent(x.remember)
	return x
}

func (x *lifeEvents) remember(v *visit) {
	x.visits.add(v)
	if v.Refused {
		x.refused.add(v.endedView)
	} else {
		x.ended.add(v.endedView)
	}
}

// ID names the hook.
func (*lifeEvents) ID() string { return "management-api" }

func (x *lifeEvents) join(f *feed) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.feeds[f] = struct{}{}
}

func (x *lifeEvents) leave(f *feed) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.feeds, f)
}

// tell builds the event only if somebody is listening.
func (x *lifeEvents) tell(event string, cl *mqtt.Client, fill func(*lifeEvent)) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if len(x.feeds) == 0 || cl.Inline() {
		return
	}
	e := lifeEvent{
		Event: event, At: time.Now(), ClientID: cl.ID(), Username: cl.Username(), Listener: cl.Listener(), Protocol: protocol(cl.Version()),
	}
	if cl.Conn() != nil {
		e.Remote = cl.RemoteAddr()
	}
	if fill != nil {
		fill(&e)
	}
	for f := range x.feeds {
		f.offer(event, e, 256+len(e.ClientID)+len(e.Username)+len(e.Reason))
	}
}

// OnSessionEstablished reports a connection.
func (x *lifeEvents) OnSessionEstablished(cl *mqtt.Client, _ *packets.Connect) {
	if !cl.Inline() {
		x.present.come(cl)
	}
	x.tell("connected", cl, nil)
}

// OnDisconnect reports the end of a connection.
func (x *lifeEvents) OnDisconnect(cl *mqtt.Client, err error, expire bool) {
	over := ended(cl, err)
	over.ConnectedAt, over.Ended = instant(cl.ConnectedAt()), expire
	x.present.leave(cl)
	x.remember(&visit{over, causeOf(err)})
	x.tell("disconnected", cl, func(e *lifeEvent) {
		e.Ended = expire
		if err != nil {
			e.Reason = err.Error()
		}
	})
}

// OnConnectRefused remembers who was not let in.
func (x *lifeEvents) OnConnectRefused(cl *mqtt.Client, err error) {
	refused := ended(cl, err)
	refused.Refused = true
	x.remember(&visit{refused, causeOf(err)})
}

// OnSubscribed reports the filters that were granted.
func (x *lifeEvents) OnSubscribed(cl *mqtt.Client, pk *packets.Subscribe, codes []packets.Code) {
	x.tell("subscribed", cl, func(e *lifeEvent) {
		for i, sub := range pk.Subscriptions {
			if i < len(codes) && !codes[i].Failed() {
				e.Filters = append(e.Filters, sub.Filter)
			}
		}
	})
}

// OnUnsubscribed reports filters that are gone.
func (x *lifeEvents) OnUnsubscribed(cl *mqtt.Client, pk *packets.Unsubscribe) {
	if pk.PacketID == 0 {
		return // the session has ended, which is an event of its own
	}
	x.tell("unsubscribed", cl, func(e *lifeEvent) { e.Filters = append(e.Filters, pk.Filters...) })
}

// OnClientExpired reports the end of an offline session.
func (x *lifeEvents) OnClientExpired(cl *mqtt.Client) { x.tell("session_expired", cl, nil) }

var (
	_ mqtt.OnSessionEstablished = (*lifeEvents)(nil)
	_ mqtt.OnDisconnect         = (*lifeEvents)(nil)
	_ mqtt.OnConnectRefused     = (*lifeEvents)(nil)
	_ mqtt.OnSubscribed         = (*lifeEvents)(nil)
	_ mqtt.OnUnsubscribed       = (*lifeEvents)(nil)
	_ mqtt.OnClientExpired      = (*lifeEvents)(nil)
)
