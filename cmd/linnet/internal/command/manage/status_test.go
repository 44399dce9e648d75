package manage

import (
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestHealthOf(t *testing.T) {
	t.Parallel()
	w, critical, muted := apitypes.Alarm{Name: "w"}, apitypes.Alarm{Name: "disk", Critical: true}, apitypes.Alarm{Critical: true, MutedUntil: time.Now().Add(time.Hour)}
	for _, c := range []struct {
		alarms       []apitypes.Alarm
		health, text string
	}{
		{nil, "healthy", "Healthy\n"},
		{[]apitypes.Alarm{muted}, "healthy", "Healthy (1 muted alarm)"},
		{[]apitypes.Alarm{muted, w}, "warning", "Warning: 1 alarm (1 muted"},
		{[]apitypes.Alarm{w, w, w, w, w, critical}, "critical", "\n  disk: "},
	} {
		if health, text := healthOf(c.alarms); health != c.health || !strings.Contains(text, c.text) || strings.Count(text, "\n") > 1+maxStatusAlarms {
			t.Errorf("got %s, %q; want %s, %q", health, text, c.health, c.text)
		}
	}
}
