package socket

import (
	"testing"
	"time"
)

func TestBatchingNeedsSustainedLoad(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name    string
		packets int
		gap     time.Duration
		want    bool
	}{
		{"a home", 1000, 20 * time.Millisecond, false},
		{"one burst", 1000, 10 * time.Microsecond, false},
		{"500 per second", 5000, 2 * time.Millisecond, false},
		{"1,000 per second", 200, time.Millisecond, true},
	} {
		var b Batching
		var now time.Duration
		for range tt.packets {
			b.Count(now)
			now += tt.gap
		}
		if b.Active(now) != tt.want || b.Active(now+batchingTime) {
			t.Errorf("%s: active is %t, and %t after a pause", tt.name, b.Active(now), b.Active(now+batchingTime))
		}
	}
}

func TestAFleetAndItsReceiversStayInTheLoop(t *testing.T) {
	t.Parallel()
	const now = time.Second
	l := Load{Batching: Batching{Mode: BatchingAlways}}
	staysInline := func(size int, batched bool) bool {
		a := Activity{rapid: rapidLead}
		return a.Record(&l, Read{Now: now, Size: size, Inline: true, Batched: batched})
	}
	for range 2 * busySenders {
		if !staysInline(100, true) || l.isBusy(now) {
			t.Fatal("rapid acknowledgments leave the loop, or make it busy")
		}
	}
	if staysInline(100, false) || staysInline(smallRead+1, true) {
		t.Error("a rapid publisher, or a large read, stays in the loop")
	}
	if l.Suspend(now); staysInline(100, true) {
		t.Error("slow readers stay in the loop")
	}
}
