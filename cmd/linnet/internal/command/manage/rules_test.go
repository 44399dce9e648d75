package manage

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestRulesShowDroppedMessages(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	err := showFailures(&out, []apitypes.Rule{
		{Name: "healthy", Dropped: map[string]int64{"queue_full": 0}},
		{Name: "receipts", Dropped: map[string]int64{"queue_full": 3, "expired": 0, "not_stored": 2}},
	})
	if want := "\nreceipts: dropped messages: 2 not_stored, 3 queue_full\n"; err != nil || out.String() != want {
		t.Errorf("got %q, %v; want %q", out.String(), err, want)
	}
}
