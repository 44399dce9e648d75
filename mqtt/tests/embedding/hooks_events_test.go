package embedding

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// recorder notes every event and changes nothing.
func recorder(log *testkit.Recorder) []any {
	pub := func(event string) func(*mqtt.Client, *packets.Publish) {
		return func(c *mqtt.Client, p *packets.Publish) {
			log.Add("%s %s %s=%s qos %d", event, c.ID(), p.Topic, p.Payload, p.QoS)
		}
	}
	conn := func(event string) func(*mqtt.Client, *packets.Connect) {
		return func(c *mqtt.Client, p *packets.Connect) { log.Add("%s %s %s", event, c.ID(), p.ClientID) }
	}
	return []any{
		testkit.FnAccept(func(c net.Conn) bool { log.Add("OnAccept"); return c != nil }),
		testkit.FnStarting(func() { log.Add("OnStarting") }),
		testkit.FnStarted(func() { log.Add("OnStarted") }),
		testkit.FnStopped(func() { log.Add("OnStopped") }),
		testkit.FnStop(func() { log.Add("OnStop") }),
		testkit.FnAuth(func(c *mqtt.Client, p *packets.Connect) (mqtt.Decision, error) {
			conn("OnConnectAuthenticate")(c, p)
			return mqtt.Pass, nil
		}),
		testkit.FnACL(func(c *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
			log.Add("OnACLCheck %s %s %t", c.ID(), topic, write)
			return mqtt.Pass, nil
		}),
		testkit.FnConnect(func(c *mqtt.Client, p *packets.Connect) error { conn("OnConnect")(c, p); return nil }),
		testkit.FnEstablish(conn("OnSessionEstablish")), testkit.FnEstablished(conn("OnSessionEstablished")),
		testkit.FnDisconnect(func(c *mqtt.Client, err error, expire bool) {
			log.Add("OnDisconnect %s %t expire %t", c.ID(), err == nil, expire)
		}),
		testkit.FnClose(func(c *mqtt.Client, err error) { log.Add("OnClose %s %t", c.ID(), err == nil) }),
		testkit.FnRead(func(c *mqtt.Client, p packets.Packet) (packets.Packet, error) {
			log.Add("OnPacketRead %s %s", c.ID(), p.Type())
			return p, nil
		}),
		testkit.FnEncode(func(c *mqtt.Client, p packets.Packet) packets.Packet {
			log.Add("OnPacketEncode %s %s", c.ID(), p.Type())
			return p
		}),
		testkit.FnSent(func(c *mqtt.Client, p packets.Packet, b []byte) {
			if packets.Type(b[0]>>4) != p.Type() {
				log.Add("the bytes are those of another packet")
			}
			log.Add("OnPacketSent %s %s", c.ID(), p.Type())
		}),
		testkit.FnProcessed(func(c *mqtt.Client, p packets.Packet, err error) {
			log.Add("OnPacketProcessed %s %s %v", c.ID(), p.Type(), err)
		}),
		testkit.FnSubscribe(func(c *mqtt.Client, p *packets.Subscribe) *packets.Subscribe {
			log.Add("OnSubscribe %s %s", c.ID(), p.Subscriptions[0].Filter)
			return p
		}),
		testkit.FnSubscribed(func(c *mqtt.Client, p *packets.Subscribe, codes []packets.Code) {
			log.Add("OnSubscribed %s %s %d", c.ID(), p.Subscriptions[0].Filter, codes)
		}),
		testkit.FnUnsubscribe(func(c *mqtt.Client, p *packets.Unsubscribe) *packets.Unsubscribe {
			log.Add("OnUnsubscribe %s %s", c.ID(), p.Filters[0])
			return p
		}),
		testkit.FnUnsubscribed(func(c *mqtt.Client, p *packets.Unsubscribe) { log.Add("OnUnsubscribed %s %s", c.ID(), p.Filters[0]) }),
		testkit.FnSelect(func(s *mqtt.Subscribers, p *packets.Publish) *mqtt.Subscribers {
			log.Add("OnSelectSubscribers %s %d", p.Topic, len(s.Subscriptions))
			return s
		}),
		testkit.FnPublish(func(c *mqtt.Client, p *packets.Publish) (*packets.Publish, error) {
			pub("OnPublish")(c, p)
			return p, nil
		}),
		testkit.FnPublished(pub("OnPublished")), testkit.FnRetainSent(pub("OnRetainPublished")), testkit.FnWillSent(pub("OnWillSent")),
		testkit.FnQosComplete(pub("OnQosComplete")), testkit.FnQosDropped(pub("OnQosDropped")),
		testkit.FnDropped(func(c *mqtt.Client, p *packets.Publish, r mqtt.DropReason) {
			pub("OnPublishDropped "+r.String())(c, p)
		}),
		testkit.FnRetain(func(c *mqtt.Client, p *packets.Publish, r int64) {
			log.Add("OnRetainMessage %s %s %d", c.ID(), p.Topic, r)
		}),
		testkit.FnQosPublish(func(c *mqtt.Client, p *packets.Publish, _ time.Time, resends int) {
			log.Add("OnQosPublish %s %s qos %d dup %t resends %d", c.ID(), p.Topic, p.QoS, p.Dup, resends)
		}),
		testkit.FnWill(func(c *mqtt.Client, w *packets.Will) (*packets.Will, error) {
			log.Add("OnWill %s %s", c.ID(), w.Topic)
			return w, nil
		}),
		testkit.FnExpired(func(c *mqtt.Client) { log.Add("OnClientExpired %s", c.ID()) }),
		testkit.FnRetainedGone(func(topic string) { log.Add("OnRetainedExpired %s", topic) }),
	}
}

// recorded starts a broker with a recorder and forgets the start.
func recorded(t *testing.T, log *testkit.Recorder) *mqtttest.Server {
	t.Helper()
	s := testkit.NewServer(t, recorder(log)...)
	log.Expect(t, "OnStarting", "OnStarted")
	return s
}

func TestEventsOfAConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log testkit.Recorder
		s := recorded(t, &log)
		c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
		synctest.Wait()
		log.Expect(t, "OnAccept", "OnPacketRead c CONNECT", "OnConnect c c", "OnConnectAuthenticate c c", "OnSessionEstablish c c",
			"OnPacketEncode c CONNACK", "OnPacketSent c CONNACK", "OnSessionEstablished c c", "OnPacketProcessed c CONNECT <nil>")
		c.Ping()
		synctest.Wait()
		log.Expect(t, "OnPacketRead c PINGREQ", "OnPacketEncode c PINGRESP", "OnPacketSent c PINGRESP", "OnPacketProcessed c PINGREQ <nil>")
		c.Disconnect(0)
		synctest.Wait()
		log.Expect(t, "OnPacketRead c DISCONNECT", "OnPacketProcessed c DISCONNECT <nil>", "OnDisconnect c true expire true", "OnClose c true")
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		log.Expect(t, "OnStopped", "OnStop")
	})
}

func TestEventsOfASubscription(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log testkit.Recorder
		s := recorded(t, &log)
		c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
		synctest.Wait()
		log.Take()
		c.Subscribe("a/b", 1)
		synctest.Wait()
		log.Expect(t, "OnPacketRead c SUBSCRIBE", "OnSubscribe c a/b", "OnACLCheck c a/b false", "OnSubscribed c a/b [1]",
			"OnPacketEncode c SUBACK", "OnPacketSent c SUBACK", "OnPacketProcessed c SUBSCRIBE <nil>")
		c.Send(&packets.Publish{Topic: "a/b", Payload: []byte("x"), QoS: 1, PacketID: 5})
		m := mqtttest.Expect[*packets.Publish](c)
		mqtttest.Expect[*packets.Puback](c)
		synctest.Wait()
		log.Expect(t, "OnPacketRead c PUBLISH", "OnACLCheck c a/b true", "OnPublish c a/b=x qos 1", "OnSelectSubscribers a/b 1",
			"OnQosPublish c a/b qos 1 dup false resends 0", "OnACLCheck c a/b false", "OnPacketEncode c PUBLISH", "OnPacketSent c PUBLISH",
			"OnPublished c a/b=x qos 1", "OnPacketEncode c PUBACK", "OnPacketSent c PUBACK", "OnPacketProcessed c PUBLISH <nil>")
		c.Send(&packets.Puback{PacketID: m.PacketID})
		synctest.Wait()
		log.Expect(t, "OnPacketRead c PUBACK", "OnQosComplete c a/b=x qos 1", "OnPacketProcessed c PUBACK <nil>")
		c.Send(&packets.Unsubscribe{PacketID: 6, Filters: []string{"a/b"}})
		synctest.Wait()
		log.Expect(t, "OnPacketRead c UNSUBSCRIBE", "OnUnsubscribe c a/b", "OnUnsubscribed c a/b",
			"OnPacketEncode c UNSUBACK", "OnPacketSent c UNSUBACK", "OnPacketProcessed c UNSUBSCRIBE <nil>")
	})
}

func TestEventsOfRetainedMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log testkit.Recorder
		s := recorded(t, &log)
		c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
		log.ExpectEvents(t, "OnSessionEstablish c c", "OnSessionEstablished c c")
		c.Publish("r", "x", 0, true)
		log.ExpectEvents(t, "OnPublish c r=x qos 0", "OnSelectSubscribers r 0", "OnRetainMessage c r 1", "OnPublished c r=x qos 0")
		c.Subscribe("r", 0)
		c.Message()
		log.ExpectEvents(t, "OnSubscribe c r", "OnSubscribed c r [0]", "OnRetainPublished c r=x qos 0")
		c.Send(&packets.Publish{Topic: "r", Retain: true})
		c.Message()
		log.ExpectEvents(t, "OnPublish c r= qos 0", "OnSelectSubscribers r 1", "OnRetainMessage c r -1", "OnPublished c r= qos 0")
		c.Send(&packets.Publish{Topic: "r", Retain: true})
		c.Message()
		log.ExpectEvents(t, "OnPublish c r= qos 0", "OnSelectSubscribers r 1", "OnRetainMessage c r 0", "OnPublished c r= qos 0")
		c.Send(&packets.Publish{Topic: "brief", Payload: []byte("x"), Retain: true, Properties: packets.Properties{MessageExpiryInterval: 60}})
		c.Ping()
		log.Take()
		testkit.Advance(time.Minute)
		log.ExpectEvents(t, "OnRetainedExpired brief")
	})
}

// A session that outlives its connection: resending, dropping, expiring.
func TestEventsOfASession(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log testkit.Recorder
		s := recorded(t, &log)
		connect := testkit.Durable("c")
		c := mqtttest.Dial(t, s, connect)
		c.Subscribe("a", 2)
		log.Take()
		if err := s.Publish("a", []byte("1"), false, 2); err != nil {
			t.Fatal(err)
		}
		mqtttest.Expect[*packets.Publish](c)
		c.Close()
		log.ExpectBoth(t, // the receiver's own beside the message's
			[]string{"OnQosPublish c a qos 2 dup false resends 0", "OnDisconnect c false expire false", "OnClose c false"},
			[]string{"OnPublish inline a=1 qos 2", "OnSelectSubscribers a 1", "OnPublished inline a=1 qos 2"})
		c = mqtttest.Dial(t, s, connect)
		mqtttest.Expect[*packets.Publish](c)
		log.ExpectEvents(t, "OnSessionEstablish c c", "OnQosPublish c a qos 2 dup true resends 1", "OnSessionEstablished c c")
		c.Disconnect(0)
		log.ExpectEvents(t, "OnDisconnect c true expire false", "OnClose c true")
		pk := &packets.Publish{Topic: "a", Payload: []byte("2"), QoS: 1, Properties: packets.Properties{MessageExpiryInterval: 9}}
		if err := s.PublishPacket(pk); err != nil {
			t.Fatal(err)
		}
		log.ExpectEvents(t, "OnPublish inline a=2 qos 1", "OnSelectSubscribers a 1", "OnPublished inline a=2 qos 1")
		testkit.Advance(2 * time.Hour)
		log.ExpectEvents(t, "OnUnsubscribed c a", "OnPublishDropped session_ended c a=2 qos 1", "OnQosDropped c a=1 qos 2",
			"OnPublishDropped session_ended c a=1 qos 2", "OnClientExpired c")
	})
}

// A clean start ends the session that was there, with its connection.
func TestEventsOfATakeover(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log testkit.Recorder
		s := recorded(t, &log)
		connect := testkit.Durable("c")
		connect.WillFlag, connect.Will = true, packets.Will{Topic: "w", Payload: []byte("gone")}
		first := mqtttest.Dial(t, s, connect)
		second := mqtttest.Dial(t, s, testkit.Durable("c"))
		first.ExpectDisconnect(packets.ErrSessionTakenOver)
		log.ExpectBoth(t, // the new connection's beside the old one's
			[]string{"OnSessionEstablish c c", "OnSessionEstablished c c", "OnSessionEstablish c c", "OnSessionEstablished c c"},
			[]string{
				"OnWill c w", "OnPublish c w=gone qos 0", "OnSelectSubscribers w 0", "OnPublished c w=gone qos 0", "OnWillSent c w=gone qos 0",
				"OnDisconnect c false expire false", "OnClose c false",
			})
		clean := mqtttest.Connect("c")
		mqtttest.Dial(t, s, clean)
		second.ExpectDisconnect(packets.ErrSessionTakenOver)
		log.ExpectBoth(t, []string{"OnSessionEstablish c c", "OnSessionEstablished c c"}, []string{"OnDisconnect c false expire true", "OnClose c false"})
	})
}

func TestSysInfoTick(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log testkit.Recorder
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: 10, MemoryBudget: testkit.InMemory},
			testkit.FnTick(func(st *mqtt.Stats) { log.Add("%d after %v", st.ClientsConnected, st.Uptime.Round(time.Second)) }))
		synctest.Wait() // the first round is over
		mqtttest.Dial(t, s, mqtttest.Connect("c"))
		testkit.Advance(25 * time.Second)
		log.Expect(t, "0 after 0s", "1 after 10s", "1 after 20s")
	})
}
