package mqtt

import (
	"fmt"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// StoredClient is the session of a client as stored by a hook.
type StoredClient struct {
	ClientID string
	Username string
	// Version is the protocol version of the last connection; 0 means 3.1.1.
	Version packets.Version
	// SessionExpiryInterval is in seconds. A session with 0 ended with its connection and is not restored;
	// only its Will is published.
	SessionExpiryInterval uint32
	// DisconnectedAt is when the session lost its connection; the time since then
	// counts against its expiry. Zero or a future time means now.
	DisconnectedAt time.Time
	// Will, if not nil, is published when its Will Delay Interval has passed
	// since DisconnectedAt, or when the session ends.
	Will *packets.Will
	// Listener and Remote are where the client connected from when it set the Will. ACLs may depend on them.
	Listener string
	Remote   Remote
	// Received lists the packet identifiers of the client's QoS 2 messages for which PUBREC was sent and
	// PUBREL has not arrived.
	Received []uint16
}

// StoredSubscription is a subscription as it was granted.
type StoredSubscription struct {
	ClientID string
	// Session is the session's number in a Store. Hooks leave it 0 and set ClientID.
	Session uint64
	// Subscription has the full filter, with $share, and the QoS granted.
	packets.Subscription
	// SubscriptionID is the Subscription Identifier, 0 if it has none.
	SubscriptionID uint32
	// RetainedUntil is set while the subscription still has retained messages to
	// receive: those up to this StoredBody.Seq whose topics come after
	// RetainedAfter.
	RetainedUntil uint64
	RetainedAfter string
	// Replay is set if the subscription requested history.
	Replay StoredReplay
}

// StoredMessage is a retained message, or one that a session has not
// acknowledged.
type StoredMessage struct {
	// ClientID identifies the receiver; it is empty for retained messages.
	ClientID string
	Topic    string
	Payload  []byte
	// QoS is the one granted to the receiver, or that of a retained message.
	QoS    byte
	Retain bool
	// Properties are those of the PUBLISH to the receiver. Message Expiry Interval
	// and Topic Alias are ignored.
	Properties packets.Properties
	// Origin is the ClientID of the publisher.
	Origin string
	// ExpiresAt is when the message expires; zero means never.
	ExpiresAt time.Time
	// PacketID is the identifier under which the message was sent; 0 if it is still queued.
	PacketID uint16
	// Released reports whether PUBREC has arrived, in which case PUBREL is resent instead of the message.
	Released bool
}

// restoredState is everything that the Stored... hooks return.
type restoredState struct {
	clients       []StoredClient
	subscriptions []StoredSubscription
	inflight      []StoredMessage
	retained      []StoredMessage
	sysInfo       *Stats
}

// restore loads state from the Stored... hooks before the first connection. All hooks are called before
// anything is applied, so that an error changes nothing.
func (s *Server) restore() error {
	set := s.hooks.Load()
	var all restoredState
	var err error
	if all.clients, err = firstStored("StoredClients", set.storedClients); err != nil {
		return err
	}
	if all.subscriptions, err = firstStored("StoredSubscriptions", set.storedSubscriptions); err != nil {
		return err
	}
	if all.inflight, err = firstStored("StoredInflightMessages", set.storedInflight); err != nil {
		return err
	}
	if all.retained, err = firstStored("StoredRetainedMessages", set.storedRetained); err != nil {
		return err
	}
	for _, hook := range set.storedSysInfo {
		if all.sysInfo, err = hook(); err != nil {
			return fmt.Errorf("restore: StoredSysInfo: %w", err)
		}
		if all.sysInfo != nil {
			break
		}
	}
	s.restoreAll(&all)
	return nil
}

// firstStored calls hooks in order and returns the first non-empty result.
func firstStored[T any](event string, hooks []func() ([]T, error)) ([]T, error) {
	for _, hook := range hooks {
		list, err := hook()
		if err != nil {
			return nil, fmt.Errorf("restore: %s: %w", event, err)
		}
		if len(list) > 0 {
			return list, nil
		}
	}
	return nil, nil
}

func (s *Server) restoreAll(all *restoredState) {
	if all.sysInfo != nil && s.current.Load().Capabilities.Compatibilities.RestoreSysInfoOnRestart {
		s.stats.base = *all.sysInfo
	}
	lost := 0
	var over []*session
	for i := range all.clients {
		sess := s.restoreClient(&all.clients[i])
		if sess == nil {
			lost++
		} else if sess.ending {
			over = append(over, sess)
		}
	}
	for i := range all.subscriptions {
		if !s.restoreSubscription(&all.subscriptions[i]) {
			lost++
		}
	}
	for i := range all.retained {
		if !s.restoreRetained(&all.retained[i]) {
			lost++
		}
	}
	for i := range all.inflight {
		if !s.restoreInflight(&all.inflight[i]) {
			lost++
		}
	}
	for _, sess := range over {
		s.sessionExpired(sess)
	}
	if lost > 0 {
		s.log.Warn("skipped inconsistent stored records", "records", lost)
	}
}

// restoreClient creates an offline session. One that expired while the server was down is marked as ending,
// and ends once everything is restored.
func (s *Server) restoreClient(from *StoredClient) *session {
	if from.ClientID == "" {
		return nil
	}
	return s.restoreOffline(from, nil, from.DisconnectedAt.IsZero())
}

// restoreOffline creates and registers an offline session with backlog b, which may be nil. interrupted means
// that its client was connected until the server stopped. It returns nil if the ClientID already has a
// session.
func (s *Server) restoreOffline(from *StoredClient, b *backlog, interrupted bool) *session {
	sess := s.newSession(from.ClientID, from.Username)
	sess.backlog = b
	sess.version = from.Version
	sess.expiry.Store(from.SessionExpiryInterval)
	if sess.version == 0 {
		sess.version = packets.V311
	}
	for _, id := range from.Received {
		sess.qos2.add(id, receipt{stored: true})
	}
	sess.mu.Lock() // the server may be serving, so a client could find the session
	defer sess.mu.Unlock()
	if !s.registry.add(sess) {
		return nil
	}
	since := s.clock.Now()
	if !from.DisconnectedAt.IsZero() {
		since = min(since, s.clock.At(from.DisconnectedAt))
	}
	sess.disconnectedAt = since
	var will *delayedWill
	if from.Will != nil {
		delay := s.current.Load().willDelay(from.Will, false)
		will = sess.offlineWill(from.Will, from.Listener, from.Remote, since+instant(delay))
		if interrupted || delay == 0 { // without a delay, only an interruption explains why it is unpublished
			will.due = max(will.due, s.clock.After(s.current.Load().WillRestartDelay))
			will.client.ending = ErrInterrupted // the client may reconnect, which cancels the Will
		}
	}
	s.stats.offline.Add(1)
	sess.offlineCounted = true
	sess.expiresAt = sess.expiryFrom(since)
	sess.ending = sess.expiresAt != 0 && sess.expiresAt <= s.clock.Now() && !sess.isAwaited()
	sess.setWill(will)
	if !sess.ending && !sess.isAwaited() { // see stopAwaiting
		sess.scheduleLocked()
	}
	return sess
}

func (s *Server) restoreSubscription(from *StoredSubscription) bool {
	sess := s.registry.find(from.ClientID)
	if sess == nil || from.QoS > 2 || topics.ValidFilter(from.Filter) != nil {
		return false
	}
	s.loadSubscription(sess, from)
	return true
}

// loadSubscription recreates a stored subscription.
func (s *Server) loadSubscription(sess *session, from *StoredSubscription) {
	sub := newSubscription(from.Subscription, from.QoS, nil)
	sub.id = from.SubscriptionID
	sub.newest = from.RetainedUntil
	sub.prefix, sub.replay = s.prefixOf(sub.filter), s.newReplay(from.Replay)
	_ = sess.restoreExclusive(sub.filter) // if an older release granted it to several sessions, all keep it
	sess.mu.Lock()
	defer sess.unlock()
	sub.at = sess.disconnectedAt // the subscription's own time is not stored
	s.addSubscription(sess, sub, false)
	if from.RetainedUntil > 0 {
		sess.addCursor(s.retained.resume(sub, from.RetainedAfter))
	}
}

func (s *Server) restoreRetained(from *StoredMessage) bool {
	m, ok := s.restoreMessage(from)
	if !ok || len(m.Payload) == 0 {
		return false
	}
	if m.expired(s.clock.Now()) {
		s.stats.drop(DropExpired, nil)
		return true
	}
	m.Retain = true
	s.retained.put(m, time.Time{}, func(uint64) {})
	return true
}

// restoreInflight puts a message back into its receiver's window or queue.
func (s *Server) restoreInflight(from *StoredMessage) bool {
	sess := s.registry.find(from.ClientID)
	m, ok := s.restoreMessage(from)
	if sess == nil || !ok {
		return false
	}
	d := delivery{msg: m, subscriptionIDs: from.Properties.SubscriptionIDs, qos: from.QoS, retain: from.Retain}
	sess.mu.Lock()
	defer sess.unlock()
	s.stats.restored.Add(1)
	switch {
	case from.PacketID != 0 && from.QoS > 0:
		if sess.window.find(from.PacketID) != nil || from.Released && from.QoS != 2 {
			s.stats.restored.Add(-1)
			return false
		}
		d.state = awaitAck // it was sent, at an unknown time
		if from.Released {
			d.state = awaitRel
		}
		sess.window.restore(d, from.PacketID)
		sess.countInflight(1, d.msg)
	case m.expired(s.clock.Now()):
		s.stats.undelivered(DropExpired, 1, sess)
	default:
		limits := sess.limitsFor(&d, &publication{admitted: true}) // it was accepted before the restart
		limits.admitted = limits.admitted || sess.sealsAt(&d, limits)
		sess.enqueueLocked(d, limits)
	}
	return true
}

func (s *Server) restoreMessage(from *StoredMessage) (*Message, bool) {
	if topics.ValidName(from.Topic) != nil || from.QoS > 2 {
		return nil, false
	}
	properties, err := appendForwarded(nil, from.Properties)
	if err != nil {
		return nil, false
	}
	m := &Message{
		Topic: from.Topic, Payload: from.Payload, QoS: from.QoS, Retain: from.Retain,
		Origin: from.Origin, properties: properties,
	}
	if !from.ExpiresAt.IsZero() {
		m.expires = max(1, s.clock.At(from.ExpiresAt))
	}
	return m, true
}
