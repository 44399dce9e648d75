package alarms

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestEveryClientWithAFullQueueIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const clients = 120 // more than a page
		o := bridgetest.NewDisk().Options(t)
		o.Capabilities.MaximumDurableQueueMessages = 2
		s := mqtttest.NewServerWith(t, o)
		for i := range clients {
			connect := mqtttest.Connect(fmt.Sprint(i))
			connect.Properties.SessionExpiryInterval = 3600
			c := mqtttest.Dial(t, s, connect)
			c.Subscribe("t", 1)
			c.Close()
		}
		synctest.Wait()
		for range 2 {
			s.Publish("t", []byte("x"), false, 1)
		}
		if got := Queues(s.Server)(); len(got) != clients {
			t.Errorf("%d alarms", len(got))
		}
	})
}

func TestQuotaAlarmNamesItsTenant(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{Tenants: true})
		source := TenantLosses(s.Tenants())
		exceed := func(name string) {
			tenant, err := s.Tenants().Create(t.Context(), name, mqtt.TenantSettings{Quota: mqtt.TenantQuota{MessagesPerSecond: 1}}, false)
			for i := 0; i < 5 && err == nil; i++ {
				err = tenant.Publish(&packets.Publish{Topic: "t"})
			}
		}
		exceed("acme")
		expect(t, source, interval, "messages_lost tenant_quota: acme")
		expect(t, source, recentPeriod, "")
		exceed("bolt")
		expect(t, source, interval, "messages_lost tenant_quota: bolt")
		if released := (mute{Name: "messages_lost", Subject: "tenant_quota"}); !released.matches("messages_lost", quotaSubject("bolt")) {
			t.Error("a mute of the reason does not cover its tenants")
		}
	})
}
