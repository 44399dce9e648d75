package mqtt

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// ErrHistoryTopics is matched by the error for a HistoryQuery whose Last covers more topics than
// Capabilities.MaximumHistoryTopics or the memory budget allow.
var ErrHistoryTopics = errors.New("too many topics for a request for the last messages of each")

// errHistoryBusy makes a subscriber wait until other readers have finished.
var errHistoryBusy = fmt.Errorf("%w: other readers of the history use their share of the memory budget", packets.ErrServerBusy)

// MessageHistoryStats are the counters shared by all histories.
type MessageHistoryStats struct {
	// Refused counts the requests and subscriptions that failed with ErrHistoryTopics.
	Refused int64
	// ClockLead is how far the timestamps of new messages are ahead of the wall clock, after the clock was
	// set back.
	ClockLead time.Duration
}

// MessageHistoryStats returns the current counters.
func (s *Server) MessageHistoryStats() MessageHistoryStats {
	hs, now := &s.histories, seqTimeOf(s.clock.WallNow())
	hs.mu.Lock()
	defer hs.mu.Unlock()
	stats := MessageHistoryStats{Refused: hs.refused.Load()}
	if hs.last > now && !hs.wasFarAheadLocked(now) {
		stats.ClockLead = time.Duration(hs.last-now) * time.Microsecond
	}
	return stats
}

// tailOverhead estimates the memory of one topic in a reader's tails, apart from its name.
const tailOverhead = 160

// tailMemory is the memory that one reader's tails charge against the memory budget.
type tailMemory struct {
	owner *messageHistories
	bytes atomic.Int64
	stop  func() bool
}

// newTailMemory returns an empty reservation that is released when ctx ends, at the latest.
func (hs *messageHistories) newTailMemory(ctx context.Context) *tailMemory {
	m := &tailMemory{owner: hs}
	m.stop = context.AfterFunc(ctx, m.reset)
	return m
}

// grow reserves memory for one more topic. All readers together may use half of the budget.
func (m *tailMemory) grow(topic string) error {
	size, budget := int64(len(topic)+tailOverhead), m.owner.server.options.MemoryBudget
	own, all := m.bytes.Add(size), m.owner.tailBytes.Add(size)
	switch {
	case budget == 0 || all <= budget/2:
		return nil
	case own > budget/2:
		return fmt.Errorf("%w: they need more than half of the memory budget; use a narrower filter", ErrHistoryTopics)
	}
	return errHistoryBusy
}

func (m *tailMemory) reset() { m.owner.tailBytes.Add(-m.bytes.Swap(0)) }

// release ends the reservation; m may be nil.
func (m *tailMemory) release() {
	if m != nil {
		m.stop()
		m.reset()
	}
}

// refuseReplay removes a subscription whose history cannot be read completely. Its SUBACK has been sent, so
// the only way to notify the client is to disconnect it.
func (s *session) refuseReplay(c *Client, filter string, err error) {
	server := s.server
	server.histories.refused.Add(1)
	if server.limitedWarnings.allows() {
		server.log.Warn("history subscription ended", "client_id", s.clientID, "filter", filter, "err", err)
	}
	server.unsubscribe(s, filter, nil)
	c.stop(protocolErrorf(packets.ErrQuotaExceeded, "history: %v", err))
}

// seqTimes never decrease, so after the wall clock is set back they run ahead until it catches up. Beyond
// maximumClockLead that would take too long: messages then get a time separate from their seqTime, like
// messages from peers. A clock before earliestDate is assumed to be wrong itself, as on a device that boots
// in 1970.
const (
	maximumClockLead = seqTime(24 * time.Hour / time.Microsecond)
	earliestDate     = seqTime(1_767_225_600 * 1e6) // 2026-01-01
)

// wasFarAheadLocked reports whether messages get a time separate from their seqTime. Members cannot do that,
// because they fetch from each other by time. hs.mu is held.
func (hs *messageHistories) wasFarAheadLocked(now seqTime) bool {
	return hs.server.members == nil && now >= earliestDate && (hs.last-now > maximumClockLead || hs.corrected > 0 && hs.last > now)
}

// correctTime returns the provenance of a message that is published here.
func (hs *messageHistories) correctTime() provenance {
	now := seqTimeOf(hs.server.clock.WallNow())
	hs.mu.Lock()
	if !hs.wasFarAheadLocked(now) {
		hs.corrected = 0
		hs.mu.Unlock()
		return provenance{}
	}
	first := hs.corrected == 0 || hs.corrected-now > maximumClockLead
	if first {
		hs.corrected = 0
	}
	hs.corrected = max(hs.corrected+1, now)
	from, last := provenance{time: hs.corrected, corrected: true}, hs.last
	hs.mu.Unlock()
	if first {
		hs.server.log.Warn("the history has messages with a future date: the clock was ahead when they were published", "latest", last.time())
	}
	return from
}
