package store

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// What must not wait for the store is acknowledged while it stands still, and is
// stored when it goes on.
func TestDurabilityDecidesWhichAcksWaitForTheStore(t *testing.T) {
	for _, tt := range []struct {
		name  string
		opts  mqtt.Options
		waits bool
		told  string // of the listener
	}{
		{"fsync", mqtt.Options{}, true, "fsync"},
		{"os", mqtt.Options{Durability: mqtt.DurabilityOS}, true, "os"},
		{"none", mqtt.Options{Durability: mqtt.DurabilityNone}, false, "none"},
		{"none for the topic", mqtt.Options{TopicDurability: []mqtt.TopicDurability{
			{Filter: "t/#", Durability: mqtt.DurabilityNone}, {Filter: "#", Durability: mqtt.DurabilityFsync},
		}}, false, "fsync"},
		{"fsync for the topic", mqtt.Options{Durability: mqtt.DurabilityNone, TopicDurability: []mqtt.TopicDurability{
			{Filter: "other", Durability: mqtt.DurabilityNone}, {Filter: "t/+", Durability: mqtt.DurabilityFsync},
		}}, true, "none"},
		{"none for the listener", mqtt.Options{ListenerDurability: map[string]mqtt.Durability{"memory": mqtt.DurabilityNone}}, false, "none"},
		{"none for another listener", mqtt.Options{ListenerDurability: map[string]mqtt.Durability{"other": mqtt.DurabilityNone}}, true, "fsync"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenarioWith(t, packets.V5, &tt.opts)
				if told := sc.DurabilityOf("memory"); told != tt.told {
					t.Errorf("the listener has %q, want %q", told, tt.told)
				}
				sc.Offline("sub", "t/#", 2)
				pub := sc.ConnectDurable("pub")
				testkit.Advance(time.Second)
				resume := sc.Stop()
				pub.Send(
					&packets.Publish{Topic: "t/1", Payload: []byte("one"), QoS: 1, PacketID: 1},
					&packets.Publish{Topic: "t/2", Payload: []byte("two"), QoS: 2, PacketID: 2},
				)
				synctest.Wait()
				if tt.waits {
					pub.Ping() // is answered before them
				}
				if tt.waits {
					resume()
				}
				mqtttest.Expect[*packets.Puback](pub)
				mqtttest.Expect[*packets.Pubrec](pub)
				if !tt.waits {
					resume()
				}
				testkit.Advance(time.Second)
				sub := testkit.Dial(t, sc.NewServer(t, &tt.opts), packets.V5, "sub")
				testkit.ExpectMessages(t, sub, "one", "two")
			})
		})
	}
}

// A hook may lower the QoS of a message that is to be retained. What its PUBACK waits for is
// still the durability of its topic, whatever that of the message before was.
func TestDurabilityOfALoweredMessage(t *testing.T) {
	for _, tt := range []struct {
		name          string
		before, topic mqtt.Durability
	}{{"waits", mqtt.DurabilityNone, mqtt.DurabilityFsync}, {"does not wait", mqtt.DurabilityFsync, mqtt.DurabilityNone}} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lower := testkit.FnPublish(func(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
					lowered := pk.Clone()
					if pk.Topic == "lowered" {
						lowered.QoS = 0
					}
					return lowered, nil
				})
				sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{TopicDurability: []mqtt.TopicDurability{
					{Filter: "before", Durability: tt.before}, {Filter: "lowered", Durability: tt.topic},
				}}, lower)
				pub := sc.ConnectDurable("pub")
				pub.Publish("before", "x", 1, false)
				resume := sync.OnceFunc(sc.Stop())
				defer resume()
				pub.Send(&packets.Publish{Topic: "lowered", Payload: []byte("x"), QoS: 1, PacketID: 7, Retain: true})
				if tt.topic == mqtt.DurabilityFsync {
					pub.Ping() // is answered before it
					resume()
				}
				mqtttest.Expect[*packets.Puback](pub)
			})
		})
	}
}

// Without waiting for the store QoS 2 flows to a client go on at once, and are
// where they were after a restart.
func TestFlowsThatDoNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := testkit.NewDisk()
		opts := &mqtt.Options{Durability: mqtt.DurabilityNone}
		s := d.NewServer(t, opts)
		c := testkit.Dial(t, s, packets.V5, "c")
		c.Subscribe("t", 2)
		testkit.Advance(time.Second)
		resume := d.Stop()
		pub := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub"))
		pub.Publish("t", "one", 2, false)
		pub.Publish("t", "two", 2, false)
		one := mqtttest.Expect[*packets.Publish](c)
		two := mqtttest.Expect[*packets.Publish](c)
		c.Send(&packets.Pubrec{PacketID: one.PacketID})
		mqtttest.Expect[*packets.Pubrel](c)
		resume()
		testkit.Advance(time.Second)
		c = testkit.Dial(t, d.NewServer(t, opts), packets.V5, "c")
		got := map[bool]bool{}
		for range 2 {
			switch pk := c.Receive().(type) {
			case *packets.Pubrel:
				got[pk.PacketID == one.PacketID] = true
			case *packets.Publish:
				got[pk.PacketID != two.PacketID || !pk.Dup] = true
			}
		}
		if !got[true] || !got[false] {
			t.Error("want PUBREL for the first and the second with DUP")
		}
	})
}

// A PUBREC that comes before its message is on its way to the store is stored after
// it: the message is not sent again [MQTT-4.3.3-4].
func TestPubrecDoesNotOvertakeItsMessage(t *testing.T) {
	for name, opts := range map[string]mqtt.Options{
		"server": {Durability: mqtt.DurabilityNone},
		"topic":  {TopicDurability: []mqtt.TopicDurability{{Filter: "t", Durability: mqtt.DurabilityNone}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				d := testkit.NewDisk()
				var c *mqtttest.Client
				var id uint16
				s := d.NewServer(t, &opts, testkit.FnPublished(func(*mqtt.Client, *packets.Publish) {
					c.Send(&packets.Pingreq{}) // whose answer takes along what is queued
					id = mqtttest.Expect[*packets.Publish](c).PacketID
					mqtttest.Expect[*packets.Pingresp](c)
					c.Send(&packets.Pubrec{PacketID: id})
					if name == "server" {
						mqtttest.Expect[*packets.Pubrel](c)
					}
					testkit.Advance(100 * time.Millisecond)
				}))
				c = testkit.Dial(t, s, packets.V5, "c")
				c.Subscribe("t", 2)
				if err := s.Publish("t", []byte("x"), false, 2); err != nil {
					t.Fatal(err)
				}
				if name == "topic" {
					mqtttest.Expect[*packets.Pubrel](c)
				}
				testkit.Advance(time.Second)
				c = testkit.Dial(t, d.NewServer(t, nil), packets.V5, "c")
				if rel := mqtttest.Expect[*packets.Pubrel](c); rel.PacketID != id {
					t.Errorf("PUBREL %d, want %d", rel.PacketID, id)
				}
			})
		})
	}
}

// Retained messages that were on their way to a durable session when the server
// crashed come again under their packet identifiers [MQTT-4.4.0-1].
func TestRetainedMessagesInFlightSurviveACrash(t *testing.T) {
	testkit.OverVersions(t, func(t *testing.T, v packets.Version) {
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, v)
			pub := sc.ConnectClean("pub")
			pub.Publish("kept/1", "one", 1, true)
			pub.Publish("kept/2", "two", 2, true)
			c := sc.ConnectDurable("c")
			c.Subscribe("kept/+", 2)
			first := []*packets.Publish{mqtttest.Expect[*packets.Publish](c), mqtttest.Expect[*packets.Publish](c)}
			testkit.Advance(time.Second)
			sc.Crash()
			c = sc.ConnectDurable("c")
			for _, want := range first {
				got := mqtttest.Expect[*packets.Publish](c)
				testkit.IsPublish(t, got, string(want.Payload), want.PacketID, true)
				if !got.Retain || got.QoS != want.QoS {
					t.Errorf("RETAIN %v, QoS %d", got.Retain, got.QoS)
				}
				if got.QoS == 1 {
					c.Send(&packets.Puback{PacketID: got.PacketID})
				} else {
					c.Send(&packets.Pubrec{PacketID: got.PacketID})
				}
			}
			c.Send(&packets.Pubcomp{PacketID: mqtttest.Expect[*packets.Pubrel](c).PacketID})
			c.Ping()
			testkit.Advance(time.Second)
			sc.Crash()
			sc.ConnectDurable("c").Ping()
		})
	})
}
