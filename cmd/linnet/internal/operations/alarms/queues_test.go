package alarms

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestQueuesAtHalfOfTheDefaultLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{GuaranteedQueueBytes: 10_000}})
		queues, connect := Queues(s.Server), mqtttest.Connect("c")
		connect.CleanStart, connect.Properties.SessionExpiryInterval = false, 7200
		c := mqtttest.Dial(t, s, connect)
		c.Subscribe("t", 1)
		c.Close()
		synctest.Wait() // or the first message would be in flight
		publisher := mqtttest.Dial(t, s, mqtttest.Connect("p"))
		for i, text := range []string{"", "when it is full, the session ends", "when it is full", "takes no more messages"} {
			publisher.Publish("t", strings.Repeat("x", 11_000), 1, false)
			if i == 0 {
				expect(t, queues, interval, "")
				continue
			}
			expect(t, queues, interval, "queue_nearly_full c")
			if a := queues()[0]; !strings.Contains(a.Text, text) || !strings.Contains(a.Help, "linnet sessions delete") {
				t.Errorf("after message %d: %+v", i, a)
			}
		}
		if _, err := s.AddCollector("linnet:bridge:b", mqtt.CollectorOptions{Filters: []string{"b"}}); err != nil {
			t.Fatal(err)
		}
		publisher.Publish("b", strings.Repeat("x", 25_000), 1, false)
		expect(t, queues, interval, "queue_nearly_full c, queue_nearly_full linnet:bridge:b")
		if _, err := s.AddConsumerGroup("ingest", mqtt.ConsumerGroupOptions{Filter: "g/#"}); err != nil {
			t.Fatal(err)
		}
		publisher.Publish("g/1", strings.Repeat("x", 25_000), 1, false)
		expect(t, queues, interval, "queue_nearly_full c, queue_nearly_full linnet:bridge:b, queue_nearly_full linnet:consumers:ingest/g/#")
		if !slices.ContainsFunc(queues(), func(a apitypes.Alarm) bool { return strings.HasSuffix(a.Help, "linnet consumers purge ingest") }) {
			t.Errorf("no alarm names the command for the group: %+v", queues())
		}
	})
}

func TestFullSessionWithAllMessagesInFlight(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{GuaranteedQueueBytes: 10_000}})
		queues, connect := Queues(s.Server), mqtttest.Connect("c")
		expect(t, queues, interval, "")
		connect.CleanStart, connect.Properties.SessionExpiryInterval, connect.KeepAlive = false, 7200, 0
		c := mqtttest.Dial(t, s, connect)
		c.Subscribe("t", 1)
		c.Close()
		synctest.Wait()
		publisher := mqtttest.Dial(t, s, mqtttest.Connect("p"))
		for range 4 {
			publisher.Publish("t", strings.Repeat("x", 11_000), 1, false)
		}
		c = mqtttest.Dial(t, s, connect)
		for range 3 {
			mqtttest.Expect[*packets.Publish](c) // and never acknowledges it
		}
		for range 3 {
			expect(t, queues, interval, "queue_nearly_full c")
		}
	})
}
