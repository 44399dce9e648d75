package mqtt_test

import (
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// [MQTT-4.6.0-2]
func TestPendingAcknowledgmentsKeepTheirOrderWhileParked(t *testing.T) {
	t.Parallel()
	sc := newScenario(t, packets.V5)
	sc.connect("sub").Subscribe("stored", 1)
	_, address, _ := strings.Cut(sc.URL(t), "://")
	sc.Via(func() (net.Conn, error) { return net.Dial("tcp", address) })
	pub := sc.connectClean("pub")
	resume := sync.OnceFunc(sc.stop())
	defer resume()
	topics := []string{"stored", "other", "stored"}
	for i, topic := range topics {
		pub.Send(&packets.Publish{Topic: topic, QoS: 1, PacketID: uint16(i + 1)})
		pub.Ping() // fails at an early PUBACK
		mqtt.Park(t, sc.Server.Server, "pub")
	}
	resume()
	for i := range topics {
		if id := mqtttest.Expect[*packets.Puback](pub).PacketID; int(id) != i+1 {
			t.Errorf("PUBACK %d is for packet %d", i+1, id)
		}
	}
}
