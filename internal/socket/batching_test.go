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

func TestOnlyDeferrableInputWaitsForRounds(t *testing.T) {
	t.Parallel()
	const now = time.Second
	l := Load{Batching: Batching{Mode: BatchingAlways}}
	for range 2 * busySenders {
		if !new(Activity).RecordDeferrable(&l, now, 100, true) || !l.inRounds(now) {
			t.Fatal("quiet clients are not served in rounds")
		}
	}
	if new(Activity).Record(&l, now, 100, true) || new(Activity).RecordDeferrable(&l, now, smallRead+1, true) {
		t.Error("an active client, or a large read, stays in the loop")
	}
	for range busySenders {
		new(Activity).Record(&l, now, 100, true)
	}
	if l.inRounds(now) || !l.Inline(now) {
		t.Error("many active clients wait for rounds")
	}
	if l.Suspend(now); l.Inline(now) {
		t.Error("slow readers stay in the loop")
	}
}
