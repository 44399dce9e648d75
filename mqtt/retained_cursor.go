package mqtt

import (
	"strings"

	"github.com/linnetmq/linnet/topics"
)

// retainedCursor walks the retained messages that match a new subscription as
// fast as its session can take them: a million of them cost the memory of a few.
type retainedCursor struct {
	sub        *subscription
	filter     string
	prefix     string // what every match begins with
	parent     string // the one topic without that prefix which may match
	exact      bool   // only parent matches
	last       string // the last topic examined
	everything bool   // everything below the prefix matches
	begun      bool
	ended      bool               // nothing follows last
	newest     uint64             // messages stored later were delivered as they came
	found      []*retainedMessage // matches before last, of which
	next       int                // those from next on were not taken yet
	queued     string             // the topic of the last one that went to the store
}

// cursor starts a walk for a subscription that put makes known to publishers,
// atomically: the cursor delivers what was stored before, and what is stored
// later is routed to the subscription.
func (r *retained) cursor(sub *subscription, filter string, put func()) *retainedCursor {
	cur := newCursor(sub, filter)
	r.mu.RLock()
	cur.newest, sub.newest = r.seq, r.seq
	put()
	r.mu.RUnlock()
	return cur
}

func newCursor(sub *subscription, filter string) *retainedCursor {
	cur := &retainedCursor{sub: sub, filter: filter, prefix: filter}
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

// take returns the next match; nil if it must be called again to look further,
// or, with done, if there is none.
func (cur *retainedCursor) take(r *retained, now instant) (m *Message, done bool) {
	if cur.next == len(cur.found) && !cur.ended {
		cur.advance(r, now)
	}
	for cur.next < len(cur.found) {
		e := cur.found[cur.next]
		cur.next++
		if e.seq.Load() <= cur.newest && !e.message.expired(now) && (cur.sub == nil || cur.sub.delivers(e.message.Topic)) {
			return e.message, false
		}
	}
	return nil, cur.ended
}

// advance finds the next matches.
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
	cur.found = r.tree.collect(from, after, cur.found)
	r.mu.RUnlock()
	cur.begun, cur.ended = true, len(cur.found) < lookahead
}

// keepMatches keeps the collected messages that match and have not expired. It reads the messages
// in three passes, since neighbors in the tree are scattered in memory: the processor fetches those
// of one pass together, and stalls once, not 64 times.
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
		if topic != cur.parent && (cur.exact || !strings.HasPrefix(topic, cur.prefix)) {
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

// What the store keeps of a cursor: a subscription's pending retained messages
// survive a restart. QoS 0 is not stored, as elsewhere.

// isStored reports whether the record of the cursor's subscription has it; cur may be nil.
func (cur *retainedCursor) isStored() bool {
	return cur != nil && cur.newest > 0 && cur.sub.qos > 0
}

// stored is what the store keeps of the subscription while the cursor walks.
func (cur *retainedCursor) stored() *StoredSubscription {
	r := cur.sub.stored()
	r.RetainedUntil, r.RetainedAfter = cur.newest, cur.queued
	return r
}

// resume continues a subscription's cursor from an earlier run: after a topic, ""
// if it had not begun. sub.newest is as it was.
func (r *retained) resume(sub *subscription, after string) *retainedCursor {
	r.mu.Lock()
	r.seq = max(r.seq, sub.newest)
	r.mu.Unlock()
	cur := newCursor(sub, sub.plain())
	cur.newest, cur.last, cur.queued, cur.begun = sub.newest, after, after, after != ""
	return cur
}
