package testkit

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func DialMemory(t testing.TB, m *listeners.Memory, v packets.Version) *mqtttest.Client {
	t.Helper()
	conn, err := m.Dial(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() }) // closed already by most tests
	return mqtttest.NewClient(t, conn, v)
}

// Offline makes a session with a subscription and disconnects it.
func Offline(t *testing.T, s *mqtttest.Server, pk *packets.Connect, filter string, qos byte) {
	t.Helper()
	c := mqtttest.Dial(t, s, pk)
	c.Subscribe(filter, qos)
	c.Disconnect(packets.CodeSuccess)
}

// Dial connects a client whose session outlives its connection.
func Dial(t *testing.T, s *mqtttest.Server, v packets.Version, clientID string) *mqtttest.Client {
	t.Helper()
	return mqtttest.Dial(t, s, DurableConnect(v, clientID))
}

func ExpectPresent(t *testing.T, c *mqtttest.Client, want bool) {
	t.Helper()
	if c.Connack.SessionPresent != want {
		t.Errorf("session present %v, want %v", c.Connack.SessionPresent, want)
	}
}

// Durable is the CONNECT of a session that lives for an hour.
func Durable(clientID string) *packets.Connect {
	return &packets.Connect{Version: packets.V5, ClientID: clientID, Properties: packets.Properties{SessionExpiryInterval: 3600}}
}

// CleanConnect starts a session that ends with its connection.
func CleanConnect(v packets.Version, clientID string) *packets.Connect {
	return &packets.Connect{Version: v, ClientID: clientID, CleanStart: true}
}

// DurableConnect resumes or starts a session that outlives its connection, in
// v5 by an hour.
func DurableConnect(v packets.Version, clientID string) *packets.Connect {
	pk := &packets.Connect{Version: v, ClientID: clientID}
	if v == packets.V5 {
		pk.Properties.SessionExpiryInterval = 3600
	}
	return pk
}

// WithWill gives the CONNECT a Will Message of QoS 0 to the topic "will".
func WithWill(pk *packets.Connect, payload string) *packets.Connect {
	pk.WillFlag = true
	pk.Will = packets.Will{Topic: "will", Payload: []byte(payload)}
	return pk
}

// Watcher subscribes a v5 client to a filter with QoS 2 and Retain As
// Published, so that it sees what the server has done to a message.
func Watcher(t *testing.T, s *mqtttest.Server, filter string) *mqtttest.Client {
	t.Helper()
	return WatcherAs(t, s, "watcher", filter)
}

// WatcherAs is watcher with another ClientID.
func WatcherAs(t *testing.T, s *mqtttest.Server, clientID, filter string) *mqtttest.Client {
	t.Helper()
	c := mqtttest.Dial(t, s, CleanConnect(packets.V5, clientID))
	c.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: filter, QoS: 2, RetainAsPublished: true})
	return c
}

// LoseConnection cuts the connection and waits until the server has dealt with it.
func LoseConnection(c *mqtttest.Client) {
	c.Close()
	synctest.Wait()
}

// PresentIs checks the Session Present flag, which MQTT 3.1 does not know.
func PresentIs(t *testing.T, c *mqtttest.Client, v packets.Version, want bool) {
	t.Helper()
	if v == packets.V31 {
		want = false
	}
	if c.Connack.Code != packets.CodeSuccess || c.Connack.SessionPresent != want {
		t.Fatalf("CONNACK %v with Session Present %v, want %v", c.Connack.Code, c.Connack.SessionPresent, want)
	}
}

// WithReceiveMaximum adds a Receive Maximum to a CONNECT.
func WithReceiveMaximum(pk *packets.Connect, n uint16) *packets.Connect {
	pk.Properties.ReceiveMaximum = n
	return pk
}
