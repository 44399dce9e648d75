package mqtt

import (
	"context"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// An ended session stays in the store until the outcomes of its messages are there; see durable_ended.go.

// receiverTopic marks the Will in an ended session's record that is really its former ClientID. No release publishes the
// Will of such a record.
const receiverTopic = "$receiver"

// receiverID returns the ClientID for the session's outcomes, or "" if it has none. Of the collectors, only bridges to
// other brokers have outcomes.
func (s *session) receiverID() string {
	switch {
	case !s.belongsToClient() && !s.collector.goesToBroker():
		return ""
	case s.clientID == "" && s.backlog != nil && s.backlog.will != nil:
		return string(s.backlog.will.Payload)
	}
	return s.clientID
}

// goesToBroker reports whether the collector passes its messages on to another broker; c may be nil.
func (c *Collector) goesToBroker() bool { return c != nil && c.toBroker.Load() }

// mayHaveOutcomes reports whether any of the session's deliveries can have an outcome.
func (s *session) mayHaveOutcomes() bool { return s.server.outcomes.isActive() && s.receiverID() != "" }

// receiverRecord returns the Will for the record of an ended session, or nil.
func (s *session) receiverRecord() *packets.Will {
	if !s.mayHaveOutcomes() {
		return nil
	}
	return &packets.Will{Topic: receiverTopic, Payload: []byte(s.receiverID())}
}

// mayHaveSpilledOutcomes reports whether an ended session must read its stored queue for outcomes. s.mu is held.
func (s *session) mayHaveSpilledOutcomes() bool {
	return s.mayHaveOutcomes() && s.backlog.spilled > 0
}

// dropSpilledOrDrain calls dropSpilled. A client with Clean Start waits for this, so a queue that may have outcomes is
// drained in the background if it is long, or is still being written. So is any very long one that must be read.
func (s *session) dropSpilledOrDrain() {
	b := s.backlog
	if b == nil {
		return
	}
	s.mu.Lock()
	isSlow := s.openQueueLocked() != nil || b.spilled > maximumLoaded || (b.spilled > 0 && b.stable < b.next)
	drains := isSlow && s.mayHaveOutcomes()
	isVeryLong := b.spilled > maximumCounted && s.mustReadSpilled()
	b.unread = b.unread || drains || isVeryLong
	s.unlock()
	switch {
	case drains:
		s.server.spawn(s.drainEnded) // if the server has stopped, the next one continues
	case isVeryLong:
		s.server.spawn(s.dropSpilled)
	default:
		s.dropSpilled()
	}
}

// drainEnded drops the stored messages that have outcomes, page by page, and then all others.
func (s *session) drainEnded() {
	server := s.server
	for s.hasPendingCommits() {
		if !server.wait(10 * time.Millisecond) {
			return
		}
	}
	hasOutcome := func(e *queueEntry) bool {
		return !e.inFlight && !e.shared && len(s.outcomeCollectors(&e.delivery, OutcomeDropped)) > 0
	}
	for s.dropStored(context.Background(), DropSessionEnded, hasOutcome) != nil {
		isDamaged := server.options.Store.Err() == nil && server.repair.isClean()
		if !server.wait(readBackoff) {
			return
		}
		if isDamaged {
			break
		}
	}
	s.dropSpilled()
}

func (s *session) hasPendingCommits() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.backlog.stable < s.backlog.next
}
