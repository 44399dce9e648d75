// Package faketime delays the simulated networks and disks of tests that run in fake time.
package faketime

import "time"

// Wait waits for d, which may be zero or negative. It starts no timer that is already due: when two goroutines in a
// synctest bubble do that at the same time, the race detector can crash (https://go.dev/issue/78156).
func Wait(d time.Duration) {
	if d > 0 {
		<-time.After(d)
	}
}
