//go:build acceptance

//acceptance:part bridges

package refusing

import "testing"

// Each system gets all good messages that were acknowledged while it and the broker are killed.
func TestRefusedOverKills(t *testing.T) {
	t.Parallel()
	for name, start := range systems {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			KillBoth(t, "filters: ['#'], "+s.settings, s.other, s.spoil...)
			s.wantAll(t, Load())
		})
	}
}
