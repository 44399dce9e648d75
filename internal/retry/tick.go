package retry

import "time"

// Tick is like Wait, for the pause between two periodic checks. A period of whole seconds ends on the nearest whole
// second, so that all checks of an idle process share one wake-up.
func Tick(done <-chan struct{}, period time.Duration) bool {
	if period > 0 && period%time.Second == 0 {
		now := time.Now() //arch:ok it only selects the phase
		period = now.Add(period).Round(time.Second).Sub(now)
	}
	return Wait(done, period)
}
