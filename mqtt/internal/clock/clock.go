// Package clock is the broker's source of time. Timeouts and expiries use the monotonic clock ([Instant]), so
// that setting the wall clock does not affect them. Only this package converts between the two clocks, for times
// that are displayed or that must survive a restart.
//
// [Timers] runs many timers on one goroutine, at the cost of a heap entry each.
package clock

import (
	"math"
	"sync"
	"time"
)

// Instant is a time on the monotonic clock, in nanoseconds since its Clock was created.
type Instant int64

// Clock reads the time. It is a small value that can be copied; create one with New.
type Clock struct {
	start time.Time
	walls *wallClock
}

// New returns a clock that starts now. wall reads the wall clock; nil means time.Now.
func New(wall func() time.Time) Clock {
	start := time.Now().Add(-time.Nanosecond)
	return Clock{start: start, walls: newWallClock(start, wall)}
}

// Now returns the current instant. It is always positive, so that zero can mean "no time".
func (c Clock) Now() Instant { return Instant(time.Since(c.start)) }

// After returns the instant d from now, or the latest possible instant if that overflows.
func (c Clock) After(d time.Duration) Instant {
	now := c.Now()
	return now + min(Instant(d), math.MaxInt64-now)
}

// At converts a wall clock time to an instant, using the current wall clock. The result is negative for a time
// before the Clock was created.
func (c Clock) At(t time.Time) Instant {
	wall, now := c.walls.both()
	return now + Instant(t.Sub(wall))
}

// Wall converts an instant to a wall clock time, using the current wall clock.
func (c Clock) Wall(at Instant) time.Time {
	wall, now := c.walls.both()
	return wall.Add(time.Duration(at - now))
}

// WallNow returns the current wall clock time, for storing.
func (c Clock) WallNow() time.Time {
	wall, _ := c.walls.both()
	return wall
}

// TimestampAfter returns the system time to the microsecond, the precision of most databases. The result is
// later than last, unless the clock was set back, so that the messages of a burst get distinct timestamps.
func (c Clock) TimestampAfter(last time.Time) time.Time {
	now := time.Now()
	now = now.Add(-time.Duration(now.Nanosecond() % 1000)) // Truncate would drop the monotonic reading
	if ahead := last.Round(0).Sub(now); ahead >= 0 && ahead < Step {
		return last.Add(time.Microsecond)
	}
	return now
}

// Stored converts an instant to nanoseconds since 1970, for storing. The same Clock restores it to the same
// instant (within 66 us), even if the wall clock is set in between. After a restart it is read as a wall clock time.
func (c Clock) Stored(at Instant) int64 { return c.walls.stored(at) }

// Restored is the inverse of Stored.
func (c Clock) Restored(stored int64) Instant { return c.walls.restored(stored) }

// Shift simulates setting the wall clock forward by d. It is for tests.
func (c Clock) Shift(d time.Duration) {
	w := c.walls
	w.mu.Lock()
	defer w.mu.Unlock()
	read := w.read
	w.read = func() (time.Time, Instant) {
		wall, now := read()
		return wall.Add(d), now
	}
}

// Nanoseconds returns a date as nanoseconds since 1970. Dates that users supply or see, such as those of delayed
// messages and histories, are stored this way instead of with Clock.Stored.
func Nanoseconds(date time.Time) int64 { return date.UnixNano() }

// Microseconds returns a date as microseconds since 1970.
func Microseconds(date time.Time) int64 { return date.UnixMicro() }

// FromMicroseconds is the exact inverse of Microseconds, for stored timestamps.
func FromMicroseconds(n int64) time.Time { return time.UnixMicro(n) }

// FromUnix converts a time since 1970 to a date in UTC.
func FromUnix(seconds, nanoseconds int64) time.Time { return time.Unix(seconds, nanoseconds).UTC() }

// Step is the drift between the two clocks above which the wall clock is assumed to have been set.
const Step = time.Second

// wallClock tracks the offset between the monotonic clock and the wall clock. A new epoch starts each time the
// wall clock is set, and the low bits of a stored time identify its epoch.
type wallClock struct {
	mu      sync.Mutex
	read    func() (wall time.Time, now Instant)
	offsets []int64 // for each epoch, the nanoseconds from 1970 to instant 0
	first   uint16  // the low bits for the first epoch; very likely different after a restart
}

const epochMask = 1<<16 - 1 // 66 us

func newWallClock(start time.Time, wall func() time.Time) *wallClock {
	w := &wallClock{read: func() (time.Time, Instant) {
		now := time.Now()
		if wall == nil {
			return now.Round(0), Instant(now.Sub(start))
		}
		return wall().Round(0), Instant(now.Sub(start))
	}}
	first, now := w.read()
	w.offsets = []int64{first.UnixNano() - int64(now)}
	w.first = uint16(start.UnixNano() / (epochMask + 1) & epochMask)
	return w
}

// both reads the two clocks.
func (w *wallClock) both() (wall time.Time, now Instant) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.read()
}

// epochLocked returns the number of the current epoch. w.mu is held.
func (w *wallClock) epochLocked() int {
	wall, now := w.read()
	zero := wall.UnixNano() - int64(now)
	if last := w.offsets[len(w.offsets)-1]; time.Duration(zero-last).Abs() > Step {
		w.offsets = append(w.offsets, zero)
	}
	return len(w.offsets) - 1
}

func (w *wallClock) stored(at Instant) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.epochLocked()
	zero := w.offsets[n]
	t, label := zero+min(int64(at), math.MaxInt64-max(0, zero)), int64(w.first+uint16(n))
	return (t-label)&^epochMask | label // not later than t
}

func (w *wallClock) restored(stored int64) Instant {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.epochLocked()
	if epoch := int(uint16(stored&epochMask) - w.first); epoch < n {
		n = epoch
	}
	return Instant(stored - w.offsets[n])
}
