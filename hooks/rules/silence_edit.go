package rules

import (
	"errors"
	"time"
)

// After an edit of its rule, a timer fires only if it still has the target that it started with, and its last message
// passes the current When. That is decided when it expires, so a mistake that is corrected in time loses nothing. Every
// timer that does not fire is logged.

// The reasons why a timer does not fire.
var (
	errExcluded    = errors.New("the edited when excludes its last message")
	errOtherTarget = errors.New("the rule's targets have changed since its last message")
	errUndecided   = errors.New("the edited when cannot be evaluated for its last message")
)

// inherits reports whether a timer from before an edit of the rule still applies, and otherwise counts it. The caller holds mu.
func (s *silence) inherits(topic string, m *lastMessage) bool {
	applies := matchesAny(s.filters, topic) && (!m.never || s.named[topic])
	if !applies {
		s.unmatched++
	}
	return applies
}

// mayFire returns nil if an expired timer's message goes to the rule's target.
func (s *silence) mayFire(m *lastMessage) error {
	if m.never { // it has no payload
		return nil
	}
	if err := s.recheck(m); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.target != s.target {
		return errOtherTarget
	}
	return nil
}

// recheck returns nil if a last message passes the current When.
func (s *silence) recheck(m *lastMessage) error {
	r := s.rule
	if m.condition == s.condition {
		return nil
	}
	lacksInput := m.incomplete || !m.original && r.whenReadsPayload
	if lacksInput || r.state != nil {
		return errUndecided
	}
	in := contextFor(&m.Message, r.sources)
	defer in.Release()
	r.prepareContext(in)
	switch selected, err := passes(in, r.when); {
	case err != nil:
		return errUndecided
	case !selected:
		return errExcluded
	}
	return nil
}

// swapTarget sets the target of new timers, and returns the previous one; s may be nil.
func (s *silence) swapTarget(id string) (previous string) {
	if s == nil {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	previous, s.target = s.target, id
	return previous
}

// logUnreported records a timer that has not fired.
func (h *Hook) logUnreported(topic string, reason error) {
	if errors.Is(reason, errExcluded) {
		h.log.Info("topic is no longer monitored for silence", "topic", topic, "err", reason)
		return
	}
	h.log.Warn("topic is silent, but not reported to the rule's targets", "topic", topic, "err", reason)
	h.unreportedAt.Store(new(time.Now()))
}

// logUnmatched records the timers that an edit of the filters has removed.
func (h *Hook) logUnmatched(s *silence) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unmatched > 0 {
		h.log.Warn("topics are no longer monitored for silence, because the rule's filters have changed", "topics", s.unmatched)
	}
}

// takeOver imports the timers that it inherits from a detector that has been stopped.
func (s *silence) takeOver(from *silence) {
	from.mu.Lock()
	defer from.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	for e := from.topics.order.Front(); e != nil; e = e.Next() {
		old := entryIn(e)
		if old.tenant.Deleted() || !s.inherits(old.key, old.silent) {
			continue
		}
		if e := s.topics.byKey[old.key]; e != nil {
			if !entryIn(e).silent.never {
				continue
			}
			s.topics.remove(entryIn(e))
		}
		k := s.topics.add(old.key, old.creator.clientID)
		s.topics.setTenant(k, old.tenant)
		k.silent, k.used, k.changed = new(*old.silent), old.used, true
		s.unsaved.Store(true)
		s.topics.setSize(k, old.messageBytes)
		s.topics.order.MoveToBack(s.topics.byKey[k.key])
	}
}
