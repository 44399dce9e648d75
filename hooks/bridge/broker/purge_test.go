package broker_test

import (
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// The device may have received the first copy of a message that the remote broker sends with DUP. It gets a retained
// one again at the next download.
func TestPurgeLeavesARedeliveredMessage(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{}, func(t *testing.T, s *site, cloud *node) {
		server, connect := s.server.Load(), mqtttest.Connect("d")
		connect.Properties.SessionExpiryInterval = 3600
		d := mqtttest.Dial(t, server, connect)
		d.Subscribe("in/#", 1)
		d.Disconnect(0)
		s.settle()
		s.watch(func(pk packets.Packet, _ bool) bool {
			if pk, ok := pk.(*packets.Publish); ok && pk.Topic == "in/again" {
				pk.Dup = true
			}
			return true
		})
		for topic, want := range map[string]mqtt.PurgeResult{"in/new": {Removed: 2}, "in/again": {Sent: 2}} {
			cloud.send(topic, "a", 1)
			cloud.send(topic, "b", 2)
			s.settle()
			if got, err := server.PurgeQueue(t.Context(), "d", topic); err != nil || got != want {
				t.Errorf("%s: %+v, %v; want %+v", topic, got, err, want)
			}
		}
		cloud.write("in/retained", "c", 1)
		s.settle()
		s.write("in/retained", "", 0)
		s.settle()
		if got, err := server.PurgeQueue(t.Context(), "d", "in/retained"); err != nil || got.Sent != 1 {
			t.Errorf("a retained command that was deleted only here: %+v, %v", got, err)
		}
	})
}

func TestPurgeWithdrawsARetainedImage(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{}, func(t *testing.T, s *site, cloud *node) {
		server, connect := s.server.Load(), mqtttest.Connect("d")
		connect.Properties.SessionExpiryInterval = 3600
		d := mqtttest.Dial(t, server, connect)
		d.Subscribe("in/#", 1)
		d.Disconnect(0)
		expect := func(topic string, sent bool, want mqtt.PurgeResult) {
			t.Helper()
			s.settle()
			if got, err := server.Purge(t.Context(), mqtt.PurgeOptions{Filter: topic, Sent: sent}); err != nil || got != want {
				t.Errorf("%s, sent %t: %+v, %v; want %+v", topic, sent, got, err, want)
			}
		}
		for _, topic := range []string{"in/deleted", "in/replaced", "in/cleared"} {
			cloud.write(topic, "bad", 1)
			expect(topic, false, mqtt.PurgeResult{Retained: 1})
			expect(topic, true, mqtt.PurgeResult{Retained: 1})
		}
		cloud.write("in/deleted", "", 1)
		expect("in/deleted", false, mqtt.PurgeResult{Removed: 2})

		cloud.write("in/replaced", "good", 1)
		expect("in/replaced", false, mqtt.PurgeResult{Removed: 1, Retained: 1})

		for _, n := range []*node{cloud, s.node} { // the queue does not show that the remote broker has deleted it
			_, err := n.server.Load().ClearRetained("in/cleared")
			must(t, err)
		}
		expect("in/cleared", false, mqtt.PurgeResult{Sent: 1})
		expect("in/cleared", true, mqtt.PurgeResult{MayHaveArrived: 1})

		s.outage()
		s.settle()
		page, err := server.QueuedMessages(t.Context(), "d", "", 0)
		if err != nil || len(page.Messages) != 1 || string(page.Messages[0].Packet.Payload) != "good" {
			t.Errorf("after a reconnect, the queue has %+v, %v", page.Messages, err)
		}
	})
}
