package rules

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/pause"
)

// silence detects topics that have gone silent. It tracks the topics it has seen, as far as the rule's limits
// allow.
type silence struct {
	after     time.Duration
	filters   []string
	rule      *Rule
	condition string // a digest of When. Timers of another condition may be for topics that this one excludes
	stop      chan struct{}
	done      sync.WaitGroup
	// unsaved is set when a timer is added or has fired. That is stored sooner than a timer's reset.
	unsaved atomic.Bool

	mu        sync.Mutex
	topics    stateTable      // an entry's last use is the arrival of its last message
	named     map[string]bool // filters without wildcards; exempt from the limits
	target    string          // see HookOptions.TargetID
	unmatched int             // the timers of an earlier version of the rule that match no filter
}

// lastMessage is a topic's last message.
type lastMessage struct {
	bridge.Message
	condition  string    // see silence
	target     string    // see silence
	never      bool      // no message has arrived yet, but a filter names the topic
	incomplete bool      // its payload or its properties did not fit
	original   bool      // it has the payload that was published
	stored     bool      // its timer has fired, and is still in the store
	restored   time.Time // when its timer started, if that was during an earlier run
}

// newSilence expects messages on each filter that is a plain topic, from now on.
func newSilence(o *HookOptions, r *Rule) *silence {
	s := &silence{
		after: o.Silence, filters: slices.Clone(o.Filters), rule: r, stop: make(chan struct{}),
		topics: stateTable{quota: &r.quota}, named: make(map[string]bool), target: o.TargetID,
	}
	if o.When != "" {
		s.condition = fmt.Sprintf("%.8x", sha256.Sum256([]byte(o.When)))
	}
	for _, filter := range s.filters {
		if !strings.ContainsAny(filter, "+#") && !s.named[filter] {
			s.named[filter] = true
			k := s.topics.add(filter, "")
			k.changed, k.silent = true, &lastMessage{Event: bridge.Published, At: time.Now(), Topic: filter, never: true, condition: s.condition}
		}
	}
	return s
}

// record records a message and the payload that the rule produced for it. An error explains why the topic is
// not tracked.
func (s *silence) record(m *bridge.Message, payload []byte) error {
	made := *m
	made.Payload, made.ClientID, made.Username = payload, head(m.ClientID), head(m.Username)
	made.Properties.MessageExpiryInterval = 0 // it applies to the message, not to the alarm
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.topics.tenantOf(m.Topic)
	if t.Deleted() {
		return nil
	}
	if s.named[m.Topic] && s.topics.find(m.Topic) == nil {
		s.topics.add(m.Topic, "")
	}
	k, err := s.topics.getOrCreate(t, m.Topic, m.ClientID)
	if err != nil {
		return err
	}
	if !k.stored {
		s.unsaved.Store(true)
	}
	hasPayload, hasProperties := s.topics.fit(k, &made)
	if !hasProperties {
		made.OmitProperties()
	}
	if !hasPayload {
		made.OmitPayload()
	}
	k.silent = &lastMessage{Message: cloned(&made), incomplete: !hasPayload || !hasProperties, condition: s.condition, target: s.target}
	k.silent.original = bytes.Equal(made.Payload, m.Payload)
	return nil
}

// Tracks reports whether a rule with Silence has had a message on a topic, and has not reported the topic as silent since.
func (h *Hook) Tracks(topic string) bool {
	s := h.current.Load().silent
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.topics.byKey[topic]
	if e == nil {
		return false
	}
	last := entryIn(e).silent
	mayBeReported := !last.restored.IsZero() && time.Since(last.restored) >= s.after // just before a crash
	return !last.never && !mayBeReported
}

// takeSilent returns the last messages of topics that have been silent for long enough, and stops tracking
// these topics until their next message. It also returns the minimum time until another is due.
func (s *silence) takeSilent() (all []*lastMessage, next time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.topics.order.Len() > 0 {
		oldest := entryIn(s.topics.order.Back())
		if left := s.after - time.Since(oldest.used); left > 0 {
			return all, left
		}
		oldest.silent.stored, oldest.stored = oldest.stored, false // see markReported
		all = append(all, oldest.silent)
		s.topics.remove(oldest)
	}
	return all, s.after
}

// begin calls pass with the last message of each topic that falls silent, until end is called. Timers wait
// while the server is not serving.
func (s *silence) begin(isServing func() bool, pass func(*lastMessage)) {
	s.done.Go(func() {
		for {
			next := min(s.after, time.Second)
			if isServing() {
				var silent []*lastMessage
				silent, next = s.takeSilent()
				for _, m := range silent {
					pass(m)
				}
				s.markReported(silent)
			}
			if !pause.Sleep(next, nil, s.stop) {
				return
			}
		}
	})
}

func (s *silence) end() {
	close(s.stop)
	s.done.Wait()
}
