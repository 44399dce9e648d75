package clock

import (
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestClockDoesNotOverflow(t *testing.T) {
	t.Parallel()
	c := New(nil)
	for _, d := range []time.Duration{0, time.Hour, math.MaxInt64 - 1, math.MaxInt64} {
		if at, now := c.After(d), c.Now(); at < Instant(d) || d > time.Minute && at < now {
			t.Errorf("%v from now is %d, now is %d", d, at, now)
		}
	}
}

// A time that was stored is the same instant again, however often the wall clock
// is set in between. A later run goes by the wall clock as it is then.
func TestStoredInstants(t *testing.T) {
	t.Parallel()
	s, later := New(nil), New(nil)
	later.walls.first = s.walls.first + 1000 // as that of any other moment
	const exactly = 100 * time.Microsecond
	was, stored := []Instant{}, []int64{}
	for _, by := range []time.Duration{0, time.Hour, -3 * time.Hour, time.Millisecond, 50 * 365 * 24 * time.Hour} {
		s.Shift(by)
		was = append(was, s.After(by.Abs()))
		stored = append(stored, s.Stored(was[len(was)-1]))
		for i, at := range was {
			if got := s.Restored(stored[i]); time.Duration(got-at).Abs() > exactly {
				t.Errorf("after setting %d: instant %d of setting %d is restored as %d", len(was), at, i, got)
			}
		}
	}
	later.Shift(time.Minute)
	wall, now := later.walls.both()
	if got, want := later.Restored(stored[0]), now+Instant(time.Unix(0, stored[0]).Sub(wall)); time.Duration(got-want).Abs() > time.Second {
		t.Errorf("a later run restores %d, want %d", got, want)
	}
	if last := s.Stored(math.MaxInt64); last < math.MaxInt64-epochMask {
		t.Errorf("the last instant is stored as %d", last)
	}
}

// TestDatesDiffer has messages that come at once, then a clock that was set back.
func TestDatesDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, now := New(nil), time.Now()
		var last time.Time
		for i := range 3 {
			if last = c.TimestampAfter(last); last.Sub(now) != time.Duration(i)*time.Microsecond {
				t.Errorf("message %d has the date %v, %v after it came", i, last, last.Sub(now))
			}
		}
		if date := c.TimestampAfter(now.Add(time.Hour)); !date.Equal(now) {
			t.Errorf("after the clock was set back: %v, want %v", date, now)
		}
	})
}

// TestDatesAreMonotonic is not in a bubble, where times have no monotonic reading.
func TestDatesAreMonotonic(t *testing.T) {
	t.Parallel()
	date := New(nil).TimestampAfter(time.Time{})
	if !strings.Contains(date.String(), " m=") || date.Nanosecond()%1000 != 0 {
		t.Errorf("%v has no monotonic reading, or parts of a microsecond", date)
	}
}
