package broker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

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

	lookupFilters []string // temporary subscriptions; see retained_sync.go
	lacksRetained bool     // this Target saw the session begin, so the remote broker may have lost its data
	interrupted   replay   // the replay state when the last connection closed
}

func newSession() *session {
	return &session{inbound: make(map[uint16]*inbound)}
}

// begin resumes the session on a new connection. It reports whether the connection is up; otherwise it will
// be once SUBACK arrives.
func (t *Target) begin(c *conn) (up bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	isFirst := !slices.ContainsFunc(t.sessions, func(s *session) bool { return s.known })
	if !c.sessionPresent {
		t.sessions[c.addrIndex] = newSession()
		t.sessions[c.addrIndex].lacksRetained = true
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
	c.unsubscribe(c.session.lookupFilters)
	c.session.known = true
	t.conn = c
	t.marking.Store(c.version == packets.V5)
	if t.sendsState() {
		state := t.state(true)
		state.Retain = c.retain
		c.append(state)
	}
	t.beginReplay(c, isFirst)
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
	if !t.o.NoUnsubscribe {
		c.unsubscribe(t.obsoleteFilters())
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
		t.refusal = nil
		return true
	}
	if c.sessionPresent {
		c.redundant = slices.Clone(t.formerFilters) // removed after the SUBACK, which leaves no gap
	}
	c.sendSubscribe(subscriptionsFor(t.in), 1)
	return false
}

func (t *Target) hasRefused(c *conn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return c.refused != nil && !c.unsubscribing
}

// resubscribe repeats the refused subscriptions. Repeating the others would resend their retained messages.
func (t *Target) resubscribe(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c.sendSubscribe(c.refused, 1)
}

// sendSubscribe queues a SUBSCRIBE. The caller holds Target.mu.
func (c *conn) sendSubscribe(all []subscription, retainHandling byte) {
	c.replay.temporary = false
	c.subscribing, c.subscribePings, c.subscribedAt, c.refused = all, c.pingreqs, time.Now(), nil
	pk := &packets.Subscribe{PacketID: subscribeID}
	for _, p := range all {
		pk.Subscriptions = append(pk.Subscriptions, packets.Subscription{
			Filter: p.share + p.filter, QoS: p.requestedQoS(), RetainAsPublished: true, RetainHandling: retainHandling,
			NoLocal: p.share == "", // [MQTT-3.8.3-4]
		})
	}
	c.append(pk)
}

// unsubscribe queues an UNSUBSCRIBE, unless there are no filters. The caller holds Target.mu.
func (c *conn) unsubscribe(filters []string) {
	if len(filters) > 0 {
		c.sync.awaitsAck = true
		c.append(&packets.Unsubscribe{PacketID: unsubscribeID, Filters: filters})
	}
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

// handleSuback processes SUBACK. Refused subscriptions are repeated with backoff, and other messages flow
// meanwhile.
func (t *Target) handleSuback(c *conn, pk *packets.Suback) {
	if pk.PacketID == unsubscribeID {
		t.handleLookupAck(c)
		return
	}
	var refused []string
	var code packets.Code
	var fallback []subscription
	t.mu.Lock()
	if c.subscribing == nil {
		t.mu.Unlock()
		return
	}
	for i, p := range c.subscribing {
		failed := i < len(pk.Codes) && pk.Codes[i].Failed()
		if !failed {
			t.expectReplay(c, &p)
		}
		if failed && !c.replay.temporary {
			fallback = append(fallback, p.splitUp()...)
			c.refused, refused, code = append(c.refused, p), append(refused, p.share+p.filter), pk.Codes[i]
		} else if c.sessionPresent || p.split {
			for _, nested := range p.nested {
				c.redundant = append(c.redundant, nested.filter)
			}
		}
	}
	if len(fallback) > 0 {
		c.sendSubscribe(slices.Concat(c.refused, fallback), 1)
		t.mu.Unlock()
		return
	}
	t.unsubscribeNested(c)
	first := !c.announced
	c.subscribing, c.announced, c.session.subscribed, t.refusal = nil, true, len(refused) == 0, nil
	if len(refused) > 0 {
		t.refusal = fmt.Errorf("the remote broker refused subscriptions to %s: %w; grant the bridge's user read access there, or remove them from the bridge's topics",
			strings.Join(refused, ", "), code)
	}
	c.wakeUp()
	t.mu.Unlock()
	if first {
		t.publishState(true)
	}
	t.reportHealth()
}

func (t *Target) up() {
	t.publishState(true)
	t.reportHealth()
}

// handleDisconnect cleans up after a connection has closed, and checks whether a message caused that.
func (t *Target) handleDisconnect(c *conn, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.conn = nil
	t.interruptReplay(c)
	t.abandonLookups(c, err)
	overdue := errors.Is(err, errOverdue)
	if !hungUp(err) && !overdue || c.unacked == 0 {
		return
	}
	// A message may be to blame: MQTT 3 brokers have no other way to reject one. Each message is then sent
	// alone, and one that causes another disconnect is a suspect.
	f := t.outbox.alone
	if f == nil || f.conn != c {
		if _, explicit := errors.AsType[*client.DisconnectedError](err); explicit || !c.acked {
			t.outbox.toIsolate, c.isolating = maxIsolated, true
		} else if overdue {
			t.outbox.toIsolate = 1 // it is the oldest
		}
		return
	}
	if f.received {
		return // the remote broker has it
	}
	c.isolating = true
	if !overdue {
		err = fmt.Errorf("%w (%w)", errCausesDisconnect, err)
	}
	for _, x := range t.outbox.park() {
		if x == f {
			t.finish(f.done, bridge.Suspect(err))
		} else {
			t.finish(x.done, bridge.ErrRecalled)
		}
	}
}

// maxIsolated limits how many messages are sent alone, since that is slow on a high-latency link, and the
// network is usually to blame.
const maxIsolated = 100
