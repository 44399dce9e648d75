//go:build unix

package replica

import (
	"syscall"
	"time"
)

// cpuTime returns the process's user and system time, or 0 if that is unknown.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
