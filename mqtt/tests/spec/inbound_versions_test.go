package spec

import (
	"slices"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestListenerVersions(t *testing.T) {
	t.Parallel()
	accepted := []packets.Version{packets.V31, packets.V5}
	s := mqtttest.NewServerWith(t, &mqtt.Options{ListenerVersions: map[string][]packets.Version{"memory": accepted, "other": {packets.V311}}})
	for _, version := range []packets.Version{packets.V31, packets.V311, packets.V5} {
		pk := mqtttest.Connect("c")
		pk.Version = version
		if slices.Contains(accepted, version) {
			mqtttest.Dial(t, s, pk)
		} else if code := mqtttest.DialRefused(t, s, pk).Connack.Code; code != packets.ErrUnsupportedProtocolVersion {
			t.Errorf("version %v: %v", version, code)
		}
	}
}
