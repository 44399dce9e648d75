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
