package manage

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/internal/apitypes"
)

func TestPurgeNamesWhatStays(t *testing.T) {
	t.Parallel()
	text := describePurge(apitypes.PurgeResult{InBridges: 2, Delayed: 1}, true)
	for _, want := range []string{"2 messages in the queues of MQTT bridges not removed", "1 delayed message not removed"} {
		if !strings.Contains(text, want) {
			t.Errorf("the output %q lacks %q", text, want)
		}
	}
}
