package socket

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestLoadIsBusyWithManySmallReads(t *testing.T) {
	for _, tt := range []struct {
		name                     string
		connections, reads, size int
		gap                      time.Duration
		want                     bool
	}{
		{"many connections", busySenders, 1, smallRead, 0, true},
		{"few connections", busySenders - 1, 100, 1, 0, false},
		{"large reads", 100, 1, smallRead + 1, 0, false},
		{"low rate", 100, 1, 1, time.Millisecond, false},
	} {
		var l Load
		now := time.Hour
		for range tt.connections {
			var a Activity
			for range tt.reads {
				now += tt.gap
				a.Record(&l, Read{Now: now, Size: tt.size})
			}
		}
		if got, later := l.isBusy(now), l.isBusy(now+busyTime); got != tt.want || later {
			t.Errorf("%s: busy is %t and later %t, want %t and false", tt.name, got, later, tt.want)
		}
	}
}

func TestOnlyAFewRapidClientsKeepTheirGoroutines(t *testing.T) {
	for _, tt := range []struct {
		name        string
		meanGap     time.Duration
		busy        bool
		least, most float64 // the share of the reads that run inline
	}{
		{"a sensor", time.Second, false, 0.99, 1},
		{"1,000 per second", time.Millisecond, false, 0.95, 1},
		{"one request after another", 100 * time.Microsecond, false, 0, 0.01},
		{"the same, among many", 100 * time.Microsecond, true, 0.99, 1},
	} {
		var l Load
		var a Activity
		if tt.busy {
			l.SetBusy(time.Hour)
		}
		const reads = 10_000
		random, read, inline := rand.New(rand.NewPCG(1, 0)), Read{Size: 100}, 0.0
		for range reads {
			read.Silence = time.Duration(random.ExpFloat64() * float64(tt.meanGap))
			read.Now += read.Silence
			a.BeginEvent()
			if read.Inline = a.Record(&l, read); read.Inline {
				inline++
			}
		}
		if share := inline / reads; share < tt.least || share > tt.most {
			t.Errorf("%s: %.3f of the reads ran inline, want %g to %g", tt.name, share, tt.least, tt.most)
		}
	}
}

func TestInlineReadsAreLimited(t *testing.T) {
	var l Load
	var a Activity
	l.SetBusy(time.Hour)
	for range 2 {
		a.BeginEvent()
		if !a.Record(&l, Read{Size: smallRead, Inline: true}) || a.Record(&l, Read{Size: 1, Inline: true}) {
			t.Errorf("a reader must leave the loop after exactly %d bytes", smallRead)
		}
	}
}

func TestSlowReadersSuspendTheLoop(t *testing.T) {
	for _, tt := range []struct {
		name        string
		took, every time.Duration
		least, most float64 // the share of readers that run inline
	}{
		{"fast", slowReader, slowReader, 1, 1},
		{"rare pauses", time.Second, 2 * time.Second, 1, 1},
		{"slow", time.Millisecond, time.Millisecond, 0.001, 0.01},
		{"often blocked", 2 * StallTime, 4 * StallTime, 0.001, 0.02},
	} {
		var l Load
		inline, all := 0.0, 0.0
		for now := time.Duration(0); now < time.Minute; now += tt.every {
			if all++; l.Inline(now) {
				inline++
				l.recordDelay(now, tt.took)
			}
		}
		if share := inline / all; share < tt.least || share > tt.most {
			t.Errorf("%s: %.4f of the readers ran inline, want %g to %g", tt.name, share, tt.least, tt.most)
		}
	}
}

func TestPreemptionDoesNotSuspendTheLoop(t *testing.T) {
	for oneIn, wantInline := range map[int]bool{500: true, 20: false} {
		var l Load
		var allowance delayAllowance
		now := time.Duration(0)
		for i := 1; now < time.Second && l.Inline(now); i++ {
			took := 5 * time.Microsecond
			if i%oneIn == 0 {
				took = 3 * time.Millisecond
			}
			now += took
			l.recordDelay(now, allowance.excess(took))
		}
		if l.Inline(now) != wantInline {
			t.Errorf("with one slow reader in %d, inline is %t", oneIn, !wantInline)
		}
	}
}

// The delays of a busy host are injected at random points of the readers, of which hooks are a small part.
func TestOnlyHooksAndBlockedReadersSuspendTheLoop(t *testing.T) {
	for _, tt := range []struct {
		name        string
		oneIn       int // reader is delayed
		delay       time.Duration
		inHook      float64 // the probability that the delay is inside a hook
		blocks      bool    // the reader never continues
		least, most float64 // the share of the time in which readers run inline
	}{
		{"busy host", 20, 3 * time.Millisecond, 0.02, false, 1, 1},
		{"throttled container", 50, 80 * time.Millisecond, 0.02, false, 1, 1},
		{"slow CPU", 1, 300 * time.Microsecond, 0, false, 1, 1},
		{"slow hook", 1, time.Millisecond, 1, false, 0, 0.05},
		{"sometimes slow hook", 20, 20 * time.Millisecond, 1, false, 0, 0.05},
		{"blocked readers", 20, time.Hour, 0, true, 0, 0.05},
	} {
		const duration = 20 * time.Second
		l, r := new(Loop), rand.New(rand.NewPCG(1, 0))
		w, inline := &worker{loop: l}, duration
		for now := time.Duration(0); now < duration; {
			if !l.Inline(now) {
				now, inline = now+time.Millisecond, inline-time.Millisecond
				continue
			}
			timed, took, hooks := l.timesHooks(now), 20*time.Microsecond, time.Duration(0)
			if r.IntN(tt.oneIn) == 0 {
				took = tt.delay
			}
			if r.Float64() < tt.inHook {
				hooks = took
			}
			now += min(took, 2*StallTime)
			if took < 2*StallTime {
				l.recordReader(now, took)
			} else {
				w.recordStall(now)
				if tt.blocks {
					continue
				}
				w.recordReturn()
			}
			if timed {
				w.recordHooks(now, hooks)
			}
		}
		if share := float64(inline) / float64(duration); share < tt.least || share > tt.most {
			t.Errorf("%s: readers ran inline %.3f of the time, want %g to %g", tt.name, share, tt.least, tt.most)
		}
		if !l.Inline(duration + maxSuspension) {
			t.Errorf("%s: the loop is still suspended", tt.name)
		}
	}
}
