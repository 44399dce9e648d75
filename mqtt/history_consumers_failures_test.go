package mqtt_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/test/need"
)

// Workers as people write them store readings in a database, with timeouts and dead letters on. The database goes down
// several times or fails at random, workers are redeployed, one may be broken throughout, and one device or many send
// malformed readings. The promises are:
//
//   - Every valid reading is stored, each key's in order, and none becomes a dead letter. That also holds if the workers
//     acknowledge heartbeats during an outage, which need no database.
//   - After an outage, the backlog takes only a few more rounds of acknowledgments than it would at the full rate.
//   - Other keys are served while malformed readings are queued, and those become dead letters if other traffic continues.
//     Only a failure reveals a malformed reading, so others may wait for two failures per affected key, but not for the retries.
//     Without an order, a device's topic counts as its key. Once a device is known to send only malformed readings, others
//     wait for at most two failures, however long it continues.
//   - A PUBACK from an earlier connection matches no other message, whatever the session and the ClientID are.
func TestHistoriesOfFailingGroupWorkers(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 3, 15, 1500) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			o := mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic, AckTimeout: 3 * time.Second}
			if seed%5 < 2 {
				o.Order = mqtt.Unordered
			}
			testkit.WithGroup(t, testkit.QuietOptions(), o, func(_ *testing.T, sc *testkit.GroupScenario) {
				b := testkit.NewBackEnd(sc, seed)
				events := []func(){b.Outage, b.Outage, b.MalformedRun, b.UnreliableDatabase, b.FaultyDevice}
				for _, i := range b.Random.Perm(len(events)) {
					events[i]()
				}
				b.OutageWithHeartbeats()
			})
		})
	}
}
