package delivery

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestConnectDoesNotTimeOutWaitingForTheStore(t *testing.T) {
	testkit.InVersions(t, []packets.Version{packets.V311}, func(t *testing.T, v packets.Version) {
		d := testkit.NewDisk()
		c := mqtttest.NewClient(t, d.NewServer(t, testkit.QuietOptions()).Conn(t), v)
		resume := d.Stop()
		c.Send(testkit.DurableConnect(v, "c"))
		testkit.Advance(15 * time.Second)
		resume()
		if ack := mqtttest.Expect[*packets.Connack](c); ack.Code.Failed() {
			t.Fatal(ack.Code)
		}
		c.Ping()
	})
}
