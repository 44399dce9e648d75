//go:build !linux

package loadgen

import "time"

// preciseSleep sleeps as precisely as the system's timers allow.
func preciseSleep(d time.Duration) {
	<-time.After(d)
}
