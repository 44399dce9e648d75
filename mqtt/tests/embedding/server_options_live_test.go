package embedding

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// reconfigured is a server with a connected client, whose options a test changes.
type reconfigured struct {
	*testing.T
	server *mqtttest.Server
	client *mqtttest.Client
}

func (r reconfigured) set(o mqtt.Options) {
	r.Helper()
	if err := r.server.SetOptions(&o); err != nil {
		r.Fatal(err)
	}
	synctest.Wait()
}

func (r reconfigured) publish(topic string, accepted bool) {
	r.Helper()
	r.client.Send(&packets.Publish{Topic: topic, QoS: 1, PacketID: r.client.PacketID()})
	if code := mqtttest.Expect[*packets.Puback](r.client).Code; code.Failed() == accepted {
		r.Fatalf("a message to %s got %v", topic, code)
	}
}

var optionChanges = map[string]func(r reconfigured){
	"queue": func(r reconfigured) {
		connect := mqtttest.Connect("offline")
		connect.Properties.SessionExpiryInterval = 3600
		offline := mqtttest.Dial(r, r.server, connect)
		offline.Subscribe("a", 1)
		offline.Close()
		for limit := 1; limit <= 2; limit++ {
			r.set(mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: limit, QueuePolicy: mqtt.RejectPublish}})
			r.publish("a", true)
			r.publish("a", false)
		}
	},
	"delayed messages": func(r reconfigured) {
		for limit := 1; limit <= 2; limit++ {
			r.set(mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDelayedMessages: limit}})
			r.publish("$delayed/60/a", true)
			r.publish("$delayed/60/a", false)
		}
	},
	"packet size": func(r reconfigured) {
		r.publish(strings.Repeat("a", 200), true)
		r.set(mqtt.Options{Capabilities: mqtt.Capabilities{MaximumPacketSize: 100}})
		r.publish("a", true)
		r.client.Publish(strings.Repeat("a", 200), "", 0, false)
		r.client.ExpectDisconnect(packets.ErrPacketTooLarge)
	},
	"memory budget": func(r reconfigured) {
		r.server.ReserveMemory(nil, 2<<20)
		for _, relieve := range []func(){func() { r.set(mqtt.Options{}) }, func() { r.server.ReleaseMemory(nil, 2<<20) }} {
			r.set(mqtt.Options{MemoryBudget: 1 << 20})
			<-time.After(time.Second)
			mqtttest.DialRefused(r, r.server, mqtttest.Connect("refused"))
			relieve()
			<-time.After(time.Second)
			mqtttest.Dial(r, r.server, mqtttest.Connect("accepted")).Close()
		}
	},
	"$SYS": func(r reconfigured) {
		r.client.Subscribe("$SYS/broker/uptime", 0)
		r.set(mqtt.Options{SysTopicResendInterval: 3600})
		r.client.Message()
	},
	"retries": func(r reconfigured) {
		connect := mqtttest.Connect("old")
		connect.Version = packets.V311
		old := mqtttest.Dial(r, r.server, connect)
		old.Subscribe("a", 1)
		r.publish("a", true)
		mqtttest.Expect[*packets.Publish](old)
		r.set(mqtt.Options{RetryInterval: time.Second})
		r.publish("a", true)
		sent := mqtttest.Expect[*packets.Publish](old)
		if again := mqtttest.ExpectWithin[*packets.Publish](old, 2*time.Second); !again.Dup || again.PacketID != sent.PacketID {
			r.Errorf("got %+v, want a duplicate of the message from after the change", again)
		}
	},
	"invalid": func(r reconfigured) {
		if r.server.SetOptions(&mqtt.Options{MemoryBudget: -1, Capabilities: mqtt.Capabilities{MaximumQos: mqtt.QoS0Only}}) == nil {
			r.Error("a negative budget was accepted")
		}
		r.publish("a", true)
	},
}

func TestSetOptions(t *testing.T) {
	t.Parallel()
	for name, run := range optionChanges {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1})
				run(reconfigured{t, s, mqtttest.Dial(t, s, mqtttest.Connect("client"))})
			})
		})
	}
}
