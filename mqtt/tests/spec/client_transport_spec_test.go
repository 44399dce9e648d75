package spec

import (
	"net"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testport"
)

// [MQTT-4.2.0-1]
// Over a real byte stream nothing is lost or changes places, also where packets
// are much larger than a read.
func TestByteStreams(t *testing.T) {
	t.Parallel()
	for _, network := range []string{"tcp", "unix"} {
		t.Run(network, func(t *testing.T) {
			s := mqtttest.NewServer(t)
			here, there := listenOn(t, s, network, "here"), listenOn(t, s, network, "there")
			for _, v := range []packets.Version{packets.V311, packets.V5} {
				c, pub := dialStream(t, network, here, testkit.CleanConnect(v, "c")), dialStream(t, network, there, testkit.CleanConnect(v, "pub"))
				c.Subscribe("t", 0)
				for i := range 200 {
					payload := string(rune('a'+i%26)) + strings.Repeat("x", i*i)
					for _, from := range []*mqtttest.Client{c, pub} {
						from.Publish("t", payload, 0, false)
						testkit.ExpectPublish(t, c, payload)
					}
				}
				c.Disconnect(packets.CodeSuccess)
				pub.Disconnect(packets.CodeSuccess)
			}
		})
	}
}

// listenOn adds a listener for "tcp" or "unix", and returns its address.
func listenOn(t *testing.T, s *mqtttest.Server, network, id string) string {
	t.Helper()
	var l mqtt.Listener = listeners.NewTCP(id, "127.0.0.1:0", nil)
	if network == "unix" {
		l = listeners.NewUnixSock(id, testport.Socket(t))
	}
	if err := s.AddListener(l); err != nil {
		t.Fatal(err)
	}
	return l.Address()
}

// dialStream is mqtttest.Dial for such an address.
func dialStream(t *testing.T, network, address string, connect *packets.Connect) *mqtttest.Client {
	t.Helper()
	conn, err := net.Dial(network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	c := mqtttest.NewClient(t, conn, connect.Version)
	c.Send(connect)
	mqtttest.Expect[*packets.Connack](c)
	return c
}
