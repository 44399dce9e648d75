package broker

import "time"

// rateSlack is how much lost time the next messages may make up for, since timers fire late.
const rateSlack = 20 * time.Millisecond

// pacer spaces messages evenly, for Options.MaximumRate. It is guarded by Target.mu.
type pacer struct {
	next    time.Time // when the next message may be sent
	waiting bool      // a timer is set for then
}

// isWithinRate reports whether a message may be sent now. If not, sending resumes by itself.
func (t *Target) isWithinRate() bool {
	if t.o.MaximumRate == 0 {
		return true
	}
	wait := time.Until(t.pacer.next)
	if wait > 0 && !t.pacer.waiting {
		t.pacer.waiting = true
		time.AfterFunc(wait, func() {
			t.mu.Lock()
			defer t.mu.Unlock()
			t.pacer.waiting = false
			t.proceed()
		})
	}
	return wait <= 0
}

func (t *Target) countAgainstRate() {
	if t.o.MaximumRate > 0 {
		now := time.Now()
		t.pacer.next = now.Add(max(t.pacer.next.Sub(now), -rateSlack) + time.Second/time.Duration(t.o.MaximumRate))
	}
}
