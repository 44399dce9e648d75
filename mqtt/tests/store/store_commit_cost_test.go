package store

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// A publisher that waits for each acknowledgement costs one sync for each message,
// and waits for nothing else.
func TestOneSyncForEachMessageOfALonePublisher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("sub", "t", 1)
		pub := sc.ConnectClean("pub")
		testkit.Advance(6 * time.Second) // nothing is written now and then for the next four
		before, began := sc.Syncs.Load(), time.Now()
		const messages = 50
		testkit.PublishMany(t, pub, "t", "m", messages, 1)
		if took := time.Since(began); took != 0 {
			t.Errorf("the acknowledgements waited %v", took)
		}
		if got := sc.Syncs.Load() - before; got != messages {
			t.Errorf("%d syncs for %d messages", got, messages)
		}
	})
}

// A message for many durable sessions that are away is in the store once.
func TestAMessageForManySessionsIsStoredOnce(t *testing.T) {
	need.FullRun(t)
	need.NoRace(t)
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		const sessions = 10_000
		for i := range sessions {
			c := testkit.Dial(t, sc.Server, packets.V5, fmt.Sprint("c", i))
			c.Subscribe("t", 1)
			c.Close()
		}
		synctest.Wait()
		pub := sc.ConnectClean("pub")
		pub.Publish("t", "for all", 1, false)
		if bodies, references := sc.Count(t, 'm'), sc.Count(t, 'q'); bodies != 1 || references != sessions {
			t.Errorf("%d bodies and %d references, want 1 and %d", bodies, references, sessions)
		}
	})
}
