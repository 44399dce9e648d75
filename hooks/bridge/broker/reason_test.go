package broker_test

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/packets"
)

func TestDeadLetterIsCountedWithTheRemoteReason(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{Version: packets.V5}, func(t *testing.T, s *site, _ *node) {
		s.reconnect()
		s.watch(func(pk packets.Packet, _ bool) bool {
			if ack, ok := pk.(*packets.Puback); ok {
				ack.Code = packets.ErrNotAuthorized
			}
			return true
		})
		s.send("out/0", "a", 1)
		wait(time.Second)
		if got := s.server.Load().Stats().Refused; len(got) != 1 || got[packets.ErrNotAuthorized.String()] != 1 {
			t.Errorf("the refusals are %v", got)
		}
	})
}
