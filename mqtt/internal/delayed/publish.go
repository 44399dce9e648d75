package delayed

import (
	"container/heap"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
)

// Host is the broker, as the Scheduler needs it.
type Host interface {
	// Ready returns an error if nothing can be published now. If storeFull is set, only messages that need no
	// store can be.
	Ready() (storeFull bool, err error)
	// Publish calls fill, and commits the messages that it publishes atomically with an empty record for each key
	// that it returns. If storeFull is set it commits nothing, and ignores the keys.
	Publish(storeFull bool, fill func(PublishFunc) (keys []string)) error
	// MemoryTight reports whether the server is short of memory for a message to a topic.
	MemoryTight(topic string) bool
}

// PublishFunc publishes a due message. login is the value passed to Admit, or nil after a restart. The error is
// the reason for an outcome other than Published or Delivered.
type PublishFunc func(m *Message, login any) (Outcome, error)

// Outcome is the result of an attempt to publish a due message.
type Outcome int

const (
	// Published means that the message takes effect if the commit succeeds.
	Published Outcome = iota
	// Delivered means that it has reached all receivers, even if the commit fails.
	Delivered
	// Dropped means that it was rejected permanently.
	Dropped
	// TopicBlocked postpones it, along with its client's later messages to the same topic.
	TopicBlocked
	// ClientBlocked postpones it, along with all later messages of its client.
	ClientBlocked
)

const (
	// The limits of one commit.
	batchMessages = 256
	batchBytes    = 1 << 20

	// maximumRetryDelay is the longest delay before a postponed message is retried.
	maximumRetryDelay = 10 * time.Second
)

// Run publishes messages as they become due, until stopping is closed. A commit that keeps failing is retried
// until done is closed.
func (s *Scheduler) Run(stopping, done <-chan struct{}) {
	for {
		due, wait := s.takeDue()
		if len(due) > 0 && !s.publishAndErase(due, done) {
			return
		}
		var timeout <-chan time.Time
		if len(due) > 0 || wait > 0 {
			timeout = time.After(wait)
		}
		select {
		case <-stopping:
			return
		case <-s.wake:
		case <-timeout:
		}
	}
}

// takeDue removes a batch of due entries from the schedule. If none is due, wait is the time until the next one
// is, or 0 if the schedule is empty.
func (s *Scheduler) takeDue() (due []*entry, wait time.Duration) {
	now := s.cfg.Clock.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for size := int64(0); len(s.schedule) > 0 && s.schedule[0].due <= now && len(due) < batchMessages && size < batchBytes; {
		due, size = append(due, s.schedule[0]), size+s.schedule[0].size
		heap.Pop(&s.schedule)
	}
	if len(due) == 0 && len(s.schedule) > 0 {
		wait = time.Duration(s.schedule[0].due - now)
	}
	return due, wait
}

// publishAndErase publishes a batch and then deletes its records. It returns false if the server stops first.
func (s *Scheduler) publishAndErase(due []*entry, done <-chan struct{}) bool {
	var finished []*entry
	published := s.retry(len(due), done, func() (err error) {
		finished, err = s.publish(due)
		return err
	})
	if !published || len(finished) == 0 {
		return published
	}
	return s.retry(len(finished), done, func() error { return s.erase(context.Background(), finished) })
}

// retry calls step with exponential backoff until it succeeds. It returns false if the server stops first.
func (s *Scheduler) retry(messages int, done <-chan struct{}, step func() error) bool {
	for pause := time.Second; ; pause = min(2*pause, time.Minute) {
		err := step()
		if err == nil || errors.Is(err, s.cfg.ErrClosed) {
			return err == nil
		}
		s.cfg.Log.Warn("due delayed messages are waiting for the store", "messages", messages, "err", err)
		select {
		case <-done:
			return false
		case <-time.After(pause):
		}
	}
}

// publish publishes a batch and writes its markers, in one commit. It reschedules the postponed entries and
// returns the others.
func (s *Scheduler) publish(due []*entry) (finished []*entry, err error) {
	storeFull, err := s.cfg.Host.Ready()
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(s.postponed, func(_ stream, until clock.Instant) bool { return until <= due[0].due })
	messages, err := s.read(due)
	if err != nil {
		return nil, err
	}
	var published, dropped int64
	retryAt := make([]clock.Instant, len(due)) // 0 if the entry is finished
	fill := func(publish PublishFunc) (markers []string) {
		for i, m := range messages {
			if retryAt[i] = s.blockedUntil(due[i]); retryAt[i] != 0 || m == nil {
				continue
			}
			err := s.attempt(publish, due[i], m)
			switch retryAt[i] = s.blockedUntil(due[i]); {
			case retryAt[i] != 0:
				continue
			case err != nil:
				dropped++
			default:
				published++
			}
			if s.cfg.Durable {
				markers = append(markers, due[i].key+markerSuffix)
			}
		}
		return markers
	}
	if !slices.ContainsFunc(messages, func(m *Message) bool { return m != nil }) {
		fill(nil) // only sets retryAt
	} else if err := s.cfg.Host.Publish(storeFull, fill); err != nil {
		s.markDelivered(due)
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for i, e := range due {
		if retryAt[i] == 0 {
			finished = append(finished, e)
			continue
		}
		if e.postponements == 0 {
			s.stats.Postponed++
		}
		e.due, e.postponements = retryAt[i], min(e.postponements, math.MaxUint8-1)+1
		s.scheduleLocked(e)
	}
	s.stats.Published += published
	s.stats.Dropped += dropped
	return finished, nil
}

// read returns the messages of entries, with nil for those that are already published, blocked or unreadable.
func (s *Scheduler) read(due []*entry) ([]*Message, error) {
	messages := make([]*Message, len(due))
	for i, e := range due {
		if e.published || s.blockedUntil(e) != 0 {
			continue
		}
		value, err := bucket.Get(s.cfg.Bucket, e.key)
		if err != nil {
			return nil, err
		}
		if m, ok := decode(e.key, value); ok {
			messages[i] = m
		}
	}
	return messages, nil
}

// blockedUntil returns when the postponed messages that e must not overtake are retried, or 0 if there are none.
func (s *Scheduler) blockedUntil(e *entry) clock.Instant {
	if until := max(s.postponed[e.stream], s.postponed[stream{client: e.stream.client}]); e.due < until {
		return until
	}
	return 0
}

// attempt publishes one message, and blocks its stream if it has to be postponed.
func (s *Scheduler) attempt(publish PublishFunc, e *entry, m *Message) error {
	m.Repeat = m.Repeat || e.attempted
	outcome, err := publish(m, e.login)
	e.delivered = outcome == Delivered
	switch outcome {
	case Published, Delivered, Dropped:
		e.attempted = true
		return err
	case TopicBlocked:
		s.postponed[e.stream] = s.cfg.Clock.After(min(time.Second*time.Duration(1+int(e.postponements)/4), maximumRetryDelay))
	case ClientBlocked:
		s.postponed[stream{client: e.stream.client}] = s.cfg.Clock.After(maximumRetryDelay)
	}
	if e.postponements == 0 && s.cfg.AllowWarning() {
		s.cfg.Log.Warn("delayed message postponed", "client_id", m.ClientID, "topic", m.Publish.Topic, "err", err)
	}
	return err
}

// markDelivered runs after a failed commit. Messages that needed no store have reached all their receivers, and
// must not be published again.
func (s *Scheduler) markDelivered(due []*entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range due {
		if e.delivered && !e.published {
			e.published = true
			s.stats.Published++
		}
	}
}
