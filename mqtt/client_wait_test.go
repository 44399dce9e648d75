package mqtt_test

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestConnectDoesNotTimeOutWaitingForTheStore(t *testing.T) {
	inVersions(t, []packets.Version{packets.V311}, func(t *testing.T, v packets.Version) {
		d := newDisk()
		c := mqtttest.NewClient(t, d.serve(t, quiet()).Conn(t), v)
		resume := d.stop()
		c.Send(durableConnect(v, "c"))
		advance(15 * time.Second)
		resume()
		if ack := mqtttest.Expect[*packets.Connack](c); ack.Code.Failed() {
			t.Fatal(ack.Code)
		}
		c.Ping()
	})
}
