package bridges

import (
	"log/slog"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestLinkReportsANewStore(t *testing.T) {
	t.Parallel()
	set := New(mqtttest.NewServer(t).Server, nil, slog.New(slog.DiscardHandler))
	cfg := configOf(t, "bridges: [{name: b, mqtt: {addresses: ['mqtt://remote.invalid'], topics: [{filter: a, direction: in}]}}]")
	target, err := set.newTarget(&cfg.Bridges[0], set.log)
	if err != nil {
		t.Fatal(err)
	}
	link := &watchedLink{target: target.(*watchedTarget)}
	for _, want := range []bool{false, true} {
		set.ReportNewStore(want)
		if got := link.HasNewStore(); got != want {
			t.Errorf("new is %t, want %t", got, want)
		}
	}
}

// redeliveryCounter is a link that accepts only redelivered messages.
type redeliveryCounter struct {
	bridge.Link

	count int
}

func (l *redeliveryCounter) PublishRedelivered(*packets.Publish, func(error)) { l.count++ }

func TestWatchedLinkPassesRedeliveriesOn(t *testing.T) {
	t.Parallel()
	inner := new(redeliveryCounter)
	(&watchedLink{Link: inner}).PublishRedelivered(&packets.Publish{Topic: "a"}, nil)
	if inner.count != 1 {
		t.Errorf("%d redeliveries, want 1", inner.count)
	}
}
