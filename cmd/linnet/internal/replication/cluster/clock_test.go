package cluster

import (
	"context"
	"strings"
	"testing"
	"time"
)

func TestMedianClock(t *testing.T) {
	t.Parallel()
	right := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		ahead []time.Duration
		want  time.Duration
	}{
		"alone":                {[]time.Duration{time.Hour}, time.Hour},
		"one of two is ahead":  {[]time.Duration{time.Hour, 0}, 0},
		"one is ahead":         {[]time.Duration{0, time.Hour, time.Millisecond}, time.Millisecond},
		"one is behind":        {[]time.Duration{-time.Hour, 0, time.Millisecond}, 0},
		"one of four is ahead": {[]time.Duration{0, time.Hour, 0, time.Millisecond}, 0},
	} {
		var clocks []time.Time
		for _, a := range c.ahead {
			clocks = append(clocks, right.Add(a))
		}
		if got := median(clocks).Sub(right); got != c.want {
			t.Errorf("%s: the time is off by %v, want %v", name, got, c.want)
		}
	}
}

// The machine that leads is lost, and another one leads whose clock is wrong.
func TestClocksDiffer(t *testing.T) {
	t.Parallel()
	withFounders(t, []int{0, 1, 2}, func(t *testing.T, founder int) {
		g := newGroupFoundedBy(t, founder, t.TempDir(), 3, func(i int, o *Options) {
			o.Timeout = time.Second
			o.ahead = []time.Duration{0, time.Hour, time.Minute}[i]
		})
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		eventually(t, "a refusal because of the clock", func() bool { // at first there are other reasons
			leader, _ := g.lead()
			_, err := g.nodes[leader].Successor(g.opts[1].Address)
			if err == nil {
				t.Fatal("handed over to a machine whose clock is an hour ahead")
			}
			return leader == 1 || strings.Contains(err.Error(), "clock")
		})
		for range 2 {
			leader, _ := g.lead()
			for i, n := range g.nodes {
				for n != nil && time.Until(n.Now()).Round(10*time.Second) != time.Minute {
					select {
					case <-ctx.Done():
						t.Fatalf("machine %d goes by %v, want the middle one of the clocks", i, n.Now())
					case <-time.After(10 * time.Millisecond):
					}
				}
			}
			g.stop(leader)
		}
	})
}
