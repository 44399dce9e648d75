package dispatch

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
// another key has a message, an operator skips the message, or blocking.go applies.

const (
	// windowGrowth is what an acknowledgment adds to a window, which is thus 1, 32 and 1,024 in the first three rounds.
	windowGrowth = 31
	// quickRetryTime is how long blamed messages are retried ahead of the backlog, after the first crash and after a worker
	// has caught up. Sending the backlog takes several rounds, and would otherwise slow down the search for a poison message
	// more than it helps the other keys.
	quickRetryTime = 10 * time.Second
	// sourceWeight limits how many failures of its topic, and of its publisher, count against a probe.
	sourceWeight = 5
)

// retryState is the scheduler's part of the order above.
type retryState struct {
	blamedLanes []*lane       // those whose first message has a level
	catchUpFrom time.Duration // connections that join from then on take step 2; 0 while nothing is retried
	caughtUp    uint64        // how many messages had been admitted when step 2 last ended
	arrivals    uint64        // how many messages had been queued in all when the last worker joined
	idleFrom    time.Duration // when publishing counts as ended, unless arrivals changes
	// isolates reports that a failure stops a worker, so that it must not have blamed and other messages together.
	// A worker that leaves a message unacknowledged and continues would only be kept waiting for its timeout.
	isolates bool
}

// workerRetries is a worker's part of the order above.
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
func (w *Worker) countLoan(m *Message, n int) {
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
func (w *Worker) batchSize(m *Message) int { return max(batchSizes[m.level], w.cleared[m.level]) }

// isProbing reports whether the worker has yet to show that it can process anything.
func (w *Worker) isProbing() bool { return w.acknowledged == 0 && len(w.scheduler.failing) > 0 }

func (w *Worker) hasWindow() bool {
	if !w.Connection.Ready() {
		return false
	}
	return len(w.scheduler.failing) == 0 || w.lent <= windowGrowth*min(w.acknowledged, MaximumLoans)
}

// isAvailable reports whether the worker may have room for a message without blame.
func (w *Worker) isAvailable() bool {
	if w.scheduler.isolates {
		return w.hasWindow() && w.lentBlamed == 0 && !w.draining
	}
	mayIgnoreProbe := w.lent == 1 && w.lentFailing+w.lentBlamed > 0 && w.Connection.Ready()
	return w.hasWindow() || mayIgnoreProbe
}

// mayRetry reports whether the worker may have room for a blamed message.
func (w *Worker) mayRetry() bool { return w.hasWindow() && w.catchUp == 0 && !w.draining }

func (w *Worker) isAvailableFor(m *Message) bool {
	if m.level > 0 {
		return w.mayRetry()
	}
	return w.isAvailable()
}

// fitsBatch reports whether a blamed message can join the worker's loans.
func (w *Worker) fitsBatch(m *Message) bool {
	if w.lentBlamed == 0 {
		return w.lent == 0 || !w.scheduler.isolates
	}
	return w.lentBlamed < min(w.batchLimit, w.batchSize(m))
}

// planRetries adapts the retries to the way in which a worker has failed.
func (s *Scheduler) planRetries(w *Worker, lost []*Message) {
	if !w.timedOut {
		s.isolates = true
		s.catchUpFrom = cmp.Or(s.catchUpFrom, s.now+quickRetryTime)
		return
	}
	hadBlamed := slices.ContainsFunc(lost, func(m *Message) bool { return m.level > 0 })
	hadOthers := slices.ContainsFunc(lost, func(m *Message) bool { return m.level == 0 && m.lane != lost[0].lane })
	mustFailAlone := s.options.DeadLetterBlocking && lost[0].lane.keyed // see mayUnblock
	s.isolates = mustFailAlone || (hadBlamed && (s.isolates || hadOthers))
	s.catchUpFrom = s.now
}

// catchUpNext makes the next connection take step 2, as if quickRetryTime had passed.
func (s *Scheduler) catchUpNext() {
	s.catchUpFrom = s.now
	s.idleFrom = s.catchUpFrom
}

// beginCatchUp is called for a worker that joins. While nothing is published, it leaves half of the backlog for probes.
func (w *Worker) beginCatchUp() {
	s, now := w.scheduler, w.scheduler.now
	unread, held := s.queue.Count()
	if arrivals := s.admitted + uint64(unread); arrivals != s.arrivals {
		s.arrivals, s.idleFrom = arrivals, now+quickRetryTime
	}
	if s.catchUpFrom == 0 || now < s.catchUpFrom {
		return
	}
	w.catchUp = unread + held
	for _, l := range s.blamedLanes {
		w.catchUp -= l.waiting()
	}
	if now >= s.idleFrom {
		w.catchUp /= 2
	}
}

// mustTakeOverdue reports whether the worker must return to step 2 before a retry that is likely to end its connection. The
// last run of that step has left out the messages that were behind a suspect or with a broken worker.
func (w *Worker) mustTakeOverdue() bool {
	s := w.scheduler
	isIdle := s.now >= s.idleFrom // the backlog is then needed for probes
	if w.tookOverdue || w.lentBlamed > 0 || w.isProbing() || isIdle {
		return false
	}
	return slices.ContainsFunc(s.waitingLanes, func(l *lane) bool { return l.isFree() && l.first.number <= s.caughtUp })
}

// countUnblamed returns how many messages are queued for keys without blame.
func (s *Scheduler) countUnblamed() int {
	n, _ := s.queue.Count()
	for _, l := range s.waitingLanes {
		n += l.waiting()
	}
	return n
}

// advanceCatchUp counts messages of step 2.
func (w *Worker) advanceCatchUp(n int) {
	if w.catchUp == 0 {
		return
	}
	w.catchUp -= n
	if s := w.scheduler; w.catchUp == 0 {
		s.catchUpFrom = s.now + quickRetryTime
		s.caughtUp = s.admitted
		s.budget = 0 // the next pass begins with step 3
	}
}

// endPass ends step 2 for a worker that has been sent all that it could get, and still has room.
func (w *Worker) endPass() {
	s := w.scheduler
	w.draining = false
	if w.catchUp > 0 && s.budget > 0 && w.hasWindow() && w.isAvailable() && !s.hasMoreToRead() {
		w.advanceCatchUp(w.catchUp)
	}
}

// separateBlamed moves the blamed lanes from waitingLanes to blamedLanes. Within a level, the sources with the fewest
// failures come first.
func (s *Scheduler) separateBlamed() {
	type turn struct {
		lane     *lane
		failures int
	}
	var turns []turn
	s.waitingLanes = slices.DeleteFunc(s.waitingLanes, func(l *lane) bool {
		s.updateLevel(l.first)
		if l.first.level > 0 {
			topic, publisher := s.sourcesOf(l.first)
			turns = append(turns, turn{l, topic.returned + publisher.failures})
		}
		return l.first.level > 0
	})
	slices.SortFunc(turns, func(a, b turn) int {
		return cmp.Or(cmp.Compare(a.lane.first.level, b.lane.first.level), a.failures-b.failures, compareAge(a.lane, b.lane))
	})
	for _, t := range turns {
		s.blamedLanes = append(s.blamedLanes, t.lane)
	}
	isRetrying := func(w *Worker) bool { return w.lentBlamed > 0 }
	if len(turns)+len(s.failing) == 0 && !slices.ContainsFunc(s.workers, isRetrying) {
		s.catchUpFrom = 0
	}
}

// sendProbes gives each worker that needs a probe the best one. All lanes must be in waitingLanes.
func (s *Scheduler) sendProbes() {
	for _, w := range s.workers {
		if !w.isProbing() || !w.hasWindow() {
			continue
		}
		s.readAheadForProbe()
		if l := s.bestProbe(w); l != nil {
			s.offer(l, w)
		}
	}
}

// readAheadForProbe looks for a message that has not failed, from a topic or a publisher that has not either.
func (s *Scheduler) readAheadForProbe() {
	isUntried := func(l *lane) bool {
		if !l.isFree() {
			return false
		}
		topic, publisher := s.sourcesOf(l.first)
		return l.first.failures == nil && min(topic.failures, publisher.failures) == 0
	}
	isComparable := func(l *lane) bool { return l.first != nil && l.first.level < suspectLevel }
	depth := normalDepth
	if !slices.ContainsFunc(s.waitingLanes, isComparable) {
		depth = probeDepth
	}
	for from, more := 0, true; more && !slices.ContainsFunc(s.waitingLanes[from:], isUntried); {
		from = len(s.waitingLanes)
		more = s.exchange(depth)
	}
}

func (s *Scheduler) bestProbe(w *Worker) (best *lane) {
	var bestRank [2]int64
	for _, l := range s.waitingLanes {
		if !l.isFree() {
			continue
		}
		s.updateLevel(l.first)
		rank := s.rankProbe(l.first)
		isBetter := best == nil || slices.Compare(rank[:], bestRank[:]) < 0
		if isBetter && w.mayProbeWith(l) {
			best, bestRank = l, rank
		}
	}
	return best
}

func (w *Worker) mayProbeWith(l *lane) bool {
	s := w.scheduler
	home := s.homeOf(l)
	isAtHome := home == nil || (home == w && w.startsAt == 0)
	matches, _ := s.queue.Matches(l.first)
	return isAtHome && matches && w.accepts(l.first)
}

// rankProbe orders probes, the best first. Among those that have failed, the newest is the least likely cause.
func (s *Scheduler) rankProbe(m *Message) [2]int64 {
	topic, publisher := s.sourcesOf(m)
	risk := int64(m.Attempts() + int(m.level) + min(topic.failures, sourceWeight) + min(publisher.failures, sourceWeight))
	switch {
	case m.failures == nil:
		return [2]int64{risk, int64(m.number)}
	case !m.failures.confirmed && s.hasStrikes(m, 0):
		return [2]int64{-1, 0}
	case m.level < strikeLevel && m.failures.workerMayBeBroken:
		return [2]int64{-1, int64(m.number)}
	}
	return [2]int64{risk, -int64(m.number)}
}
