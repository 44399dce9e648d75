package retry

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoffGrow(t *testing.T) {
	t.Parallel()
	p := Backoff{First: time.Second, Longest: 5 * time.Second}
	for range 2 {
		var got []time.Duration
		for range 5 {
			got = append(got, p.Next()/time.Second)
		}
		if want := []time.Duration{1, 2, 4, 5, 5}; !slices.Equal(got, want) {
			t.Errorf("have %d, want %d seconds", got, want)
		}
		p.Reset()
	}
}

func TestRandomPauses(t *testing.T) {
	t.Parallel()
	same := Backoff{First: time.Second, Longest: time.Second, Random: true}
	p := Backoff{First: time.Second, Longest: time.Minute, Random: true}
	var longest time.Duration
	for i := range 1000 {
		if d := same.Next(); d != time.Second {
			t.Fatalf("pause %d is %v, where all are to last a second", i, d)
		}
		d := p.Next()
		if first := i == 0; first && d >= time.Second || !first && d < time.Second || d > time.Minute {
			t.Fatalf("pause %d is %v", i, d)
		}
		longest = max(longest, d)
	}
	if longest < 30*time.Second {
		t.Errorf("the longest of 1000 is %v", longest)
	}
	if p.Reset(); p.Next() >= time.Second {
		t.Error("after a success the first pause is a long one")
	}
}

func TestWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := Backoff{First: time.Second, Longest: time.Minute}
		began, end := time.Now(), make(chan struct{})
		for _, want := range []time.Duration{time.Second, 3 * time.Second} {
			if !p.Wait(end) || time.Since(began) != want {
				t.Errorf("a pause is over after %v, want %v", time.Since(began), want)
			}
		}
		time.AfterFunc(time.Second, func() { close(end) })
		if p.Wait(end) || time.Since(began) != 4*time.Second {
			t.Errorf("it ends after %v", time.Since(began))
		}
	})
}

func TestWaitWithoutPause(t *testing.T) {
	t.Parallel()
	done := make(chan struct{})
	if !Wait(done, 0) {
		t.Error("Wait reports that it was interrupted")
	}
	close(done)
	if Wait(done, 0) {
		t.Error("Wait ignores the closed channel")
	}
}
