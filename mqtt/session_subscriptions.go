package mqtt

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/linnetmq/linnet/topics"
)

// subscription is an entry of the topic index. It belongs to a session, to a Go handler, or to a shared
// subscription, whose subscribers are subscriptions themselves.
type subscription struct {
	session *session
	inline  *inlineSubscription
	group   *shareGroup
	replay  *replay // nil unless it requested history
	filter  string  // as the client wrote it, with $share
	prefix  uint16  // length of the prefix that plain strips

	qos               byte
	noLocal           bool
	retainAsPublished bool
	retainHandling    byte
	marksRetained     bool         // see package retainedmark; it is not stored
	id                uint32       // Subscription Identifier, 0 none
	groupIndex        atomic.Int32 // its index in the group's subscriberTable

	check atomic.Pointer[deliveryCheck] // nil: everything may be delivered
	at    instant                       // time of the last SUBSCRIBE
	since instant                       // like at, but unchanged when a QoS 1 or 2 subscription is replaced

	// newest is the seq of the last message retained before the subscription. Messages up to it are delivered
	// by the cursor instead of being routed. It is 0 if the subscription requested none. A subscription that
	// replaces another takes over its number.
	newest uint64
}

func (sub *subscription) ids() []uint32 {
	if sub.id == 0 {
		return nil
	}
	return []uint32{sub.id}
}

// clone returns a fresh copy of a durable session's subscription, for adding it again. sub itself cannot be
// reused, since publishers may still be reading it.
func (sub *subscription) clone() *subscription {
	cloned := newSubscription(sub.stored().Subscription, sub.qos, sub.ids())
	cloned.prefix, cloned.replay, cloned.marksRetained = sub.prefix, sub.replay, sub.marksRetained
	cloned.check.Store(sub.check.Load())
	return cloned
}

// subscribe adds or replaces a subscription of the session [MQTT-3.8.4-3], and starts sending the retained
// messages that it requests [MQTT-3.3.1-9] [MQTT-3.3.1-10] [MQTT-3.3.1-11]. Shared subscriptions get none.
// The change is committed to the store; changes, if not nil, receives the result.
func (s *Server) subscribe(sess *session, sub *subscription, changes *storeChanges) {
	sess.mu.Lock()
	defer sess.unlock()
	if sess.ended {
		return
	}
	if sess.backlog == nil {
		s.addSubscription(sess, sub, true)
		return
	}
	old := sess.subscriptions.get(sub.filter)
	cur := s.addSubscription(sess, sub, true)
	if cur != nil {
		sess.client.kept().expectAllRetained()
	}
	if !sub.repeats(old) || cur.isStored() || sub.replay != nil || old.replay != nil {
		sess.backlog.confirmed.invalidate()
	}
	tx := s.options.Store.Begin()
	if cur.isStored() {
		tx.PutSubscription(sess.backlog.sessionID, cur.stored())
	} else {
		tx.PutSubscription(sess.backlog.sessionID, sub.stored())
	}
	s.commitChange(tx, changes, nil)
}

// repeats reports whether a durable session's subscription has the same options as old, which may be nil.
func (sub *subscription) repeats(old *subscription) bool {
	return old != nil && old.id == sub.id && old.stored().Subscription == sub.stored().Subscription
}

// stored returns the stored form of the subscription.
func (sub *subscription) stored() *StoredSubscription {
	return &StoredSubscription{
		ClientID: sub.session.clientID, Session: sub.session.backlog.sessionID, SubscriptionID: sub.id, Replay: sub.replay.stored(),
		Filter: sub.filter, QoS: sub.qos, NoLocal: sub.noLocal,
		RetainAsPublished: sub.retainAsPublished, RetainHandling: sub.retainHandling,
	}
}

// addSubscription adds a subscription to its session and to the index. fresh is true for a new SUBSCRIBE and
// false for a restored subscription. It returns the cursor for its retained messages, or nil if it gets none.
// sess.mu is held.
func (s *Server) addSubscription(sess *session, sub *subscription, fresh bool) *retainedCursor {
	sub.session, sub.at = sess, cmp.Or(sub.at, s.clock.Now())
	_, filter, shared := topics.SplitShare(sub.plain())
	old := sess.subscriptions.put(sub)
	if old != nil && old.prefix != sub.prefix { // $history/ was an ordinary topic level before the first history
		s.index.Delete(old.plain(), old.indexKey())
		s.stats.subscriptions.Add(-1)
		old = nil
	}
	if sub.since = sub.at; old != nil && old.qos > 0 {
		sub.since = old.since
	}
	if sub.inheritReplay(old); sub.replay != nil {
		defer sess.startReplay(sub)
	}
	if old == nil {
		s.stats.subscriptions.Add(1)
	}
	if shared {
		if old == nil {
			s.stats.shared.Add(1)
		}
		s.joinShare(sub, old)
		return nil
	}
	put := func() { s.index.Put(filter, sub.indexKey(), sub) }
	if !fresh || (sub.retainHandling == 2 && old == nil) {
		put()
		return nil
	}
	if sub.retainHandling != 0 && old != nil {
		cur := sess.cursors.transfer(old, sub)
		put()
		return cur
	}
	sess.qos0Waits.Store(true) // a cursor may follow; otherwise unlock clears it
	cur := s.retained.cursorIfNeeded(sub, filter, func() {
		if old != nil { // what old would have been routed is still routed [MQTT-3.8.4-4]
			sub.newest = old.newest
		}
		put()
	}, sess.holdReplacedFor)
	if cur != nil {
		sess.addCursor(cur)
	}
	return cur
}

func (s *Server) joinShare(sub, old *subscription) {
	g, first := s.shares.join(sub.session.scoped(sub.filter), sub, old, func() *shareGroup { return s.newShareGroup(sub.filter) })
	if first {
		s.index.Put(g.filter, g.key, g.entry)
	} else if old == nil && sub.session.online.Load() != nil { // requestShared follows
		g.keepOrder(s, sub.at)
	}
}

// newShareGroup returns a shared subscription for a full filter with $share.
func (s *Server) newShareGroup(full string) *shareGroup {
	share, filter, _ := topics.SplitShare(full)
	g := &shareGroup{key: s.nextKey(), share: share, filter: filter}
	g.entry = &subscription{group: g, filter: full}
	return g
}

// unsubscribe removes a session's subscription and reports whether it existed. The change is committed to the
// store; changes, if not nil, receives the result.
func (s *Server) unsubscribe(sess *session, filter string, changes *storeChanges) bool {
	sess.mu.Lock()
	defer sess.unlock()
	sub := sess.subscriptions.remove(filter)
	if sub != nil {
		s.removeSubscription(sub)
	}
	if sess.backlog != nil && (sub != nil || s.repair.dirty.Load()) { // after a failed commit, the store may still have it
		tx := s.options.Store.Begin()
		sess.backlog.confirmed.invalidate()
		tx.DeleteSubscription(sess.backlog.sessionID, filter)
		s.commitChange(tx, changes, nil)
	}
	return sub != nil
}

// removeSubscription removes a subscription from the index. Its session's lock is held, or the session has
// ended and no longer lists it.
func (s *Server) removeSubscription(sub *subscription) {
	s.stats.subscriptions.Add(-1)
	_, filter, shared := topics.SplitShare(sub.plain())
	if !shared {
		s.index.Delete(filter, sub.indexKey())
		sub.session.releaseExclusive(sub.filter)
		return
	}
	s.stats.shared.Add(-1)
	if g := sub.group; s.shares.leave(sub.session.scoped(sub.filter), sub) {
		s.index.Delete(filter, g.key)
	}
	sub.group.queue.Load().findWorkers()
}

// subscriptionSet holds a session's subscriptions by their full filter. Most
// sessions have few: those are kept in a list, which takes a tenth of a map's
// memory.
type subscriptionSet struct {
	list  []*subscription // used while named is nil
	named map[string]*subscription
}

// listMaximum is how many subscriptions are kept in a list.
const listMaximum = 8

// get returns the subscription with a filter, nil if there is none.
func (set *subscriptionSet) get(filter string) *subscription {
	if set.named != nil {
		return set.named[filter]
	}
	if i := set.find(filter); i >= 0 {
		return set.list[i]
	}
	return nil
}

// has reports whether sub is in the set, and has not been replaced.
func (set *subscriptionSet) has(sub *subscription) bool { return set.get(sub.filter) == sub }

func (set *subscriptionSet) len() int { return len(set.list) + len(set.named) }

func (set *subscriptionSet) find(filter string) int {
	return slices.IndexFunc(set.list, func(sub *subscription) bool { return sub.filter == filter })
}

// put adds a subscription and returns the one with the same filter that it
// replaces, nil if none.
func (set *subscriptionSet) put(sub *subscription) (old *subscription) {
	if set.named == nil {
		if i := set.find(sub.filter); i >= 0 {
			old, set.list[i] = set.list[i], sub
			return old
		}
		if len(set.list) < listMaximum {
			set.list = append(set.list, sub)
			return nil
		}
		set.named = make(map[string]*subscription, 2*listMaximum)
		for _, listed := range set.list {
			set.named[listed.filter] = listed
		}
		set.list = nil
	}
	old = set.named[sub.filter]
	set.named[sub.filter] = sub
	return old
}

// remove takes the subscription with a filter out and returns it, nil if none.
func (set *subscriptionSet) remove(filter string) *subscription {
	if set.named != nil {
		sub := set.named[filter]
		delete(set.named, filter)
		return sub
	}
	i := set.find(filter)
	if i < 0 {
		return nil
	}
	sub := set.list[i]
	set.list = slices.Delete(set.list, i, i+1)
	return sub
}

// all calls f for every subscription.
func (set *subscriptionSet) all(f func(*subscription)) {
	for _, sub := range set.list {
		f(sub)
	}
	for _, sub := range set.named {
		f(sub)
	}
}
