package testkit

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// Numbered is a payload in which every four bytes are different.
func Numbered(i, size int) []byte {
	b := make([]byte, 0, size)
	for len(b) < size {
		b = binary.BigEndian.AppendUint32(b, uint32(i*size+len(b)))
	}
	return b
}

// Expiring is a message that ends after ten minutes.
func Expiring(topic, payload string, retain bool) *packets.Publish {
	pk := &packets.Publish{Topic: topic, Payload: []byte(payload), QoS: 1, Retain: retain}
	pk.Properties.MessageExpiryInterval = 600
	return pk
}

func Publish(t *testing.T, s *mqtttest.Server, topic, payload string, qos byte, retain bool) {
	t.Helper()
	if err := s.Publish(topic, []byte(payload), retain, qos); err != nil {
		t.Fatal(err)
	}
}

// Receive takes n messages, carrying on their flows as packets come, until all
// of them are complete.
func Receive(c *mqtttest.Client, n int) (got []*packets.Publish) {
	for open := 0; len(got) < n || open > 0; {
		switch pk := c.Receive().(type) {
		case *packets.Publish:
			got = append(got, pk)
			switch pk.QoS {
			case 1:
				c.Send(&packets.Puback{PacketID: pk.PacketID})
			case 2:
				open++
				c.Send(&packets.Pubrec{PacketID: pk.PacketID})
			}
		case *packets.Pubrel:
			open--
			c.Send(&packets.Pubcomp{PacketID: pk.PacketID})
		}
	}
	c.Ping()
	return got
}

// ExpectRejected expects the answer to a PUBLISH that found no room, and
// returns the connection its publisher goes on with.
func ExpectRejected(t *testing.T, s *mqtttest.Server, pub *mqtttest.Client, v packets.Version, qos byte) *mqtttest.Client {
	t.Helper()
	if v != packets.V5 {
		pub.ExpectClosed()
		return mqtttest.Dial(t, s, DurableConnect(v, "pub"))
	}
	var code packets.Code
	if qos == 1 {
		code = mqtttest.Expect[*packets.Puback](pub).Code
	} else {
		code = mqtttest.Expect[*packets.Pubrec](pub).Code
	}
	if code != packets.ErrQuotaExceeded {
		t.Errorf("refused with %v, want quota exceeded", code)
	}
	return pub
}

// ExpectSequence expects packets by type, payload and DUP: "PUBLISH a",
// "PUBLISH a dup", "PUBREL"; then nothing. It returns their identifiers.
func ExpectSequence(t *testing.T, c *mqtttest.Client, want ...string) []uint16 {
	t.Helper()
	var ids []uint16
	for i, w := range want {
		got := ""
		switch pk := c.Receive().(type) {
		case *packets.Publish:
			got = "PUBLISH " + string(pk.Payload)
			if pk.Dup {
				got += " dup"
			}
			ids = append(ids, pk.PacketID)
		default:
			got = pk.Type().String()
			ids = append(ids, AckID(t, pk))
		}
		if got != w {
			t.Fatalf("packet %d is %q, want %q", i, got, w)
		}
	}
	c.Ping()
	return ids
}

const SharedFilter = "$share/g/t"

// ExpectOnce receives these messages, in any order, and no others.
func ExpectOnce(t *testing.T, c *mqtttest.Client, want []string) {
	t.Helper()
	got := ReceiveMessages(t, c, len(want))
	Advance(2 * time.Second)
	c.Ping()
	slices.Sort(got)
	if want = slices.Sorted(slices.Values(want)); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func IsPublish(t *testing.T, pk *packets.Publish, payload string, id uint16, dup bool) {
	t.Helper()
	if string(pk.Payload) != payload || pk.PacketID != id || pk.Dup != dup {
		t.Errorf("got %q, packet identifier %d, DUP %v; want %q, %d, %v", pk.Payload, pk.PacketID, pk.Dup, payload, id, dup)
	}
}

// WantEachOnce checks how often messages came.
func WantEachOnce(t *testing.T, seen map[string]int, payloads ...string) {
	t.Helper()
	for _, payload := range payloads {
		if seen[payload] != 1 {
			t.Errorf("%q came %d times", payload, seen[payload])
		}
	}
}

// ExpectNothing makes sure that the server sends nothing more to c than is due now.
func ExpectNothing(t *testing.T, c *mqtttest.Client) {
	t.Helper()
	synctest.Wait()
	c.Ping()
}

// WantMessage expects a PUBLISH with this topic and payload.
func WantMessage(t *testing.T, c *mqtttest.Client, topic, payload string) *packets.Publish {
	t.Helper()
	pk := c.Message()
	if pk.Topic != topic || string(pk.Payload) != payload {
		t.Fatalf("got %q on %q, want %q on %q", pk.Payload, pk.Topic, payload, topic)
	}
	return pk
}

// ExpectFault expects that the server ends the connection for the client's
// fault: 5.0 clients are told the code before.
func ExpectFault(t *testing.T, c *mqtttest.Client, v packets.Version, code packets.Code) {
	t.Helper()
	if v == packets.V5 {
		c.ExpectDisconnect(code)
		return
	}
	c.ExpectClosed()
}

// ExpectPublish returns the next packet, which must be a PUBLISH with the
// payload, without acknowledging it.
func ExpectPublish(t *testing.T, c *mqtttest.Client, payload string) *packets.Publish {
	t.Helper()
	pk := mqtttest.Expect[*packets.Publish](c)
	if string(pk.Payload) != payload {
		t.Fatalf("got the message %q, want %q", pk.Payload, payload)
	}
	return pk
}

// ExpectMessages receives messages to the end of their flows, which must have
// the payloads in this order, and no other after them.
func ExpectMessages(t *testing.T, c *mqtttest.Client, payloads ...string) {
	t.Helper()
	got := ReceiveMessages(t, c, len(payloads))
	if !slices.Equal(got, payloads) {
		t.Fatalf("got the messages %q, want %q", got, payloads)
	}
	c.Ping()
}

// ReceiveMessages receives n messages, acknowledges them as they come, and
// returns their payloads when every flow has ended.
func ReceiveMessages(t *testing.T, c *mqtttest.Client, n int) []string {
	t.Helper()
	var got []string
	for flows := 0; len(got) < n || flows > 0; {
		switch pk := c.Receive().(type) {
		case *packets.Publish:
			got = append(got, string(pk.Payload))
			switch pk.QoS {
			case 1:
				c.Send(&packets.Puback{PacketID: pk.PacketID})
			case 2:
				flows++
				c.Send(&packets.Pubrec{PacketID: pk.PacketID})
			}
		case *packets.Pubrel:
			flows--
			c.Send(&packets.Pubcomp{PacketID: pk.PacketID})
		default:
			t.Fatalf("got %s while waiting for messages", pk.Type())
		}
	}
	return got
}

// PublishMany publishes prefix0, prefix1, ... to a topic and carries the flows
// to their ends; it returns the payloads.
func PublishMany(t *testing.T, c *mqtttest.Client, topic, prefix string, n int, qos byte) []string {
	t.Helper()
	payloads := make([]string, n)
	for i := range payloads {
		payloads[i] = fmt.Sprint(prefix, i)
		c.Publish(topic, payloads[i], qos, false)
	}
	c.Ping()
	return payloads
}

// AckID returns the packet identifier of an acknowledgement.
func AckID(t *testing.T, pk packets.Packet) uint16 {
	t.Helper()
	switch pk := pk.(type) {
	case *packets.Puback:
		return pk.PacketID
	case *packets.Pubrec:
		return pk.PacketID
	case *packets.Pubrel:
		return pk.PacketID
	case *packets.Pubcomp:
		return pk.PacketID
	}
	t.Fatalf("got %s, want an acknowledgement: %+v", pk.Type(), pk)
	return 0
}
