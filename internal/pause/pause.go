// Package pause keeps a pause of this process, such as SIGSTOP or a virtual machine's snapshot, from counting against
// its peers. After a pause, all overdue timers fire before the input that would have stopped them is read. A timeout
// that is noticed late therefore gets one grace period.
package pause

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"
)

const (
	// threshold is how late a timer must be for the delay to count as a pause.
	threshold = 200 * time.Millisecond
	// The grace period is as long as the delay, within these limits. If the kernel was paused too, peers have been
	// doubling their retransmission timeouts (RFC 6298, 5.5), so their next attempt takes up to that long.
	minGrace, maxGrace = time.Second, 10 * time.Second
)

// Grace returns how much longer to wait for a timeout that was due at the given time. It is 0 unless there was a pause.
func Grace(due time.Time) time.Duration {
	late := time.Since(due)
	if late < threshold {
		return 0
	}
	return min(max(late, minGrace), maxGrace)
}

// Sleep waits for d or for wake, which may be nil. After a pause, it also waits for the grace period. It returns false
// as soon as done is closed.
func Sleep(d time.Duration, wake, done <-chan struct{}) bool {
	began, timer := time.Now(), time.NewTimer(d)
	defer timer.Stop()
	for last := false; !last; {
		step := max(d-time.Since(began), 0)
		if last = step <= minGrace; !last {
			step /= 2 // to notice a pause that ends just before d
		}
		due := time.Now().Add(step)
		timer.Reset(step)
		select {
		case <-done:
			return false
		case <-wake:
			last = true
		case <-timer.C:
		}
		if grace := Grace(due); grace > 0 {
			select {
			case <-done:
				return false
			case <-time.After(grace):
			}
		}
	}
	return true
}

// Deadline extends a connection's deadline if it has passed during a pause. The zero value is no deadline.
type Deadline struct{ at atomic.Pointer[time.Time] }

// Record must be called with each new deadline of the connection. An immediate one, which interrupts a read, is never
// extended.
func (d *Deadline) Record(t time.Time) {
	if t.IsZero() || time.Until(t) < threshold {
		d.at.Store(nil)
	} else {
		d.at.Store(new(t))
	}
}

// Extend reports whether the read or write that returned err should be retried. If so, it has called set with the
// new deadline. That happens at most once for each call of Record.
func (d *Deadline) Extend(err error, set func(time.Time) error) bool {
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	due := d.at.Swap(nil)
	if due == nil {
		return false
	}
	grace := Grace(*due)
	return grace > 0 && set(time.Now().Add(grace)) == nil
}

// Read reads from conn, and retries if the deadline is extended.
func (d *Deadline) Read(conn net.Conn, p []byte) (int, error) {
	n, err := conn.Read(p)
	if n == 0 && d.Extend(err, conn.SetReadDeadline) {
		return conn.Read(p)
	}
	return n, err
}
