package bridges

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestBridgeCountsWhatRulesForward(t *testing.T) {
	t.Parallel()
	for _, separate := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFileBridges(t)
			rule := fmt.Sprintf("{name: r, filters: [in], separate_queues: %t, to: [{bridge: a}, {publish: out}]}", separate)
			f.load(f.bridge("a", "a")+", "+f.bridge("b", "b"), rule)
			for _, topic := range []string{"in", "in", "a"} {
				f.must(f.server.Publish(topic, []byte("m"), false, 1))
			}
			f.expectWritten("a", true)
			if all := f.List(); all[0].Forwarded != 3 || all[1].Forwarded != 0 {
				t.Errorf("separate queues %t: the bridges have forwarded %d and %d messages", separate, all[0].Forwarded, all[1].Forwarded)
			}
		})
	}
}

func TestRuleCountsSurviveARestart(t *testing.T) {
	t.Parallel()
	for _, targets := range []string{"to: [{publish: out}]", "to: [{bridge: a}]", "separate_queues: true, to: [{bridge: a}, {bridge: b}, {publish: out}]"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFileBridges(t)
			load := func() { f.load(f.bridge("a", "a")+", "+f.bridge("b", "b"), "{name: r, filters: [in], "+targets+"}") }
			publish := func() {
				f.must(f.server.Publish("in", []byte("m"), false, 1))
				<-time.After(10 * time.Second)
			}
			expect := func(want int64) {
				t.Helper()
				<-time.After(10 * time.Second)
				if got := f.rules.List()[0].TotalForwarded; got != want {
					t.Errorf("%s: %d messages were forwarded, want %d", targets, got, want)
				}
			}
			load()
			publish()
			publish()
			f.restart()
			load()
			expect(2)
			f.must(f.Pause("a"))
			if publish(); strings.Contains(targets, "bridge") {
				expect(2)
				if a := f.List()[0]; a.Waiting != 1 || a.Inflight != 0 {
					t.Errorf("%s: the paused bridge has %d queued messages, and %d in flight", targets, a.Waiting, a.Inflight)
				}
			}
			f.restart()
			load()
			f.must(f.Resume("a"))
			expect(3)
		})
	}
}
