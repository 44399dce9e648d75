package members

import (
	"errors"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestClientIsProxiedToItsSession(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b", "c")
		first := m.Durable("b", "x")
		first.Subscribe("t", 1)
		second := mqtttest.NewClient(t, m.At("a").Conn(t), packets.V5)
		second.Send(testkit.Durable("x"), testkit.QoS1(1, "t", "behind the CONNECT"))
		if ack := mqtttest.Expect[*packets.Connack](second); !ack.SessionPresent {
			t.Errorf("%+v", ack)
		}
		first.ExpectDisconnect(packets.ErrSessionTakenOver)
		second.Receive() // the message and the PUBACK
		second.Receive()
		testkit.Advance(time.Minute) // longer than a CONNECT may take
		second.Ping()
		m.ExpectSessionAt("x", "b")
		if n := m.At("a").Stats().ClientsConnected; n != 0 {
			t.Errorf("a has %d clients", n)
		}
		m.At("a").Close()
		second.ExpectClosed()
	})
}

func TestClientThatCannotBeProxiedIsRefused(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) {
			o.Members.HandOn = func(string, *mqtt.Client, []byte) error { return errors.New("no route") }
		}, "a", "b")
		m.Durable("b", "x")
		c := mqtttest.DialRefused(t, m.At("a"), testkit.Durable("x"))
		if c.ExpectClosed(); c.Connack.Code != packets.ErrServerUnavailable {
			t.Errorf("%+v", c.Connack)
		}
	})
}

func TestOneClientIDAtAllMembersAtOnce(t *testing.T) {
	for _, lead := range []time.Duration{0, 5 * time.Millisecond, 15 * time.Millisecond, 25 * time.Millisecond} {
		t.Run(lead.String(), func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b", "c")
				for _, w := range m.Wires {
					w.Slow(10 * time.Millisecond)
				}
				for _, name := range []string{"c", "b", "a"} {
					mqtttest.NewClient(t, m.At(name).Conn(t), packets.V5).Send(testkit.Durable("x"))
					testkit.Advance(lead)
				}
				if lead < 10*time.Millisecond {
					m.ExpectSessionAt("x", "a")
				} else {
					m.ExpectSessionAt("x", "c")
				}
			})
		})
	}
}

func TestClaimHoldsWhileItWaitsForASlowMember(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b", "c")
		m.Wire("a", "b").Slow(300 * time.Millisecond)
		for _, name := range []string{"a", "c"} {
			mqtttest.NewClient(t, m.At(name).Conn(t), packets.V5).Send(testkit.Durable("x"))
			testkit.Advance(100 * time.Millisecond)
		}
		m.ExpectSessionAt("x", "a")
	})
}

func TestSessionCreatedWhileItsMemberWasUnreachable(t *testing.T) {
	stranger := mqtttest.Login("x", "stranger", "")
	for _, tc := range []struct {
		name    string
		connect *packets.Connect
		trouble func(*testkit.Wire)
		stays   string
	}{
		{"resumes", testkit.Durable("x"), (*testkit.Wire).Cut, "b"},
		{"resumes, silent link", testkit.Durable("x"), (*testkit.Wire).Silence, "b"},
		{"clean start", mqtttest.Connect("x"), (*testkit.Wire).Cut, "a"},
		{"another user", stranger, (*testkit.Wire).Cut, "b"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b")
				own := testkit.Durable("x")
				if tc.connect == stranger {
					own.Username = "owner"
				}
				testkit.Offline(t, m.At("b"), own, "t", 1)
				testkit.Publish(t, m.At("b"), "t", "kept", 1, false)
				tc.trouble(m.Wire("a", "b"))
				var c *mqtttest.Client
				if d := testkit.TimeOf(func() { c = mqtttest.Dial(t, m.At("a"), tc.connect) }); d > 2*time.Second {
					t.Errorf("the CONNECT took %s", d)
				}
				m.Wire("a", "b").Restore()
				testkit.Advance(5 * time.Second)
				m.ExpectSessionAt("x", tc.stays)
				if tc.stays == "a" {
					c.Ping()
					return
				}
				c.ExpectDisconnect(packets.ErrSessionTakenOver)
				testkit.ExpectAcross(t, mqtttest.Dial(t, m.At("a"), own), "kept")
			})
		})
	}
}

func TestSessionsCreatedOnBothSidesOfAPartition(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		m.Wire("a", "b").Cut()
		testkit.Advance(time.Second)
		m.Clean("a", "x")
		m.Clean("b", "x")
		m.Clean("a", "y")
		m.Durable("b", "y")
		m.Wire("a", "b").Restore()
		m.ExpectSessionAt("x", "a")
		m.ExpectSessionAt("y", "b")
	})
}
