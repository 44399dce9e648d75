package delivery

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/test/need"
)

// When all sessions have ended, and the store works, it has nothing of them, whatever
// the store went through, and also if the server crashed in the middle of it.
func TestNothingIsLeftInTheStore(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 1, 1, 100) {
		for _, mode := range []string{"stalled", "failing store", "restarts", "crashes"} {
			t.Run(fmt.Sprint(mode, " ", seed), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) { lingering(t, seed, mode) })
			})
		}
	}
}

func lingering(t *testing.T, seed uint64, mode string) {
	x := newTurmoil(t, seed, mode, new(deliverySum))
	switch mode {
	case "stalled":
		(&stalled{turmoil: x}).run()
	case "crashes":
		x.mode = "failing store"
		for range 5 {
			x.run()
			x.crash()
		}
	default:
		x.run()
	}
	for _, c := range x.clients {
		_ = x.server.DeleteSession(c.id) // there may be none
	}
	if x.gatherer != nil {
		x.gatherer.Collector.Remove()
	}
	_ = x.server.DeleteSession(mqtt.CollectorPrefix + "gatherer") // also that of an earlier server
	// After a failed commit, shared bodies are left to the store's garbage collection. While they were still
	// referenced, its interval has grown to the maximum of one hour.
	testkit.Advance(time.Hour + 10*time.Minute)
	x.check()
	for _, kind := range "sqmwuid" {
		if n := x.disk.Count(t, byte(kind)); n != 0 {
			t.Errorf("%d records of %c after %v", n, kind, x.steps)
		}
	}
}

// crash has another server go on with what is on the disk.
func (x *turmoil) crash() {
	x.steps = append(x.steps, "CRASH")
	old := x.server
	x.start()
	for _, c := range x.clients {
		c.leave(false)
	}
	_ = old.Close() // it stores nothing any more
}
