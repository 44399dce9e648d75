package loadgen

import "time"

// pace is the schedule of an open loop: message k is due at start + k intervals,
// regardless of those before it. The zero value is no schedule.
type pace struct {
	start    int64
	interval float64 // ns
}

// newPace is the schedule of publisher number i of n that together send rate
// messages per second, from start on.
func newPace(rate float64, i, n int, start int64) pace {
	if rate == 0 {
		return pace{}
	}
	gap := float64(time.Second) / rate
	return pace{start: start + int64(float64(i)*gap), interval: float64(n) * gap}
}

// at returns when message k is due.
func (p pace) at(k int64) int64 { return p.start + int64(float64(k)*p.interval) }

// due returns how many messages are due by now.
func (p pace) due(now int64) int64 {
	if now < p.start {
		return 0
	}
	k := int64(float64(now-p.start)/p.interval) + 1
	for p.at(k-1) > now {
		k--
	}
	for p.at(k) <= now {
		k++
	}
	return k
}

// drum has each publisher send when its next message is due, until stop is closed. A
// hundred publishers with their own timers use more CPU than most brokers.
func (b *bench) drum(all pace, stop <-chan struct{}) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for next := int64(0); ; {
		select {
		case <-stop:
			return
		default:
		}
		now := b.now()
		for due := all.due(now); next < due; next++ {
			b.publishers[next%int64(len(b.publishers))].beat()
		}
		all.sleep(timer, all.at(next)-now, stop)
	}
}

// coarse is how much timers may oversleep; the rest of a wait is slept by other means.
const coarse = 1500 * time.Microsecond

// sleep waits for ns nanoseconds or until stop is closed.
func (pace) sleep(timer *time.Timer, ns int64, stop <-chan struct{}) {
	d := time.Duration(ns)
	if d > coarse {
		timer.Reset(d - coarse)
		select {
		case <-timer.C:
		case <-stop:
		}
		return // the caller checks the clock again
	}
	preciseSleep(d)
}
