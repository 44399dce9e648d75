package replica

import (
	"fmt"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
)

func TestChangeNeedsTheReleaseOfItsSettings(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		first, release string
		refused        bool
	}{
		{"0.7.0", "0.6.0-dev-c2bff40e", true},
		{"0.7.0", "0.7.0-dev", false},
		{"0.7.0", "0.10.1", false},
		{"0.7.0", "", false}, // it has not responded yet
		{"", "0.7.0", true},
		{"", cli.Release(), false},
	} {
		err := checkReleases([]config.Feature{{Name: "a.b", Release: tt.first}}, []cluster.Machine{{Address: "n:1", Release: tt.release}})
		if names := strings.Contains(fmt.Sprint(err), "node n:1 runs release "+tt.release); names != tt.refused || (err != nil) != tt.refused {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}
