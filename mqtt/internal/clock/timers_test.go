package clock

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

type ownerFunc func(Instant)

func (f ownerFunc) Expire(now Instant) { f(now) }

func TestTimersFireInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, done := New(nil), make(chan struct{})
		timers := NewTimers(c)
		var fired []string
		set := func(name string, d time.Duration) *Timer {
			timer := &Timer{Owner: ownerFunc(func(Instant) { fired = append(fired, name) })}
			timers.Set(timer, c.After(d))
			return timer
		}
		set("third", 3*time.Hour)
		set("second", 2*time.Second)
		timers.Set(set("first", time.Minute), c.After(time.Second))
		timers.Stop(set("stopped", time.Second))
		retired := set("retired", time.Second)
		timers.Retire(retired)
		timers.Set(retired, c.After(time.Second))

		var wg sync.WaitGroup
		wg.Go(func() { timers.Run(done) })
		<-time.After(4 * time.Hour)
		close(done)
		wg.Wait()
		if want := []string{"first", "second", "third"}; !slices.Equal(fired, want) {
			t.Errorf("fired %q, want %q", fired, want)
		}
	})
}
