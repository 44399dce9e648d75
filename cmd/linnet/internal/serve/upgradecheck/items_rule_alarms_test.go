package upgradecheck

import (
	"slices"
	"testing"
)

func TestAlarmsWithoutDuration(t *testing.T) {
	got, err := alarmsWithoutDuration(t.Context(), installationOf(t, `rules:
- {name: plain, filters: [t], when: payload > 30, to: [{alarm: x}]}
- {name: chosen, filters: [t], when: payload > 30, to: [{alarm: x, alarm_duration: condition}]}
- {name: event, filters: [t], to: [{alarm: x}]}`, nil))
	if err != nil || !slices.Equal(got, []string{"plain"}) {
		t.Errorf("got %q, %v", got, err)
	}
}
