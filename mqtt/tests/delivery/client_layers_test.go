package delivery

import (
	"crypto/tls"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// Nothing is lost or changes places above TLS and WebSocket, in either
// direction, however much waits for the socket.
//
// [MQTT-4.2.0-1] [MQTT-6.0.0-2]
func TestLayers(t *testing.T) {
	t.Parallel()
	for _, transport := range testkit.LayeredServer {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			const messages, size = 150, 64 << 10 // more than sockets hold
			s, dial := testkit.ServeLayered(t, transport, &mqtt.Options{SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{
				MaximumClientWritesPending: 2 * messages * size,
			}})
			for _, v := range []packets.Version{packets.V311, packets.V5} {
				c := mqtttest.NewClient(t, dial(), v)
				c.Send(testkit.CleanConnect(v, "c"))
				mqtttest.Expect[*packets.Connack](c)
				c.Subscribe("t", 1)
				for i := range messages {
					if err := s.Publish("t", testkit.Numbered(i, size), false, byte(i)&1); err != nil {
						t.Fatal(err)
					}
				}
				got := make(map[string]bool)
				for range messages { // QoS 0 and 1 have an order each
					got[string(c.Message().Payload)] = true
				}
				for i := range messages {
					if !got[string(testkit.Numbered(i, size))] {
						t.Fatalf("message %d did not come", i)
					}
				}
				for i := range 60 {
					payload := string(rune('a'+i%26)) + strings.Repeat("x", i*i*i)
					c.Publish("t", payload, 0, false)
					testkit.ExpectPublish(t, c, payload)
				}
				c.Disconnect(packets.CodeSuccess)
				c.ExpectClosed()
			}
			if got := s.Stats().MessagesDropped; got != 0 {
				t.Errorf("%d messages were dropped", got)
			}
		})
	}
}

// The last packet arrives, and then the layers say goodbye.
//
// [MQTT-4.13.1-1]
func TestLayersEnd(t *testing.T) {
	t.Parallel()
	for _, transport := range testkit.LayeredServer {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			s, dial := testkit.ServeLayered(t, transport, nil)
			conn := dial()
			c := mqtttest.NewClient(t, conn, packets.V5)
			c.Send(testkit.CleanConnect(packets.V5, "c"))
			mqtttest.Expect[*packets.Connack](c)
			client, _ := s.Client("c")
			client.Close()
			c.ExpectDisconnect(packets.ErrAdministrativeAction)
			if _, secure := conn.(*tls.Conn); secure {
				if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) { // not without close_notify
					t.Errorf("TLS ends with %v", err)
				}
			}
		})
	}
}

// What WebSocket answers by itself leaves although nobody writes.
//
// [MQTT-6.0.0-1]
func TestWebSocketAnswers(t *testing.T) {
	t.Parallel()
	for _, transport := range []string{"ws", "wss"} {
		for _, tt := range []struct {
			name    string
			opcode  byte
			payload string
			answer  byte
			closes  bool
		}{
			{name: "ping", opcode: 9, payload: "hello", answer: 10},
			{name: "text frame", opcode: 1, payload: "hello", answer: 8, closes: true},
			{name: "close frame", opcode: 8, payload: "\x03\xe8", answer: 8, closes: true},
		} {
			t.Run(transport+", "+tt.name, func(t *testing.T) {
				t.Parallel()
				_, dial := testkit.ServeLayered(t, transport, nil)
				p := dial().(*testkit.WsPeer)
				c := mqtttest.NewClient(t, p, packets.V311)
				c.Send(testkit.CleanConnect(packets.V311, "c"))
				mqtttest.Expect[*packets.Connack](c)
				if err := p.Frame(tt.opcode, []byte(tt.payload)); err != nil {
					t.Fatal(err)
				}
				opcode, length, err := p.Header()
				if err != nil || opcode != tt.answer {
					t.Fatalf("got %d, %v", opcode, err)
				}
				answer := make([]byte, length)
				if _, err := io.ReadFull(p.R, answer); err != nil || tt.opcode == 9 && string(answer) != tt.payload {
					t.Fatalf("got %q, %v", answer, err)
				}
				if tt.closes {
					c.ExpectClosed()
				} else {
					c.Ping()
				}
			})
		}
	}
}
