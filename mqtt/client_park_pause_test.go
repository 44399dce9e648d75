package mqtt

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestScansPauseOnlyWithoutWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c, timer := &parker{awake: make(map[*Client]struct{})}, new(Client), time.NewTimer(0)
		<-timer.C
		if !p.pauseScans(timer, 0) {
			t.Fatal("scans continue without a connection")
		}
		p.markAwake(c)
		<-timer.C
		if p.pauseScans(timer, 1) {
			t.Error("scans pause while a connection is awake")
		}
		p.claimSlot(3, c, true)
		if !p.pauseScans(timer, 1) {
			t.Fatal("scans continue although all connections are parked")
		}
		p.wave = waveSize - 1
		p.claimSlot(3, c, true)
		<-timer.C
		if p.pauseScans(timer, 1) {
			t.Error("scans pause before the memory of a wave is released")
		}
	})
}
