package crash

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// The leader is killed right after it has acknowledged the first message that a session has no room for. The next leader
// must not queue a small one behind the gap.
func TestFullSessionEndsAfterAFailover(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	const fitting, size = 16, 4<<20 - 4096 // they compress, so the store has room although the queue is larger than its limit
	c, config := cluster(t), filepath.Join(t.TempDir(), "linnet.yaml")
	c.Args = []string{"--config", config}
	r := &keptRun{Cluster: c, t: t}
	t.Cleanup(func() { r.must(c.End()) })
	r.must(os.WriteFile(config, []byte("store: {maximum_bytes: 64MiB}\n"), 0o600))
	r.must(c.prepare(t.Context()))
	r.must(r.recover())
	connect := func(id string) (client *mqtttest.Client, present bool) {
		conn, err := c.dialNode(t.Context(), int(c.leader.Load()))
		r.must(err)
		client = mqtttest.NewClient(t, conn, packets.V5)
		client.Send(&packets.Connect{Version: packets.V5, ClientID: id, Properties: packets.Properties{SessionExpiryInterval: 3600}})
		return client, mqtttest.ExpectWithin[*packets.Connack](client, time.Minute).SessionPresent
	}
	publish := func(client *mqtttest.Client, payload string) {
		client.Send(&packets.Publish{Topic: "meter", Payload: []byte(payload), QoS: 1, PacketID: client.PacketID()})
		if code := mqtttest.ExpectWithin[*packets.Puback](client, time.Minute).Code; code.Failed() {
			t.Fatalf("the publisher is refused with %v\n%s", code, c.Log())
		}
	}
	backEnd, _ := connect("back end")
	backEnd.Subscribe("meter", 1)
	backEnd.Disconnect(packets.CodeSuccess)
	meter, _ := connect("meter")
	for n := range fitting + 1 {
		publish(meter, fmt.Sprint(n, strings.Repeat(" ", size)))
	}
	r.must(c.kill(int(c.leader.Load())))
	r.must(c.awaitService(t.Context()))

	meter, _ = connect("meter")
	publish(meter, "late")
	backEnd, _ = connect("back end")
	for n := range fitting {
		pk := mqtttest.ExpectWithin[*packets.Publish](backEnd, time.Minute)
		if got := strings.TrimSpace(string(pk.Payload)); got != fmt.Sprint(n) {
			t.Fatalf("received %q instead of %d", got, n)
		}
		backEnd.Send(&packets.Puback{PacketID: pk.PacketID})
	}
	backEnd.ExpectDisconnectWithin(packets.ErrQuotaExceeded, time.Minute)
	if _, present := connect("back end"); present {
		t.Error("the session has not ended")
	}
}
