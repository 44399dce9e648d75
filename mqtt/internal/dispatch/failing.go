package dispatch

import (
	"cmp"
	"slices"
)

// Failing summarizes the messages that have come back at least FreeAttempts times. It is not modified once it is returned.
type Failing struct {
	// IDs identifies all failing messages, for Review.Skip.
	IDs []uint64
	// ID, Topic, Publisher and Attempts describe the oldest of the messages with the most attempts.
	ID               uint64
	Topic, Publisher string
	Attempts         int
	Body             any // see Message.Body
}

// Failing returns the summary from the last review, or nil if no message is failing.
func (s *Scheduler) Failing() *Failing { return s.summary }

// reviewFailing dead-letters the skipped and the poison messages, and updates the summary.
func (s *Scheduler) reviewFailing(skips []uint64) {
	for m := range s.failing {
		m.failures.skipped = m.failures.skipped || slices.Contains(skips, m.number)
		if len(skips) > 0 && !m.failures.skipped && m.failures.strikes == 0 { // it may only have shared the batches of the skipped one
			m.failures.excused = m.Attempts()
		}
	}
	for _, l := range s.waitingLanes {
		s.deadLetterPoison(l)
	}
	var worst *Message
	ids := make([]uint64, 0, len(s.failing))
	for m := range s.failing {
		if m.Attempts() == m.failures.excused {
			continue
		}
		ids = append(ids, m.number)
		if worst == nil || cmp.Or(m.Attempts()-worst.Attempts(), cmp.Compare(worst.number, m.number)) > 0 {
			worst = m
		}
	}
	if s.summary = nil; worst != nil {
		s.summary = &Failing{IDs: ids, ID: worst.number, Topic: worst.Topic, Publisher: worst.Publisher, Attempts: worst.Attempts(), Body: worst.Body}
	}
}
