package mqtt

import (
	"maps"
	"math"
	"slices"
	"sync"
)

// A stopped subscriber can hold nearly the whole budget without ever being full. The next session that runs out of memory
// would then end in its place, however well its client reads. So the one with much the larger backlog ends first.

// largeBacklogs tracks the clean sessions that hold at least memoryBudget.largeSession bytes, of which there are few.
type largeBacklogs struct {
	mu        sync.Mutex // a leaf lock
	bySession map[*session]*largeBacklog
}

type largeBacklog struct {
	bytes  int64
	ending bool // a goroutine is about to end the session
}

// heldBytes returns the memory of the session's queue, window and outbound buffer. s.mu is held.
func (s *session) heldBytes() int64 {
	held := s.ownedBytes() + s.sentBytes()
	if s.backlog != nil {
		held += s.backlog.loaded.bytes
	}
	return held
}

// endsAtBudget reports whether the session would end at once, and free its memory, if it were sealed. s.mu is held.
func (s *session) endsAtBudget() bool {
	return !s.ended && s.backlog == nil && !s.durable() && s.belongsToClient()
}

// sealsAtBudget reports whether d would seal the session for lack of memory. s.mu is held.
func (s *session) sealsAtBudget(d *delivery, limits queueLimits) bool {
	size := d.msg.size()
	isFull := s.backlog == nil && !limits.allow(s.queued(), s.queuedBytes(), size)
	return isFull && s.queueRoom() < size && s.sealsAt(d, limits)
}

// update records the size of a session's backlog, or forgets the session. s.mu is held.
func (l *largeBacklogs) update(s *session, held int64) {
	isLarge := s.endsAtBudget() && held >= s.server.memory.largeSession.Load()
	l.mu.Lock()
	defer l.mu.Unlock()
	switch b := l.bySession[s]; {
	case !isLarge:
		delete(l.bySession, s)
	case b != nil:
		b.bytes = held
	case l.bySession == nil:
		l.bySession = map[*session]*largeBacklog{s: {bytes: held}}
	default:
		l.bySession[s] = &largeBacklog{bytes: held}
	}
}

// refresh updates all sessions, since only their growth is recorded as it happens.
func (l *largeBacklogs) refresh() {
	l.mu.Lock()
	all := slices.Collect(maps.Keys(l.bySession))
	l.mu.Unlock()
	for _, s := range all {
		s.sealIfHoldsMore(math.MaxInt64) // so never
	}
}

// endLargerThan starts to end the largest session of the same tenant as s, if that holds more than twice as much. It
// reports whether there is one. s.mu is held.
func (l *largeBacklogs) endLargerThan(s *session) bool {
	least := 2 * s.heldBytes()
	l.mu.Lock()
	defer l.mu.Unlock()
	var largest *session
	most := least
	for other, b := range l.bySession {
		if b.bytes > most && other != s && other.tenant() == s.tenant() {
			largest, most = other, b.bytes
		}
	}
	if largest == nil {
		return false
	}
	if b := l.bySession[largest]; !b.ending {
		b.ending = true
		s.server.spawn(func() { l.end(largest, b, least) })
	}
	return true
}

// end seals a session if it still holds more than least bytes.
func (l *largeBacklogs) end(s *session, b *largeBacklog, least int64) {
	s.sealIfHoldsMore(least)
	l.mu.Lock()
	defer l.mu.Unlock()
	b.ending = false
}
