package cluster

import (
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestDifferingSettingsAreListed(t *testing.T) {
	t.Parallel()
	own := report{Release: "1", Settings: map[string]string{"access": "a", "limits": "b"}}
	for name, tt := range map[string]struct {
		other report
		want  []string
	}{
		"the same":           {own, nil},
		"others":             {report{Release: "1", Settings: map[string]string{"access": "x", "limits": "b", "rules": "c"}}, []string{"access", "rules"}},
		"fewer":              {report{Release: "1", Settings: map[string]string{"limits": "b"}}, []string{"access"}},
		"of another release": {report{Release: "2", Settings: map[string]string{"limits": "x"}}, nil},
		"of a new machine":   {report{Release: "1"}, nil},
	} {
		if have := differing(own, tt.other); !slices.Equal(have, tt.want) {
			t.Errorf("%s: %v differ, want %v", name, have, tt.want)
		}
	}
}

func TestDigestsFollowTheSettingsAndTheKey(t *testing.T) {
	t.Parallel()
	n := &Node{state: &state{dir: t.TempDir()}}
	if err := os.Mkdir(Replica(n.state.dir), 0o700); err != nil {
		t.Fatal(err)
	}
	putKey := func(index byte) {
		if err := n.state.putFile(uint64(index), slices.Concat([]byte{byte(len(settingsKey))}, []byte(settingsKey), []byte{index})); err != nil {
			t.Fatal(err)
		}
	}
	n.SetSettings(map[string]string{"limits": "a"})
	for i, change := range []func(){func() { putKey(1) }, func() { n.SetSettings(map[string]string{"limits": "b"}) }, func() { putKey(2) }} {
		before := n.digests()["limits"]
		change()
		after, cached := n.digests()["limits"], n.digested.Load()
		if after == before {
			t.Errorf("change %d has left the digest %q", i, after)
		}
		if n.digests()["limits"] != after || n.digested.Load() != cached {
			t.Errorf("after change %d, the digests were computed twice", i)
		}
	}
}

// A difference is said once, when it has lasted.
func TestSettingsDiffer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		n := &Node{opts: Options{Timeout: time.Second, Logger: slog.New(slog.NewTextHandler(&log, nil))}}
		o := &peer{address: "b:1"}
		own := report{Settings: map[string]string{"limits": "a"}}
		for _, step := range []struct {
			theirs string
			after  time.Duration
			differ int
			lines  int
		}{
			{"a", time.Second, 0, 0},
			{"x", time.Second, 0, 0},
			{"a", time.Second, 0, 0}, // a change was on its way
			{"x", time.Second, 0, 0},
			{"x", 2 * time.Second, 1, 1},
			{"x", time.Hour, 1, 1},
			{"a", time.Second, 1, 1},
			{"a", 2 * time.Second, 0, 2},
		} {
			<-time.After(step.after)
			n.compareSettings(o, own, report{Settings: map[string]string{"limits": step.theirs}})
			if lines := strings.Count(log.String(), "\n"); len(o.differs) != step.differ || lines != step.lines {
				t.Errorf("%+v: %v differ, and there are %d lines", step, o.differs, lines)
			}
		}
		if !strings.Contains(log.String(), "limits") {
			t.Errorf("the log does not name the section: %s", &log)
		}
	})
}
