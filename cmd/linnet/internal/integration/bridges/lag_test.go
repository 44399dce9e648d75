package bridges

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

func TestAlarmForASlowWebhook(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var counts webhookCounts
		ws := new(Webhooks)
		ws.all = []*namedHook[struct{}, *bridge.Bridge]{{name: "events"}}
		for _, step := range []struct {
			name                       string
			seconds, perSecond, queued int
			want                       string
		}{
			{"busy", 200, 10, 100, ""},
			{"briefly slow", 30, 1, 100, ""},
			{"slow", 40, 1, 100, "more than a minute behind (100 queued)"},
			{"fast again", 10, 10, 100, ""},
			{"stopped", 70, 0, 100, "not accepting events"},
			{"back", 2, 10, 80, ""},
		} {
			var got strings.Builder
			for range step.seconds {
				<-time.After(time.Second)
				counts.posted += int64(step.perSecond)
				counts.waiting = step.queued
				got.Reset()
				for _, a := range ws.alarms(func(*bridge.Bridge) webhookCounts { return counts }) {
					got.WriteString(a.Text)
				}
			}
			if !strings.Contains(got.String(), step.want) || step.want == "" && got.Len() > 0 {
				t.Errorf("%s: %q, want %q", step.name, &got, step.want)
			}
		}
	})
}
