package broker_test

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/packets"
)

func TestReportIsSentWhenItChangesAndAtEachConnection(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{StateTopic: "state", Version: packets.V5, MaximumPacketSize: 1000}, func(t *testing.T, s *site, _ *node) {
		s.options.NoState = false
		s.reload()
		s.settle()
		var mu sync.Mutex
		var got []string
		s.watch(func(pk packets.Packet, outbound bool) bool {
			mu.Lock()
			defer mu.Unlock()
			if pk, ok := pk.(*packets.Publish); ok && outbound && pk.Topic == "state" {
				got = append(got, string(pk.Payload))
				for _, u := range pk.Properties.User {
					got[len(got)-1] += " " + u.Value
				}
			}
			return true
		})
		report := func(value string) {
			s.bridge.Options().Target.(*broker.Target).Report([]packets.UserProperty{{Key: "k", Value: value}})
		}
		report("a")
		report("a")
		s.settle()
		s.outage()
		report("b")
		report("c")
		s.settle()
		report(strings.Repeat("x", 1000))
		s.settle()
		mu.Lock()
		defer mu.Unlock()
		if want := []string{"1 a", "1 c", "1"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
