package slowness

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestMeter(t *testing.T) {
	for _, tt := range []struct {
		name        string
		took, pause time.Duration
		want        bool
	}{
		{"busy with quick operations", threshold - 1, 0, false},
		{"occasional hiccups", 4 * time.Second, 20 * time.Second, false},
		{"always a little slow", threshold, 0, true},
		{"slow half of the time", 3 * time.Second, 3 * time.Second, true},
		{"stopped", time.Hour, 0, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var m Meter
			for began := time.Now(); time.Since(began) < 2*time.Minute; <-time.After(tt.pause) {
				o := m.Begin()
				m.Begin().End() // a quick operation hides no slow one
				<-time.After(tt.took)
				if time.Since(began) > 30*time.Second && m.IsSlow() != tt.want {
					t.Fatalf("%s: slow is %t after %v", tt.name, !tt.want, time.Since(began))
				}
				o.End()
			}
			<-time.After(21 * time.Second)
			if m.IsSlow() {
				t.Errorf("%s: it is still slow afterward", tt.name)
			}
		})
	}
}

func TestReadingDoesNotWaitForAHungPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Reading[int]
		values, began := make(chan int, 2), time.Now()
		read := func() int { return <-values }
		values <- 1
		for range 5 {
			if got := r.Get(read); got != 1 || time.Since(began) > readingTimeout {
				t.Errorf("got %d after %v", got, time.Since(began))
			}
		}
		values <- 2
		values <- 3
		synctest.Wait()
		if got := r.Get(read); got != 3 {
			t.Errorf("got %d after the recovery, want the current value", got)
		}
	})
}
