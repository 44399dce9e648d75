package testkit

import (
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
)

// Advance lets fake time pass.
func Advance(d time.Duration) { <-time.After(d) }

// Ages is a long time, or some of it where a server writes to its store every five
// seconds of it, or a link pings twice a second.
func Ages(d time.Duration) time.Duration {
	if os.Getenv(AcrossMembers) != "" {
		return min(d, 5*time.Minute)
	}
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
