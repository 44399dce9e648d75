package mqtt

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/topics"
)

// Session merge. If a client connects while the member that has its session is unreachable, it gets a new,
// provisional session. When the two members are linked again, the two sessions become one:
//
//   1. The provisional session's member sends a conflict record, and the peer answers with a resolution that
//      says which session survives (member_conflict.go). The survivor is the target. If both are durable, the
//      other is merged into it; otherwise the other simply ends.
//   2. The client is disconnected, and its in-flight state is sent to the target (member_inflight_state.go,
//      member_flows.go, member_will.go). The client can now resume the target session.
//   3. The queued messages and then the subscriptions follow as transfer records, through the peer's queue
//      (member_transfer.go). Messages that the target's older filters match are left out, because it has
//      received those itself.
//   4. The provisional session keeps receiving until a barrier has passed through the queues of all peers,
//      behind everything that they routed by the old filters. Then the rest of its queue is moved and it
//      ends. If a third member is unreachable, the session keeps draining: it passes on that member's
//      messages when they arrive.
//   5. Both sessions keep a dedup set, so that the client receives no acknowledged message twice
//      (member_dedup.go). The target drops its set after a quiescence check (member_quiescence.go).
//
// Every step can be repeated. The conflict record is stored, so a merge continues after a restart or on the
// next link.

const (
	// mergePollInterval is how often a merge checks the condition that it is waiting for.
	mergePollInterval = 20 * time.Millisecond
	// mergeRetryInterval is how often unfinished merges are retried.
	mergeRetryInterval = time.Second
	// mergeTimeout is how long after a link comes up its merges wait for an unreachable third member, before
	// they start draining.
	mergeTimeout = 10 * time.Second
	// barrierRetryInterval is the time after which an unanswered barrier is sent again.
	barrierRetryInterval = 5 * time.Second
)

// merge is the state of one attempt to merge a session into its target.
type merger struct {
	*conflict
	session *session
	added   []addedSubscription // the subscriptions that the target may lack
	lacking []string            // the queueingFilters that are not among the target's
	awaits  []string            // a copy of Awaits
}

// mergeSessions merges local sessions into the peer's until the link ends. The next link continues with the
// rest.
func (l *link) mergeSessions() {
	for {
		var again <-chan time.Time
		if fresh, draining := l.readyMerges(); !l.runMerges(fresh) || !l.drain(draining) || l.hasMerges() {
			again = time.After(mergeRetryInterval)
		}
		select {
		case <-l.done:
			return
		case <-l.merges:
		case <-again:
		}
	}
}

// readyMerges returns the merges that can proceed. It leaves out a session whose in-flight state has not been
// sent, and one that is itself the target of an unfinished merge, whose remainder would be lost.
func (l *link) readyMerges() (fresh, draining []*merger) {
	m := l.members
	m.mu.Lock()
	for _, d := range m.merging {
		switch {
		case d.stateSentOn != l || m.isMergeTarget(d.ClientID):
		case len(d.Awaits) > 0:
			draining = append(draining, &merger{conflict: d, awaits: d.Awaits})
		default:
			fresh = append(fresh, &merger{conflict: d})
		}
	}
	m.mu.Unlock()
	for _, x := range slices.Concat(fresh, draining) {
		if x.session = m.server.registry.find(x.ClientID); x.session != nil {
			x.lacking = slices.DeleteFunc(x.session.queueingFilters(), x.Target.has)
		}
	}
	return fresh, draining
}

func (l *link) hasMerges() bool {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	for _, d := range l.members.merging {
		if d.Member == l.name {
			return true
		}
	}
	return false
}

// runMerges performs steps 3 and 4, and reports whether it finished. Messages that were already on their way
// to the sessions are moved before the subscriptions, so that newer messages do not overtake them.
func (l *link) runMerges(all []*merger) bool {
	echoed := func(peers ...*peer) bool {
		_, ok := l.barrier(peers)
		return ok
	}
	if len(all) > 0 && !echoed(l.peer) { // proves that the peer has stored the in-flight states
		return false
	}
	var waiting []*merger
	var subscriptions []*transferRecord
	for _, x := range all {
		if x.findAdded(); len(x.added) > 0 {
			waiting = append(waiting, x)
			subscriptions = append(subscriptions, &transferRecord{targetAddress: x.Target.addressFor(x.session.owner()), Subscriptions: x.added})
		} else if !l.finish(x, nil) {
			return false
		}
	}
	if len(waiting) == 0 {
		return true
	}
	return echoed(*l.members.peers.Load()...) && every(waiting, l.moveQueue) &&
		l.enqueue(subscriptions...) == nil && echoed(l.peer) && l.finishAfterBarrier(waiting)
}

// drain finishes the merges whose third members are back or removed, and moves what the other sessions have
// queued.
func (l *link) drain(all []*merger) bool {
	isAway := func(name string) bool {
		p := l.members.configuredPeer(name)
		return p != nil && p.isUnreachable()
	}
	var due []*merger
	for _, x := range all {
		if x.session == nil || !slices.ContainsFunc(x.awaits, isAway) {
			due = append(due, x)
		} else if !l.moveQueue(x) {
			return false
		}
	}
	return len(due) == 0 || l.finishAfterBarrier(due)
}

// finishAfterBarrier finishes merges once everything that peers routed by the old filters has arrived.
func (l *link) finishAfterBarrier(all []*merger) bool {
	away, ok := l.barrier(*l.members.peers.Load())
	return ok && every(all, func(x *merger) bool {
		return l.finish(x, slices.DeleteFunc(slices.Clone(away), func(name string) bool { return !x.takesFrom(name) }))
	})
}

// takesFrom reports whether a member may have messages for the session that the target does not receive
// directly.
func (x *merger) takesFrom(member string) bool {
	return len(x.awaits) == 0 || slices.Contains(x.awaits, member)
}

// moves reports whether a delivery must be moved because the target may not receive it directly. That
// includes a message that matches filters of both sessions, because the client may end the target's
// subscription before the message arrives.
func (x *merger) moves(d *delivery) bool {
	matches := func(filter string) bool { return topics.Match(filter, d.msg.Topic) }
	member, crossed := strings.CutPrefix(d.msg.Origin, MemberPrefix)
	due := len(x.awaits) == 0 || crossed && x.takesFrom(member)
	return d.group != nil || due && (slices.ContainsFunc(x.lacking, matches) || !slices.ContainsFunc(x.Target.Filters, matches))
}

func every(all []*merger, step func(*merger) bool) bool {
	return !slices.ContainsFunc(all, func(x *merger) bool { return !step(x) })
}

// await polls until done returns true, and reports whether the link is still up.
func (l *link) await(done func() bool) bool {
	for !done() {
		if !l.pause(mergePollInterval) {
			return false
		}
	}
	return true
}

// isActive reports whether a merge is still wanted. It is canceled if the peer becomes unreachable again and
// the client resumes the provisional session.
func (l *link) isActive(x *merger) bool {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	return l.members.merging[x.ClientID] == x.conflict
}

func (x *merger) findAdded() {
	if x.session == nil {
		return
	}
	x.session.mu.Lock()
	defer x.session.mu.Unlock()
	x.session.subscriptions.all(func(sub *subscription) {
		if !x.Target.has(sub.filter) {
			x.added = append(x.added, addedSubscription{sub.filter, sub.qos, sub.noLocal, sub.retainAsPublished, sub.id})
		}
	})
}

// finish moves the rest of a session's queue. It then ends the session, or lets it drain if awaits lists any
// members.
func (l *link) finish(x *merger, awaits []string) bool {
	m, s := l.members, l.members.server
	if !l.moveQueue(x) {
		return false
	}
	if x.session != nil && l.isActive(x) && !x.session.isEnding() {
		if len(awaits) > 0 {
			l.startDraining(x, awaits)
			return true
		}
		if s.limitedInfo.allows() {
			s.log.Info("session merged into that of another member", "client_id", x.ClientID, "member", l.name)
		}
		s.deleteSession(x.session, errSessionElsewhere)
	}
	m.removeMerge(x.conflict)
	return true
}

func (m *Members) removeMerge(d *conflict) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.merging[d.ClientID] == d {
		delete(m.merging, d.ClientID)
		m.unstoreConflict(d)
	}
}

// endDraining ends a draining session if the target's member has answered a claim by saying that it has no
// session. The target has ended, so no client may resume what is left of it here.
func (m *Members) endDraining(x *claim) {
	sess := m.server.registry.find(x.clientID)
	if sess == nil {
		return
	}
	m.mu.Lock()
	d := m.merging[x.clientID]
	draining := d != nil && len(d.Awaits) > 0
	m.mu.Unlock()
	if !draining {
		return
	}
	if p := m.configuredPeer(d.Member); p != nil && x.unanswered&p.bit == 0 {
		m.server.deleteSession(sess, errSessionElsewhere)
		m.removeMerge(d)
	}
}

func (l *link) startDraining(x *merger, awaits []string) {
	m := l.members
	if m.server.limitedInfo.allows() {
		m.server.log.Info("session merged into that of another member, but for messages that wait at members which are away",
			"client_id", x.ClientID, "member", l.name, "away", awaits)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.merging[x.ClientID] == x.conflict {
		x.Awaits = awaits
		m.storeConflict(x.conflict, nil)
	}
}

// moveQueue moves the messages that the session holds now. A message is removed only after the peer's queue
// has stored it.
func (l *link) moveQueue(x *merger) bool {
	until := uint64(math.MaxUint64)
	for x.session != nil && l.isActive(x) {
		list, more := x.session.oldestBefore(&until)
		owner := x.session.owner()
		var records []*transferRecord
		for _, d := range list {
			if x.moves(&d) {
				records = append(records, transferRecordOf(x.Target, owner, &d))
			}
		}
		if !l.enqueueWithRoom(records) {
			return false
		}
		if x.session.removeMoved(list); !more {
			break
		}
		if len(list) == 0 && !l.pause(mergePollInterval) {
			return false
		}
	}
	return true
}

// enqueueWithRoom enqueues transfer records as the peer's queue has room for them, staying well below the
// level at which it sheds or drops. It reports whether all were stored.
func (l *link) enqueueWithRoom(records []*transferRecord) bool {
	hasRoom := func() bool {
		l.session.mu.Lock()
		defer l.session.mu.Unlock()
		return l.belowFraction(4)
	}
	for len(records) > 0 {
		limits, n := l.members.limits.Load(), 1
		for bytes := records[0].size(); n < min(len(records), limits.messages/4); n++ {
			if bytes += records[n].size(); bytes > limits.bytes/4 {
				break
			}
		}
		if !l.await(hasRoom) || l.enqueue(records[:n]...) != nil {
			return false
		}
		records = records[n:]
	}
	return true
}

// oldestBefore returns the oldest QoS 1 and 2 deliveries that the client may not have, and whether there may
// be more before the sequence number until. It lowers until to the end of the backlog.
func (s *session) oldestBefore(until *uint64) (list []delivery, more bool) {
	s.mu.Lock()
	defer s.unlock()
	if s.ended || s.client != nil || s.openQueueLocked() != nil {
		return nil, !s.ended
	}
	q := &s.queue
	if b := s.backlog; b != nil {
		*until = min(*until, b.next)
		s.loadOldest()
		q, more = &b.loaded, b.spilled > 0 && b.from < *until
	}
	for _, d := range s.window.ordered() {
		if d.state == awaitAck || d.state == unsent {
			list = append(list, *d)
		}
	}
	for p := q.first; p < q.next && q.len > 0; p++ {
		if d := q.at(p); d.msg != nil && d.qos > 0 {
			list = append(list, *d)
		}
	}
	return list, more
}

// removeMoved removes deliveries that oldestBefore returned.
func (s *session) removeMoved(list []delivery) {
	gone := make(map[*Message]struct{}, len(list))
	for _, d := range list {
		gone[d.msg] = struct{}{}
	}
	isGone := func(d *delivery) bool {
		_, is := gone[d.msg]
		return is
	}
	s.mu.Lock()
	defer s.unlock()
	if s.client != nil || s.ended {
		return
	}
	left := func(d delivery) {
		s.deleteStored(&d)
		s.tally.completed++
	}
	for _, d := range s.window.ordered() {
		if isGone(d) {
			s.countInflight(-1, *d)
			left(*d)
			s.window.remove(d)
		}
	}
	q := &s.queue
	if s.backlog != nil {
		q = &s.backlog.loaded
	}
	q.dropWhere(isGone, func(d delivery) {
		s.countQueued(-1, d)
		left(d)
	})
}

// barrier waits until the peers have processed everything that was enqueued for them, and everything that
// they had queued for this member by then has arrived. It returns the unreachable third members that it
// stopped waiting for, and whether the link is still up.
func (l *link) barrier(peers []*peer) (missing []string, ok bool) {
	number, clk := l.members.nextBarrier(), l.members.server.clock
	var again [MaximumMembers]instant
	ok = l.await(func() bool {
		done, now := true, clk.Now()
		missing = missing[:0]
		for i, p := range peers {
			switch away := p.isUnreachable(); {
			case p.hasAckedBarrier(number):
			case away && p != l.peer && now-l.startedAt >= instant(mergeTimeout):
				missing = append(missing, p.name)
			case away || now < again[i]:
				done = false
			default:
				done, again[i] = false, now+instant(barrierRetryInterval)
				_ = p.enqueue(&transferRecord{Barrier: number}) // retried after barrierRetryInterval
			}
		}
		return done
	})
	return missing, ok
}

// nextBarrier returns a number higher than all previous ones, including those of earlier runs.
func (m *Members) nextBarrier() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lastBarrier = max(m.lastBarrier+1, uint64(m.versionNow()))
	return m.lastBarrier
}

func (p *peer) hasAckedBarrier(number uint64) bool {
	p.members.mu.Lock()
	defer p.members.mu.Unlock()
	return p.ackedBarrier >= number
}

// isUnreachable reports whether the peer cannot answer a barrier, because its link is down or stalled.
func (p *peer) isUnreachable() bool {
	p.members.mu.Lock()
	defer p.members.mu.Unlock()
	return p.link == nil || p.link.stalled.Load()
}
