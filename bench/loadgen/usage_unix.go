//go:build unix

package loadgen

import (
	"syscall"
	"time"
)

// clientTime returns the CPU time of this process.
func clientTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
