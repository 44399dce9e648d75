package auth

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// expiring admits everybody for an hour.
type expiring struct{}

func (expiring) Name() string { return "expiring" }

func (expiring) Authenticate(context.Context, *Request) (mqtt.Decision, string, error) {
	return mqtt.Allow, "", nil
}

func (expiring) Expires(*Request) time.Time { return time.Now().Add(time.Hour) }

// Nothing waits for the end of a login whose client has gone.
func TestClientGoesBeforeItsLogin(t *testing.T) { //nolint:paralleltest // it counts what is in memory
	const clients = 20_000
	objects := func() int {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int(m.HeapObjects)
	}
	h := new(Hook)
	before := objects()
	for range clients {
		h.closeOnExpiry(expiring{}, &Request{Client: new(mqtt.Client)})
	}
	for deadline := time.Now().Add(20 * time.Second); objects()-before > clients/2; <-time.After(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%d objects stay of %d clients", objects()-before, clients)
		}
	}
}

// Collecting a client that logged in inside a synctest bubble must not crash the process.
func TestExpiryInSynctestBubble(t *testing.T) {
	t.Parallel()
	collected := make(chan struct{})
	synctest.Test(t, func(*testing.T) {
		cl := new(mqtt.Client)
		new(Hook).closeOnExpiry(expiring{}, &Request{Client: cl})
		runtime.AddCleanup(cl, func(c chan struct{}) { close(c) }, collected)
	})
	runtime.GC()
	<-collected
}
