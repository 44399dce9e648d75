package broker_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/packets"
)

func TestBacklogOutlivesItsFilter(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{}, func(t *testing.T, s *site, _ *node) {
		var mu sync.Mutex
		var sent []string
		s.outage()
		s.watch(func(pk packets.Packet, outbound bool) bool {
			mu.Lock()
			defer mu.Unlock()
			if pk, ok := pk.(*packets.Publish); ok && outbound && string(pk.Payload) == "m" {
				sent = append(sent, pk.Topic)
			}
			return true
		})
		for _, topic := range []broker.Topic{{Pattern: "#", Local: "old/", Remote: "site/", QoS: 1}, {Pattern: "other/#", QoS: 1}, {Pattern: "new/#", QoS: 1}} {
			s.options.Topics = []broker.Topic{topic}
			s.reload()
			s.send("old/a", "m", 1)
			s.send("new/a", "m", 1)
			wait(time.Second)
		}
		s.restart(true)
		s.settle()
		mu.Lock()
		defer mu.Unlock()
		if st := s.bridge.Status(); !slices.Equal(sent, []string{"site/a", "new/a"}) || st.Refused+st.Waiting > 0 {
			t.Errorf("sent %q: %+v", sent, st)
		}
	})
}
