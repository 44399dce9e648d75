package testkit

import (
	"runtime"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
)

// Advance lets fake time pass.
func Advance(d time.Duration) { <-time.After(d) }

// Ages is a long time, or some of it where a server writes to its store every five
// seconds of it.
func Ages(d time.Duration) time.Duration {
	if Stored {
		return min(d, 12*time.Hour)
	}
	return d
}

// Until waits for what no packet tells of.
func Until(t *testing.T, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(mqtttest.Patience); !ok(); runtime.Gosched() {
		if time.Now().After(end) {
			t.Fatal("it did not come to pass")
		}
	}
}
