package mqtt

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/topics"
)

// A durable session that loses against another member's is merged into that, its heir. It has no client
// meanwhile, and goes on getting messages until all that were published before the heir had its
// subscriptions have come. The heir has got by itself what its older filters match. If a third member is away,
// the session lingers: the heir has all the rest, and gets what that member brings when it is back.

const (
	// mergePause is how often a merge looks at what it waits for.
	mergePause = 20 * time.Millisecond
	// mergeRound is how often merges are taken up again that could not be finished.
	mergeRound = time.Second
	// mergePatience is how long after a link began its merges wait for a third member that is away, before they linger.
	mergePatience = 10 * time.Second
	// echoInterval is the time after which an echo is asked for again.
	echoInterval = 5 * time.Second
)

// merger is one session on its way into its heir.
type merger struct {
	*doubt
	session *session
	added   []addedSubscription // those that the heir may lack
	lacking []string            // the queueingFilters that are not among the heir's
	awaits  []string            // a copy of Awaits
}

// mergeSessions merges sessions into the member's until the link is over. The next link goes on with the rest.
func (l *link) mergeSessions() {
	for {
		var again <-chan time.Time
		if fresh, lingering := l.mergers(); !l.merge(fresh) || !l.linger(lingering) || l.hasMergers() {
			again = time.After(mergeRound)
		}
		select {
		case <-l.over:
			return
		case <-l.merges:
		case <-again:
		}
	}
}

// mergers leaves out a session whose bequest is owed, and one into which another is still being merged: the rest
// of that would be lost.
func (l *link) mergers() (fresh, lingering []*merger) {
	m := l.members
	m.mu.Lock()
	for _, d := range m.merging {
		switch {
		case d.bequeathedOn != l || m.isHeir(d.ClientID):
		case len(d.Awaits) > 0:
			lingering = append(lingering, &merger{doubt: d, awaits: d.Awaits})
		default:
			fresh = append(fresh, &merger{doubt: d})
		}
	}
	m.mu.Unlock()
	for _, x := range slices.Concat(fresh, lingering) {
		if x.session = m.server.registry.find(x.ClientID); x.session != nil {
			x.lacking = slices.DeleteFunc(x.session.queueingFilters(), x.Heir.has)
		}
	}
	return fresh, lingering
}

func (l *link) hasMergers() bool {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	for _, d := range l.members.merging {
		if d.Member == l.name {
			return true
		}
	}
	return false
}

// merge reports whether it is done. What was on its way to the sessions goes before their subscriptions, so
// that newer messages do not overtake it.
func (l *link) merge(all []*merger) bool {
	echoed := func(peers ...*peer) bool {
		_, ok := l.echo(peers)
		return ok
	}
	if len(all) > 0 && !echoed(l.peer) { // then the member has stored the bequests
		return false
	}
	var waiting []*merger
	var subscriptions []*parcel
	for _, x := range all {
		if x.findAdded(); len(x.added) > 0 {
			waiting = append(waiting, x)
			subscriptions = append(subscriptions, &parcel{address: x.Heir.addressFor(x.session.owner()), Subscriptions: x.added})
		} else if !l.finish(x, nil) {
			return false
		}
	}
	if len(waiting) == 0 {
		return true
	}
	return echoed(*l.members.peers.Load()...) && every(waiting, l.moveQueue) &&
		l.post(subscriptions...) == nil && echoed(l.peer) && l.finishAfterEcho(waiting)
}

// linger finishes the merges whose third members are back or removed, and empties the queues of the others.
func (l *link) linger(all []*merger) bool {
	isAway := func(name string) bool {
		p := l.members.wantedPeer(name)
		return p != nil && p.isAway()
	}
	var due []*merger
	for _, x := range all {
		if x.session == nil || !slices.ContainsFunc(x.awaits, isAway) {
			due = append(due, x)
		} else if !l.moveQueue(x) {
			return false
		}
	}
	return len(due) == 0 || l.finishAfterEcho(due)
}

// finishAfterEcho finishes merges when all has come that members have routed by the old filters.
func (l *link) finishAfterEcho(all []*merger) bool {
	away, ok := l.echo(*l.members.peers.Load())
	return ok && every(all, func(x *merger) bool {
		return l.finish(x, slices.DeleteFunc(slices.Clone(away), func(name string) bool { return !x.takesFrom(name) }))
	})
}

// takesFrom reports whether a member may have messages for the session that the heir does not get by itself.
func (x *merger) takesFrom(member string) bool {
	return len(x.awaits) == 0 || slices.Contains(x.awaits, member)
}

// moves reports whether a delivery is one that the heir may not get by itself. One that filters of both kinds
// match is: the client may end the heir's subscription before the message is there.
func (x *merger) moves(d *delivery) bool {
	matches := func(filter string) bool { return topics.Match(filter, d.msg.Topic) }
	member, crossed := strings.CutPrefix(d.msg.Origin, MemberPrefix)
	due := len(x.awaits) == 0 || crossed && x.takesFrom(member)
	return d.group != nil || due && (slices.ContainsFunc(x.lacking, matches) || !slices.ContainsFunc(x.Heir.Filters, matches))
}

func every(all []*merger, step func(*merger) bool) bool {
	return !slices.ContainsFunc(all, func(x *merger) bool { return !step(x) })
}

// await waits until done says so, and reports whether the link has lasted.
func (l *link) await(done func() bool) bool {
	for !done() {
		if !l.pause(mergePause) {
			return false
		}
	}
	return true
}

// goesOn reports whether a session is still to be merged: its client comes back to it if the member is
// away again.
func (l *link) goesOn(x *merger) bool {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	return l.members.merging[x.ClientID] == x.doubt
}

func (x *merger) findAdded() {
	if x.session == nil {
		return
	}
	x.session.mu.Lock()
	defer x.session.mu.Unlock()
	x.session.subscriptions.all(func(sub *subscription) {
		if !x.Heir.has(sub.filter) {
			x.added = append(x.added, addedSubscription{sub.filter, sub.qos, sub.noLocal, sub.retainAsPublished, sub.id})
		}
	})
}

// finish moves the rest of a session's queue, and ends it unless it awaits members.
func (l *link) finish(x *merger, awaits []string) bool {
	m, s := l.members, l.members.server
	if !l.moveQueue(x) {
		return false
	}
	if x.session != nil && l.goesOn(x) && !x.session.isOver() {
		if len(awaits) > 0 {
			l.beginLingering(x, awaits)
			return true
		}
		if s.limited.allows() {
			s.log.Info("session merged into that of another member", "client_id", x.ClientID, "member", l.name)
		}
		s.deleteSession(x.session, errSessionElsewhere)
	}
	m.forgetMerge(x.doubt)
	return true
}

func (m *Members) forgetMerge(d *doubt) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.merging[d.ClientID] == d {
		delete(m.merging, d.ClientID)
		m.unstoreDoubt(d)
	}
}

// endLingering ends a lingering session if the heir's member has answered that it has none: the heir has
// ended, and no client may resume what is left of it here.
func (m *Members) endLingering(x *claim) {
	sess := m.server.registry.find(x.clientID)
	if sess == nil {
		return
	}
	m.mu.Lock()
	d := m.merging[x.clientID]
	lingers := d != nil && len(d.Awaits) > 0
	m.mu.Unlock()
	if !lingers {
		return
	}
	if p := m.wantedPeer(d.Member); p != nil && x.unanswered&p.bit == 0 {
		m.server.deleteSession(sess, errSessionElsewhere)
		m.forgetMerge(d)
	}
}

func (l *link) beginLingering(x *merger, awaits []string) {
	m := l.members
	if m.server.limited.allows() {
		m.server.log.Info("session merged into that of another member, but for messages that wait at members which are away",
			"client_id", x.ClientID, "member", l.name, "away", awaits)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.merging[x.ClientID] == x.doubt {
		x.Awaits = awaits
		m.storeDoubt(x.doubt, nil)
	}
}

// moveQueue moves what a session has now. A message leaves it when the member's queue has it.
func (l *link) moveQueue(x *merger) bool {
	until := uint64(math.MaxUint64)
	for x.session != nil && l.goesOn(x) {
		list, more := x.session.oldestBefore(&until)
		owner := x.session.owner()
		var parcels []*parcel
		for _, d := range list {
			if x.moves(&d) {
				parcels = append(parcels, parcelOf(x.Heir, owner, &d))
			}
		}
		if !l.postWithRoom(parcels) {
			return false
		}
		if x.session.moved(list); !more {
			break
		}
		if len(list) == 0 && !l.pause(mergePause) {
			return false
		}
	}
	return true
}

// postWithRoom posts parcels as the member's queue has room, well below where it sheds or drops. It reports whether
// all are stored.
func (l *link) postWithRoom(parcels []*parcel) bool {
	hasRoom := func() bool {
		l.session.mu.Lock()
		defer l.session.mu.Unlock()
		return l.fillsLess(4)
	}
	for len(parcels) > 0 {
		limits, n := l.members.limits.Load(), 1
		for bytes := parcels[0].size(); n < min(len(parcels), limits.messages/4); n++ {
			if bytes += parcels[n].size(); bytes > limits.bytes/4 {
				break
			}
		}
		if !l.await(hasRoom) || l.post(parcels[:n]...) != nil {
			return false
		}
		parcels = parcels[n:]
	}
	return true
}

// oldestBefore returns the oldest deliveries of QoS 1 and 2 that the client may not have, and whether there
// may be more before a place. It lowers that to the end of the backlog.
func (s *session) oldestBefore(until *uint64) (list []delivery, more bool) {
	s.mu.Lock()
	defer s.unlock()
	if s.ended || s.client != nil || s.openQueueLocked() != nil {
		return nil, !s.ended
	}
	q := &s.queue
	if b := s.backlog; b != nil {
		*until = min(*until, b.next)
		s.oldestLoaded()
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

// moved removes deliveries that oldestBefore has returned.
func (s *session) moved(list []delivery) {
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
		s.forget(&d)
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

// echo waits until members have handled what was posted to them, and all that they had queued for this one
// by then has come. It returns the third members that it has given up on, and whether the link has lasted.
func (l *link) echo(peers []*peer) (missing []string, ok bool) {
	number, clock := l.members.nextEcho(), l.members.server.clock
	var again [MaximumMembers]instant
	ok = l.await(func() bool {
		done, now := true, clock.now()
		missing = missing[:0]
		for i, p := range peers {
			switch away := p.isAway(); {
			case p.hasEchoed(number):
			case away && p != l.peer && now-l.began >= instant(mergePatience):
				missing = append(missing, p.name)
			case away || now < again[i]:
				done = false
			default:
				done, again[i] = false, now+instant(echoInterval)
				_ = p.post(&parcel{Echo: number}) // it is asked for again
			}
		}
		return done
	})
	return missing, ok
}

// nextEcho returns a number that is higher than all before, also those of earlier runs.
func (m *Members) nextEcho() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.echoes = max(m.echoes+1, uint64(m.stampNow()))
	return m.echoes
}

func (p *peer) hasEchoed(number uint64) bool {
	p.members.mu.Lock()
	defer p.members.mu.Unlock()
	return p.echoed >= number
}

// isAway reports whether the member cannot answer an echo.
func (p *peer) isAway() bool {
	p.members.mu.Lock()
	defer p.members.mu.Unlock()
	return p.link == nil || p.link.stalled.Load()
}
