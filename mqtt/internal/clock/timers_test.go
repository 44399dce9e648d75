package clock

import (
	"math/rand/v2"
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

func TestConnectTimeoutsShareOneWakeUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, wakes := New(nil), 0
		timers := NewTimers(c)
		timers.expireDue()
		for range 100 {
			timer := new(Timer)
			timers.Set(timer, c.After(10*time.Second))
			timers.Set(timer, c.After(time.Minute))
			select {
			case <-timers.wake:
				wakes++
				timers.expireDue()
			case <-time.After(time.Millisecond):
			}
		}
		if wakes != 1 {
			t.Errorf("%d wake-ups, want 1", wakes)
		}
	})
}

func TestRescheduledTimersFireOnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, done, rng := New(nil), make(chan struct{}), rand.New(rand.NewPCG(1, 2))
		timers := NewTimers(c)
		var wg sync.WaitGroup
		wg.Go(func() { timers.Run(done) })
		var all [4]Timer
		for i := range all {
			all[i].Owner = ownerFunc(func(now Instant) {
				if at, _ := timers.When(&all[i]); at != now {
					t.Errorf("a timer for %d fired at %d", at, now)
				}
			})
		}
		for range 2000 {
			timers.Stop(&all[rng.IntN(len(all))])
			timers.Set(&all[rng.IntN(len(all))], c.After(time.Second<<rng.IntN(14)))
			<-time.After(time.Second << rng.IntN(12))
			synctest.Wait()
			for i := range all {
				if at, set := timers.When(&all[i]); set && at <= c.Now() {
					t.Errorf("a timer for %d has not fired at %d", at, c.Now())
				}
			}
		}
		close(done)
		wg.Wait()
	})
}
