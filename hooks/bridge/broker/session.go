package broker

import (
	"errors"
	"fmt"
	"maps"
	"slices"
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
	known      bool                // this Target has connected to it before
	subscribed subscriptionMode    // zero unless all subscriptions were granted
	inbound    map[uint16]*inbound // by packet identifier, until PUBACK or PUBREL
	replaying  bool                // a refresh of two-way topics has not ended, so the next connection may get old values
	abandoned  map[uint16]bool     // identifiers of outbound QoS 2 flows that may be incomplete, and would make new messages look like duplicates
}

func newSession() *session {
	return &session{inbound: make(map[uint16]*inbound), abandoned: make(map[uint16]bool)}
}

// begin resumes the session on a new connection. It reports whether the connection is up; otherwise it will
// be once SUBACK arrives.
func (t *Target) begin(c *conn) (up bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !c.sessionPresent {
		t.sessions[c.addrIndex] = newSession()
	}
	c.session = t.sessions[c.addrIndex]
	t.switchSession(c.session)
	for _, f := range t.outbox.slots {
		if f != nil && f.received && (!c.sessionPresent || f.conn.addrIndex != c.addrIndex) {
			f.received = false // this broker has no record of it
		}
	}
	if c.sessionPresent && !c.session.known {
		t.cleanUpSession(c)
	}
	for _, id := range slices.Sorted(maps.Keys(c.session.abandoned)) {
		c.acknowledge(packets.TypePubrel, id, packets.CodeSuccess)
	}
	c.session.known = true
	t.conn = c
	t.marking.Store(c.version == packets.V5)
	if t.sendsState() {
		c.append(t.onlineState(c))
	}
	up = t.subscribeInbound(c)
	t.outbox.rewind()
	t.proceed()
	c.wakeUp()
	return up
}

// switchSession gives up the QoS 2 flows at the previous address. Whether or not the addresses share a session, their
// identifiers must not hide later messages. The caller holds t.mu.
func (t *Target) switchSession(next *session) {
	previous := t.session
	if t.session = next; previous == nil || previous == next {
		return
	}
	clear(previous.inbound)
	for _, f := range t.outbox.slots {
		if f != nil && f.sentQoS == 2 {
			previous.abandoned[f.id] = true
		}
	}
}

// abandon completes the QoS 2 flow of a message that is not sent again. The caller holds t.mu.
func (t *Target) abandon(f *outbound) {
	if f.conn == nil || f.sentQoS != 2 {
		return
	}
	for _, s := range t.sessions {
		s.abandoned[f.id] = true
	}
	t.conn.acknowledge(packets.TypePubrel, f.id, packets.CodeSuccess)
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
		c.session.abandoned[uint16(id)] = true
	}
}

// obsoleteFilters returns the remote filters that must not be subscribed: those of topics that are outbound
// only, or inbound only through a shared subscription.
func (t *Target) obsoleteFilters() (filters []string) {
	for _, p := range t.out {
		filters = append(filters, p.destination())
	}
	for _, p := range t.in {
		filters = append(filters, p.filter)
	}
	return slices.DeleteFunc(filters, func(filter string) bool {
		return slices.ContainsFunc(t.in, func(in mapping) bool { return in.share == "" && in.filter == filter })
	})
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
	if c.isReading() && (hungUp(err) || errors.Is(err, t.refusal)) {
		t.notes.update(func(s *syncState) { s.ReadFailedAt = time.Now().Unix() })
	}
	if t.changed.Broadcast(); hungUp(err) {
		c.suspectUnconfirmed()
		t.countFruitless(c)
	}
	if errors.Is(err, errSilent) {
		t.countSilence()
	}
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
	if !t.o.OfflineQueue.discards(min(f.message.QoS, f.qos)) || f.message.Retain {
		t.fruitless = 0 // the suspect stays queued, so the bridge finds out whether other messages get through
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
