package footprint

import (
	"math"
	"runtime"
	"runtime/metrics"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

func TestStoreBuffersFollowTheMachine(t *testing.T) {
	const none = math.MaxInt64
	for _, tt := range []struct {
		name                           string
		limit, installed, budget, want int64
	}{
		{"a server has the defaults", none, 8192 * mib, 0, 0},
		{"unknown memory", none, 0, 0, 0},
		{"the largest budget", none, 8192 * mib, none, 0},
		{"a container of 1 GiB", 921 * mib, 8192 * mib, 256 * mib, 0},
		{"a container of 64 MiB", 57 * mib, 8192 * mib, 0, mib},
		{"a small board", none, 256 * mib, 1024 * mib, 4 * mib},
		{"a small budget", none, 8192 * mib, 32 * mib, 2 * mib},
		{"the smallest budget", none, 8192 * mib, mib, mib},
	} {
		memTable, cache := allowed(tt.limit, tt.installed, tt.budget).StoreBuffers(0)
		if int64(memTable) != tt.want || cache != tt.want {
			t.Errorf("%s: write buffer %d and cache %d, want %d", tt.name, memTable, cache, tt.want)
		}
	}
}

func TestLittleDiskSpaceKeepsItsSmallerWriteBuffer(t *testing.T) {
	if memTable, _ := smallest.StoreBuffers(8 * mib); memTable != 0 {
		t.Errorf("the write buffer is %d, want the store's default", memTable)
	}
}

func TestHeadroomFollowsTheWork(t *testing.T) {
	for _, tt := range []struct {
		name                       string
		allowance                  Allowance
		live, scannable, perSecond float64 // in MiB
		want                       int
	}{
		{"a stream on a server", ample, 8, 4, 500, 500},
		{"a stream on a small machine", smallest, 8, 4, 500, 150},
		{"a large heap at most doubles", ample, 6400, 5000, 500, 100},
		{"moderate traffic", ample, 40, 10, 1, 12},
		{"a quiet fleet", ample, 100, 90, 0, 30},
		{"a quiet heap of buffers", ample, 100, 3, 0, minimumPercent},
	} {
		var before heap
		now := heap{before.at.Add(time.Second), tt.live * mib, tt.scannable * mib, tt.perSecond * mib}
		if got := tt.allowance.gcPercent(before, now); got != tt.want {
			t.Errorf("%s: GOGC is %d, want %d", tt.name, got, tt.want)
		}
	}
}

func TestHeadroomOfABurstExpires(t *testing.T) {
	for _, tt := range []struct {
		name      string
		allocated float64
		then      func(*Pacer)
		want      int32
	}{
		{"a burst", 500 * mib, func(*Pacer) {}, 1},
		{"a quiet process", 1000, func(*Pacer) {}, 0},
		{"a collection in time", 500 * mib, func(p *Pacer) { p.paceLocked(p.last, nil) }, 0},
		{"loading", 500 * mib, func(p *Pacer) { p.Relax() }, 0},
		{"stopped", 500 * mib, (*Pacer).Stop, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var collections atomic.Int32
			p := &Pacer{allowance: ample, last: heap{at: time.Now().Add(-time.Second)}}
			defer p.Stop()
			p.paceLocked(heap{time.Now(), 40 * mib, 10 * scanRate, tt.allocated}, func() { collections.Add(1) })
			<-time.After(9 * time.Second)
			early := collections.Load()
			tt.then(p)
			<-time.After(2 * time.Second)
			if got := collections.Load(); early != 0 || got != tt.want {
				t.Errorf("%s: %d collections, %d of them early; want %d", tt.name, got, early, tt.want)
			}
		})
	}
}

func currentPercent() uint64 {
	s := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

func TestPacerFollowsCollectionsUntilStopped(t *testing.T) {
	t.Setenv("GOGC", "")
	p := StartPacer(ample)
	for range 3 {
		restore := p.Relax()
		runtime.GC()
		if got := currentPercent(); got != loadingPercent {
			t.Errorf("GOGC is %d while loading", got)
		}
		restore()
		for deadline := time.Now().Add(time.Minute); currentPercent() == defaultPercent; runtime.GC() {
			if time.Now().After(deadline) {
				t.Fatal("collections do not change GOGC")
			}
		}
	}
	p.Stop()
	p.adjust()
	if got := currentPercent(); got != defaultPercent {
		t.Errorf("GOGC is %d after Stop", got)
	}
}

func TestExplicitGOGCWins(t *testing.T) {
	t.Setenv("GOGC", "77")
	want := currentPercent()
	p := StartPacer(ample)
	for i, step := range []func(){p.adjust, func() { p.Relax() }, p.Stop} {
		step()
		if got := currentPercent(); got != want {
			t.Errorf("step %d changed GOGC from %d to %d", i, want, got)
		}
	}
}
