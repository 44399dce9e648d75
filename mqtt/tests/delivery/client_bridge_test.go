package delivery

import (
	"cmp"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func bridge(clientID string) *packets.Connect {
	return &packets.Connect{Version: packets.V311, ClientID: clientID, CleanStart: true, Bridge: true}
}

// A bridge gets what others publish, retained messages as such, and nothing back.
func TestBridgeGetsNothingBack(t *testing.T) {
	testkit.InVersions(t, testkit.Versions3, func(t *testing.T, v packets.Version) {
		s := mqtttest.NewServer(t)
		pk := bridge("edge")
		pk.Version = v
		edge, c := mqtttest.Dial(t, s, pk), mqtttest.Dial(t, s, testkit.CleanConnect(v, "c"))
		edge.Subscribe("#", 1)
		c.Subscribe("#", 1)
		edge.Publish("a", "from the edge", 0, true)
		edge.Ping()
		if got := c.Message(); got.Topic != "a" || got.Retain {
			t.Errorf("c got %+v", got)
		}
		c.Publish("b", "for the edge", 0, true)
		if got := edge.Message(); got.Topic != "b" || !got.Retain {
			t.Errorf("the edge got %s, retain %t", got.Topic, got.Retain)
		}
	})
}

// A bridge may say whether it is connected, and nothing else below $SYS.
func TestBridgeState(t *testing.T) {
	t.Parallel()
	const connection = "$SYS/broker/connection/"
	for _, tt := range []struct {
		name, clientID, topic, payload string
		version                        packets.Version // 0: 3.1.1
		ordinary, want                 bool
	}{
		{name: "connected", clientID: "host.edge", topic: connection + "host.edge/state", payload: "1", want: true},
		{name: "not connected", clientID: "host.edge", topic: connection + "host.edge/state", payload: "0", want: true},
		{name: "an ordinary client", clientID: "c", topic: connection + "c/state", payload: "1", ordinary: true},
		{name: "a client of MQTT 5.0", clientID: "c", topic: connection + "c/state", payload: "1", version: packets.V5, want: true},
		{name: "another payload", clientID: "c", topic: connection + "c/state", payload: "{}"},
		{name: "nothing", clientID: "c", topic: connection + "c/state"},
		{name: "the state of another", clientID: "c", topic: connection + "d/state", payload: "1"},
		{name: "another topic", clientID: "c", topic: "$SYS/broker/uptime", payload: "1"},
		{name: "the notice of the client state", clientID: "clients", topic: connection + "clients/state", payload: "1"},
		{name: "the notice of the client x/state", clientID: "clients/x", topic: connection + "clients/x/state", payload: "1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1}) // it has topics of its own to say
				c := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "watcher"))
				c.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: tt.topic, QoS: 1, RetainHandling: 2})
				pk := bridge(tt.clientID)
				pk.Version = cmp.Or(tt.version, pk.Version)
				pk.Bridge = !tt.ordinary
				pk.WillFlag, pk.Will = true, packets.Will{Topic: tt.topic, Payload: []byte(tt.payload), QoS: 1, Retain: true}
				edge := mqtttest.Dial(t, s, pk)
				edge.Publish(tt.topic, tt.payload, 1, true)
				edge.Close()
				synctest.Wait()
				for range 2 {
					if !tt.want {
						break
					}
					if got := c.Message(); string(got.Payload) != tt.payload {
						t.Errorf("got %q, want %s", got.Payload, tt.payload)
					}
				}
				c.Ping()
			})
		})
	}
}
