package mqtt

import (
	"math"
	"sync"
	"time"
)

// instant is a time on the server's monotonic clock: nanoseconds since the
// server was made. Wall clock jumps do not affect it.
type instant int64

// clock tells the server's time. It alone knows the wall clock, for times that
// are shown or outlive the server.
type clock struct {
	start time.Time
	walls *wallClock
}

// newClock takes Options.WallClock.
func newClock(wall func() time.Time) clock {
	start := time.Now().Add(-time.Nanosecond)
	return clock{start: start, walls: newWallClock(start, wall)}
}

// now is always positive, so that zero can mean "no time".
func (c clock) now() instant { return instant(time.Since(c.start)) }

// after is the instant d from now, or the latest possible instant.
func (c clock) after(d time.Duration) instant {
	now := c.now()
	return now + min(instant(d), math.MaxInt64-now)
}

// at is the instant of a wall clock time, by the wall clock as it is now; negative
// if that was before the server was made.
func (c clock) at(t time.Time) instant {
	wall, now := c.walls.both()
	return now + instant(t.Sub(wall))
}

// atMicroseconds is at for a time that microsecondsOf has made.
func (c clock) atMicroseconds(t int64) instant { return c.at(time.UnixMicro(t)) }

// wall is the wall clock time of an instant, by the wall clock as it is now.
func (c clock) wall(at instant) time.Time {
	wall, now := c.walls.both()
	return wall.Add(time.Duration(at - now))
}

// wallNow is the current wall clock time, for a store.
func (c clock) wallNow() time.Time {
	wall, _ := c.walls.both()
	return wall
}

// timestamp is the timestamp reported for what happens now.
func (c clock) timestamp() time.Time { return time.Now() }

// timestampAfter is date to the microsecond, as in databases, but always later than last:
// messages sent in a burst get distinct timestamps, which tell their rows apart.
func (c clock) timestampAfter(last time.Time) time.Time {
	date := c.timestamp()
	date = date.Add(-time.Duration(date.Nanosecond() % 1000)) // Truncate would drop the monotonic reading
	if ahead := last.Round(0).Sub(date); ahead >= 0 && ahead < clockStep {
		return last.Add(time.Microsecond)
	}
	return date
}

// stored is an instant in nanoseconds since 1970, for a store. This run reads it
// back as the same instant, even if the wall clock changes in between; a later run
// interprets it by its own wall clock.
func (c clock) stored(at instant) int64 { return c.walls.stored(at) }

// restored is the instant of a time that stored has made.
func (c clock) restored(stored int64) instant { return c.walls.restored(stored) }

// Dates that users give and are told, as of delayed messages and histories, are stored as they are.

func nanosecondsOf(date time.Time) int64 { return date.UnixNano() }

func microsecondsOf(date time.Time) int64 { return date.UnixMicro() }

// dateOfMicroseconds undoes microsecondsOf exactly, for a timestamp that members compare. Timers use atMicroseconds.
func dateOfMicroseconds(n int64) time.Time { return time.UnixMicro(n) }

// dateOf is a time since 1970, in UTC.
func dateOf(seconds, nanoseconds int64) time.Time { return time.Unix(seconds, nanoseconds).UTC() }

// wallClock relates the server's clock to the wall clock, each time the wall
// clock is set. The low bits of a stored time identify the setting it refers
// to.
type wallClock struct {
	mu      sync.Mutex
	read    func() (wall time.Time, now instant)
	offsets []int64 // nanoseconds from 1970 to instant 0, one for each setting
	first   uint16  // low bits of the first setting's times; most likely unique to this run
}

const (
	epochMask = 1<<16 - 1   // 66 us
	clockStep = time.Second // the clock was set if it is off by more
)

func newWallClock(start time.Time, wall func() time.Time) *wallClock {
	w := &wallClock{read: func() (time.Time, instant) {
		now := time.Now()
		if wall == nil {
			return now.Round(0), instant(now.Sub(start))
		}
		return wall().Round(0), instant(now.Sub(start))
	}}
	first, now := w.read()
	w.offsets = []int64{first.UnixNano() - int64(now)}
	w.first = uint16(start.UnixNano() / (epochMask + 1) & epochMask)
	return w
}

// both reads the two clocks.
func (w *wallClock) both() (wall time.Time, now instant) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.read()
}

// epochLocked is the number of the setting in force. w.mu is held.
func (w *wallClock) epochLocked() int {
	wall, now := w.read()
	zero := wall.UnixNano() - int64(now)
	if last := w.offsets[len(w.offsets)-1]; time.Duration(zero-last).Abs() > clockStep {
		w.offsets = append(w.offsets, zero)
	}
	return len(w.offsets) - 1
}

func (w *wallClock) stored(at instant) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.epochLocked()
	zero := w.offsets[n]
	t, label := zero+min(int64(at), math.MaxInt64-max(0, zero)), int64(w.first+uint16(n))
	return (t-label)&^epochMask | label // not later than t
}

func (w *wallClock) restored(stored int64) instant {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.epochLocked()
	if said := int(uint16(stored&epochMask) - w.first); said < n {
		n = said
	}
	return instant(stored - w.offsets[n])
}
