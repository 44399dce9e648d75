package broker_test

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/hooks/rules"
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

// addReceipts makes each start of the site publish the outcomes of out/NAME on receipts/NAME.
func (s *site) addReceipts() {
	s.hooks = func() []any {
		target, err := rules.NewPublisher(rules.PublisherOptions{Rule: "receipts", Topic: "receipts/${topic[1]}", QoS: 1})
		must(s.t, err)
		rule, err := rules.NewHook(rules.HookOptions{
			Name: "receipts", Filters: []string{"out/#"}, Events: []string{"acknowledged", "dropped"}, Target: target,
			Value: `receiver + ":" + reason`,
		})
		must(s.t, err)
		return []any{rule}
	}
	s.restart(false)
}

func TestReceiptsOfBridgedCommands(t *testing.T) {
	t.Parallel()
	for _, restarts := range []bool{false, true} {
		withSite(t, broker.Options{Inflight: 2}, func(t *testing.T, s *site, cloud *node) {
			s.queue.MaximumMessages = 3
			s.addReceipts()
			for i, name := range []string{"blocked", "read", "queued"} { // the first two are in the bridge's window
				s.sendExpiring("out/"+name, 1, uint32(20-5*i))
				wait(time.Second)
			}
			s.sendExpiring("out/timely", 2, 600)
			s.sendExpiring("out/reading", 0, 600)
			s.sendExpiring("out/excess", 1, 600)
			wait(time.Second)
			if restarts {
				s.restart(true)
			}
			wait(15 * time.Second)
			s.expect("receipts/read", ":expired")
			s.expect("receipts/blocked")
			wait(10 * time.Second)
			s.expect("receipts/timely")
			for _, name := range []string{"blocked", "read", "queued"} {
				s.expect("receipts/"+name, ":expired")
			}
			s.settle()
			cloud.expect("out/timely", "x")
			s.expect("receipts/timely", ":bridged")
			s.expect("receipts/reading")
			s.expect("receipts/excess", ":queue_full")
		})
	}
}

func TestPausedBridgeReportsExpiryOnTime(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{}, func(t *testing.T, s *site, cloud *node) {
		s.addReceipts()
		s.settle()
		s.bridge.Pause()
		s.sendExpiring("out/first", 1, 3)
		s.sendExpiring("out/timely", 1, 600)
		wait(10 * time.Second)
		s.expect("receipts/first", ":expired")
		cloud.expect("out/timely")
		s.bridge.Resume()
		s.settle()
		cloud.expect("out/first")
		s.expect("receipts/timely", ":bridged")
	})
}
