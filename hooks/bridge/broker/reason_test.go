package broker_test

import (
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/packets"
)

func TestDeadLetterIsCountedWithTheRemoteReason(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{Version: packets.V5}, func(t *testing.T, s *site, _ *node) {
		s.reconnect()
		var forbidden sync.Map
		s.watch(func(pk packets.Packet, _ bool) bool {
			switch pk := pk.(type) {
			case *packets.Publish:
				forbidden.Store(pk.PacketID, string(pk.Payload) == "bad")
			case *packets.Puback:
				if is, _ := forbidden.Load(pk.PacketID); is == true {
					pk.Code = packets.ErrNotAuthorized
				}
			}
			return true
		})
		s.send("out/0", "bad", 1)
		s.send("out/0", "good", 1) // shows that the first message is at fault
		wait(time.Second)
		if got := s.server.Load().Stats().Refused; len(got) != 1 || got[packets.ErrNotAuthorized.String()] != 1 {
			t.Errorf("the refusals are %v", got)
		}
	})
}
