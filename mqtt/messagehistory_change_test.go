package mqtt_test

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

func TestHistoriesChangeWhileServing(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMeshWith(t, func(string, *mqtt.Options) {}, "a", "b")
		set := func(list []mqtt.MessageHistory, members ...string) {
			for _, name := range members {
				if err := m.at(name).SetMessageHistories(list); err != nil {
					t.Fatal(err)
				}
			}
			advance(time.Minute)
		}
		all, unlimited := mqtt.HistoryQuery{Filter: "#"}, keeping(mqtt.MessageHistory{}).MessageHistories
		publisher, early := m.clean("a", "publisher"), m.clean("b", "early")
		early.Subscribe("$history/1h/s/#", 0)        // an ordinary filter so far
		publisher.Publish("s/1", "before", 1, false) // its route is cached
		set(unlimited, "a")
		publisher.Publish("s/1", "1", 1, false)
		set(unlimited, "b") // it fetches the message
		m.say("b", "s/1", "2", 1)
		m.wantKept(all, "1", "2")
		early.Subscribe("$history/1h/s/#", 0)
		expectAcross(t, early, "1", "2")

		if err := m.at("a").SetMessageHistories([]mqtt.MessageHistory{{Name: "no filters"}}); err == nil {
			t.Error("an invalid history was accepted")
		}
		m.wantKept(all, "1", "2")
		set(nil, "a", "b")
		publisher.Publish("s/1", "live only", 1, false)
		expectAcross(t, early, "live only")
		if list := m.at("a").MessageHistories(); len(list) != 1 || list[0].Messages != 2 || len(list[0].Filters) != 0 {
			t.Errorf("after the removal: %+v", list)
		}
		set(keeping(mqtt.MessageHistory{MaximumMessages: 2}).MessageHistories, "a", "b")
		m.wantKept(all, "1", "2")
		set(keeping(mqtt.MessageHistory{MaximumMessages: 1}).MessageHistories, "a", "b")
		m.wantKept(all, "2")
	})
}
