package mqtt

import (
	"context"
	"sync/atomic"
	"time"
)

// A rule publishes a result, and then acknowledges the message in its queue. After a crash between the two, it publishes
// the result again. A purge must remove neither copy, since the device may get the other one.

// repeats tracks the messages in a rule's queue whose results may have been published before. While one of them is
// unacknowledged, all that the rule publishes is treated like a PUBLISH with DUP.
type repeats struct {
	before   atomic.Uint64 // their sequence numbers are lower; 0 if there are none. It changes under session.mu
	arriving atomic.Int32  // how many have no sequence number yet
}

// isRule reports whether what the collector publishes may be derived from its queue. That is not so for a bridge.
func (c *Collector) isRule() bool {
	o := c.options.Load()
	return o == nil || o.Choose != nil
}

// expectRepeats marks all messages that a collector's session has now, if it is a rule.
func (s *session) expectRepeats() {
	if !s.collector.isRule() {
		return
	}
	s.mu.Lock()
	defer s.unlock()
	end := ^uint64(0)
	if s.backlog != nil && s.openQueueLocked() == nil {
		end = s.backlog.next
	}
	s.collector.repeats.before.Store(end)
}

// deliverAmongRepeats is like deliver, for a collector that has repeats or is getting one.
func (pub *publication) deliverAmongRepeats(rc *receiver) {
	s := rc.session
	if pub.dup {
		s.collector.repeats.arriving.Add(1)
		defer s.collector.repeats.arriving.Add(-1)
		defer s.expectRepeats()
	} else {
		s.updateRepeats()
	}
	pub.deliver(rc)
}

// updateRepeats clears the mark once the marked messages have left, and reports whether it is still set.
func (s *session) updateRepeats() bool {
	before := &s.collector.repeats.before
	if before.Load() == 0 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	end := s.endOfDeliveriesBefore(before.Load())
	before.Store(end) // the next call usually needs no scan
	return end != 0
}

// isRule reports whether the client is the connection of a rule; c may be nil.
func (c *Client) isRule() bool {
	if c == nil || !c.isCollector {
		return false
	}
	s := c.session.Load()
	return s != nil && s.collector != nil && s.collector.isRule()
}

// mayRepeat reports whether the client is a rule that may be publishing a result again.
func (c *Client) mayRepeat() bool {
	s := c.session.Load()
	return s != nil && c.isRule() && (s.collector.repeats.arriving.Load() > 0 || s.updateRepeats())
}

// mayQueueRepeat reports whether a rule or delay that gets this message may get another copy. That includes each result
// of a rule, because a purge asks only a message's last publisher whether it is final.
func (pub *publication) mayQueueRepeat() bool { return pub.dup || pub.from.isRule() }

// endOfDeliveriesBefore returns an exclusive bound for the sequence numbers below seq that may be queued or in flight, or
// 0 if there are none. Without a backlog, any delivery counts. s.mu is held.
func (s *session) endOfDeliveriesBefore(seq uint64) (end uint64) {
	b := s.backlog
	switch d := s.deferral(); {
	case d.len() > 0 && (b == nil || d.entries[0].seq < seq):
		end = seq
	case b == nil:
		if s.queue.len > 0 || s.window.used > 0 {
			end = seq
		}
	case !b.opened.Load(), b.spilled > 0 && b.from < seq, b.loaded.len > 0 && b.loaded.at(b.loaded.first).seq < seq, s.window.hasSeq(seq - 1):
		end = seq
	case s.window.used > 0:
		s.window.all(func(d *delivery) {
			if d.seq < seq {
				end = max(end, d.seq+1)
			}
		})
	}
	return end
}

// A purge waits for a rule in this many steps of this length.
const (
	ruleWaitSteps = 100
	ruleWaitStep  = 10 * time.Millisecond
)

// awaitFinalResults reports whether a collector will publish none of its results so far again, not even after a crash that
// follows the next commit. It gives a rule a moment to acknowledge the messages that it has now.
func (s *Server) awaitFinalResults(ctx context.Context, clientID string) bool {
	rule := s.registry.find(clientID)
	if rule == nil || rule.collector == nil || !rule.collector.isRule() {
		return true
	}
	if rule.backlog == nil {
		return !rule.updateRepeats()
	}
	end, err := rule.beginScan(ctx)
	if err != nil || !rule.awaitDeliveriesBefore(ctx, end) || !s.repair.isClean() {
		return false
	}
	_, err = rule.beginScan(ctx) // waits for their deletion
	return err == nil && s.repair.isClean()
}

func (s *session) awaitDeliveriesBefore(ctx context.Context, seq uint64) bool {
	for range ruleWaitSteps {
		s.mu.Lock()
		isBusy := s.endOfDeliveriesBefore(seq) != 0
		s.mu.Unlock()
		if !isBusy {
			return true
		}
		if ctx.Err() != nil || !s.server.wait(ruleWaitStep) {
			break
		}
	}
	return false
}
