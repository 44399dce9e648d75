package broker

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

// MaximumInflight is the upper limit for Options.Inflight: there are 65,535 packet
// identifiers, and two are reserved for SUBSCRIBE and UNSUBSCRIBE.
const (
	MaximumInflight = 65533
	unsubscribeID   = 65534
	subscribeID     = 65535
)

// session is the known state of the bridge's session at one address. Different addresses may be different
// brokers.
type session struct {
	known      bool // this Target has connected to it before
	subscribed bool
	inbound    map[uint16]*inbound // by packet identifier, until PUBACK or PUBREL
}

func newSession() *session { return &session{inbound: make(map[uint16]*inbound)} }

// begin resumes the session on a new connection. It reports whether the connection is up; otherwise it will
// be once SUBACK arrives.
func (t *Target) begin(c *conn) (up bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !c.sessionPresent {
		t.sessions[c.addrIndex] = newSession()
	}
	c.session = t.sessions[c.addrIndex]
	for _, f := range t.outbox.slots {
		if f != nil && f.received && (!c.sessionPresent || f.conn.addrIndex != c.addrIndex) {
			f.received = false // this broker has no record of it
		}
	}
	if c.sessionPresent && !c.session.known {
		t.cleanUpSession(c)
	}
	c.session.known = true
	t.conn = c
	t.marking.Store(c.version == packets.V5)
	if t.sendsState() {
		state := t.state(true)
		state.Retain = c.retain
		c.append(state)
	}
	up = t.subscribe(c)
	t.outbox.rewind()
	t.proceed()
	c.wakeUp()
	return up
}

// cleanUpSession removes what an earlier run left in the remote session: obsolete subscriptions, and
// incomplete QoS 2 flows, whose packet identifiers would make new messages look like duplicates. The bridge
// redelivers whatever was in flight then.
func (t *Target) cleanUpSession(c *conn) {
	if filters := t.obsoleteFilters(); !t.o.NoUnsubscribe && len(filters) > 0 {
		c.append(&packets.Unsubscribe{PacketID: unsubscribeID, Filters: filters})
	}
	if !slices.ContainsFunc(t.out, func(p mapping) bool { return p.qos == 2 }) {
		return
	}
	for id := 1; id < len(t.outbox.slots); id++ {
		c.acknowledge(packets.TypePubrel, uint16(id), packets.CodeSuccess)
	}
}

// subscribe subscribes to the incoming topics, unless the remote session is sure to have the subscriptions.
// With MQTT 5.0 existing subscriptions do not resend retained messages.
func (t *Target) subscribe(c *conn) (subscribed bool) {
	if c.session.subscribed || len(t.in) == 0 {
		return true
	}
	pk := &packets.Subscribe{PacketID: subscribeID}
	for _, p := range t.in {
		pk.Subscriptions = append(pk.Subscriptions, packets.Subscription{
			Filter: p.share + p.filter, QoS: p.qos, RetainAsPublished: true, RetainHandling: 1,
			NoLocal: p.share == "", // [MQTT-3.8.3-4]
		})
	}
	c.append(pk)
	return false
}

// obsoleteFilters returns the remote filters that must not be subscribed: those of topics that are outbound
// only, or inbound only through a shared subscription.
func (t *Target) obsoleteFilters() (filters []string) {
	for _, p := range t.out {
		filters = append(filters, p.toPrefix+strings.TrimPrefix(p.filter, p.fromPrefix))
	}
	for _, p := range t.in {
		filters = append(filters, p.filter)
	}
	return slices.DeleteFunc(filters, func(filter string) bool {
		return slices.ContainsFunc(t.in, func(in mapping) bool { return in.share == "" && in.filter == filter })
	})
}

// handleSuback processes SUBACK. The connection is up even if some subscriptions were rejected.
func (t *Target) handleSuback(c *conn, pk *packets.Suback) {
	var refused []string
	var code packets.Code
	for i, p := range t.in {
		if i < len(pk.Codes) && pk.Codes[i].Failed() {
			refused, code = append(refused, p.share+p.filter), pk.Codes[i]
		}
	}
	t.mu.Lock()
	c.session.subscribed = len(refused) == 0
	t.mu.Unlock()
	if len(refused) > 0 {
		t.link.Down(fmt.Errorf("the remote broker refused subscriptions to %s: %w; grant the bridge's user read access there, or remove them from the bridge's topics",
			strings.Join(refused, ", "), code))
	}
	t.up()
}

func (t *Target) up() {
	t.publishState(true)
	t.link.Up()
}

// handleDisconnect cleans up after a connection has closed, and checks whether a message caused that.
func (t *Target) handleDisconnect(c *conn, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.conn = nil
	if !hungUp(err) || c.unacked == 0 {
		return
	}
	// A message may be to blame: MQTT 3 brokers have no other way to reject one. Each message is then sent
	// alone, and one that causes another disconnect is a suspect.
	f := t.outbox.alone
	if f == nil || f.conn != c {
		if _, explicit := errors.AsType[*client.DisconnectedError](err); explicit || !c.acked {
			t.outbox.toIsolate, c.isolating = maxIsolated, true
		}
		return
	}
	if f.received {
		return // the remote broker has it
	}
	c.isolating = true
	for _, x := range t.outbox.park() {
		if x == f {
			t.finish(f.done, bridge.Suspect(fmt.Errorf("%w (%w)", errCausesDisconnect, err)))
		} else {
			t.finish(x.done, bridge.ErrRecalled)
		}
	}
}

// maxIsolated limits how many messages are sent alone, since that is slow on a high-latency link, and the
// network is usually to blame.
const maxIsolated = 100
