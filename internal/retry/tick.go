package retry

import "time"

// Tick is like Wait, for the pause between two periodic checks; see UntilTick.
func Tick(done <-chan struct{}, period time.Duration) bool { return Wait(done, UntilTick(period)) }

// UntilTick returns the pause before the next periodic check. A period of whole seconds ends on the nearest whole
// second, so that all checks of an idle process share one wake-up.
func UntilTick(period time.Duration) time.Duration {
	if period <= 0 || period%time.Second != 0 {
		return period
	}
	now := time.Now() //arch:ok it only selects the phase
	return now.Add(period).Round(time.Second).Sub(now)
}
