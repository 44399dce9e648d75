package yield

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Work rests after each stretch while others are busy, and for a short time after that.
func TestPace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		crowded := false
		p := &Pace{contended: func() bool { return crowded }}
		for _, step := range []struct {
			name       string
			crowded    bool
			work, want time.Duration
		}{
			{"alone", false, timeSlice, 0},
			{"within a stretch", true, timeSlice / 2, 0},
			{"at its end", true, timeSlice / 2, throttleSleep},
			{"soon after", false, timeSlice, throttleSleep},
			{"alone again", false, contentionMemory, 0},
		} {
			crowded = step.crowded
			<-time.After(step.work)
			began := time.Now()
			if p.Pass(); time.Since(began) != step.want {
				t.Errorf("%s: it rests for %v, want %v", step.name, time.Since(began), step.want)
			}
		}
	})
}

// Work that has had to wait long for a processor goes on for longer, so that it still ends.
func TestPaceKeepsItsShare(t *testing.T) {
	t.Parallel()
	for paused, want := range map[time.Duration]time.Duration{
		throttleSleep:         timeSlice,
		27 * time.Millisecond: 3 * time.Millisecond,
		time.Minute:           maxTimeSlice,
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &Pace{contended: func() bool { <-time.After(paused - throttleSleep); return true }}
			p.Pass()
			if got := time.Until(p.next); got != want {
				t.Errorf("after a pause of %v it works for %v, want %v", paused, got, want)
			}
		})
	}
}

// The runtime tells whether others compute.
func TestPaceSeesOthers(t *testing.T) { // not parallel: it counts goroutines
	p := NewPace()
	defer p.Close()
	await := func(want bool) {
		t.Helper()
		for end := time.Now().Add(time.Minute); p.contended() != want; <-time.After(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("crowded is never %v", want)
			}
		}
	}
	await(false)
	var over atomic.Bool
	var others sync.WaitGroup
	defer others.Wait()
	defer over.Store(true)
	for range runtime.GOMAXPROCS(0) {
		others.Go(func() {
			for !over.Load() {
				runtime.Gosched()
			}
		})
	}
	await(true)
}
