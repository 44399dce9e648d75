package storage_test

import (
	"testing"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// Messages that only a history would have stored count as dropped for their publisher.
func TestFullStoreCountsHistoryMessages(t *testing.T) {
	t.Parallel()
	d := newDisk()
	s := mqtttest.NewServerWith(t, &mqtt.Options{
		Store: mustOpen(t, d.open, storage.Options{}), MessageHistories: []mqtt.MessageHistory{{Name: "h", Filters: []string{"t"}}},
	})
	c := mqtttest.Dial(t, s, mqtttest.Connect("sensor"))
	c.Publish("t", "stored", 1, false)
	d.set(func(d *disk) { d.refuse = kv.ErrNoSpace })
	c.Send(&packets.Publish{Topic: "t"}, &packets.Publish{Topic: "other"}, &packets.Publish{Topic: "t", QoS: 1, PacketID: 9})
	if ack := mqtttest.Expect[*packets.Puback](c); ack.Code != packets.ErrQuotaExceeded {
		t.Errorf("PUBACK with %v", ack.Code)
	}
	if info, _ := s.Session("sensor"); info.Dropped != 2 || s.Stats().Dropped["not_stored"] != 2 {
		t.Errorf("%d dropped for the client, and %v in total; want 2", info.Dropped, s.Stats().Dropped)
	}
	d.set(func(d *disk) { d.refuse = nil })
}
