package socket

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestTimerExpiresWithinItsRange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began, expired := time.Now(), make(chan time.Duration, 1)
		timer := Timer{Expired: func() { expired <- time.Since(began) }}
		for _, tt := range []struct{ first, earliest, latest, want time.Duration }{
			{first: 5, earliest: 4, latest: 8, want: 5},
			{first: 3, earliest: 4, latest: 8, want: 8},
			{first: 9, earliest: 4, latest: 8, want: 8},
		} {
			now := time.Since(began)
			timer.Set(now, now+tt.first, now+tt.first)
			timer.Set(now, now+tt.earliest, now+tt.latest)
			if got := <-expired - now; got != tt.want {
				t.Errorf("%+v: expired after %v", tt, got)
			}
		}
	})
}

func TestTimerWorksWithAndAfterTheKernel(t *testing.T) {
	t.Parallel()
	for _, waiter := range []Waiter{GoPoller, OwnThread} {
		var wg sync.WaitGroup
		expired := make(chan struct{}, 1)
		timer := Timer{Expired: func() { expired <- struct{}{} }}
		release := timer.UseKernel(waiter, func(f func()) bool { wg.Go(f); return true })
		timer.Set(0, time.Hour, time.Hour)
		timer.Set(0, 0, time.Millisecond)
		<-expired
		release()
		wg.Wait()
		select {
		case <-expired: // the kernel's last call
		default:
		}
		timer.Set(0, 0, time.Millisecond)
		<-expired
	}
}

func TestStallGuardReplacesOnlyALongTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var g StallGuard
		var replaced atomic.Int32
		g.Init(func() { replaced.Add(1) })
		defer g.Stop()
		for pause := time.Duration(0); pause < 3*StallTime; pause += StallTime / 7 {
			for took, want := range map[time.Duration]bool{StallTime - 1: false, 2*StallTime - maxInlineWait + 1: true} {
				turn := g.Begin(Now())
				<-time.After(took)
				if current := g.End(turn); current == want || (replaced.Swap(0) == 1) != want {
					t.Errorf("a turn of %v after a pause of %v: current is %t", took, pause, current)
				}
				<-time.After(pause)
			}
		}
	})
}
