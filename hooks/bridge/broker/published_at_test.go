package broker_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/packets"
)

func TestReadingKeepsItsTime(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{Version: packets.V5}, func(t *testing.T, s *site, cloud *node) {
		var mu sync.Mutex
		var got []time.Time
		_, err := cloud.server.Load().SubscribeFunc("out/t", func(pk *packets.Publish) {
			mu.Lock()
			defer mu.Unlock()
			m := bridge.Message{At: time.Now(), Topic: pk.Topic, Payload: pk.Payload, Properties: pk.Properties}
			got = append(got, m.PublishedAt())
		})
		must(t, err)
		s.outage()
		accepted := time.Now()
		s.send("out/t", "41.5", 1)
		wait(time.Hour)
		s.restart(false)
		s.watch(func(pk packets.Packet, _ bool) bool { return pk.Type() != packets.TypePuback }) // so it is sent again
		s.settle()
		s.outage()
		s.watch(nil)
		s.settle()
		mu.Lock()
		defer mu.Unlock()
		if len(got) < 2 || len(slices.CompactFunc(slices.Clone(got), time.Time.Equal)) != 1 || got[0].Sub(accepted).Abs() > time.Millisecond {
			t.Errorf("the copies have the times %v, want %v", got, accepted)
		}
	})
}
