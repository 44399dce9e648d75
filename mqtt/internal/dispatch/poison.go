package dispatch

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// A worker that disconnects or times out does not say why. It may have met a poison message, or its back end may be down.
// The rule is that of bridges: blame needs evidence that something else succeeds. A failure is blamed on a message only if
// the same connection has acknowledged one that was sent after its last blame, or its first failure. So an outage counts
// at most once, and a broken worker never.
//
// Blame raises a message's level, which shrinks its batches until it is alone. From then on blame is a strike, and enough
// strikes make it a dead letter. The same rule gives topics and publishers a level, until one of their messages succeeds,
// so that the next message of a faulty device does not spoil another batch.
//
// This file judges, and retry.go decides what to send. None of this state is stored.

const (
	// FreeAttempts is how often a message comes back before it is failing. A deployment causes fewer.
	FreeAttempts = 2
	// minimumStrikes is more than the one strike that the beginning of an outage can cause.
	minimumStrikes = 2
	// extraStrikes is how many more strikes a dead letter needs while failures may have another cause than the message.
	extraStrikes = 15
	// unreliableTime is how long extraStrikes apply after a message has failed alone and then succeeded.
	unreliableTime = 5 * time.Minute
	// outageTopics is how many other topics must be failing for an outage that spares some messages.
	outageTopics = 2
	// maximumSources limits the topics, and the publishers, whose failures are remembered.
	maximumSources = 10_000
)

// blameLevel is an index of batchSizes. It is 0 without blame.
type blameLevel byte

const (
	suspectLevel blameLevel = 5
	strikeLevel  blameLevel = 6
)

var batchSizes = [strikeLevel + 1]int{MaximumLoans, 256, 64, 16, 4, 1, 1}

// suspicion is what speaks against a message, a topic or a publisher.
type suspicion struct {
	failures   int
	returned   int // of a topic: how many messages have come back in those and other failures
	level      blameLevel
	after      uint64 // the number of the group's last loan at the first failure, or the last one that was blamed on it
	connection uint64 // the firstLoan of the last connection that failed
}

// fail records that a connection has failed, and raises the level if there is evidence.
func (s *suspicion) fail(w *Worker, level blameLevel) (blamed bool) {
	if s.connection == w.firstLoan { // for another message from the same source
		return false
	}
	blamed = s.failures > 0 && w.newestAcked > s.after
	if blamed {
		s.level = max(s.level, level)
	}
	if blamed || s.failures == 0 {
		s.after = w.scheduler.lastLoan
	}
	s.failures++
	s.connection = w.firstLoan
	return blamed
}

// sources holds the topics or the publishers that have had a failure, and no success since.
type sources map[string]suspicion

func (all sources) fail(name string, w *Worker, level blameLevel) {
	s, known := all[name]
	if !known && len(all) >= maximumSources {
		for arbitrary := range all {
			delete(all, arbitrary)
			break
		}
	}
	if level < suspectLevel && s.failures <= FreeAttempts { // one poison message fails that often before its batch is split
		level = 0
	}
	s.fail(w, level)
	all[strings.Clone(name)] = s // the name may share its memory with a payload
}

// countReturned counts a message that has come back, if its source has failed.
func (all sources) countReturned(name string) {
	if s, known := all[name]; known {
		s.returned++
		all[strings.Clone(name)] = s
	}
}

// failureRecord is what is known about a message that has come back.
type failureRecord struct {
	suspicion
	strikes           int
	successesBefore   uint64 // those of the group at its first failure
	failedAlone       bool
	workerMayBeBroken bool // its last worker had acknowledged nothing, unlike another one
	// confirmed reports that it has timed out, or failed as a connection's first message. Otherwise the workers may just
	// exit after one message.
	confirmed   bool
	skipped     bool // see Review.Skip
	excused     int  // the summary omits the message while it has this many attempts
	wasBlocking bool // see Message.WasBlocking
}

// poisonState is the scheduler's state for telling a poison message from an outage.
type poisonState struct {
	failing                        map[*Message]struct{}
	failedTopics, failedPublishers sources
	lastLoan                       uint64 // loans are numbered from 1
	successes                      uint64
	unreliableUntil                time.Duration
}

// workerEvidence is what a worker's acknowledgments contribute to blame.
type workerEvidence struct {
	acknowledged  int
	timedOut      bool // its connection has ended with the outcome TimedOut
	firstLoan     uint64
	joinedHealthy bool   // another worker was healthy at its first loan
	newestAcked   uint64 // the highest number of a loan that it has acknowledged
}

// Attempts returns how many workers have disconnected or timed out with the message.
func (m *Message) Attempts() int {
	if m.failures == nil {
		return 0
	}
	return m.failures.failures
}

func (m *Message) isFailing() bool { return m.Attempts() >= FreeAttempts }

func (s *Scheduler) sourcesOf(m *Message) (topic, publisher suspicion) {
	return s.failedTopics[m.Topic], s.failedPublishers[m.Publisher]
}

// updateLevel sets the level of a waiting message to the highest of its own, its topic's and its publisher's.
func (s *Scheduler) updateLevel(m *Message) {
	topic, publisher := s.sourcesOf(m)
	m.level = max(topic.level, publisher.level)
	if m.failures != nil {
		m.level = max(m.level, m.failures.level)
	}
}

// recordLoan numbers a loan that begins.
func (w *Worker) recordLoan(m *Message) {
	w.scheduler.lastLoan++
	m.loan = w.scheduler.lastLoan
	if w.firstLoan == 0 {
		w.firstLoan, w.joinedHealthy = m.loan, w.scheduler.hasHealthyWorker()
	}
}

func (s *Scheduler) hasHealthyWorker() bool {
	return slices.ContainsFunc(s.workers, func(w *Worker) bool { return w.acknowledged > 0 })
}

func (w *Worker) recordSuccess(m *Message) {
	s := w.scheduler
	if topic, publisher := s.sourcesOf(m); topic.level > 0 || publisher.level > 0 {
		s.needsReview = true // other messages lose their level too
	}
	delete(s.failedTopics, m.Topic)
	delete(s.failedPublishers, m.Publisher)
	if m.failures != nil && m.failures.failedAlone {
		s.unreliableUntil = s.now + unreliableTime
	}
	s.resetBlockingPause(m)
	s.successes++
	w.acknowledged++
	w.newestAcked = max(w.newestAcked, m.loan)
}

// possibleCauses returns the first of a connection's unacknowledged messages, as far as they can have caused its failure.
// If it has timed out but continued with later messages, the newest ones were merely in flight.
func (w *Worker) possibleCauses(lost []*Message) []*Message {
	passedOver := slices.IndexFunc(lost, func(m *Message) bool { return m.loan > w.newestAcked })
	if w.timedOut && passedOver > 0 {
		return lost[:passedOver]
	}
	return lost
}

// recordFailure applies the rule to the messages that one connection has left unacknowledged.
func (s *Scheduler) recordFailure(w *Worker, lost []*Message) {
	slices.SortFunc(lost, func(a, b *Message) int { return cmp.Compare(a.loan, b.loan) })
	lost = w.possibleCauses(lost)
	s.planRetries(w, lost)
	alone, hadFailing := len(lost) == 1, len(s.failing) > 0
	mayBeBroken := w.acknowledged == 0 && (w.joinedHealthy || s.hasHealthyWorker())
	for i, m := range lost {
		level := splitLevel(len(lost))
		if alone {
			level = strikeLevel
		} else if i == 0 { // most workers process in order, and so have failed at this one
			level = suspectLevel
		}
		// Failing again in the middle of a batch says nothing about a source. With an order, its other messages wait anyway.
		concernsSource := !m.lane.keyed && (i == 0 || m.failures == nil)
		if alone || concernsSource {
			s.failedTopics.fail(m.Topic, w, level)
			s.failedPublishers.fail(m.Publisher, w, level)
		}
		s.failedTopics.countReturned(m.Topic)
		if m.failures == nil {
			m.failures = &failureRecord{successesBefore: s.successes}
		}
		f := m.failures
		blamed := f.fail(w, level)
		if blamed && alone {
			s.strike(m)
		}
		f.failedAlone = f.failedAlone || (alone && hadFailing)
		f.workerMayBeBroken = alone && mayBeBroken
		f.confirmed = f.confirmed || w.timedOut || m.loan == w.firstLoan
		if m.isFailing() {
			s.failing[m] = struct{}{}
		}
	}
	if oldest := lost[0]; !hadFailing && oldest.isFailing() { // waiting for evidence would cost one more failure
		oldest.failures.level = max(oldest.failures.level, suspectLevel)
	}
}

// strike counts a failure for which the message alone is blamed. An outage leaves it with just one.
func (s *Scheduler) strike(m *Message) {
	if s.isMostlyFailing(m) {
		m.failures.strikes = 0
		s.catchUpNext() // the others may only have shared its batch
	}
	m.failures.strikes++
}

// isMostlyFailing reports whether the successes since a message's first failure are no evidence, because more messages of
// other topics have failed, or wait behind one that has. Workers may acknowledge heartbeats while their database is down.
func (s *Scheduler) isMostlyFailing(m *Message) bool {
	topics, heldUp := make(map[string]struct{}), 0
	for _, l := range slices.Concat(s.waitingLanes, s.blamedLanes) {
		if l.first == nil || l == m.lane {
			continue
		}
		topic := l.first.Topic
		if topic != m.Topic && l.first.Attempts()+s.failedTopics[topic].failures > 0 {
			topics[topic] = struct{}{}
			heldUp += l.waiting()
		}
	}
	return len(topics) >= outageTopics && uint64(heldUp) > s.successes-m.failures.successesBefore
}

// splitLevel returns the lowest level that divides a batch of n messages.
func splitLevel(n int) (level blameLevel) {
	for level < suspectLevel && batchSizes[level] > n/2 {
		level++
	}
	return level
}

// forgetFailures is called when a message needs no more attempts.
func (s *Scheduler) forgetFailures(m *Message) {
	if !m.isFailing() {
		return
	}
	delete(s.failing, m)
	if len(s.failing) == 0 {
		s.summary = nil
	}
}

// hasStrikes reports whether a message has had all its attempts, and the strikes that they imply plus extra ones.
func (s *Scheduler) hasStrikes(m *Message, extra int) bool {
	o := &s.options
	if o.MaximumAttempts == 0 || m.Attempts() < o.MaximumAttempts {
		return false
	}
	return m.failures.strikes >= max(minimumStrikes, o.MaximumAttempts-FreeAttempts)+extra
}

func (s *Scheduler) isPoison(m *Message) bool {
	isDoubtful := !m.failures.confirmed || s.now < s.unreliableUntil
	if isDoubtful {
		return s.hasStrikes(m, extraStrikes)
	}
	return s.hasStrikes(m, 0)
}

// deadLetterPoison dead-letters a lane's first message if its attempts are over.
func (s *Scheduler) deadLetterPoison(l *lane) {
	switch m := l.first; {
	case m == nil || m.failures == nil:
	case m.failures.skipped:
		s.deadLetterFirst(l, CauseSkipped)
	case s.isPoison(m):
		s.deadLetterFirst(l, CauseAttempts)
	case s.mayUnblock(l):
		s.unblock(l)
	}
}
