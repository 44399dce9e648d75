package rules

import (
	"errors"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtt"
)

// inherits reports whether a timer from before an edit of the rule still applies.
func (s *silence) inherits(topic string, m *lastMessage) bool {
	return matchesAny(s.filters, topic) && (!m.never || s.named[topic])
}

var errUnknownSelection = errors.New("the topic is silent, but its last message predates an edit of when, which may now select another tenant")

// stillSelects reports whether a silent topic is reported although its last message passed another When. That is decided
// when the timer fires, so that a typo that was corrected in the meantime loses nothing.
func (s *silence) stillSelects(m *lastMessage) (bool, error) {
	if selected, known := s.recheck(m); known {
		return selected, nil
	}
	if s.rule.whenReads.metadata && s.topics.tenantOf(m.Topic) != nil {
		return false, errUnknownSelection
	}
	return true, nil
}

// recheck reports whether a last message passes the current When, if that can be determined.
func (s *silence) recheck(m *lastMessage) (selected, known bool) {
	r := s.rule
	if m.never || m.condition == s.condition {
		return true, true
	}
	if r.state != nil || m.incomplete || !m.original && r.whenReads.payload {
		return false, false
	}
	in := contextFor(&m.Message, r.sources)
	defer in.Release()
	r.prepareContext(in)
	selected, err := passes(in, r.when)
	return selected, err == nil
}

// addInherited makes a timer of another condition a candidate for evictExcluded. The caller holds mu.
func (s *silence) addInherited(k *entry) {
	if k.silent.condition != s.condition {
		s.inherited = append(s.inherited, k.key)
	}
}

// recordRejected records that a message did not pass the rule. That restarts a timer that recheck cannot decide, so that
// a device that stops is still reported. One that keeps publishing for a whole period is taken to be excluded.
func (s *silence) recordRejected(topic string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.topics.byKey[topic]
	if e == nil {
		return
	}
	k := entryIn(e)
	if _, known := s.recheck(k.silent); known {
		return
	}
	if k.silent.rejectedAt.IsZero() {
		k.silent.rejectedAt = time.Now()
		s.addInherited(k)
	} else if time.Since(k.silent.rejectedAt) >= s.after {
		s.topics.remove(k)
		return
	}
	s.topics.find(topic).changed = true // find restarts the timer
}

// evictExcluded removes the timers of excluded topics until there is room for a message's topic. The caller holds mu.
func (s *silence) evictExcluded(t *mqtt.Tenant, m *bridge.Message) {
	for len(s.inherited) > 0 && s.topics.byKey[m.Topic] == nil && s.topics.admits(t, m.Topic, m.ClientID) != nil {
		if e := s.topics.byKey[s.inherited[0]]; e != nil {
			if selected, _ := s.stillSelects(entryIn(e).silent); !selected || !entryIn(e).silent.rejectedAt.IsZero() {
				s.topics.remove(entryIn(e))
			}
		}
		s.inherited = s.inherited[1:]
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
		k.silent.rejectedAt = time.Time{}
		s.addInherited(k)
		s.unsaved.Store(true)
		s.topics.setSize(k, old.messageBytes)
		s.topics.order.MoveToBack(s.topics.byKey[k.key])
	}
}
