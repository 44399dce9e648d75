package rules

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
	_ "time/tzdata" // whatever the machine has

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/test/need"
)

// windowed is a rule with a window, a clock that the test sets, and what it has told.
type windowed struct {
	t     *testing.T
	o     HookOptions
	book  *mqtt.Notebook
	notes *persister
	told  []string
}

// restart stores what the rule remembers, and goes on with a new one.
func (w *windowed) restart() {
	w.notes.save()
	r, err := newRule(&w.o)
	if err != nil {
		w.t.Fatal(err)
	}
	r.window.zone = time.UTC
	w.notes = &persister{book: w.book, name: "r", fingerprint: w.o.fingerprint(), rule: r, log: slog.New(slog.DiscardHandler)}
	w.notes.restore()
}

func (w *windowed) tick(now time.Time) {
	w.notes.rule.advance(now, 0, func(e Example) {
		if e.Err != nil {
			w.t.Fatal(e.Err)
		}
		w.told = append(w.told, fmt.Sprintf("%s %s", e.Message.Topic, e.Payloads[0]))
	})
}

func (w *windowed) send(topic string, n int, at time.Time) {
	if _, err := w.notes.rule.Apply(&bridge.Message{Topic: topic, Payload: fmt.Append(nil, n), At: at}); err != nil {
		w.t.Fatal(err)
	}
}

func newWindowed(t *testing.T, value string, panes int) *windowed {
	w := &windowed{t: t, book: mqtt.New(nil).Notebook(notebook)}
	w.o = HookOptions{Value: value, Window: time.Duration(panes) * time.Minute, Every: time.Minute}
	w.restart()
	return w
}

var midnight = time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)

// TestWindowModel compares windows with a model that keeps every message. Times are equal, late,
// on a boundary or far ahead, and the rule restarts in between.
func TestWindowModel(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	const value = "[window.start.Unix(), window.end.Unix(), window.count, window.sum(payload), window.min(payload), window.max(payload), " +
		"window.first(payload), window.last(payload), window.average(payload)]"
	for seed := range uint64(40) {
		rng, panes := rand.New(rand.NewPCG(seed, 0)), []int{1, 2, 5}[seed%3]
		w, now := newWindowed(t, value, panes), midnight
		minutes := map[string]map[int][]int{"a": {}, "b": {}}
		w.tick(now)
		for range 200 {
			now = now.Add([]time.Duration{0, 0, time.Microsecond, 10 * time.Second, 20 * time.Second, time.Minute, 17 * time.Minute}[rng.IntN(7)])
			if rng.IntN(10) == 0 {
				now = now.Truncate(time.Minute).Add(time.Minute)
			}
			if rng.IntN(20) == 0 {
				w.restart()
			}
			at := now
			if rng.IntN(3) > 0 {
				w.tick(now)
				at = at.Add(-time.Duration(rng.IntN(2)*rng.IntN(200)) * time.Second) // late: it counts for the open window
			}
			topic, n, minute := []string{"a", "b"}[rng.IntN(2)], rng.IntN(200)-100, int(now.Sub(midnight)/time.Minute)
			w.send(topic, n, at)
			minutes[topic][minute] = append(minutes[topic][minute], n)
		}
		w.tick(now.Add(time.Hour))
		var want []string
		for topic, of := range minutes {
			for end := range int(now.Sub(midnight)/time.Minute) + 10 {
				var in []int
				sum := 0
				for minute := end - panes; minute < end; minute++ {
					in = append(in, of[minute]...)
				}
				for _, n := range in {
					sum += n
				}
				if seconds := midnight.Unix() + 60*int64(end); len(in) > 0 {
					want = append(want, fmt.Sprintf("%s [%d,%d,%d,%d,%d,%d,%d,%d,%v]", topic, seconds-60*int64(panes), seconds,
						len(in), sum, slices.Min(in), slices.Max(in), in[0], in[len(in)-1], float64(sum)/float64(len(in))))
				}
			}
		}
		slices.Sort(want)
		if got := slices.Sorted(slices.Values(w.told)); !slices.Equal(got, want) {
			t.Fatalf("seed %d\nhave %s\nwant %s", seed, got, want)
		}
	}
}

// Restarts neither evict keys nor let the state grow beyond its bound.
func TestKeyLimitAcrossRestarts(t *testing.T) {
	t.Parallel()
	w := newWindowed(t, "window.count", 1)
	w.o.State.MaximumKeys = 10
	for run := range 4 {
		w.restart()
		for i := range 20 {
			_, _ = w.notes.rule.Apply(&bridge.Message{ClientID: "c", Topic: fmt.Sprint(run, "/", i), At: midnight}) // most are refused
		}
	}
	if w.tick(midnight.Add(time.Minute)); len(w.told) != 15 || !slices.Contains(w.told, "0/0 1") {
		t.Errorf("have %q", w.told)
	}
}

// However the clock jumps, each message is in as many windows as overlap, and none waits for long.
func TestWindowsWhenTheClockJumps(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		rng, panes := rand.New(rand.NewPCG(seed, 1)), []int{1, 3}[seed%2]
		w, now, sent := newWindowed(t, "window.count", panes), midnight, 0
		for range 300 {
			switch rng.IntN(12) {
			case 0:
				now = now.Add([]time.Duration{-24 * time.Hour, -3 * time.Minute, -30 * time.Second, time.Hour}[rng.IntN(4)])
			case 1:
				w.restart()
			case 2, 3, 4, 5:
				now = now.Add(25 * time.Second)
				w.tick(now)
			default:
				w.send("a", 1, now)
				sent++
			}
		}
		for range 2*panes + 3 {
			now = now.Add(time.Minute)
			w.tick(now)
		}
		counted := 0
		for _, line := range w.told {
			var n int
			fmt.Sscanf(line, "a %d", &n)
			counted += n
		}
		if counted != sent*panes {
			t.Errorf("seed %d: %d messages were counted %d times, want %d each", seed, sent, counted, panes)
		}
	}
}

func TestWindowsFollowTheLocalTime(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		zone, at   string
		length     time.Duration
		start, end string
	}{
		{"Europe/Berlin", "2026-03-29T12:00:00+02:00", 24 * time.Hour, "2026-03-29T00:00:00+01:00", "2026-03-30T00:00:00+02:00"},
		{"Europe/Berlin", "2026-10-25T02:30:00+02:00", time.Hour, "2026-10-25T02:00:00+02:00", "2026-10-25T02:00:00+01:00"},
		{"Europe/Berlin", "2026-01-01T12:00:00+01:00", 7 * 24 * time.Hour, "2025-12-29T00:00:00+01:00", "2026-01-05T00:00:00+01:00"},
		{"Asia/Kolkata", "2026-01-01T12:10:00+05:30", time.Hour, "2026-01-01T12:00:00+05:30", "2026-01-01T13:00:00+05:30"},
		{"America/St_Johns", "2026-01-01T12:10:00-03:30", time.Hour, "2026-01-01T12:00:00-03:30", "2026-01-01T13:00:00-03:30"},
	} {
		zone, err := time.LoadLocation(tt.zone)
		if err != nil {
			t.Fatal(err)
		}
		at, _ := time.Parse(time.RFC3339, tt.at)
		w := &window{seconds: int64(tt.length.Seconds()), zone: zone}
		if start, end := w.startOf(w.paneAt(at)).Format(time.RFC3339), w.startOf(w.paneAt(at)+1).Format(time.RFC3339); start != tt.start || end != tt.end {
			t.Errorf("%+v: %s to %s", tt, start, end)
		}
	}
}
