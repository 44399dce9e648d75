// Package notices publishes presence events. When a client connects or disconnects, it publishes a message to
// $SYS/broker/connection/clients/<clientID> with the JSON object
//
//	{"clientID":"client001","online":true,"timestamp":"2018-10-25T09:32:32Z"}
//
// No client can publish there. Package auth lets nobody read it unless a rule allows it, and a rule for "#"
// does not. The events never contain passwords or payloads.
package notices

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Prefix, followed by a ClientID, is the topic of that client's presence events.
const Prefix = "$SYS/broker/connection/clients/"

// Options configures a Hook. The zero value sends what hmq sent: QoS 0, not retained, three fields.
type Options struct {
	// QoS of the notices; receivers get at most the QoS they subscribed with.
	QoS byte
	// Retain keeps the last notice of each client, for whoever subscribes later.
	Retain bool
	// Username, Remote and Reason add the fields "username", "remote" and, when
	// a client has gone, "reason".
	Username, Remote, Reason bool
	// Logger logs notices that could not be sent; nil discards.
	Logger *slog.Logger
}

// Notice is the payload of a presence event.
type Notice struct {
	ClientID string `json:"clientID"`
	Online   bool   `json:"online"`
	// Timestamp is UTC, RFC 3339, in whole seconds.
	Timestamp string `json:"timestamp"`
	Username  string `json:"username,omitempty"`
	Remote    string `json:"remote,omitempty"`
	// Reason is why the connection ended, as the text of its Reason Code.
	Reason string `json:"reason,omitempty"`
}

// Hook publishes presence events. The zero value works.
type Hook struct {
	options atomic.Pointer[Options]
	log     *slog.Logger

	failures, loggedAt atomic.Int64 // how many so far; the Unix time of the last log line
	server             *mqtt.Server

	mu      sync.Mutex
	current map[string]*mqtt.Client // the connection of each ClientID
}

// ID returns the hook's ID.
func (*Hook) ID() string { return "notices" }

// New creates a hook for mqtt.Options.Hooks or AddHook. An error names the invalid option.
func New(o Options) (*Hook, error) {
	if o.QoS > 2 {
		return nil, fmt.Errorf("notices: invalid QoS %d; use 0, 1 or 2", o.QoS)
	}
	h := &Hook{log: o.Logger, current: make(map[string]*mqtt.Client)}
	if h.log == nil {
		h.log = slog.New(slog.DiscardHandler)
	}
	h.options.Store(&o)
	return h, nil
}

var (
	_ mqtt.Attacher    = (*Hook)(nil)
	_ mqtt.Initializer = (*Hook)(nil)
)

// Init makes AddHook refuse a Hook not created by New, and any configuration argument.
func (h *Hook) Init(config any) error {
	if h.options.Load() == nil || config != nil {
		return errors.New("create the hook with notices.New and pass the options there")
	}
	return nil
}

// Attach receives the server to publish through.
func (h *Hook) Attach(s *mqtt.Server) {
	h.server = s
	s.Tenants().Register(mqtt.TenantResource{Name: "presence_events", Usage: h.countTenant, Delete: h.deleteTenant, Reconcile: h.deleteOrphans})
}

// OnSessionEstablished announces that a client is online.
func (h *Hook) OnSessionEstablished(cl *mqtt.Client, _ *packets.Connect) {
	h.mu.Lock()
	h.current[cl.ID()] = cl
	h.mu.Unlock()
	h.publish(cl, true, nil)
}

// takeoverTimeout is how long a connection that took over a session may need to be established.
const takeoverTimeout = 5 * time.Second

// OnDisconnect announces that a client is offline. After a session takeover it waits first, and announces
// that only if the new connection was not established.
func (h *Hook) OnDisconnect(cl *mqtt.Client, err error, _ bool) {
	if code, _ := errors.AsType[packets.Code](err); code == packets.ErrSessionTakenOver {
		time.AfterFunc(takeoverTimeout, func() { h.announceOffline(cl, err) })
		return
	}
	h.announceOffline(cl, err)
}

// announceOffline announces that a client is offline if it has had no other connection since.
func (h *Hook) announceOffline(cl *mqtt.Client, err error) {
	h.mu.Lock()
	last := h.current[cl.ID()] == cl
	if last {
		delete(h.current, cl.ID())
	}
	h.mu.Unlock()
	if !last {
		return
	}
	h.publish(cl, false, err)
	// A connection that arrived during this publish may have been announced first.
	h.mu.Lock()
	next := h.current[cl.ID()]
	h.mu.Unlock()
	if next != nil {
		h.publish(next, true, nil)
	}
}

// Topic returns the topic of a client's presence events. '+' and '#', which no topic may contain, are written
// %2B and %23.
func Topic(clientID string) string {
	return Prefix + strings.NewReplacer("+", "%2B", "#", "%23").Replace(clientID)
}

func (h *Hook) publish(cl *mqtt.Client, online bool, reason error) {
	options := h.options.Load()
	n := Notice{ClientID: cl.ID(), Online: online, Timestamp: time.Now().UTC().Format(time.RFC3339)}
	if options.Username {
		n.Username = cl.Username()
	}
	if options.Remote {
		n.Remote = cl.RemoteAddr()
	}
	if options.Reason && !online {
		n.Reason = reasonOf(reason)
	}
	payload, err := json.Marshal(n)
	if err == nil {
		retain := options.Retain && !h.isOfDeletedTenant(cl)
		if err = h.server.Publish(Topic(cl.ID()), payload, retain, options.QoS); err == nil && retain && h.isOfDeletedTenant(cl) {
			_, err = h.server.ClearRetained(Topic(cl.ID())) // the deletion may have missed it
		}
	}
	if err != nil && !errors.Is(err, mqtt.ErrServerClosed) {
		h.logFailure(cl, err)
	}
}

// logFailure logs a failure, at most once a second: a whole fleet may connect at once.
func (h *Hook) logFailure(cl *mqtt.Client, err error) {
	if failures, now := h.failures.Add(1), time.Now().Unix(); h.loggedAt.Swap(now) != now {
		h.log.Warn("cannot publish presence event", "client_id", cl.ID(), "err", err, "failures", failures)
	}
}

// reasonOf leaves out the details of an error, which may reveal server
// internals.
func reasonOf(err error) string {
	if err == nil {
		return "disconnected by the client"
	}
	if code, ok := errors.AsType[packets.Code](err); ok {
		return code.Error()
	}
	return "connection lost"
}

var (
	_ mqtt.OnSessionEstablished = (*Hook)(nil)
	_ mqtt.OnDisconnect         = (*Hook)(nil)
)
