package history

import (
	"math"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
)

// Time is a sequence timestamp: the time at which a message was appended, in microseconds since 1970. It
// is strictly increasing across all histories of a server, even if the clock is set back. It is also the
// time of its message, unless the record has an earlier one; see flagOwnTime.
type Time int64

// maxTime is later than every real time.
const maxTime Time = math.MaxInt64 - 1

// TimeOf converts a date to a Time. Dates before 1970 become 0.
func TimeOf(t time.Time) Time { return Time(max(0, clock.Microseconds(t))) }

// Wall converts a Time to a date in UTC.
func (at Time) Wall() time.Time { return clock.FromUnix(int64(at/1e6), int64(at%1e6)*1e3) }

// sequence timestamps never decrease, so after the wall clock is set back they run ahead until it catches up. Beyond
// maximumClockLead that would take too long: messages then get a time separate from their sequence timestamp.
// A clock before earliestDate is assumed to be wrong itself, as on a device that boots
// in 1970.
const (
	maximumClockLead = Time(24 * time.Hour / time.Microsecond)
	earliestDate     = Time(1_767_225_600 * 1e6) // 2026-01-01
)

// wasFarAheadLocked reports whether messages get a time separate from their sequence timestamp. hs.mu is held.
func (hs *Set) wasFarAheadLocked(now Time) bool {
	return now >= earliestDate && (hs.last-now > maximumClockLead || hs.corrected > 0 && hs.last > now)
}

// correctTime returns the time for a new message, or 0 if that is its sequence timestamp.
func (hs *Set) correctTime() Time {
	now := TimeOf(hs.opts.Clock.WallNow())
	hs.mu.Lock()
	if !hs.wasFarAheadLocked(now) {
		hs.corrected = 0
		hs.mu.Unlock()
		return 0
	}
	first := hs.corrected == 0 || hs.corrected-now > maximumClockLead
	if first {
		hs.corrected = 0
	}
	hs.corrected = max(hs.corrected+1, now)
	corrected, last := hs.corrected, hs.last
	hs.mu.Unlock()
	if first {
		hs.opts.Log.Warn("message history has future timestamps; the clock was ahead when the messages were published", "latest", last.Wall())
	}
	return corrected
}

// Tick returns the time that a message would get if it were appended now, and makes later messages follow it.
func (hs *Set) Tick() Time {
	now := TimeOf(hs.opts.Clock.WallNow())
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.last = max(hs.last+1, now)
	return hs.last
}

// ClockLead returns how far the times of new messages are ahead of the wall clock.
func (hs *Set) ClockLead() time.Duration {
	now := TimeOf(hs.opts.Clock.WallNow())
	hs.mu.Lock()
	defer hs.mu.Unlock()
	if hs.last <= now || hs.wasFarAheadLocked(now) {
		return 0
	}
	return time.Duration(hs.last-now) * time.Microsecond
}
