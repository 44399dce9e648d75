package spec

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestSessionResumes(t *testing.T) {
	// [MQTT31-3.1-8]
	// [MQTT-3.1.2-5] [MQTT-3.1.2-6] [MQTT-3.1.2-23] [MQTT-3.1.3-2] [MQTT-3.2.2-3] [MQTT-3.1.4-4]
	// [MQTT311-3.1.2-4] [MQTT311-3.1.2-5]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := testkit.QuietServer(t)
		pub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub"))
		for _, end := range []string{"lost", "disconnected"} {
			clientID := "c-" + end
			c := mqtttest.Dial(t, s, testkit.DurableConnect(v, clientID))
			testkit.PresentIs(t, c, v, false)
			c.Subscribe("t/#", 2)
			if end == "lost" {
				testkit.LoseConnection(c)
			} else {
				c.Disconnect(packets.CodeSuccess)
			}
			pub.Publish("t/1", "one", 1, false)
			pub.Publish("t/2", "two", 2, false)
			other := mqtttest.Dial(t, s, testkit.DurableConnect(v, clientID+"-other"))
			testkit.PresentIs(t, other, v, false) // the state belongs to the identifier
			c = mqtttest.Dial(t, s, testkit.DurableConnect(v, clientID))
			testkit.PresentIs(t, c, v, true)
			testkit.WantMessage(t, c, "t/1", "one")
			testkit.WantMessage(t, c, "t/2", "two")
			pub.Publish("t/3", "three", 1, false)
			testkit.WantMessage(t, c, "t/3", "three")
			testkit.ExpectNothing(t, c)
			testkit.ExpectNothing(t, other)
			c.Disconnect(packets.CodeSuccess)
			other.Disconnect(packets.CodeSuccess)
		}
	})
}

func TestCleanStartDiscards(t *testing.T) {
	// [MQTT31-3.1-9]
	// [MQTT-3.1.2-4] [MQTT-3.2.2-2] [MQTT-3.1.4-4] [MQTT311-3.1.2-6]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := testkit.QuietServer(t)
		pub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub"))
		c := mqtttest.Dial(t, s, testkit.DurableConnect(v, "c"))
		c.Subscribe("t", 2)
		c.Send(&packets.Publish{Topic: "x", QoS: 2, PacketID: 7})
		mqtttest.Expect[*packets.Pubrec](c)
		testkit.LoseConnection(c)
		pub.Publish("t", "queued", 1, false)
		clean := testkit.DurableConnect(v, "c")
		clean.CleanStart = true
		c = mqtttest.Dial(t, s, clean)
		testkit.PresentIs(t, c, v, false)
		testkit.ExpectNothing(t, c) // what was queued is gone
		pub.Publish("t", "x", 1, false)
		testkit.ExpectNothing(t, c) // and so is the subscription
		c.Send(&packets.Pubrel{PacketID: 7})
		if ack := mqtttest.Expect[*packets.Pubcomp](c); v == packets.V5 && ack.Code != packets.ErrPacketIDNotFound {
			t.Errorf("PUBCOMP with %v: the server remembers the packet identifier", ack.Code)
		}
		if st := s.Stats(); s.Stats().ClientsTotal != 2 || st.Queued != 0 || st.Subscriptions != 0 {
			t.Errorf("%d clients, %d messages, %d subscriptions are left", s.Stats().ClientsTotal, st.Queued, st.Subscriptions)
		}
	})
}

func TestCleanSessionEndsWithItsConnection(t *testing.T) {
	// [MQTT31-3.1-9]
	// [MQTT-3.1.2-23] [MQTT311-3.1.2-6] [MQTT-3.2.2-3]
	ends := map[string]func(t *testing.T, s *mqtttest.Server, c *mqtttest.Client){
		"lost":         func(_ *testing.T, _ *mqtttest.Server, c *mqtttest.Client) { testkit.LoseConnection(c) },
		"disconnected": func(_ *testing.T, _ *mqtttest.Server, c *mqtttest.Client) { c.Disconnect(packets.CodeSuccess) },
		"taken over":   func(*testing.T, *mqtttest.Server, *mqtttest.Client) {},
	}
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		for name, end := range ends {
			s := testkit.QuietServer(t)
			pub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub"))
			c := mqtttest.Dial(t, s, testkit.CleanConnect(v, "c"))
			c.Subscribe("t", 1)
			end(t, s, c)
			c = mqtttest.Dial(t, s, testkit.DurableConnect(v, "c"))
			if c.Connack.SessionPresent {
				t.Errorf("%s: a session that ends with its connection was present", name)
			}
			pub.Publish("t", "x", 1, false)
			testkit.ExpectNothing(t, c)
		}
	})
}

func TestSessionExpiryInterval(t *testing.T) {
	// [MQTT-3.1.2-23] [MQTT-3.2.2-3]
	testkit.InVersions(t, testkit.Versions5, func(t *testing.T, v packets.Version) {
		s := testkit.QuietServer(t)
		tests := []struct {
			name                    string
			atConnect, atDisconnect uint32
			wait                    time.Duration
			present                 bool
		}{
			{"before the end", 60, 0, 59 * time.Second, true},
			{"after the end", 60, 0, 61 * time.Second, false},
			{"never", 0xffffffff, 0, 100 * 24 * time.Hour, true},
			{"longer than 31 bits", 0x80000000, 0, 30 * 24 * time.Hour, true},
			{"longer by disconnect", 60, 120, 90 * time.Second, true},
			{"shorter by disconnect", 60, 1, 2 * time.Second, false},
		}
		for i, tt := range tests {
			connect := testkit.CleanConnect(v, fmt.Sprint("c", i))
			connect.Properties.SessionExpiryInterval = tt.atConnect
			c := mqtttest.Dial(t, s, connect)
			bye := new(packets.Disconnect)
			if tt.atDisconnect > 0 {
				bye.Properties.SessionExpiryInterval = tt.atDisconnect
			}
			c.Send(bye)
			c.ExpectClosed()
			testkit.Advance(testkit.Ages(tt.wait))
			connect.CleanStart = false
			if c := mqtttest.Dial(t, s, connect); c.Connack.SessionPresent != tt.present {
				t.Errorf("%s: session present %v, want %v", tt.name, c.Connack.SessionPresent, tt.present)
			}
		}
	})
}

func TestSessionExpiryIsCapped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{MaximumSessionExpiryInterval: 100}})
		asked := testkit.DurableConnect(packets.V5, "c")
		c := mqtttest.Dial(t, s, asked)
		if p := &c.Connack.Properties; !p.Has(packets.PropSessionExpiryInterval) || p.SessionExpiryInterval != 100 {
			t.Errorf("the client is told a Session Expiry Interval of %d s, want 100 s", p.SessionExpiryInterval)
		}
		testkit.LoseConnection(c)
		testkit.Advance(101 * time.Second)
		testkit.PresentIs(t, mqtttest.Dial(t, s, asked), packets.V5, false)
		asked.ClientID, asked.Properties.SessionExpiryInterval = "d", 99
		if c := mqtttest.Dial(t, s, asked); c.Connack.Properties.Has(packets.PropSessionExpiryInterval) {
			t.Error("the client is told an interval that is the one it asked for")
		}
		s.SetMaximumSessionExpiry(50)
		if info, _ := s.Session("d"); info.SessionExpiryInterval != 50 {
			t.Errorf("a connected session reports an interval of %d s, want the new maximum", info.SessionExpiryInterval)
		}
	})
}

func TestTakeover(t *testing.T) {
	// [MQTT31-3.1-5]
	// [MQTT-3.1.4-3]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		for _, second := range testkit.AllVersions {
			for _, cleanStart := range []bool{false, true} {
				s := testkit.QuietServer(t)
				old := mqtttest.Dial(t, s, testkit.DurableConnect(v, "c"))
				old.Subscribe("t", 1)
				connect := testkit.DurableConnect(second, "c")
				connect.CleanStart = cleanStart
				c := mqtttest.Dial(t, s, connect)
				testkit.PresentIs(t, c, second, !cleanStart)
				if v == packets.V5 {
					old.ExpectDisconnect(packets.ErrSessionTakenOver)
				} else {
					old.ExpectClosed()
				}
				pub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub"))
				pub.Publish("t", "x", 1, false)
				if !cleanStart {
					testkit.WantMessage(t, c, "t", "x")
				}
				testkit.ExpectNothing(t, c)
				if n := s.Stats().ClientsTotal; n != 2 {
					t.Errorf("%d clients, want 2", n)
				}
			}
		}
	})
}

// sentHook tells of each packet that leaves.
type sentHook struct {
	f func(cl *mqtt.Client, pk packets.Packet)
}

func (h *sentHook) OnPacketSent(cl *mqtt.Client, pk packets.Packet, _ []byte) { h.f(cl, pk) }

func TestTakeoverLosesNothing(t *testing.T) {
	// A message that comes between the end of the old connection and the
	// CONNACK of the new one goes to the new one. [MQTT-3.1.2-5]
	testkit.InVersions(t, testkit.VersionsSince311, func(t *testing.T, v packets.Version) {
		hook := new(sentHook)
		s := mqtttest.NewServer(t, hook)
		published := 0
		hook.f = func(cl *mqtt.Client, pk packets.Packet) {
			if pk.Type() == packets.TypeDisconnect {
				published++
				publishInline(t, s, "t", "between")
			}
		}
		old := mqtttest.Dial(t, s, testkit.DurableConnect(packets.V5, "c"))
		old.Subscribe("t", 1)
		c := mqtttest.Dial(t, s, testkit.DurableConnect(v, "c"))
		if published != 1 {
			t.Fatalf("published %d times", published)
		}
		testkit.WantMessage(t, c, "t", "between")
	})
}

func TestSessionBelongsToItsUser(t *testing.T) {
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		for _, open := range []bool{false, true} {
			s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1, SessionsOpenToAnyUser: open})
			connect := testkit.DurableConnect(v, "c")
			connect.Username = "alice"
			alice := mqtttest.Dial(t, s, connect)
			for _, other := range []string{"", "mallory"} {
				for _, cleanStart := range []bool{false, true} {
					stranger := *connect
					stranger.Username, stranger.CleanStart = other, cleanStart
					c := mqtttest.DialRefused(t, s, &stranger)
					if open {
						if c.Connack.Code.Failed() {
							t.Errorf("%v although sessions are open to any user", c.Connack.Code)
						}
						continue
					}
					if c.Connack.Code != packets.ErrNotAuthorized {
						t.Errorf("user %q got %v, want %v", other, c.Connack.Code, packets.ErrNotAuthorized)
					}
					c.ExpectClosed()
				}
			}
			if open {
				continue
			}
			alice.Ping()
			testkit.LoseConnection(alice)
			testkit.PresentIs(t, mqtttest.Dial(t, s, connect), v, true)
		}
	})
}

// A session that began without a username is nobody's: the first user who comes
// for it has it from then on, after a restart too.
func TestSessionWithoutOwnerGoesToItsFirstUser(t *testing.T) {
	testkit.InVersions(t, testkit.VersionsSince311, func(t *testing.T, v packets.Version) {
		for _, cleanStart := range []bool{false, v == packets.V5} { // in 3.1.1 it also ends the session
			d := testkit.NewDisk()
			s := d.NewServer(t, nil)
			mqtttest.Dial(t, s, testkit.DurableConnect(v, "c")).Subscribe("a", 1)
			for _, tt := range []struct {
				username string
				present  bool
				want     packets.Code
			}{
				{"alice", !cleanStart, packets.CodeSuccess},
				{"mallory", false, packets.ErrNotAuthorized},
				{"", false, packets.ErrNotAuthorized},
				{"alice", !cleanStart, packets.CodeSuccess},
			} {
				s = d.NewServer(t, nil)
				connect := testkit.DurableConnect(v, "c")
				connect.Username, connect.CleanStart = tt.username, cleanStart
				c := mqtttest.DialRefused(t, s, connect)
				if c.Connack.Code != tt.want || c.Connack.SessionPresent != tt.present {
					t.Errorf("clean start %v, user %q: %v, present %v", cleanStart, tt.username, c.Connack.Code, c.Connack.SessionPresent)
				}
			}
			if found, err := s.Sessions(mqtt.SessionQuery{Username: "alice"}); err != nil || len(found.Sessions) != 1 {
				t.Errorf("sessions of alice: %+v, %v", found, err)
			}
		}
	})
}

func TestRetainedMessagesOutliveSessions(t *testing.T) {
	// [MQTT311-3.1.2-7]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := testkit.QuietServer(t)
		pub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub"))
		pub.Publish("t", "kept", 1, true)
		pub.Disconnect(packets.CodeSuccess)
		mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub")).Disconnect(packets.CodeSuccess)
		sub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "sub"))
		sub.Subscribe("#", 1)
		testkit.WantMessage(t, sub, "t", "kept")
	})
}
