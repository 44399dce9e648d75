package matrix

import (
	"slices"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

// access says which controls apply to a way.
type access int

const (
	asClient   access = iota // all of them
	asOperator               // none of those about clients: it gets what a client without restrictions does
	never                    // it must get nothing, whatever the control
)

// eachControl runs a test for every control, with and without a restart.
func eachControl(t *testing.T, run func(t *testing.T, ctl *control, restart bool)) {
	t.Helper()
	for _, ctl := range controls {
		if ctl.only != "" && ctl.only != t.Name() {
			continue
		}
		ctl.edge = ctl.edge || *throughEdge && ctl.late == nil && !ctl.hasOwnListener("") // a cluster cannot use Redis, and the edge node has fixed listeners
		restarted := ctl
		restarted.name += withRestart
		for _, variant := range []*control{&ctl, &restarted} {
			if variant == &ctl && ctl.alwaysRestart {
				continue
			}
			t.Run(variant.name, func(t *testing.T) {
				t.Parallel()
				if variant == &restarted {
					need.Unix(t, "a graceful shutdown by SIGTERM")
				}
				if !slices.Contains(shortControls, variant.name) {
					need.FullRun(t)
				}
				run(t, variant, variant == &restarted)
			})
		}
	}
}

const withRestart = " and restart"

// shortControls are those that also run with -short.
var shortControls = []string{"allow" + withRestart, "deny", "permission revoked" + withRestart, "another tenant", "full queue"}

// topicsUnder returns the topics that arrive when messages with the given numbers meet an effect.
func topicsUnder(e effect, numbers ...string) (topics []string) {
	for _, n := range numbers {
		switch e {
		case delivers, defers:
			topics = append(topics, "m/"+n)
		case moves:
			topics = append(topics, "moved/"+n)
		case refuses, hides, deadLetters:
		}
	}
	return topics
}

// missing returns the topics of want that got lacks.
func missing(got, want []string) []string {
	return slices.DeleteFunc(slices.Clone(want), func(topic string) bool { return slices.Contains(got, topic) })
}

// judge is the oracle: a way gets no more than allowed, and no less than required.
func judge(t *testing.T, way string, got, allowed, required []string) {
	t.Helper()
	if extra := missing(allowed, got); len(extra) > 0 {
		t.Errorf("%s: delivers %v, which the plain way refuses", way, extra)
	}
	if lost := missing(got, required); len(lost) > 0 {
		t.Errorf("%s: silently loses %v, which the plain way delivers", way, lost)
	}
}
