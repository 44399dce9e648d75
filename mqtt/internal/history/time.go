package history

import (
	"math"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
)

// Time is a sequence timestamp: the time at which a message was appended, in microseconds since 1970. It
// is strictly increasing across all histories of a server, even if the clock is set back. The time of a
// message is the sequence timestamp that it got on the member where it was published.
type Time int64

// MaxTime is later than every real time.
const MaxTime Time = math.MaxInt64 - 1

// TimeOf converts a date to a Time. Dates before 1970 become 0.
func TimeOf(t time.Time) Time { return Time(max(0, clock.Microseconds(t))) }

// Wall converts a Time to a date in UTC.
func (at Time) Wall() time.Time { return clock.FromUnix(int64(at/1e6), int64(at%1e6)*1e3) }

// Provenance records where and when a message was published. It is zero for a message of this member.
type Provenance struct {
	Member    string
	Time      Time // the maximum value if that member has no history for the topic
	Copied    bool // the message was fetched, and goes to no subscriber
	corrected bool // the message is local, but its time is before its sequence timestamp; see correctTime
}

// hasTime reports whether the message's time differs from its sequence timestamp.
func (p Provenance) hasTime() bool { return p.Member != "" || p.corrected }

func (p Provenance) flags() byte {
	switch {
	case p.Copied:
		return flagForeign | flagCopied
	case p.hasTime():
		return flagForeign
	}
	return 0
}

// TimeOf returns the time of a message that was given the sequence timestamp at.
func (p Provenance) TimeOf(at Time) Time {
	if !p.hasTime() {
		return at
	}
	return min(at, p.Time)
}

// clockLead is how far a peer's clock may be ahead of ours. Our sequence timestamps follow it up to
// that limit, so that a response is later than its request at all members. A clock that is off by years must
// not affect them.
const clockLead = Time(time.Minute / time.Microsecond)

// lowerBound returns the minimum sequence timestamp for the message.
func (p Provenance) lowerBound(now Time) Time {
	if p.Time > now+clockLead {
		return 0
	}
	return p.Time
}

// sequence timestamps never decrease, so after the wall clock is set back they run ahead until it catches up. Beyond
// maximumClockLead that would take too long: messages then get a time separate from their sequence timestamp, like
// messages from peers. A clock before earliestDate is assumed to be wrong itself, as on a device that boots
// in 1970.
const (
	maximumClockLead = Time(24 * time.Hour / time.Microsecond)
	earliestDate     = Time(1_767_225_600 * 1e6) // 2026-01-01
)

// wasFarAheadLocked reports whether messages get a time separate from their sequence timestamp. Members cannot do that,
// because they fetch from each other by time. hs.mu is held.
func (hs *Set) wasFarAheadLocked(now Time) bool {
	return hs.opts.Member == "" && now >= earliestDate && (hs.last-now > maximumClockLead || hs.corrected > 0 && hs.last > now)
}

// correctTime returns the provenance of a message that is published here.
func (hs *Set) correctTime() Provenance {
	now := TimeOf(hs.opts.Clock.WallNow())
	hs.mu.Lock()
	if !hs.wasFarAheadLocked(now) {
		hs.corrected = 0
		hs.mu.Unlock()
		return Provenance{}
	}
	first := hs.corrected == 0 || hs.corrected-now > maximumClockLead
	if first {
		hs.corrected = 0
	}
	hs.corrected = max(hs.corrected+1, now)
	from, last := Provenance{Time: hs.corrected, corrected: true}, hs.last
	hs.mu.Unlock()
	if first {
		hs.opts.Log.Warn("message history has future timestamps; the clock was ahead when the messages were published", "latest", last.Wall())
	}
	return from
}

// Tick returns the time that a message would get if it were appended now, and makes later messages follow it.
func (hs *Set) Tick(from Provenance) Time {
	now := TimeOf(hs.opts.Clock.WallNow())
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.last = max(hs.last+1, now, from.lowerBound(now))
	return from.TimeOf(hs.last)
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
