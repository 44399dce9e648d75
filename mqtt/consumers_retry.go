package mqtt

import (
	"cmp"
	"slices"
	"time"
)

// While messages fail, each connection of a worker gets, in this order:
//
//  1. One probe, the message that is least likely to fail. Each acknowledgment then widens its window.
//  2. The messages without blame that were queued when it joined. See quickRetryTime.
//  3. The blamed messages, lowest level first, in batches that grow with each success.
//  4. Everything else.
//
// So a retry that takes a worker down delays the other keys only until it is back, and no worker idles. Unlike a bridge,
// a group never probes out of order. A message that nothing else can be compared with stays queued and is retried, until
// another key has a message or an operator calls SkipFailing.

const (
	// windowGrowth is what an acknowledgment adds to a window, which is thus 1, 32 and 1,024 in the first three rounds.
	windowGrowth = 31
	// quickRetryTime is how long step 2 is left out after the first crash, and after a worker has caught up.
	// It takes several rounds, and would otherwise slow down the search more than it helps the other keys.
	quickRetryTime = 10 * time.Second
	// sourceWeight limits how many failures of its topic, and of its publisher, count against a probe.
	sourceWeight = 5
)

// retryState is the dispatcher's part of the order above.
type retryState struct {
	blamedLanes []*lane // those whose first message has a level
	catchUpFrom instant // connections that join from then on take step 2; 0 while nothing is retried
	caughtUp    uint64  // how many messages had been admitted when step 2 last ended
	arrivals    uint64  // how many messages had been queued in all when the last worker joined
	idleFrom    instant // when publishing counts as ended, unless that number changes
	// isolates reports that a failure stops a worker, so that it must not have blamed and other messages together.
	// A worker that leaves a message unacknowledged and continues would only be kept waiting for its timeout.
	isolates bool
}

// workerRetries is a worker's part. The dispatcher owns it.
type workerRetries struct {
	lent        int // its loans
	lentFailing int
	lentBlamed  int
	catchUp     int // how many messages are left in step 2, at most

	cleared     [strikeLevel + 1]int // how many messages of each level it has acknowledged
	batchLimit  int                  // the lowest batchSize of its blamed loans
	draining    bool                 // in this pass, the next blamed message waits for it to finish its loans
	tookOverdue bool                 // see mustTakeOverdue
}

// countLoan counts a loan that begins (1) or ends (-1). The message's level and attempts must not change in between.
func (w *worker) countLoan(m *heldMessage, n int) {
	w.lent += n
	if m.isFailing() {
		w.lentFailing += n
	}
	if m.level == 0 {
		return
	}
	w.lentBlamed += n
	switch {
	case n < 0:
		w.cleared[m.level]++ // or else the connection has ended
	case w.lentBlamed == 1:
		w.batchLimit = w.batchSize(m)
	default:
		w.batchLimit = min(w.batchLimit, w.batchSize(m))
	}
}

// batchSize returns how many blamed messages the worker may have while it has this one.
func (w *worker) batchSize(m *heldMessage) int { return max(batchSizes[m.level], w.cleared[m.level]) }

// isProbing reports whether the worker has yet to show that it can process anything.
func (w *worker) isProbing() bool { return w.acknowledged == 0 && len(w.queue.failing) > 0 }

func (w *worker) hasWindow() bool {
	if w.sub == nil || !w.ready.Load() {
		return false
	}
	return len(w.queue.failing) == 0 || w.lent <= windowGrowth*min(w.acknowledged, maximumLoans)
}

// isAvailable reports whether the worker may have room for a message without blame.
func (w *worker) isAvailable() bool {
	if w.queue.isolates {
		return w.hasWindow() && w.lentBlamed == 0 && !w.draining
	}
	mayIgnoreProbe := w.lent == 1 && w.lentFailing+w.lentBlamed > 0 && w.sub != nil && w.ready.Load()
	return w.hasWindow() || mayIgnoreProbe
}

// mayRetry reports whether the worker may have room for a blamed message.
func (w *worker) mayRetry() bool { return w.hasWindow() && w.catchUp == 0 && !w.draining }

func (w *worker) isAvailableFor(m *heldMessage) bool {
	if m.level > 0 {
		return w.mayRetry()
	}
	return w.isAvailable()
}

// fitsBatch reports whether a blamed message can join the worker's loans.
func (w *worker) fitsBatch(m *heldMessage) bool {
	if w.lentBlamed == 0 {
		return w.lent == 0 || !w.queue.isolates
	}
	return w.lentBlamed < min(w.batchLimit, w.batchSize(m))
}

// planRetries adapts the retries to the way in which a worker has failed.
func (q *groupQueue) planRetries(w *worker, lost []*heldMessage) {
	if !w.timedOut.Load() {
		q.isolates = true
		q.catchUpFrom = cmp.Or(q.catchUpFrom, q.server.clock.After(quickRetryTime))
		return
	}
	hadBlamed := slices.ContainsFunc(lost, func(m *heldMessage) bool { return m.level > 0 })
	hadOthers := slices.ContainsFunc(lost, func(m *heldMessage) bool { return m.level == 0 && m.lane != lost[0].lane })
	q.isolates = hadBlamed && (q.isolates || hadOthers)
	q.catchUpFrom = q.server.clock.Now()
}

// catchUpNext makes the next connection take step 2, as if quickRetryTime had passed.
func (q *groupQueue) catchUpNext() {
	q.catchUpFrom = q.server.clock.Now()
	q.idleFrom = q.catchUpFrom
}

// beginCatchUp is called for a worker that joins. While nothing is published, it leaves half of the backlog for probes.
func (w *worker) beginCatchUp(now instant) {
	q := w.queue
	q.session.mu.Lock()
	unread, held := q.session.queued(), q.held
	q.session.mu.Unlock()
	if arrivals := q.admitted + uint64(unread); arrivals != q.arrivals {
		q.arrivals, q.idleFrom = arrivals, now+instant(quickRetryTime)
	}
	if q.catchUpFrom == 0 || now < q.catchUpFrom {
		return
	}
	w.catchUp = unread + held
	for _, l := range q.blamedLanes {
		w.catchUp -= l.waiting()
	}
	if now >= q.idleFrom {
		w.catchUp /= 2
	}
}

// mustTakeOverdue reports whether the worker must return to step 2 before a retry that is likely to end its connection. The
// last run of that step has left out the messages that were behind a suspect or with a broken worker.
func (w *worker) mustTakeOverdue() bool {
	q := w.queue
	isIdle := q.server.clock.Now() >= q.idleFrom // the backlog is then needed for probes
	if w.tookOverdue || w.lentBlamed > 0 || w.isProbing() || isIdle {
		return false
	}
	return slices.ContainsFunc(q.waitingLanes, func(l *lane) bool { return l.isFree() && l.first.number <= q.caughtUp })
}

// countUnblamed returns how many messages are queued for keys without blame.
func (q *groupQueue) countUnblamed() int {
	q.session.mu.Lock()
	n := q.session.queued()
	q.session.mu.Unlock()
	for _, l := range q.waitingLanes {
		n += l.waiting()
	}
	return n
}

// advanceCatchUp counts messages of step 2.
func (w *worker) advanceCatchUp(n int) {
	if w.catchUp == 0 {
		return
	}
	w.catchUp -= n
	if q := w.queue; w.catchUp == 0 {
		q.catchUpFrom = q.server.clock.After(quickRetryTime)
		q.caughtUp = q.admitted
		q.budget = 0 // the next pass begins with step 3
	}
}

// endPass ends step 2 for a worker that has been sent all that it could get, and still has room.
func (w *worker) endPass() {
	q := w.queue
	w.draining = false
	if w.catchUp > 0 && q.budget > 0 && w.hasWindow() && w.isAvailable() && !q.hasMoreToRead() {
		w.advanceCatchUp(w.catchUp)
	}
}

// separateBlamed moves the blamed lanes from waitingLanes to blamedLanes. Within a level, the sources with the fewest
// failures come first.
func (q *groupQueue) separateBlamed() {
	type turn struct {
		lane     *lane
		failures int
	}
	var turns []turn
	q.waitingLanes = slices.DeleteFunc(q.waitingLanes, func(l *lane) bool {
		q.updateLevel(l.first)
		if l.first.level > 0 {
			topic, publisher := q.sourcesOf(l.first)
			turns = append(turns, turn{l, topic.returned + publisher.failures})
		}
		return l.first.level > 0
	})
	slices.SortFunc(turns, func(a, b turn) int {
		return cmp.Or(cmp.Compare(a.lane.first.level, b.lane.first.level), a.failures-b.failures, compareAge(a.lane, b.lane))
	})
	for _, t := range turns {
		q.blamedLanes = append(q.blamedLanes, t.lane)
	}
	isRetrying := func(w *worker) bool { return w.lentBlamed > 0 }
	if len(turns)+len(q.failing) == 0 && !slices.ContainsFunc(q.workers, isRetrying) {
		q.catchUpFrom = 0
	}
}

// sendProbes gives each worker that needs a probe the best one. All lanes must be in waitingLanes.
func (q *groupQueue) sendProbes(r *router) {
	for _, w := range q.workers {
		if !w.isProbing() || !w.hasWindow() {
			continue
		}
		q.readAheadForProbe()
		if l := q.bestProbe(w); l != nil {
			q.offer(r, l, w)
		}
	}
}

// readAheadForProbe looks for a message that has not failed, from a topic or a publisher that has not either.
func (q *groupQueue) readAheadForProbe() {
	isUntried := func(l *lane) bool {
		if !l.isFree() {
			return false
		}
		topic, publisher := q.sourcesOf(l.first)
		return l.first.failures == nil && min(topic.failures, publisher.failures) == 0
	}
	isComparable := func(l *lane) bool { return l.first != nil && l.first.level < suspectLevel }
	depth := normalDepth
	if !slices.ContainsFunc(q.waitingLanes, isComparable) {
		depth = probeDepth
	}
	for from, more := 0, true; more && !slices.ContainsFunc(q.waitingLanes[from:], isUntried); {
		from = len(q.waitingLanes)
		more = q.exchange(depth)
	}
}

func (q *groupQueue) bestProbe(w *worker) (best *lane) {
	var bestRank [2]int64
	for _, l := range q.waitingLanes {
		if !l.isFree() {
			continue
		}
		q.updateLevel(l.first)
		rank := q.rankProbe(l.first)
		isBetter := best == nil || slices.Compare(rank[:], bestRank[:]) < 0
		if isBetter && w.mayProbeWith(l) {
			best, bestRank = l, rank
		}
	}
	return best
}

func (w *worker) mayProbeWith(l *lane) bool {
	q := w.queue
	home := q.homeOf(l)
	isAtHome := home == nil || (home == w && w.startsAt == 0)
	return isAtHome && q.matches(q.served, l.first.msg.Topic) && w.accepts(l.first)
}

// rankProbe orders probes, the best first. Among those that have failed, the newest is the least likely cause.
func (q *groupQueue) rankProbe(m *heldMessage) [2]int64 {
	topic, publisher := q.sourcesOf(m)
	risk := int64(m.attempts() + int(m.level) + min(topic.failures, sourceWeight) + min(publisher.failures, sourceWeight))
	switch {
	case m.failures == nil:
		return [2]int64{risk, int64(m.number)}
	case !m.failures.confirmed && q.hasStrikes(m, 0):
		return [2]int64{-1, 0}
	case m.level < strikeLevel && m.failures.workerMayBeBroken:
		return [2]int64{-1, int64(m.number)}
	}
	return [2]int64{risk, -int64(m.number)}
}
