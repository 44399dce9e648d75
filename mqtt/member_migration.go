package mqtt

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
	"github.com/linnetmq/linnet/mqtt/internal/migration"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// This file and member_migration_session.go implement the interfaces through which package migration reaches
// the server, its sessions and its links. That package's comment describes the protocol.

// conflictsNotebook stores the conflict records of package migration.
const conflictsNotebook = "members/doubts"

// errSessionElsewhere ends a connection whose session is at another member. The client reconnects and is
// proxied there.
var errSessionElsewhere = protocolErrorf(packets.ErrSessionTakenOver, "another member has a session with this client ID")

// errMerging ends a connection whose session is merged into another member's. Its Will Message is delayed so
// that the client can return.
var errMerging = protocolErrorf(packets.ErrSessionTakenOver, "the session is moving to another member; reconnect")

// recordConflicts tells package migration about the session that a client has just been given, before that
// session is stored. m may be nil.
func (m *Members) recordConflicts(c *Client, a *attachment, answers migration.Answers, changes *storeChanges) {
	if m == nil {
		return
	}
	connect := migration.Connect{
		ClientID: c.clientID, Owner: a.session.owner(), At: clock.Microseconds(c.connectedAt),
		CleanStart: c.cleanStart, SessionPresent: a.present, Answers: answers,
	}
	m.coordinator.SessionOpened(connect, m.conflictWriter(changes), func() {
		a.session.enableDedup(false)
		if !a.present {
			migratingSession{a.session}.offsetPacketIDs()
		}
	})
}

// recordUnsubscribe tells package migration about an UNSUBSCRIBE. m may be nil.
func (m *Members) recordUnsubscribe(clientID string, filters []string, changes *storeChanges) {
	if m != nil {
		m.coordinator.Unsubscribed(clientID, filters, m.conflictWriter(changes))
	}
}

// recordSessionEnd tells package migration if a session has ended with its connection because its client asked
// for that. m may be nil.
func (m *Members) recordSessionEnd(c *Client) {
	if m != nil && !c.cleanStart && !c.mayReturn() && !errors.Is(c.endingReason(), errSessionElsewhere) {
		m.coordinator.SessionDiscarded(c.clientID, clock.Microseconds(c.connectedAt))
	}
}

func (m *Members) conflictWriter(changes *storeChanges) migration.PutFunc {
	return func(name string, value []byte) { m.putHashedRecord(conflictsNotebook, name, value, changes) }
}

// loadConflicts reads the conflict records of an earlier run.
func (m *Members) loadConflicts() {
	var records [][]byte
	err := m.server.Notebook(conflictsNotebook).Range("", "", func(_ string, value []byte) bool {
		records = append(records, bytes.Clone(value))
		return true
	})
	if err != nil {
		m.server.log.Error("cannot read session conflict records; two members may have a session with the same client ID", "err", err)
	}
	for _, record := range records {
		if sess := m.clientSession(m.coordinator.Load(record)); sess != nil {
			sess.enableDedup(false)
		}
	}
}

// clientSession returns the session of a client, or nil. It never returns that of a peer or a collector.
func (m *Members) clientSession(clientID string) *session {
	if sess := m.server.registry.find(clientID); sess != nil && sess.peer == nil && sess.collector == nil {
		return sess
	}
	return nil
}

// findTarget returns the session with the given address, or nil.
func (m *Members) findTarget(a migration.Address) *session {
	s := migratingSession{m.clientSession(a.ClientID)}
	if s.session == nil || s.number() != a.Number || !s.assignOwner(a.Owner) {
		return nil
	}
	return s.session
}

// handleTransfer handles a transfer record. A malformed one is dropped, because the peer would otherwise
// resend it forever.
func (l *link) handleTransfer(in *inbound, pub *publication) {
	in.unroutedID = 0
	x := migration.DecodeTransferRecord(pub.payload)
	if pub.topic != linkproto.TopicTransfer || x == nil {
		return
	}
	forTarget, ended := l.migrationLink.HandleRecord(x, in.now)
	if !forTarget {
		return
	}
	switch sess := l.members.findTarget(x.Address); {
	case topics.ValidName(x.Topic) != nil:
		if sess != nil {
			migratingSession{sess}.importSubscriptions(x.Subscriptions, ended, in.changes(""))
		}
		l.migrationLink.SubscriptionsArrived(x.ClientID)
	case sess == nil:
		in.traffic.matched++
		pub.countDropped(DropSessionEnded, nil)
	case !sess.clientMayGet(x.Topic):
		in.traffic.matched++
		pub.countDropped(DropNotAuthorized, sess)
		sess.server.stats.reports.addWithheld(sess, x.Topic, x.QoS)
	default:
		pub.topic, pub.originID, pub.payload, pub.properties, pub.qos, pub.retain = x.Topic, x.Origin, x.Payload, x.Properties, min(2, x.QoS), x.Retain
		if pub.qos == 2 || pub.qos == 1 && x.MessageID != 0 {
			pub.assignID(x.MessageID)
		}
		pub.route(&route{topic: x.Topic, receivers: []receiver{{session: sess, qos: 2, retainAsPublished: true, subscriptionIDs: x.IDs}}})
	}
}

// clientMayGet reports whether the session's client is authorized to receive messages on a topic. It returns
// true if there is no client, because the queue is checked when one connects.
func (s *session) clientMayGet(topic string) bool {
	c := s.current()
	if c == nil {
		return true
	}
	check := c.hooks().deliveryCheck(c, topic)
	return check == nil || (*check)(topic)
}

// migrationHost implements migration.Host.
type migrationHost struct{ *Members }

func (h migrationHost) Session(clientID string) migration.Session {
	if sess := h.clientSession(clientID); sess != nil {
		return migratingSession{sess}
	}
	return nil
}

func (h migrationHost) DurableSessions() (clientIDs []string) {
	h.server.registry.each(func(sess *session) bool {
		if sess.peer == nil && sess.collector == nil && sess.durable() {
			clientIDs = append(clientIDs, sess.clientID)
		}
		return true
	})
	return clientIDs
}

func (h migrationHost) CreateTarget(theirs *migration.SessionInfo, announce func()) (store func()) {
	s, changes := h.server, new(storeChanges)
	if s.memory.tight.Load() || s.storeRefuses() {
		return func() {}
	}
	var b *backlog
	if s.options.Store != nil {
		s.repair.retryErase(theirs.ClientID, changes)
		b = newBacklog(s.lastSessionID.Add(1))
		b.disconnectedAt = s.lastSeen()
	}
	announce()
	from := &StoredClient{ClientID: theirs.ClientID, Username: theirs.Owner, Version: theirs.Version, SessionExpiryInterval: theirs.Expiry}
	sess := s.restoreOffline(from, b, false)
	if sess == nil { // the ClientID has a session after all
		return func() {}
	}
	sess.mu.Lock()
	defer sess.unlock()
	sess.connectedAt = cmp.Or(theirs.ConnectedAt, sess.connectedAt)
	sess.openDedupSet(true).lastPacketAt = math.MinInt64
	sess.dedup.store(headerRecord, 0, asJSON(&sess.dedup.dedupHeader))
	return func() {
		if target := (migratingSession{sess}); target.store(changes) != nil {
			target.Delete()
		}
	}
}

func (h migrationHost) ImportInflightState(state *migration.InflightState) {
	if sess := h.findTarget(state.Address); sess != nil {
		migratingSession{sess}.importInflightState(state)
	}
}

func (h migrationHost) PutConflict(name string, value []byte) {
	h.putHashedRecord(conflictsNotebook, name, value, nil)
}

func (h migrationHost) Commit(fill func(migration.PutFunc)) error {
	changes := new(storeChanges)
	fill(h.conflictWriter(changes))
	if h.server.options.Store == nil {
		return nil
	}
	return h.server.await(changes, DurabilityFsync)
}

// peerQueue implements migration.Queue.
type peerQueue struct{ *peer }

func (q peerQueue) Enqueue(records ...*migration.TransferRecord) error {
	p, s := q.peer, q.members.server
	r := router{server: s, now: s.clock.Now()}
	for _, x := range records {
		pub := publication{
			router: &r, topic: linkproto.TopicTransfer, payload: x.Encode(), expires: x.Expires,
			qos: 2, durability: DurabilityFsync, admitted: true,
		}
		r.beforeUnbatched(p)
		pub.route(&route{topic: linkproto.TopicTransfer, receivers: []receiver{{session: p.session, qos: 2}}})
	}
	if !r.hasChanges() {
		r.flush()
		return nil
	}
	stored := r.commitAwaited(StoreSynced)
	r.flush()
	return <-stored
}

// Share allows a quarter of the queue's limits, which stays well below the level at which it sheds or drops.
func (q peerQueue) Share() (messages int, bytes int64, hasRoom bool) {
	limits := q.members.limits.Load()
	q.session.mu.Lock()
	defer q.session.mu.Unlock()
	return limits.messages / 4, limits.bytes / 4, q.belowFraction(4)
}

// migrationConn implements migration.Conn.
type migrationConn struct{ *link }

func (l migrationConn) Send(topic string, flag bool, body []byte) { l.sendControl(topic, flag, body) }

func (l migrationConn) SendPaced(topic string, flag bool, body []byte) {
	l.sendUnqueued(&delivery{msg: &Message{Topic: topic, Payload: linkproto.EncodeControl(flag, body)}})
}

func (l migrationConn) Flush()                     { l.client.flush() }
func (l migrationConn) Wake()                      { l.wakeControlLoop() }
func (l migrationConn) Done() <-chan struct{}      { return l.done }
func (l migrationConn) Pause(d time.Duration) bool { return l.pause(d) }
func (l migrationConn) Stalled() bool              { return l.stalled.Load() }
func (l migrationConn) AwaitRouted() bool          { return l.members.awaitAdvertised(nil) && l.awaitBuilders() }

func (l migrationConn) ResumeBacklog() {
	s := l.session
	s.mu.Lock()
	paused := l.paused
	l.paused = false
	s.unlock()
	if paused {
		s.sendWaiting()
	}
}
