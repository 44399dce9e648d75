package bridges

import (
	"log/slog"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
)

func TestStoreIsNewForAnHour(t *testing.T) {
	t.Parallel()
	set := New(mqtttest.NewServer(t).Server, nil, slog.New(slog.DiscardHandler))
	cfg := configOf(t, "bridges: [{name: b, mqtt: {addresses: ['mqtt://remote.invalid'], topics: [{filter: a, direction: in}]}}]")
	target, err := set.newTarget(&cfg.Bridges[0], set.log)
	if err != nil {
		t.Fatal(err)
	}
	link := &watchedLink{target: target.(*watchedTarget)}
	for created, want := range map[time.Time]bool{{}: false, time.Now(): true, time.Now().Add(-2 * time.Hour): false} {
		set.AwaitSubscribers(created)
		if got := link.HasNewStore(); got != want {
			t.Errorf("created at %v: new is %t", created, got)
		}
	}
}
