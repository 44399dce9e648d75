package manage

import (
	"testing"

	"github.com/linnetmq/linnet/rest"
)

// Between two restarts of an upgrade something is to be said of machines, and all must take part.
func TestHowTheClusterIs(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		change      func(s *rest.ClusterState, b *rest.ClusterMachine)
		well, whole bool
	}{
		"nothing wrong":   {func(*rest.ClusterState, *rest.ClusterMachine) {}, true, true},
		"another release": {func(_ *rest.ClusterState, b *rest.ClusterMachine) { b.Problems = []string{"it runs release 2"} }, false, true},
		"joining":         {func(_ *rest.ClusterState, b *rest.ClusterMachine) { b.State, b.Problems = "joining", []string{"wait"} }, false, false},
		"silent": {func(_ *rest.ClusterState, b *rest.ClusterMachine) {
			b.State, b.Problems = "silent", []string{"start it"}
		}, false, false},
		"removed": {func(_ *rest.ClusterState, b *rest.ClusterMachine) {
			b.State, b.Problems = "outside", []string{"remove it"}
		}, false, true},
		"nobody to spare": {func(s *rest.ClusterState, _ *rest.ClusterMachine) { s.Problems = []string{"if one more"} }, false, false},
		"no cluster":      {func(s *rest.ClusterState, _ *rest.ClusterMachine) { *s = rest.ClusterState{} }, true, true},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := rest.ClusterState{Clustered: true, Machines: []rest.ClusterMachine{{State: "leads"}, {State: "follows"}}}
			tt.change(&s, &s.Machines[1])
			if well, whole := isHealthy(&s), allParticipate(&s); well != tt.well || whole != tt.whole {
				t.Errorf("well %v, whole %v; want %v, %v", well, whole, tt.well, tt.whole)
			}
		})
	}
}
