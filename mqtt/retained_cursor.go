package mqtt

import (
	"cmp"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/topics"
)

// retainedCursor iterates over the retained messages that match a new subscription, as fast as its session
// can send them. A million matches need only the memory of a few.
type retainedCursor struct {
	place      place        // in the session's line
	pace       retainedPace // the first cursor has that of the session
	sub        *subscription
	requester  *subscription // nil unless sub has taken the cursor over from it
	filter     string
	prefix     string // common prefix of all matches
	parent     string // the only topic without that prefix that can match
	exact      bool   // only parent matches
	last       string // the last topic examined
	everything bool   // everything under the prefix matches
	begun      bool
	ended      bool               // nothing follows last
	newest     uint64             // messages with a later seq were routed live
	found      []*retainedMessage // matches up to last
	next       int                // index in found of the next match to return
	queued     string             // topic of the last match that was added to the backlog
	refresh    bool               // it repeats QoS 0 values that may have been lost; see retained_refresh.go
	oldest     uint64             // a refresh skips the messages up to this seq

	replaced *replacedValues // nil if it leaves out the values that are replaced before their turn

	passAt instant // when the line passes it for a message that expires; 0 if none waits. See limitWait.

	missedAfter uint64 // the session may have missed later QoS 0 messages; 0 if it has missed none

	// After a failed commit; see retained_download.go.
	unstored []*downloadStep // the messages that were sent, and are neither stored nor acknowledged
	rewound  bool            // it continues once the store has been repaired
}

// cursor creates a cursor and, atomically with that, calls put to add the subscription to the index. The
// cursor delivers the messages retained before that point, and later ones are routed to the subscription.
func (r *retained) cursor(sub *subscription, filter string, put func()) *retainedCursor {
	if cur := r.cursorIfNeeded(sub, filter, put, func(*retainedCursor) {}); cur != nil {
		return cur
	}
	return &retainedCursor{sub: sub, filter: filter, ended: true}
}

// cursorIfNeeded is like cursor, but returns nil if no retained topic is in the filter's range. Otherwise, it also
// calls begin atomically.
func (r *retained) cursorIfNeeded(sub *subscription, filter string, put func(), begin func(*retainedCursor)) *retainedCursor {
	cur := newCursor(sub, filter)
	r.mu.RLock()
	defer r.mu.RUnlock()
	cur.newest, sub.newest = r.seq, r.seq
	put()
	var room [1]*retainedMessage
	if first := r.tree.collect(cur.parent, false, room[:0]); len(first) == 0 || !cur.inRange(first[0].message.Topic) {
		return nil
	}
	needed := new(cur)
	begin(needed)
	return needed
}

// inRange reports whether a topic is in the part of the tree that the cursor scans.
func (cur *retainedCursor) inRange(topic string) bool {
	return topic == cur.parent || !cur.exact && strings.HasPrefix(topic, cur.prefix)
}

func newCursor(sub *subscription, filter string) retainedCursor {
	cur := retainedCursor{sub: sub, filter: filter, prefix: filter}
	if i := strings.IndexAny(filter, "+#"); i >= 0 {
		cur.prefix = filter[:i]
	} else {
		cur.exact = true
	}
	cur.everything = filter == cur.prefix+"#" && cur.prefix != ""
	if cur.parent = filter; !cur.exact {
		cur.parent = strings.TrimSuffix(cur.prefix, "/") // "a/#" matches "a" as well
	}
	return cur
}

// lookahead is how many messages a cursor takes from the tree at a time, and
// scanBudget how many non-matching ones it examines before it yields.
const (
	lookahead  = 64
	scanBudget = 512
)

// take returns the next match. It returns nil if the caller should call again to keep scanning or, with done
// set, if there are no more matches.
func (cur *retainedCursor) take(r *retained, now instant) (m *Message, done bool) {
	if cur.newest == seqAtStart {
		cur.newest = r.lastSeq()
	}
	if cur.next == len(cur.found) && !cur.ended {
		cur.advance(r, now)
	}
	for cur.next < len(cur.found) {
		e := cur.found[cur.next]
		cur.next++
		if e.seq.Load() > cur.newest {
			e = cur.replacedValue(r, e.message.Topic)
		}
		if e != nil && !cur.skips(e) && cur.delivers(e.message, now) {
			return e.message, false
		}
	}
	return nil, cur.ended
}

// delivers reports whether a matching message may be sent.
func (cur *retainedCursor) delivers(m *Message, now instant) bool {
	return !m.expired(now) && (cur.sub == nil || !cur.sub.isFalseMatch(m.Topic) && cur.sub.delivers(m.Topic))
}

// taken returns the entry of the message that take has just returned.
func (cur *retainedCursor) taken() *retainedMessage { return cur.found[cur.next-1] }

// advance scans for the next matches.
func (cur *retainedCursor) advance(r *retained, now instant) {
	if cur.found == nil {
		n := lookahead
		if cur.exact {
			n = 1
		}
		cur.found = make([]*retainedMessage, 0, n)
	}
	cur.found, cur.next = cur.found[:0], 0
	for seen := 0; len(cur.found) == 0 && !cur.ended && seen < scanBudget; seen += lookahead {
		cur.collect(r)
		cur.keepMatches(now)
	}
}

// collect takes the next messages from the tree, whether they match or not.
func (cur *retainedCursor) collect(r *retained) {
	from, after := cur.last, cur.begun
	if !after {
		from = cur.parent
	}
	r.mu.RLock()
	cur.replaced.pass(cur.last)
	cur.found = r.tree.collect(from, after, cur.found)
	r.mu.RUnlock()
	cur.begun, cur.ended = true, len(cur.found) < lookahead
}

// keepMatches filters found down to the messages that match and have not expired. It makes three passes
// because neighbors in the tree are scattered in memory: the CPU overlaps the cache misses of one pass, and
// stalls once instead of 64 times.
func (cur *retainedCursor) keepMatches(now instant) {
	var messages [lookahead]*Message
	var names [lookahead]string
	var expired [lookahead]bool
	for i, e := range cur.found {
		messages[i] = e.message
	}
	n := len(cur.found)
	for i, m := range messages[:n] {
		names[i], expired[i] = m.Topic, m.expired(now)
	}
	kept := cur.found[:0]
	for i, topic := range names[:n] {
		if !cur.inRange(topic) {
			cur.ended = true
			break
		}
		cur.last = topic
		if !expired[i] && (cur.everything || topics.Match(cur.filter, topic)) {
			kept = append(kept, cur.found[i])
		}
	}
	cur.found = kept
}

// A durable session stores its cursors, so that pending retained messages survive a restart. As elsewhere,
// QoS 0 is not stored.

// isStored reports whether the cursor is stored with its subscription; cur may be nil.
func (cur *retainedCursor) isStored() bool {
	return cur != nil && cur.newest > 0 && cur.sub.qos > 0 && !cur.refresh
}

// stored returns the stored form of the subscription, including the cursor's position.
func (cur *retainedCursor) stored() *StoredSubscription {
	r := cur.sub.stored()
	r.RetainedUntil, r.RetainedAfter = cur.newest, cur.queued
	if len(cur.unstored) > 0 {
		r.RetainedAfter = cur.unstored[0].after
	}
	return r
}

// resume recreates a subscription's cursor after a restart. It continues after the given topic, or from the
// start if that is "". sub.newest must already be restored.
func (r *retained) resume(sub *subscription, after string) *retainedCursor {
	r.mu.Lock()
	r.seq = max(r.seq, sub.newest)
	r.mu.Unlock()
	cur := newCursor(sub, sub.plain())
	cur.newest, cur.missedAfter = sub.newest, sub.newest
	cur.seek(after)
	return &cur
}

// seek makes the cursor continue after a topic, or from the start if that is "".
func (cur *retainedCursor) seek(after string) {
	cur.last, cur.queued, cur.begun = after, after, after != ""
	cur.found, cur.next, cur.ended = nil, 0, false
}

// cursorQueue holds a session's retained cursors, which are served in order. session.mu guards it.
type cursorQueue []*retainedCursor

// add queues a cursor. Those of subscriptions that are no longer in subs are removed once they outnumber the others.
func (q *cursorQueue) add(cur *retainedCursor, subs *subscriptionSet) {
	if len(*q) >= 2*subs.len()+8 {
		*q = slices.DeleteFunc(*q, func(old *retainedCursor) bool {
			isObsolete := !subs.has(old.sub)
			if isObsolete {
				old.releaseReplaced()
			}
			return isObsolete
		})
	}
	*q = append(*q, cur)
}

// transfer gives the retained messages that old has not been sent yet to the subscription that replaces it, which is not in
// the index yet. It returns their cursor, or nil.
func (q *cursorQueue) transfer(old, sub *subscription) *retainedCursor {
	for _, cur := range *q {
		if cur.sub == old && !cur.refresh {
			cur.sub, cur.requester = sub, cmp.Or(cur.requester, old)
			sub.newest = old.newest
			return cur
		}
	}
	return nil
}

// pop removes the first cursor.
func (q *cursorQueue) pop() {
	if len(*q) > 1 {
		(*q)[1].pace = (*q)[0].pace
	}
	(*q)[0].releaseReplaced()
	(*q)[0] = nil
	*q = (*q)[1:]
	if len(*q) == 0 {
		*q = nil // an empty slice would keep the array reachable
	}
}

// store adds the positions of the cursors whose subscriptions are in subs to a transaction.
func (q *cursorQueue) store(tx StoreTx, sessionID uint64, subs *subscriptionSet) {
	for _, cur := range *q {
		if cur.isStored() && subs.has(cur.sub) {
			tx.PutSubscription(sessionID, cur.stored())
		}
	}
}

// storedWith returns the stored form of a subscription, including its cursor if it has one.
func (q *cursorQueue) storedWith(sub *subscription) *StoredSubscription {
	for _, cur := range *q {
		if cur.sub == sub && cur.isStored() {
			return cur.stored()
		}
	}
	return sub.stored()
}
