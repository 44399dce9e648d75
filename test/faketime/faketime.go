// Package faketime has what tests need beyond testing/synctest to run simulated networks, disks and nodes in fake time.
package faketime

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Wait waits for d, which may be zero or negative. It starts no timer that is already due: when two goroutines in a
// synctest bubble do that at the same time, the race detector can crash (https://go.dev/issue/78156).
func Wait(d time.Duration) {
	if d > 0 {
		<-time.After(d)
	}
}

// BootTime stands in for a clock of the kernel, which a bubble does not fake.
func BootTime() time.Duration { return time.Duration(time.Now().UnixNano()) }

// Test is synctest.Test, except that goroutines may still be blocked when the test has ended. It is for code that
// abandons some by design, such as one that waits for a request that Raft has dropped at its shutdown.
// A deadlock of the test itself still panics.
func Test(t *testing.T, test func(*testing.T)) {
	t.Helper()
	defer func() {
		if r := recover(); r != nil && !isAbandonment(r) {
			panic(r)
		}
	}()
	synctest.Test(t, test)
}

// isAbandonment recognizes the runtime's panic by its text, since its type is not exported.
func isAbandonment(panicked any) bool {
	err, ok := panicked.(error)
	return ok && strings.Contains(err.Error(), "main bubble goroutine has exited but blocked goroutines remain")
}
