package mqtt_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// A publisher that waits for each acknowledgement costs one sync for each message,
// and waits for nothing else.
func TestOneSyncForEachMessageOfALonePublisher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		sc.offline("sub", "t", 1)
		pub := sc.connectClean("pub")
		advance(6 * time.Second) // nothing is written now and then for the next four
		before, began := sc.syncs.Load(), time.Now()
		const messages = 50
		publishMany(t, pub, "t", "m", messages, 1)
		if took := time.Since(began); took != 0 {
			t.Errorf("the acknowledgements waited %v", took)
		}
		if got := sc.syncs.Load() - before; got != messages {
			t.Errorf("%d syncs for %d messages", got, messages)
		}
	})
}

// A message for many durable sessions that are away is in the store once.
func TestAMessageForManySessionsIsStoredOnce(t *testing.T) {
	need.FullRun(t)
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		const sessions = 10_000
		for i := range sessions {
			c := dial(t, sc.Server, packets.V5, fmt.Sprint("c", i))
			c.Subscribe("t", 1)
			c.Close()
		}
		synctest.Wait()
		pub := sc.connectClean("pub")
		pub.Publish("t", "for all", 1, false)
		if bodies, references := sc.count(t, 'm'), sc.count(t, 'q'); bodies != 1 || references != sessions {
			t.Errorf("%d bodies and %d references, want 1 and %d", bodies, references, sessions)
		}
	})
}
