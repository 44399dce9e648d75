package rules_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/test/logbuffer"
	"github.com/linnetmq/linnet/test/need"
)

// Whatever is edited, a silent topic's payload goes to the target that its timer started with, or else the log says why not.
func TestSilenceAfterAnyTwoEdits(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.NoRace(t)
	type version struct{ target, when, filter string }
	versions := []version{
		{"a", "payload > 0", "in/+"},
		{"b", "payload > 0", "in/+"},
		{"a", "payload > 5", "in/+"},
		{"b", "payload < 5", "in/+"},
		{"a", "changed(payload)", "in/+"},
		{"a", "payload > 0", "other/+"},
	}
	for i := range 2 * len(versions) * len(versions) {
		restarts, edits := i%2 == 1, []version{versions[i/2%len(versions)], versions[i/2/len(versions)]}
		synctest.Test(t, func(t *testing.T) {
			var log logbuffer.Buffer
			options := func(v version) rules.HookOptions {
				o := publishing(t, "lost", v.filter, "out/"+v.target, rules.Options{When: v.when})
				o.Silence, o.TargetID, o.Logger = time.Minute, v.target, slog.New(slog.NewTextHandler(&log, nil))
				return o
			}
			disk, h := bridgetest.NewDisk(), mustHook(t, options(versions[0]))
			s := mqtttest.NewServerWith(t, disk.Options(t), h)
			mqtttest.Dial(t, s, mqtttest.Connect("device")).Publish("in/x", "1", 1, false)
			for _, v := range edits {
				if restarts {
					s.Close()
					h = mustHook(t, options(v))
					s = mqtttest.NewServerWith(t, disk.Options(t), h)
				} else if err := h.Change(options(v)); err != nil {
					t.Fatal(err)
				}
			}
			l := listen(t, s, "out/#")
			<-time.After(2 * time.Minute)
			want, name := "", fmt.Sprint(edits, restarts)
			if edits[1] == versions[0] && edits[0].filter == "in/+" {
				want = "out/a 1"
			}
			warned := strings.Contains(log.String(), "not reported")
			if got := l.arrived(); got != want || (warned || strings.Contains(log.String(), "no longer monitored")) != (want == "") {
				t.Errorf("%s: got %q, want %q; the log:\n%s", name, got, want, log.String())
			}
			if warned == h.Stats().UnreportedAt.IsZero() {
				t.Errorf("%s: warned %t, but UnreportedAt is %v", name, warned, h.Stats().UnreportedAt)
			}
		})
	}
}
