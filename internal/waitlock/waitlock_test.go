package waitlock

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestFakeTimePassesWhileOthersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mutex
		var holders sync.WaitGroup
		began := time.Now()
		for range 3 {
			holders.Go(func() {
				m.Lock()
				defer m.Unlock()
				<-time.After(time.Hour)
			})
		}
		holders.Wait()
		if took := time.Since(began); took != 3*time.Hour {
			t.Errorf("three holders took %v, want an hour each", took)
		}
	})
}

func TestUnlockWithoutLockPanics(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("no panic")
		}
	}()
	new(Mutex).Unlock()
}
