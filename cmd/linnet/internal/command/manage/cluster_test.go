package manage

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestClusterTable(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	err := showCluster(cli.Streams{Out: &out}, &apitypes.ClusterState{Clustered: true, Machines: []apitypes.ClusterMachine{
		{Address: "a:1", State: "leads", Release: "1.0", Heard: time.Now(), Free: 1 << 30},
		{Address: "b:1", State: "joining", Release: "1.0", Heard: time.Now(), Behind: 7},
		{Address: "c:1", State: "silent", Release: "1.0"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`a:1 +leader +1.0 +0 +1(\.0)? GiB `, `b:1 +joining +1.0 +7 +0 B `, `c:1 +unreachable +1.0 +0 +- `} {
		if !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("no row matches %q in\n%s", want, &out)
		}
	}
}

// During a rolling upgrade, nodes may report problems although all of them participate.
func TestClusterHealth(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		change      func(s *apitypes.ClusterState, b *apitypes.ClusterMachine)
		well, whole bool
	}{
		"nothing wrong":   {func(*apitypes.ClusterState, *apitypes.ClusterMachine) {}, true, true},
		"another release": {func(_ *apitypes.ClusterState, b *apitypes.ClusterMachine) { b.Problems = []string{"it runs release 2"} }, false, true},
		"joining": {func(_ *apitypes.ClusterState, b *apitypes.ClusterMachine) {
			b.State, b.Problems = "joining", []string{"wait"}
		}, false, false},
		"silent": {func(_ *apitypes.ClusterState, b *apitypes.ClusterMachine) {
			b.State, b.Problems = "silent", []string{"start it"}
		}, false, false},
		"removed": {func(_ *apitypes.ClusterState, b *apitypes.ClusterMachine) {
			b.State, b.Problems = "outside", []string{"remove it"}
		}, false, true},
		"an edge node's problem": {func(s *apitypes.ClusterState, _ *apitypes.ClusterMachine) {
			s.Edges = []apitypes.ClusterEdge{{Problems: []string{"unknown listener"}}}
		}, false, true},
		"behind": {func(s *apitypes.ClusterState, _ *apitypes.ClusterMachine) {
			s.RestartBlockers = []string{"b lacks entries"}
		}, true, false},
		"nobody to spare": {func(s *apitypes.ClusterState, _ *apitypes.ClusterMachine) { s.Problems = []string{"if one more"} }, false, false},
		"no cluster":      {func(s *apitypes.ClusterState, _ *apitypes.ClusterMachine) { *s = apitypes.ClusterState{} }, true, true},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := apitypes.ClusterState{Clustered: true, Machines: []apitypes.ClusterMachine{{State: "leads"}, {State: "follows"}}}
			tt.change(&s, &s.Machines[1])
			if well, whole := isHealthy(&s), allParticipate(&s); well != tt.well || whole != tt.whole {
				t.Errorf("well %v, whole %v; want %v, %v", well, whole, tt.well, tt.whole)
			}
		})
	}
}

// A node that has just been stopped still looks healthy, but its last response does not advance.
func TestWaitNeedsNewResponses(t *testing.T) {
	t.Parallel()
	state := func(a, b int64) *apitypes.ClusterState {
		return &apitypes.ClusterState{Machines: []apitypes.ClusterMachine{{Address: "a", Heard: time.Unix(a, 0)}, {Address: "b", Heard: time.Unix(b, 0)}, {Address: "c", State: "outside"}}}
	}
	if one, both := allRespondedSince(state(1, 1), state(2, 1)), allRespondedSince(state(1, 1), state(2, 2)); one || !both {
		t.Errorf("with one new response: %t; with both: %t", one, both)
	}
}
