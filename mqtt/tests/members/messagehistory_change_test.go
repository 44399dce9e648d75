package members

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
)

func TestHistoriesChangeWhileServing(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(string, *mqtt.Options) {}, "a", "b")
		set := func(list []mqtt.MessageHistory, members ...string) {
			for _, name := range members {
				if err := m.At(name).SetMessageHistories(list); err != nil {
					t.Fatal(err)
				}
			}
			testkit.Advance(time.Minute)
		}
		all, unlimited := mqtt.HistoryQuery{Filter: "#"}, testkit.HistoryOptions(mqtt.MessageHistory{}).MessageHistories
		publisher, early := m.Clean("a", "publisher"), m.Clean("b", "early")
		early.Subscribe("$history/1h/s/#", 0)        // an ordinary filter so far
		publisher.Publish("s/1", "before", 1, false) // its route is cached
		set(unlimited, "a")
		publisher.Publish("s/1", "1", 1, false)
		set(unlimited, "b") // it fetches the message
		m.PublishAndWait("b", "s/1", "2", 1)
		m.ExpectHistory(all, "1", "2")
		early.Subscribe("$history/1h/s/#", 0)
		testkit.ExpectAcross(t, early, "1", "2")

		if err := m.At("a").SetMessageHistories([]mqtt.MessageHistory{{Name: "no filters"}}); err == nil {
			t.Error("an invalid history was accepted")
		}
		m.ExpectHistory(all, "1", "2")
		set(nil, "a", "b")
		publisher.Publish("s/1", "live only", 1, false)
		testkit.ExpectAcross(t, early, "live only")
		if list := m.At("a").MessageHistories(); len(list) != 1 || list[0].Messages != 2 || len(list[0].Filters) != 0 {
			t.Errorf("after the removal: %+v", list)
		}
		set(testkit.HistoryOptions(mqtt.MessageHistory{MaximumMessages: 2}).MessageHistories, "a", "b")
		m.ExpectHistory(all, "1", "2")
		set(testkit.HistoryOptions(mqtt.MessageHistory{MaximumMessages: 1}).MessageHistories, "a", "b")
		m.ExpectHistory(all, "2")
	})
}
