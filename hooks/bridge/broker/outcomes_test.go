package broker_test

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/packets"
)

func (n *node) refused() int64 { return n.server.Load().Stats().Dropped["refused"] }

func (n *node) sendExpiring(topic string, qos byte, seconds uint32) {
	must(n.t, n.server.Load().PublishPacket(&packets.Publish{
		Topic: topic, Payload: []byte("x"), QoS: qos, Properties: packets.Properties{MessageExpiryInterval: seconds},
	}))
}

func TestCommandThatExpiredInFlightIsRefused(t *testing.T) {
	t.Parallel()
	for _, strict := range []bool{false, true} {
		withSite(t, broker.Options{Version: packets.V5}, func(t *testing.T, s *site, cloud *node) {
			want := int64(2)
			if strict {
				s.loseSession(cloud)
				s.useStrictService()
				want = 0
			}
			s.reconnect()
			s.failAt(1, true)
			cloud.sendExpiring("in/late", 1, 20)
			cloud.sendExpiring("in/late", 2, 20)
			cloud.sendExpiring("in/timely", 2, 600)
			wait(time.Minute)
			s.settle()
			s.expect("in/late")
			s.expect("in/timely", "x")
			if got, st := cloud.refused(), s.bridge.Status(); got != want || st.Dropped["expired"] != 2 {
				t.Errorf("the remote broker counts %d refusals, want %d; the status is %+v", got, want, st)
			}
		})
	}
}
