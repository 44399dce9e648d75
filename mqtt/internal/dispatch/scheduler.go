package dispatch

import (
	"hash/maphash"
	"time"
)

// Scheduler assigns the messages of one Queue to workers. It is not safe for concurrent use.
//
// It works in passes. A pass is Begin, then Review if one is due, and then Serve. Workers are added and removed just
// before Review.
type Scheduler struct {
	queue   Queue
	seed    maphash.Seed
	options Options

	workers []*Worker
	turn    int // where the search for a worker starts

	lanes           map[string]*lane // by key, in an ordered group
	waitingLanes    []*lane          // those with messages to send
	deniedLanes     []*lane          // the same, if no worker may receive the first one
	denied          int              // the messages in deniedLanes
	waitingBytes    int64            // of the held messages that no worker has
	unstoredLetters int              // the dead letters among those
	admitted        uint64           // the number of the last message

	poisonState
	retryState
	blockingState
	summary *Failing // nil if no message is failing

	// These belong to the current pass.
	now         time.Duration
	budget      int // how many more messages it may send
	finished    []Result
	needsReview bool
	needsPass   bool
}

// Options are the limits of a Scheduler.
type Options struct {
	// MaximumBytes limits the messages that are read ahead and wait for a worker. More than 64 MiB has no effect.
	MaximumBytes int64
	// MaximumAttempts is how many attempts a poison message gets at least. With 0 it never becomes a dead letter.
	MaximumAttempts int
	// DeadLetterBlocking makes a message with a key a dead letter after MaximumAttempts, even if no other one succeeds.
	DeadLetterBlocking bool
}

const (
	// These limit how far a group reads past messages that cannot be sent yet; see mayReadAhead.
	maximumWaitingLanes = 10_000
	maximumWaitingBytes = 64 << 20
	scarceWaitingBytes  = 16 << 20
	// takeBatch is how many messages are taken from the queue at once.
	takeBatch = 32
	// passBudget limits the messages that one pass sends, since its caller has other work.
	passBudget = 1024
)

// New returns a scheduler without workers. seed is for hashing keys to workers.
func New(queue Queue, seed maphash.Seed) *Scheduler {
	s := &Scheduler{queue: queue, seed: seed, lanes: make(map[string]*lane)}
	s.failing, s.failedTopics, s.failedPublishers = make(map[*Message]struct{}), make(sources), make(sources)
	return s
}

// SetOptions replaces the options. A new MaximumAttempts takes effect at the next review.
func (s *Scheduler) SetOptions(o Options) { s.options = o }

// Begin begins a pass, and applies the results since the last one. All loans of a connection that has ended must come back
// in the same call. now is the time since any fixed moment; it must be positive, and never decrease. Begin reports whether
// the results make a review due.
func (s *Scheduler) Begin(now time.Duration, results []Result) (needsReview bool) {
	s.now, s.budget, s.needsReview, s.needsPass = now, passBudget, false, false
	var returned map[*Worker][]*Message
	for _, r := range results {
		m, w := r.Message, r.Worker
		if r.Outcome == DeadLettered {
			s.unstoredLetters--
			s.countWaiting(-1, m)
			s.finished = append(s.finished, r)
			continue
		}
		if w.confirmedBy == m {
			w.unconfirmed, w.confirmedBy = r.Outcome != Acknowledged, nil
		}
		s.endLoan(m, w)
		switch r.Outcome {
		case Disconnected, TimedOut:
			if returned == nil {
				returned = make(map[*Worker][]*Message)
			}
			returned[w] = append(returned[w], m)
			w.timedOut = r.Outcome == TimedOut
			continue
		case Withheld:
			s.putBack([]*Message{m})
			continue
		case Rejected:
			s.countWaiting(1, m)
			s.deadLetter(m, r.Cause)
		default:
			w.recordSuccess(m)
			s.forgetFailures(m)
			s.finished = append(s.finished, r)
		}
		s.dropIfEmpty(m.lane)
	}
	for w, lost := range returned {
		s.recordFailure(w, lost)
		s.putBack(lost)
	}
	return s.needsReview
}

// Review is the news for Scheduler.Review.
type Review struct {
	Deleted   bool     // the queue no longer exists, so the waiting messages are dropped
	Suspended bool     // the group is not declared, so its messages do not expire
	Skip      []uint64 // the IDs of failing messages that become dead letters without further evidence
}

// Review examines all lanes again: it removes expired and poison messages, sends probes, and restores the order of the
// lanes. It is due if Begin says so, after a change of the workers or their permissions, and about once a second.
func (s *Scheduler) Review(r Review) {
	s.reviewWaiting(r)
	s.sendProbes()
	s.sortWaiting()
}

// Serve sends messages while workers have room, and ends the pass.
func (s *Scheduler) Serve() {
	s.serveLanes(&s.blamedLanes, 0)
	s.serveLanes(&s.waitingLanes, 0)
	for more := true; more; {
		from := len(s.waitingLanes)
		more = s.exchange(normalDepth)
		s.serveLanes(&s.waitingLanes, from)
	}
	if len(s.finished) > 0 {
		finished := s.takeFinished()
		s.queue.Finish(finished)
		clear(finished)
	}
	for _, w := range s.workers {
		w.endPass()
	}
	if s.budget <= 0 {
		s.needsPass = true
	}
}

// NeedsPass reports whether the last pass has left work, so that another must follow even without news.
func (s *Scheduler) NeedsPass() bool { return s.needsPass }

// Denied returns the number of waiting messages whose lanes begin with a message that no worker is allowed to receive.
func (s *Scheduler) Denied() int { return s.denied }

// takeFinished returns the finished messages, and empties the list, so that a Queue that panics gets none of them twice.
func (s *Scheduler) takeFinished() []Result {
	finished := s.finished
	s.finished = finished[:0]
	for _, r := range finished {
		s.forgetFailures(r.Message)
	}
	return finished
}

// exchange removes the finished messages from the queue, and takes new ones if a worker may have room. It reports whether
// the queue may have more.
func (s *Scheduler) exchange(depth readDepth) (more bool) {
	n := 0
	if s.canSend(&s.waitingLanes) && s.mayReadAhead(depth) {
		n = takeBatch
	}
	finished := s.takeFinished()
	taken := s.queue.Exchange(finished, n)
	clear(finished)
	return taken == takeBatch
}

// readDepth is a percentage of the limits on reading ahead.
type readDepth int64

const (
	normalDepth readDepth = 100
	// probeDepth leaves a reserve for probes. Without it, a suspect whose key fills the limits could never be judged.
	probeDepth readDepth = 150
)

// hasMoreToRead reports whether a backlog is left that the group may read, for example once it is loaded from the store.
func (s *Scheduler) hasMoreToRead() bool {
	if !s.mayReadAhead(normalDepth) {
		return false
	}
	unread, _ := s.queue.Count()
	return unread >= takeBatch
}

// mayReadAhead reports whether the group may hold more messages. Each lane costs time in a pass, whereas the messages
// within one cost only memory.
func (s *Scheduler) mayReadAhead(depth readDepth) bool {
	scaled := func(limit int64) int64 { return limit * int64(depth) / 100 }
	if s.waitingBytes > scaled(scarceWaitingBytes) && s.queue.MemoryIsScarce() {
		return false
	}
	lanes := len(s.waitingLanes) + len(s.blamedLanes) + s.denied + s.unstoredLetters
	maximumBytes := min(maximumWaitingBytes, s.options.MaximumBytes)
	return int64(lanes) < scaled(maximumWaitingLanes) && s.waitingBytes <= scaled(maximumBytes)
}
