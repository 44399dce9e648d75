// Package wakeup has the two operations on signal channels that never block.
package wakeup

// Signal wakes the goroutine that receives from a channel of capacity 1. Signals that it has not received yet are merged.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// IsClosed reports whether a channel on which nothing is sent has been closed.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
