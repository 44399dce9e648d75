package mqtt

import "testing"

// The monotonic clock stands still while the machine sleeps, which fake time cannot show.
func TestLeaseEndsByEitherClock(t *testing.T) {
	t.Parallel()
	x := &lease{from: 10, until: 20, untilWall: 120}
	if !x.covers(20, 120) || x.covers(21, 120) || x.covers(20, 121) {
		t.Errorf("at its end %t, after it %t, after a sleep %t", x.covers(20, 120), x.covers(21, 120), x.covers(20, 121))
	}
}
