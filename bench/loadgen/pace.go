package loadgen

import "time"

// pace is an open-loop schedule: message k is due at start + k intervals, regardless of earlier messages. The
// zero value means no schedule.
type pace struct {
	start    int64
	interval float64 // ns
}

// newPace returns the schedule for publisher i of n, which together send rate messages per second from start
// on.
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

// runPacer triggers each publisher when its next message is due, until stop is closed. A hundred publishers
// with their own timers would use more CPU than most brokers.
func (b *bench) runPacer(all pace, stop <-chan struct{}) {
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
			b.publishers[next%int64(len(b.publishers))].sendDue()
		}
		all.sleep(timer, all.at(next)-now, stop)
	}
}

// timerSlack is how late a Go timer may fire. The last part of a wait uses preciseSleep.
const timerSlack = 1500 * time.Microsecond

// sleep waits for ns nanoseconds or until stop is closed.
func (pace) sleep(timer *time.Timer, ns int64, stop <-chan struct{}) {
	d := time.Duration(ns)
	if d > timerSlack {
		timer.Reset(d - timerSlack)
		select {
		case <-timer.C:
		case <-stop:
		}
		return // the caller checks the clock again
	}
	preciseSleep(d)
}
