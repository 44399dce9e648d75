package mqtt

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
)

// This file accepts a connection that another node has kept open; client_keep.go has the overview. The client sees no
// CONNACK, so its deliveries must continue exactly where the node says they are.

// Resumed reports whether the client has stayed connected to another node of a cluster while the leader changed. That
// node has repeated the client's CONNECT, which passes through the hooks like any other, but gets no CONNACK.
func (c *Client) Resumed() bool {
	t, ok := c.transport.(*streamClient)
	return ok && t.resumed
}

// resumption is a resume.Request that the server is handling.
type resumption struct {
	*resume.Request
	ticket ticket
	stored map[uint16]*StoredDelivery // the unfinished QoS 2 deliveries, by packet identifier
}

// resumption returns nil for a new connection. It refuses a resumed one early if no session is awaited.
func (c *Client) resumption() (*resumption, error) {
	if !c.Resumed() {
		return nil, nil
	}
	if err := c.server.options.checkLease(); err != nil {
		return nil, err
	}
	request := c.keepStream().Request()
	t, ok := decodeTicket(request.Ticket)
	if !ok {
		return nil, resume.OldLeader
	}
	if !c.server.awaited.open.Load() {
		return nil, resume.SessionChanged
	}
	return &resumption{Request: request, ticket: t}, nil
}

// refuseResume is refuseConnect for a resumed connection. Hooks learn only of refusals that a new connection would get too.
func (c *Client) refuseResume(err error) {
	if c.server.isLeavingBecause(err) {
		return
	}
	if reason, ok := errors.AsType[resume.Reason](err); ok {
		c.keepStream().Refuse(reason)
		return
	}
	c.reportRefusal(err)
}

// prepareResume restores the state of an authenticated connection, and checks all that can fail before it is attached.
func (in *inbound) prepareResume(r *resumption) error {
	c, s := in.client, in.server
	sess := s.registry.find(c.clientID)
	switch {
	case !sess.awaits(r.ticket.connection) || r.ticket.identity != c.identityHash():
		return resume.SessionChanged
	case !c.mayBeKept() || sess.mustReconnect(r):
		return resume.NotEligible
	}
	for alias, topic := range r.Aliases {
		pk := packets.Publish{Topic: string(topic), Properties: packets.Properties{TopicAlias: alias}}
		if alias == 0 || in.aliases.resolve(&pk, s.current.Load().Capabilities.TopicAliasMaximum, strings.Clone) != nil {
			return resume.NotEligible
		}
	}
	if err := sess.findUnfinished(r); err != nil {
		return cmp.Or(s.options.checkLease(), err)
	}
	c.keepAlive = r.ticket.keepAlive
	c.setTicket(r.ticket)
	return nil
}

// mustReconnect reports whether a subscription rules out a resume:
//
//   - A leader that crashes publishes no presence events under $SYS, and only a reconnect tells a subscriber to start over.
//   - A consumer group has taken back the QoS 1 messages that its worker has, and may give their keys to another.
func (s *session) mustReconnect(r *resumption) (found bool) {
	busy := slices.ContainsFunc(r.Deliveries, func(f resume.Flow) bool { return f.Next() == packets.TypePuback })
	s.mu.Lock()
	defer s.mu.Unlock()
	s.subscriptions.all(func(sub *subscription) {
		found = found || strings.Contains(sub.filter, "$SYS/") || busy && sub.group.declaredQueue() != nil
	})
	return found
}

// findUnfinished reads the stored form of the QoS 2 deliveries that the client has not completed. Those are stored before
// they are sent, so their packet identifiers are the same on every leader.
func (s *session) findUnfinished(r *resumption) error {
	wanted := make(map[uint16]packets.Type)
	for _, f := range r.Deliveries {
		if f.Next() != packets.TypePuback {
			wanted[f.ID()] = f.Next()
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	r.stored = make(map[uint16]*StoredDelivery, len(wanted))
	first := uint64(0)
	err := s.server.options.Store.Queue(s.backlog.sessionID, 0, connectionBit, func(d *StoredDelivery) bool {
		place := d.Reference.Place
		if first = cmp.Or(first, place); place-first >= packetIDCount { // it cannot have been in flight together with the first
			return false
		}
		id := packetIDFor(place)
		if next, ok := wanted[id]; ok && isStoredAs(next, d) {
			r.stored[id] = d
		}
		return len(r.stored) < len(wanted)
	})
	for id, next := range wanted {
		if err != nil || r.stored[id] == nil && next != packets.TypePubcomp { // a PUBREL may have answered an unknown PUBREC
			return resume.SessionChanged
		}
	}
	return nil
}

// isStoredAs reports whether a stored delivery can be that of a QoS 2 flow that waits for a packet.
func isStoredAs(next packets.Type, d *StoredDelivery) bool {
	if d.Released {
		return next != packets.TypePubrec
	}
	return d.Reference.QoS == 2 && next != packets.TypePubcomp
}

// continueResumed accepts a resumed connection that has been attached.
func (s *session) continueResumed(c *Client, r *resumption) {
	s.mu.Lock()
	defer s.unlock()
	if s.client != c {
		return
	}
	b, k := s.backlog, c.kept()
	s.spill()
	b.setSentBefore(min(b.sentBefore, r.ticket.sentBefore))
	b.resumed = true
	for _, f := range r.Deliveries {
		if stored := r.stored[f.ID()]; stored != nil && f.Next() != packets.TypePuback {
			s.continueFlow(f, stored)
		} else {
			s.awaitEarlierAck(c, f)
		}
	}
	k.ticket.sentBefore = b.sentBefore
	k.ticket.retainedSeq = min(k.ticket.retainedSeq, s.server.awaited.position.seq)
	k.sendTicket()
	s.server.awaited.recordResume()
}

// continueFlow puts a QoS 2 delivery back into the window. s.mu is held.
func (s *session) continueFlow(f resume.Flow, stored *StoredDelivery) {
	id := f.ID()
	switch {
	case s.window.find(id) != nil: // it was dropped while the session was awaited, and only its PUBREL is left
	case stored.Released:
		s.resumeRelease(stored.Reference.Place)
		s.server.stats.restored.Add(1)
	default:
		d := s.restoreDelivery(stored)
		d.state = awaitAck
		s.window.makeFree(id)
		slot := s.window.addDurable(d)
		s.beginFlight(d.msg)
		s.server.stats.restored.Add(1) // the next refill skips it, and subtracts it
		if f.Next() == packets.TypePubrel {
			s.resend = append(s.resend, id)
			s.recordAccepted(slot, packets.CodeSuccess)
			s.storeRelease(slot)
		}
	}
	if f.Next() == packets.TypePubcomp {
		s.window.find(id).state = awaitCmp
	}
}

// isCompleted reports whether the PUBCOMP for a stored PUBREC has been lost with the last leader. The delivery is not in
// the window. It is not known for deliveries of earlier connections, so their PUBREL is sent again.
func (b *backlog) isCompleted(d *StoredDelivery) bool {
	return d.Released && b.resumed && d.Reference.Place >= b.sentBefore
}

// earlierAcks are the acknowledgments that a resumed client owes an earlier leader. A QoS 1 message is sent before it is
// stored, so its packet identifier may stand for another message by now. The session therefore ignores these
// acknowledgments, and sends no QoS 1 or 2 message until it has all of them. session.mu guards it.
type earlierAcks struct {
	client *Client
	flows  map[resume.Flow]struct{}
	timer  clock.Timer
}

// earlierAckTimeout is how long a resumed client may take for each of them.
const earlierAckTimeout = 10 * time.Second

var errEarlierAckTimeout = fmt.Errorf("%w: the client has not acknowledged a message from before the leader changed: %w", ErrInterrupted, packets.ErrServerShuttingDown)

// awaitEarlierAck adds an acknowledgment. s.mu is held.
func (s *session) awaitEarlierAck(c *Client, f resume.Flow) {
	e := s.backlog.earlierAcks
	if e == nil {
		e = &earlierAcks{client: c, flows: make(map[resume.Flow]struct{})}
		e.timer.Owner, s.backlog.earlierAcks = e, e
		s.server.deadlines.Set(&e.timer, s.server.clock.After(earlierAckTimeout))
	}
	e.flows[f] = struct{}{}
}

// awaitsEarlierAcks reports whether deliveries must wait for earlierAcks. s.mu is held.
func (s *session) awaitsEarlierAcks() bool { return s.backlog != nil && s.backlog.earlierAcks != nil }

// takeEarlierAck reports whether a packet is one of earlierAcks, and removes it. s.mu is held.
func (s *session) takeEarlierAck(t packets.Type, id uint16) bool {
	e, f := s.backlog.earlierAcks, resume.NewFlow(t, id)
	if _, found := e.flows[f]; !found {
		return false
	}
	if delete(e.flows, f); len(e.flows) == 0 {
		s.forgetEarlierAcks()
	} else {
		s.server.deadlines.Set(&e.timer, s.server.clock.After(earlierAckTimeout))
	}
	return true
}

func (s *session) forgetEarlierAcks() {
	if s.awaitsEarlierAcks() {
		s.server.deadlines.Retire(&s.backlog.earlierAcks.timer)
		s.backlog.earlierAcks = nil
	}
}

// Expire closes the connection. The client gets its messages again when it reconnects.
func (e *earlierAcks) Expire(instant) {
	c := e.client
	c.server.spawnExpiry(func() {
		if !c.Ending() && c.server.limitedInfo.allows() {
			c.server.log.Info("closing a resumed connection: a message from before the leader changed is not acknowledged", "client_id", c.clientID)
		}
		c.stop(errEarlierAckTimeout)
	})
}
