package migration

import (
	"math"
	"slices"
	"time"

	"github.com/linnetmq/linnet/topics"
)

const (
	// pollInterval is how often a merge checks the condition that it is waiting for.
	pollInterval = 20 * time.Millisecond
	// mergeRetryInterval is how often unfinished merges are retried.
	mergeRetryInterval = time.Second
	// mergeTimeout is how long after a link comes up its merges wait for an unreachable third member, before
	// they start draining.
	mergeTimeout = 10 * time.Second
)

// merge is the state of one attempt to merge a session into its target.
type merge struct {
	*conflict
	session Session  // nil if it has ended
	lacking []string // its QueueingFilters that are not among the target's
	awaits  []string // a copy of Awaits
}

// mergeSessions merges local sessions into the peer's until the link ends. The next link continues with the rest.
func (l *Link) mergeSessions() {
	for {
		var again <-chan time.Time
		if fresh, draining := l.readyMerges(); !l.runMerges(fresh) || !l.drain(draining) || l.hasMerges() {
			again = time.After(mergeRetryInterval)
		}
		select {
		case <-l.conn.Done():
			return
		case <-l.wakeMerges:
		case <-again:
		}
	}
}

// readyMerges returns the merges that can proceed. It leaves out a session whose in-flight state has not been
// sent, and one that is itself the target of an unfinished merge, whose remainder would be lost.
func (l *Link) readyMerges() (fresh, draining []*merge) {
	c := l.c
	c.mu.Lock()
	for _, d := range c.merging {
		switch {
		case d.stateSentOn != l || c.isTargetLocked(d.ClientID):
		case len(d.Awaits) > 0:
			draining = append(draining, &merge{conflict: d, awaits: d.Awaits})
		default:
			fresh = append(fresh, &merge{conflict: d})
		}
	}
	c.mu.Unlock()
	for _, m := range slices.Concat(fresh, draining) {
		m.session = c.host.Session(m.ClientID)
		if m.session != nil {
			m.lacking = slices.DeleteFunc(m.session.QueueingFilters(), m.Target.hasFilter)
		}
	}
	return fresh, draining
}

func (l *Link) hasMerges() bool {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	for _, d := range l.c.merging {
		if d.Member == l.peer.name {
			return true
		}
	}
	return false
}

// runMerges moves the queues and subscriptions of sessions, and reports whether it finished. Messages that
// were already on their way to the sessions are moved before the subscriptions, so that newer messages do not
// overtake them.
func (l *Link) runMerges(all []*merge) bool {
	barrier := func(peers ...*Peer) bool {
		_, ok := l.barrier(peers)
		return ok
	}
	if len(all) > 0 && !barrier(l.peer) { // proves that the peer has stored the in-flight states
		return false
	}
	var subscribing []*merge
	var subscriptions []*TransferRecord
	for _, m := range all {
		if added := m.addedSubscriptions(); len(added) > 0 {
			subscribing = append(subscribing, m)
			subscriptions = append(subscriptions, &TransferRecord{Address: m.address(), Subscriptions: added})
		} else if !l.finish(m, nil) {
			return false
		}
	}
	if len(subscribing) == 0 {
		return true
	}
	return barrier(l.c.listPeers()...) && every(subscribing, l.moveQueue) &&
		l.peer.queue.Enqueue(subscriptions...) == nil && barrier(l.peer) && l.finishAfterBarrier(subscribing)
}

// drain finishes the merges whose third members are back or removed, and moves what the other sessions have
// queued.
func (l *Link) drain(all []*merge) bool {
	isUnreachable := func(name string) bool {
		l.c.mu.Lock()
		defer l.c.mu.Unlock()
		p := l.c.peerLocked(name)
		return p != nil && p.isUnreachableLocked()
	}
	var due []*merge
	for _, m := range all {
		if m.session == nil || !slices.ContainsFunc(m.awaits, isUnreachable) {
			due = append(due, m)
		} else if !l.moveQueue(m) {
			return false
		}
	}
	return len(due) == 0 || l.finishAfterBarrier(due)
}

// finishAfterBarrier finishes merges once everything that peers routed by the old filters has arrived.
func (l *Link) finishAfterBarrier(all []*merge) bool {
	missing, ok := l.barrier(l.c.listPeers())
	return ok && every(all, func(m *merge) bool {
		return l.finish(m, slices.DeleteFunc(slices.Clone(missing), func(name string) bool { return !m.takesFrom(name) }))
	})
}

// finish moves the rest of a session's queue. It then ends the session, or lets it drain if awaits lists any
// members.
func (l *Link) finish(m *merge, awaits []string) bool {
	c := l.c
	if !l.moveQueue(m) {
		return false
	}
	if m.session != nil && c.isActive(m) && !m.session.State().Over {
		if len(awaits) > 0 {
			l.startDraining(m, awaits)
			return true
		}
		c.logSession("session merged into another member's session", "client_id", m.ClientID, "member", l.peer.name)
		m.session.Delete()
	}
	c.removeMerge(m.conflict)
	return true
}

func (l *Link) startDraining(m *merge, awaits []string) {
	c := l.c
	c.logSession("session merged into another member's session, except for messages queued on unreachable members",
		"client_id", m.ClientID, "member", l.peer.name, "away", awaits)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.merging[m.ClientID] == m.conflict {
		m.Awaits = awaits
		c.storeLocked(m.conflict, nil)
	}
}

// EndDraining ends a draining session if the target's member has answered a claim by saying that it has no
// session. The target has ended, so no client may resume what is left of it here.
func (c *Coordinator) EndDraining(cl *Claim) {
	sess := c.host.Session(cl.clientID)
	if sess == nil {
		return
	}
	c.mu.Lock()
	d, ended := c.merging[cl.clientID], false
	if d != nil && len(d.Awaits) > 0 {
		p := c.peerLocked(d.Member)
		ended = p != nil && cl.answers.unanswered&p.bit == 0
	}
	c.mu.Unlock()
	if ended {
		sess.Delete()
		c.removeMerge(d)
	}
}

// isActive reports whether a merge is still wanted. It is canceled if the peer becomes unreachable again and
// the client resumes the provisional session.
func (c *Coordinator) isActive(m *merge) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.merging[m.ClientID] == m.conflict
}

func (c *Coordinator) removeMerge(d *conflict) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.merging[d.ClientID] == d {
		delete(c.merging, d.ClientID)
		c.unstoreLocked(d)
	}
}

// moveQueue moves the messages that the session holds now. A message is removed only after the peer's queue
// has stored it.
func (l *Link) moveQueue(m *merge) bool {
	until := uint64(math.MaxUint64)
	for m.session != nil && l.c.isActive(m) {
		records, remove, more := m.session.Oldest(&until)
		found, address := len(records), m.address()
		records = slices.DeleteFunc(records, func(r *TransferRecord) bool { return !m.moves(r) })
		for _, r := range records {
			r.Address = address
		}
		if !l.enqueueWithRoom(records) {
			return false
		}
		remove()
		if !more {
			break
		}
		if found == 0 && !l.conn.Pause(pollInterval) {
			return false
		}
	}
	return true
}

// enqueueWithRoom enqueues transfer records as the peer's queue has room for them, and reports whether all
// were stored.
func (l *Link) enqueueWithRoom(records []*TransferRecord) bool {
	for len(records) > 0 {
		messages, bytes, hasRoom := l.peer.queue.Share()
		if !hasRoom {
			if !l.conn.Pause(pollInterval) {
				return false
			}
			continue
		}
		n := 1
		for bytes -= records[0].Size; n < min(len(records), messages) && records[n].Size <= bytes; n++ {
			bytes -= records[n].Size
		}
		if l.peer.queue.Enqueue(records[:n]...) != nil {
			return false
		}
		records = records[n:]
	}
	return true
}

func (m *merge) address() Address { return m.Target.addressFor(m.session.State().Owner) }

// addedSubscriptions returns the session's subscriptions that the target may lack.
func (m *merge) addedSubscriptions() []Subscription {
	if m.session == nil {
		return nil
	}
	return slices.DeleteFunc(m.session.Subscriptions(), func(sub Subscription) bool { return m.Target.hasFilter(sub.Filter) })
}

// takesFrom reports whether a member may have messages for the session that the target does not receive
// directly. "" is this member.
func (m *merge) takesFrom(member string) bool {
	return len(m.awaits) == 0 || slices.Contains(m.awaits, member)
}

// moves reports whether a message must be moved because the target may not receive it directly. That includes
// a message that matches filters of both sessions, because the client may end the target's subscription before
// the message arrives.
func (m *merge) moves(r *TransferRecord) bool {
	matches := func(filter string) bool { return topics.Match(filter, r.Topic) }
	return r.Shared || m.takesFrom(r.Via) && (slices.ContainsFunc(m.lacking, matches) || !slices.ContainsFunc(m.Target.Filters, matches))
}

func every(all []*merge, step func(*merge) bool) bool {
	return !slices.ContainsFunc(all, func(m *merge) bool { return !step(m) })
}
