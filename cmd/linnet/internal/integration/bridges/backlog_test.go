package bridges

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// The backlog of a release without offline_queue is delivered, even if it exceeds the limits that now apply.
func TestBacklogFromBeforeAnUpgradeIsDelivered(t *testing.T) {
	t.Parallel()
	there, disk, arrived := serving(t, ""), bridgetest.NewDisk(), make(chan string, 100)
	must := (&fileBridges{t: t}).must
	must(there.Subscribe("up", 1, func(_ *mqtt.Client, _ packets.Subscription, pk *packets.Publish) { arrived <- string(pk.Payload) }))
	start := func(upgraded time.Time, settings string) *Set {
		set := New(mqtttest.NewServerWith(t, disk.Options(t)).Server, nil, slog.New(slog.DiscardHandler))
		set.DeliverBacklog(upgraded)
		must(applied(set.Prepare(configOf(t, fmt.Sprintf("bridges: [{name: b, %s addresses: ['mqtt://%s'], topics: [{filter: up}]}}]", settings, there.Listeners()[0].Address())))))
		return set
	}
	old := start(time.Time{}, "mqtt: {")
	must(old.Pause("b"))
	var want, got []string
	for i := range 20 {
		want = append(want, fmt.Sprint(i))
		must(old.server.Publish("up", []byte(want[i]), false, 1))
	}
	must(old.server.Close())

	set := start(time.Now(), "window: 2, queue: {maximum_messages: 2, policy: drop_newest}, mqtt: {offline_queue: none,")
	must(set.Resume("b"))
	for timeout := time.After(time.Minute); !slices.Equal(got, want); {
		select {
		case payload := <-arrived:
			got = append(got, payload)
		case <-timeout:
			t.Fatalf("received %q, want %q", got, want)
		}
	}
}
