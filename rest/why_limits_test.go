package rest

import (
	"fmt"
	"math"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Each prediction is compared with a real PUBLISH.
func TestWhyAppliesThePublishersLimits(t *testing.T) {
	t.Parallel()
	tests := []struct {
		listener    string
		version     packets.Version
		qos         byte
		size        int
		check, text string // of the finding; "" if the message is delivered
	}{
		{"small", packets.V311, 1, 93, "", ""},
		{"small", packets.V311, 1, 94, "publisher", "packet of 101 bytes exceeds the maximum of 100"},
		{"small", packets.V311, 0, 95, "", ""},
		{"small", packets.V5, 1, 92, "", ""},
		{"small", packets.V5, 1, 93, "publisher", "packet of 101 bytes exceeds the maximum of 100"},
		{"small", packets.V5, 1, 5000, "size", "exceeds the maximum of 100"},
		{"plain", packets.V5, 1, 1000, "", ""},
		{"plain", packets.V5, 1, 1001, "size", "payload of 1001 bytes exceeds the maximum of 1000"},
		{"qos0", packets.V311, 0, 1, "", ""},
		{"qos0", packets.V311, 1, 1, "publisher", "QoS 1 exceeds the maximum of 0"},
	}
	for _, tt := range tests {
		t.Run(fmt.Sprintf("%s, %v, QoS %d, %d bytes", tt.listener, tt.version, tt.qos, tt.size), func(t *testing.T) {
			t.Parallel()
			a := newTestAPIWith(t, mqtttest.NewServerWith(t, &mqtt.Options{
				Capabilities:       mqtt.Capabilities{MaximumPayloadSize: 1000},
				ListenerPacketSize: map[string]uint32{"small": 100}, ListenerMaximumQoS: map[string]byte{"qos0": 0},
			}))
			display := mqtttest.Dial(t, a.server, mqtttest.Connect("display"))
			display.Subscribe("t", 0)

			near, far := net.Pipe()
			var served sync.WaitGroup
			served.Go(func() { _ = a.server.EstablishConnection(tt.listener, far) }) // fails if a limit is exceeded
			camera := mqtttest.NewClient(t, near, tt.version)
			camera.Send(&packets.Connect{Version: tt.version, ClientID: "camera", CleanStart: true})
			mqtttest.Expect[*packets.Connack](camera)
			camera.Ping()

			ask := func(subscriber string) {
				t.Helper()
				got := want[apitypes.Why](a, 200, "GET", fmt.Sprintf("/api/v1/why?client_id=%s&topic=t&publisher=camera&qos=%d&size=%d", subscriber, tt.qos, tt.size), "")
				var failed apitypes.Finding
				for _, f := range got.Findings {
					if !f.OK && strings.Contains(f.Text, "listener "+tt.listener+": ") {
						failed = f
					}
				}
				if (got.Verdict == "not_delivered") != (tt.check != "") || failed.Check != tt.check || !strings.Contains(failed.Text, tt.text) {
					t.Errorf("have %+v, want %q: %q", got, tt.check, tt.text)
				}
			}
			ask("display")
			ask("")

			publish := &packets.Publish{Topic: "t", QoS: tt.qos, PacketID: uint16(tt.qos), Payload: make([]byte, tt.size)}
			b, err := publish.Append(nil, tt.version)
			if err != nil {
				t.Fatal(err)
			}
			if b, err = new(packets.Disconnect).Append(b, tt.version); err != nil {
				t.Fatal(err)
			}
			served.Go(func() { _, _ = near.Write(b) }) // the server may close the connection first
			camera.ReceiveUntilClosed()
			served.Wait()
			if err := a.server.Publish("t", nil, false, 0); err != nil { // marks the end
				t.Fatal(err)
			}
			if arrived := len(display.Message().Payload) > 0; arrived != (tt.check == "") {
				t.Errorf("the message arrived: %t", arrived)
			}
			ask("display") // the publisher is offline now
		})
	}
}

func TestWhyOfTheLargestSize(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	mqtttest.Dial(t, a.server, mqtttest.Connect("display")).Subscribe("t", 0)
	got := want[apitypes.Why](a, 200, "GET", fmt.Sprintf("/api/v1/why?client_id=display&topic=t&size=%d", math.MaxInt), "")
	if got.Verdict != "not_delivered" {
		t.Errorf("have %+v", got)
	}
}
