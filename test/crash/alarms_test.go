package crash

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

const alarmSettings = `alarms: {webhook: {url: %q}}
rules:
  - {name: pressure, filters: ['pump/+'], when: payload > 8, to: [{alarm: high, alarm_duration: condition}]}
  - {name: receipts, filters: ['cmd/#'], events: [dropped], value: 'topic + " " + reason', to: [{publish: receipts}]}
`

// The leader is killed right after it has acknowledged a reading that raises an alarm, and a command for an offline device.
// It stays down.
func TestClusterReportsAlarmsAndExpiry(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	const expiry = 8 * time.Second
	var mu sync.Mutex
	var notified string // all notifications so far
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body struct{ Text string }
		if json.NewDecoder(r.Body).Decode(&body) == nil {
			mu.Lock()
			defer mu.Unlock()
			notified += body.Text + "\n"
		}
	}))
	defer webhook.Close()
	c, config := cluster(t), filepath.Join(t.TempDir(), "linnet.yaml")
	c.Args = []string{"--config", config, "--admin", "127.0.0.1:0"}
	r := &keptRun{Cluster: c, t: t}
	t.Cleanup(func() { r.must(c.End()) })
	r.must(os.WriteFile(config, fmt.Appendf(nil, alarmSettings, webhook.URL), 0o600))
	r.must(c.prepare(t.Context()))
	r.must(r.recover())
	connect := func(id string) *mqtttest.Client {
		conn, err := c.dialNode(t.Context(), int(c.leader.Load()))
		r.must(err)
		client := mqtttest.NewClient(t, conn, packets.V5)
		client.Send(&packets.Connect{Version: packets.V5, ClientID: id, Properties: packets.Properties{SessionExpiryInterval: 3600}})
		mqtttest.Expect[*packets.Connack](client)
		return client
	}
	expectAlarms := func(topics ...string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		r.must(await(ctx, func() error {
			list, _ := c.nodes[c.leader.Load()].operate("alarms")
			mu.Lock()
			defer mu.Unlock()
			for _, topic := range topics {
				if !strings.Contains(notified, topic) || !strings.Contains(list, topic) {
					return fmt.Errorf("%s is missing from the list:\n%s\nor from the notifications:\n%s\n%s", topic, list, notified, c.Log())
				}
			}
			return nil
		}))
	}
	device := connect("valve")
	device.Subscribe("cmd/valve", 1)
	device.Disconnect(packets.CodeSuccess)
	backEnd := connect("back end")
	backEnd.Subscribe("receipts", 1)
	backEnd.Publish("pump/early", "9", 1, false)
	expectAlarms("pump/early")

	due := time.Now().Add(expiry)
	backEnd.Send(&packets.Publish{Topic: "cmd/valve", QoS: 1, PacketID: backEnd.PacketID(), Properties: packets.Properties{MessageExpiryInterval: uint32(expiry.Seconds())}})
	mqtttest.Expect[*packets.Puback](backEnd)
	backEnd.Publish("pump/last", "9", 1, false)
	r.must(c.kill(int(c.leader.Load())))
	r.must(c.awaitService(t.Context()))

	backEnd = connect("back end")
	backEnd.Publish("pump/new", "9", 1, false)
	receipt := mqtttest.ExpectWithin[*packets.Publish](backEnd, expiry+10*time.Second)
	late := time.Since(due)
	t.Logf("the receipt came %v after the expiry", late)
	if string(receipt.Payload) != "cmd/valve expired" || late < -time.Second || late > 10*time.Second {
		t.Errorf("got %q, %v after the expiry", receipt.Payload, late)
	}
	expectAlarms("pump/early", "pump/last", "pump/new")
}
