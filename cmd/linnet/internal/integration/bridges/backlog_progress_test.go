package bridges

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestBacklogProgress(t *testing.T) {
	t.Parallel()
	start := time.Now()
	for name, tt := range map[string]struct {
		forwarded, queued int64 // 20 seconds after 100 and 1,000
		want              apitypes.BacklogProgress
	}{
		"shrinking":         {300, 800, apitypes.BacklogProgress{BacklogRate: 10, RemainingSeconds: 80}},
		"with new messages": {300, 900, apitypes.BacklogProgress{BacklogRate: 10, RemainingSeconds: 180}},
		"growing":           {300, 1100, apitypes.BacklogProgress{BacklogRate: 10}},
		"purged":            {300, 100, apitypes.BacklogProgress{BacklogRate: 10, RemainingSeconds: 10}},
		"slow":              {101, 999, apitypes.BacklogProgress{BacklogRate: 0.1, RemainingSeconds: 19980}},
		"stalled":           {100, 1000, apitypes.BacklogProgress{}},
		"count was reset":   {5, 900, apitypes.BacklogProgress{}},
	} {
		if got := (lag{{start, 100, 1000}, {start.Add(20 * time.Second), tt.forwarded, tt.queued}}).progress(); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
	}
}
