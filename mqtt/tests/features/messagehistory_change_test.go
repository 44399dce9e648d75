package features

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
)

func TestHistoriesChangeWhileServing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenarioWith(t, packets.V5, testkit.QuietOptions())
		set := func(list []mqtt.MessageHistory) {
			if err := sc.SetMessageHistories(list); err != nil {
				t.Fatal(err)
			}
			testkit.Advance(time.Minute)
		}
		keepLast := func(n int) { set(testkit.HistoryOptions(mqtt.MessageHistory{MaximumMessages: n}).MessageHistories) }
		publisher, early := sc.ConnectClean("publisher"), sc.ConnectClean("early")
		early.Subscribe("$history/1h/s/#", 0)        // an ordinary filter so far
		publisher.Publish("s/1", "before", 1, false) // its route is cached
		keepLast(0)
		publisher.Publish("s/1", "1", 1, false)
		publisher.Publish("s/1", "2", 1, false)
		sc.ExpectHistory("#", "1", "2")
		early.Subscribe("$history/1h/s/#", 0)
		testkit.ExpectMessages(t, early, "1", "2")

		if err := sc.SetMessageHistories([]mqtt.MessageHistory{{Name: "no filters"}}); err == nil {
			t.Error("an invalid history was accepted")
		}
		sc.ExpectHistory("#", "1", "2")
		set(nil)
		publisher.Publish("s/1", "live only", 1, false)
		testkit.ExpectMessages(t, early, "live only")
		if list := sc.MessageHistories(); len(list) != 1 || list[0].Messages != 2 || len(list[0].Filters) != 0 {
			t.Errorf("after the removal: %+v", list)
		}
		keepLast(2)
		sc.ExpectHistory("#", "1", "2")
		keepLast(1)
		sc.ExpectHistory("#", "2")
	})
}
