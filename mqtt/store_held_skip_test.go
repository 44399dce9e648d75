package mqtt_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestOnlyAnAcknowledgedMessageSkipsItsWrite(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name                                       string
		code                                       packets.Code
		silent, retain, second, deposed, isSkipped bool
	}{
		{name: "acknowledged", isSkipped: true},
		{name: "not acknowledged", silent: true},
		{name: "rejected", code: packets.ErrUnspecified},
		{name: "retained", retain: true},
		{name: "a second receiver", second: true},
		{name: "the lease is lost", deposed: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var deposed atomic.Bool
				sc := holding(t, &mqtt.Options{Lease: func() bool { return !deposed.Load() }})
				if tt.second {
					sc.offline("second", "t", 1)
				}
				pub, sub := sc.connectClean("pub"), sc.connect("sub")
				sub.Subscribe("t", 1)
				before := sc.syncs.Load()
				pub.Send(&packets.Publish{Topic: "t", Payload: []byte("x"), QoS: 1, PacketID: 1, Retain: tt.retain})
				if pk := mqtttest.Expect[*packets.Publish](sub); !tt.silent {
					sub.Send(&packets.Puback{PacketID: pk.PacketID, Code: tt.code})
				}
				synctest.Wait()
				deposed.Store(tt.deposed)
				ack := mqtttest.Expect[*packets.Puback](pub)
				if syncs, stored := sc.syncs.Load()-before, sc.count(t, 'q'); ack.Code.Failed() || syncs == 0 != tt.isSkipped || stored == 0 != tt.isSkipped {
					t.Errorf("PUBACK %v after %d syncs, with %d stored deliveries", ack.Code, syncs, stored)
				}
				if s := sc.Stats(); s.WritesBatched != 1 || s.WritesSkipped == 1 != tt.isSkipped {
					t.Errorf("%d writes are counted as batched, and %d as skipped", s.WritesBatched, s.WritesSkipped)
				}
				sc.expectAccounted()
			})
		})
	}
}
