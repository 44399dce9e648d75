package store

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestWillOfAClientThatReturnsWithAnotherID(t *testing.T) {
	for _, tt := range []struct {
		name              string
		id, user, payload string // of the second connection and its Will
		retain, durable   bool
		published         bool
	}{
		{name: "assigned ID", user: "anna", payload: "offline"},
		{name: "random ID and retained", id: "second", user: "anna", payload: "offline", retain: true},
		{name: "devices that share a Will", id: "second", user: "anna", payload: "offline", published: true},
		{name: "another user", user: "bert", payload: "offline", retain: true, published: true},
		{name: "another Will", user: "anna", payload: "gone", retain: true, published: true},
		{name: "durable", user: "anna", payload: "gone", retain: true, durable: true, published: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			testkit.InVersions(t, testkit.VersionsSince311, func(t *testing.T, v packets.Version) {
				sc := testkit.NewScenario(t, v)
				connect := func(id, user, payload string, durable bool) {
					pk := testkit.CleanConnect(v, id)
					if pk.CleanStart = !durable; durable && v == packets.V5 {
						pk.Properties.SessionExpiryInterval = 3600
					}
					pk.Username, pk.UsernameFlag = user, true
					pk.WillFlag, pk.Will = true, packets.Will{Topic: "status/d", Payload: []byte(payload), Retain: tt.retain}
					mqtttest.Dial(t, sc.Server, pk).Publish("status/d", "online", 1, true)
				}
				connect("first", "anna", "offline", tt.durable)
				testkit.Advance(time.Second)
				sc.Crash()
				connect(tt.id, tt.user, tt.payload, false)
				watcher := mqtttest.Dial(t, sc.Server, testkit.CleanConnect(v, "watcher"))
				watcher.Subscribe("status/d", 0)
				watcher.Message()
				if testkit.Advance(2 * time.Minute); tt.published && string(watcher.Message().Payload) != "offline" {
					t.Error("the first Will was not published")
				}
				watcher.Ping() // fails if there is a Will
				if got := statuses(t, sc, "d")["d"]; got != "online" {
					t.Errorf("the retained status is %q", got)
				}
			})
		})
	}
}
