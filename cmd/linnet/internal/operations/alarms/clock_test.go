package alarms

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestAlarmEndsAfterTheClockWasSetBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		since := time.Now().Add(72 * time.Hour)
		for want, stored := range map[string]apitypes.Alarm{
			"after an unknown time: warm": {Text: "warm", Since: since},
			"after 1m0s: warm":            {Text: "warm", Since: since, Ended: since.Add(time.Minute)},
		} {
			l := New(Options{Log: slog.New(slog.DiscardHandler), Channels: []Channel{{Name: "pager"}}})
			l.All = []entry{{Alarm: stored}}
			expect(t, l.Active, 0, "")
			expect(t, l.Active, clearDelay, "")
			if got := report(l.Outboxes["pager"].due(time.Now())); !strings.Contains(got, want) {
				t.Errorf("notification %q, want %q", got, want)
			}
		}
	})
}
