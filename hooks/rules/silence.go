package rules

import (
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// silence notices topics that have gone silent. It tracks those it has seen, as far as the rule's limits allow.
type silence struct {
	after time.Duration
	stop  chan struct{}
	done  sync.WaitGroup

	mu     sync.Mutex
	topics shelf           // an entry was last used when its message was heard
	named  map[string]bool // filters that are plain topics, for which there is always room
}

// lastMessage is a topic's last message.
type lastMessage struct {
	bridge.Message
	never      bool // nothing has come yet, though a filter names the topic
	incomplete bool // its payload or its properties did not fit
}

// newSilence expects messages on each filter that is a plain topic, from now on.
func newSilence(after time.Duration, filters []string, q *quota) *silence {
	s := &silence{after: after, stop: make(chan struct{}), topics: shelf{quota: q}, named: make(map[string]bool)}
	for _, filter := range filters {
		if !strings.ContainsAny(filter, "+#") && !s.named[filter] {
			s.named[filter] = true
			s.topics.add(filter, "").silent = &lastMessage{Message: bridge.Message{Event: bridge.Published, At: time.Now(), Topic: filter}, never: true}
		}
	}
	return s
}

// heard notes a message, and the payload that the rule has made of it. An error says why the
// topic is not tracked.
func (s *silence) heard(m *bridge.Message, payload []byte) error {
	made := *m
	made.Payload, made.ClientID, made.Username = payload, head(m.ClientID), head(m.Username)
	made.Properties.MessageExpiryInterval = 0 // it is about the message, not about the alarm
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.named[m.Topic] && s.topics.find(m.Topic) == nil {
		s.topics.add(m.Topic, "")
	}
	k, err := s.topics.of(m.Topic, m.ClientID)
	if err != nil {
		return err
	}
	hasPayload, hasProperties := s.topics.fit(k, &made)
	if !hasProperties {
		made.OmitProperties()
	}
	if !hasPayload {
		made.OmitPayload()
	}
	k.silent = &lastMessage{Message: cloned(&made), incomplete: !hasPayload || !hasProperties}
	return nil
}

// takeOver adds the topics known to another silence that has ended.
func (s *silence) takeOver(from *silence) {
	from.mu.Lock()
	defer from.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	for e := from.topics.order.Front(); e != nil; e = e.Next() {
		old := knownIn(e)
		if e := s.topics.byKey[old.key]; e != nil {
			if !knownIn(e).silent.never {
				continue
			}
			s.topics.forget(knownIn(e))
		}
		k := s.topics.add(old.key, old.creator.clientID)
		k.silent, k.used = old.silent, old.used
		s.topics.setSize(k, old.messageBytes)
		s.topics.order.MoveToBack(s.topics.byKey[k.key])
	}
}

// over returns the last messages of topics that have been silent for long enough, and
// forgets them until something new comes. It also returns the minimum time until others
// are due.
func (s *silence) over() (all []*lastMessage, next time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.topics.order.Len() > 0 {
		oldest := knownIn(s.topics.order.Back())
		if left := s.after - time.Since(oldest.used); left > 0 {
			return all, left
		}
		all = append(all, oldest.silent)
		s.topics.forget(oldest)
	}
	return all, s.after
}

// begin gives the last messages of silent topics to pass, until end.
func (s *silence) begin(pass func(*lastMessage)) {
	s.done.Go(func() {
		for {
			silent, next := s.over()
			for _, m := range silent {
				pass(m)
			}
			timer := time.NewTimer(next)
			select {
			case <-timer.C:
			case <-s.stop:
				timer.Stop()
				return
			}
		}
	})
}

func (s *silence) end() {
	close(s.stop)
	s.done.Wait()
}
