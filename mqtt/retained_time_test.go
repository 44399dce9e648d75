package mqtt

import (
	"testing"
	"time"
)

func TestRetainedSeqHasTheTimeOrNone(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	timed := nextRetainedSeq(0, now)
	for _, tt := range []struct {
		name  string
		last  uint64
		at    time.Time
		known bool
	}{
		{"after an earlier release", 512, now, true},
		{"after an import", 1<<62 - 1, now, true},
		{"same instant", timed, now, true},
		{"clock set back", timed, now.Add(-time.Hour), false},
		{"clock caught up", timed + 77, now.Add(time.Hour), true},
		{"clock out of range", timed, now.AddDate(300, 0, 0), false},
		{"restored", timed, time.Time{}, false},
		{"restored first", 0, time.Time{}, false},
	} {
		e, last := retainedMessage{server: new(Server)}, tt.last
		for range 3 * seqStep {
			seq := nextRetainedSeq(last, tt.at)
			e.seq.Store(seq)
			if got := e.publishedAt(); seq <= last || got.IsZero() == tt.known || tt.known && got.Sub(tt.at).Abs() > time.Millisecond {
				t.Fatalf("%s: %d after %d has the time %v", tt.name, seq, last, got)
			}
			last = seq
		}
	}
}

// BenchmarkRetainedTimestamp measures what the timestamp adds to a retained publish.
func BenchmarkRetainedTimestamp(b *testing.B) {
	s, seq := New(nil), uint64(0)
	b.Cleanup(func() { _ = s.Close() }) // it never served
	for b.Loop() {
		seq = nextRetainedSeq(seq, s.clock.WallNow())
	}
}
