package delivery

import (
	"maps"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// Whoever lost a message can be found: the receiver of what did not arrive, the publisher of
// what was refused. What nobody who is left has lost is a figure of its own.
func TestLossesAreAttributedToClients(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := testkit.QuietOptions()
		o.Capabilities = mqtt.Capabilities{MaximumClientWritesPending: 64 << 10, MaximumQueueMessages: 1, MaximumDurableQueueMessages: 2, MaximumPayloadSize: 32 << 10}
		s := mqtttest.NewServerWith(t, o, testkit.FnACL(func(_ *mqtt.Client, topic string, _ bool) (mqtt.Decision, error) {
			if topic == "secret" {
				return mqtt.Deny, nil
			}
			return mqtt.Allow, nil
		}))
		testkit.Offline(t, s, testkit.Durable("away"), "t", 1)
		slow := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.CleanConnect(packets.V5, "slow"), 1))
		slow.Subscribe("t", 0)
		small := testkit.CleanConnect(packets.V5, "small")
		small.Properties.MaximumPacketSize = 100
		mqtttest.Dial(t, s, small).Subscribe("t", 0)
		pub := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub"))
		for range 40 {
			pub.Publish("t", string(make([]byte, 4<<10)), 0, false)
		}
		for range 5 {
			pub.Publish("t", "x", 1, false)
		}
		pub.Publish("t", string(make([]byte, 33<<10)), 0, false)
		pub.Publish("secret", "", 0, false)
		pub.Publish("secret", "", 0, false)
		pub.Ping()

		slowLost := lostBy(t, s, "slow")["slow_connection"]
		if slowLost < 10 || slowLost > 40 {
			t.Errorf("the slow connection lost %d of 45 messages", slowLost)
		}
		for clientID, want := range map[string]map[string]int64{
			"away":  {"queue_full": 3},
			"slow":  {"slow_connection": slowLost},
			"small": {"too_large": 40},
			"pub":   {"too_large": 1, "not_authorized": 2},
		} {
			if got := lostBy(t, s, clientID); !maps.Equal(got, want) {
				t.Errorf("%s lost %v, want %v", clientID, got, want)
			}
		}
		if n := s.Stats().LostByDeletedClients; n != 0 {
			t.Errorf("%d messages were lost by deleted clients, want none", n)
		}

		slow.Close()
		pub.Close()
		synctest.Wait()
		if n := s.Stats().LostByDeletedClients; n != slowLost+4 { // with the one that was queued
			t.Errorf("%d messages were lost by deleted clients, want %d", n, slowLost+4)
		}
		if problem := lossesWithoutOwner(s.Server); problem != "" {
			t.Error(problem)
		}
	})
}

func lostBy(t *testing.T, s *mqtttest.Server, clientID string) map[string]int64 {
	t.Helper()
	info, ok := s.Session(clientID)
	if !ok {
		t.Fatalf("%s has no session", clientID)
	}
	return info.Lost.ByReason()
}
