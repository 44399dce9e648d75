package alarms

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

type fixedSessions int

func (n fixedSessions) SessionCount() int { return int(n) }

func TestLargeFleetsAreScannedLessOften(t *testing.T) {
	for sessions, want := range map[fixedSessions]int{0: 8, 250_000: 8, 500_000: 4, 1_000_000: 2} {
		synctest.Test(t, func(t *testing.T) {
			scans := 0
			source := sessionScan(sessions, scanInterval, func() []apitypes.Alarm { scans++; return nil })
			for range 8 {
				source()
				<-time.After(interval)
			}
			if scans != want {
				t.Errorf("%d sessions were scanned %d times in 8 checks, want %d", sessions, scans, want)
			}
		})
	}
}
