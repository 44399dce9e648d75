package mqtt_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// expectSessionAt checks which members have a session of a ClientID.
func (m *mesh) expectSessionAt(clientID string, want ...string) {
	m.t.Helper()
	advance(time.Second)
	var got []string
	for _, name := range m.names {
		if _, ok := m.at(name).Session(clientID); ok {
			got = append(got, name)
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		m.t.Errorf("the session is at %v, want %v", got, want)
	}
}

func TestClientIsProxiedToItsSession(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b", "c")
		first := m.durable("b", "x")
		first.Subscribe("t", 1)
		second := mqtttest.NewClient(t, m.at("a").Conn(t), packets.V5)
		second.Send(durable("x"), qos1(1, "t", "behind the CONNECT"))
		if ack := mqtttest.Expect[*packets.Connack](second); !ack.SessionPresent {
			t.Errorf("%+v", ack)
		}
		first.ExpectDisconnect(packets.ErrSessionTakenOver)
		second.Receive() // the message and the PUBACK
		second.Receive()
		advance(time.Minute) // longer than a CONNECT may take
		second.Ping()
		m.expectSessionAt("x", "b")
		if n := m.at("a").Stats().ClientsConnected; n != 0 {
			t.Errorf("a has %d clients", n)
		}
		m.at("a").Close()
		second.ExpectClosed()
	})
}

func TestClientThatCannotBeProxiedIsRefused(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMeshWith(t, func(_ string, o *mqtt.Options) {
			o.Members.HandOn = func(string, *mqtt.Client, []byte) error { return errors.New("no route") }
		}, "a", "b")
		m.durable("b", "x")
		c := mqtttest.DialRefused(t, m.at("a"), durable("x"))
		if c.ExpectClosed(); c.Connack.Code != packets.ErrServerUnavailable {
			t.Errorf("%+v", c.Connack)
		}
	})
}

func TestOneClientIDAtAllMembersAtOnce(t *testing.T) {
	for _, lead := range []time.Duration{0, 5 * time.Millisecond, 15 * time.Millisecond, 25 * time.Millisecond} {
		t.Run(lead.String(), func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := newMesh(t, "a", "b", "c")
				for _, w := range m.wires {
					w.slow(10 * time.Millisecond)
				}
				for _, name := range []string{"c", "b", "a"} {
					mqtttest.NewClient(t, m.at(name).Conn(t), packets.V5).Send(durable("x"))
					advance(lead)
				}
				if lead < 10*time.Millisecond {
					m.expectSessionAt("x", "a")
				} else {
					m.expectSessionAt("x", "c")
				}
			})
		})
	}
}

func TestClaimHoldsWhileItWaitsForASlowMember(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b", "c")
		m.wire("a", "b").slow(300 * time.Millisecond)
		for _, name := range []string{"a", "c"} {
			mqtttest.NewClient(t, m.at(name).Conn(t), packets.V5).Send(durable("x"))
			advance(100 * time.Millisecond)
		}
		m.expectSessionAt("x", "a")
	})
}

func TestSessionCreatedWhileItsMemberWasUnreachable(t *testing.T) {
	stranger := mqtttest.Login("x", "stranger", "")
	for _, tc := range []struct {
		name    string
		connect *packets.Connect
		trouble func(*wire)
		stays   string
	}{
		{"resumes", durable("x"), (*wire).cut, "b"},
		{"resumes, silent link", durable("x"), (*wire).silence, "b"},
		{"clean start", mqtttest.Connect("x"), (*wire).cut, "a"},
		{"another user", stranger, (*wire).cut, "b"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := newMesh(t, "a", "b")
				own := durable("x")
				if tc.connect == stranger {
					own.Username = "owner"
				}
				offline(t, m.at("b"), own, "t", 1)
				publish(t, m.at("b"), "t", "kept", 1, false)
				tc.trouble(m.wire("a", "b"))
				var c *mqtttest.Client
				if d := took(func() { c = mqtttest.Dial(t, m.at("a"), tc.connect) }); d > 2*time.Second {
					t.Errorf("the CONNECT took %s", d)
				}
				m.wire("a", "b").mend()
				advance(5 * time.Second)
				m.expectSessionAt("x", tc.stays)
				if tc.stays == "a" {
					c.Ping()
					return
				}
				c.ExpectDisconnect(packets.ErrSessionTakenOver)
				expectAcross(t, mqtttest.Dial(t, m.at("a"), own), "kept")
			})
		})
	}
}

func TestSessionsCreatedOnBothSidesOfAPartition(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		m.wire("a", "b").cut()
		advance(time.Second)
		m.clean("a", "x")
		m.clean("b", "x")
		m.clean("a", "y")
		m.durable("b", "y")
		m.wire("a", "b").mend()
		m.expectSessionAt("x", "a")
		m.expectSessionAt("y", "b")
	})
}
