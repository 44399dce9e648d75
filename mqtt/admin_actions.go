package mqtt

import (
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// ErrNotConnected is returned for a ClientID whose session has no connection.
var ErrNotConnected = errors.New("mqtt: the client is not connected")

// Disconnect closes the connection of a ClientID. An MQTT 5.0 client is sent the Reason Code
// (ErrAdministrativeAction if it is 0) and the reason, if any. The effect is that of a lost connection: the
// session stays until it expires, and the Will is published. Disconnect does not wait for the connection to
// close.
func (s *Server) Disconnect(clientID string, code packets.Code, reason string) error {
	sess := s.registry.find(clientID)
	if sess == nil {
		return ErrNoSession
	}
	sess.mu.Lock()
	c, held := sess.client, sess.refuseResume()
	sess.unlock()
	if held {
		return s.await(new(storeChanges), DurabilityFsync) // otherwise the next leader could resume it
	}
	if c == nil {
		return ErrNotConnected
	}
	c.stop(administrative(code, reason))
	return nil
}

func administrative(code packets.Code, reason string) error {
	if code == packets.CodeSuccess {
		code = packets.ErrAdministrativeAction
	}
	if reason == "" {
		return code
	}
	return &packets.Error{Code: code, Detail: reason}
}

// DeleteSession permanently deletes the session of a ClientID with its subscriptions and its queue, and
// closes its connection if it has one. A delayed Will Message is published, as whenever a session ends. For a
// stored session, it returns when the deletion is on disk. If the store fails, the session has ended all the same.
func (s *Server) DeleteSession(clientID string) error {
	sess, err := s.deleteSessionOf(clientID)
	if err != nil || sess.backlog == nil {
		return err
	}
	var changes storeChanges
	s.repair.retryErase(clientID, &changes) // also if its connection has ended it, or an earlier commit has failed
	if err := s.await(&changes, DurabilityFsync); err != nil {
		return fmt.Errorf("the session has ended, but a crash can bring it back until the store accepts writes again: %w", err)
	}
	return nil
}

// deleteSessionOf is DeleteSession without the wait for the store.
func (s *Server) deleteSessionOf(clientID string) (*session, error) {
	if err := s.loadForAccess(); err != nil {
		return nil, err
	}
	sess := s.registry.find(clientID)
	if sess == nil {
		return nil, ErrNoSession
	}
	s.deleteSession(sess, administrative(packets.ErrAdministrativeAction, "the session was deleted"))
	return sess, nil
}

// deleteSession ends a session and closes its connection with the given reason.
func (s *Server) deleteSession(sess *session, reason error) {
	sess.mu.Lock()
	c := sess.client
	sess.deletedOnline = sess.deletedOnline || c != nil
	sess.mu.Unlock()
	if c != nil {
		c.stop(reason)
	}
	s.registry.remove(sess)
	s.endSession(sess, nil)
	if c == nil { // otherwise OnDisconnect reports it
		sess.notifyExpired()
	}
}

// SubscribeClient subscribes on behalf of a client, connected or not, and returns the SUBACK code for each
// filter. ACLs and hooks apply as if the client had sent a SUBSCRIBE. The client is not notified, but
// receives the messages. id is the Subscription Identifier for all filters, 0 for none.
func (s *Server) SubscribeClient(clientID string, subs []packets.Subscription, id uint32) ([]packets.Code, error) {
	if err := s.loadForAccess(); err != nil {
		return nil, err
	}
	pk := &packets.Subscribe{PacketID: 1, Subscriptions: subs}
	if id != 0 {
		pk.Properties.SubscriptionIDs = []uint32{id}
	}
	if _, err := pk.Append(nil, packets.V5); err != nil {
		return nil, fmt.Errorf("subscribe client %q: %w", clientID, err)
	}
	in, err := s.inboundFor(clientID)
	if err != nil {
		return nil, err
	}
	if err := in.client.ns.localizeFilters(pk); err != nil {
		return nil, fmt.Errorf("subscribe client %q: %w", clientID, err)
	}
	defer in.client.flush()
	defer in.flush()
	answer, err := in.applySubscribe(pk)
	if err != nil {
		return nil, fmt.Errorf("subscribe client %q: %w", clientID, err)
	}
	in.client.resume()
	in.requestSharedIfJoined()
	return answer.Codes, nil
}

// UnsubscribeClient unsubscribes on behalf of a client and returns the UNSUBACK code for each filter, which
// shows whether the subscription existed. The client is not notified.
func (s *Server) UnsubscribeClient(clientID string, filters []string) ([]packets.Code, error) {
	if err := s.loadForAccess(); err != nil {
		return nil, err
	}
	pk := &packets.Unsubscribe{PacketID: 1, Filters: filters}
	if _, err := pk.Append(nil, packets.V5); err != nil {
		return nil, fmt.Errorf("unsubscribe client %q: %w", clientID, err)
	}
	in, err := s.inboundFor(clientID)
	if err != nil {
		return nil, err
	}
	if err := in.client.ns.localizeFilters(pk); err != nil {
		return nil, fmt.Errorf("unsubscribe client %q: %w", clientID, err)
	}
	defer in.flush()
	answer, err := in.applyUnsubscribe(pk, nil)
	if err != nil {
		return nil, fmt.Errorf("unsubscribe client %q: %w", clientID, err)
	}
	return answer.Codes, nil
}

// inboundFor returns an inbound that handles packets on behalf of a session's client, on a goroutine other
// than the client's own.
func (s *Server) inboundFor(clientID string) (*inbound, error) {
	if s.isClosed() {
		return nil, ErrServerClosed
	}
	sess := s.registry.find(clientID)
	if sess == nil {
		return nil, ErrNoSession
	}
	if sess.isOrphaned() {
		return nil, errOrphanedQueue
	}
	sess.mu.Lock()
	c := sess.observedClient()
	sess.mu.Unlock()
	if c.session.Load() == nil {
		return nil, ErrNotConnected // its CONNECT is still being handled
	}
	return s.newInjector(c, sess), nil
}

// MayPublish reports whether the ACL allows a client that has a session to publish to a topic. Hooks may be
// called more than once for it.
func (s *Server) MayPublish(clientID, topic string) (bool, error) {
	if err := s.loadForAccess(); err != nil {
		return false, err
	}
	if err := topics.ValidName(topic); err != nil {
		return false, fmt.Errorf("topic %q: %w", topic, err)
	}
	in, err := s.inboundFor(clientID)
	if err != nil {
		return false, err
	}
	return in.authorize(in.client.hooks(), &packets.Publish{Topic: topic}, false) == nil, nil
}
