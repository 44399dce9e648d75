package delivery

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// Settings that bend what clients may say in a CONNECT. Each is off by default.
func TestCompatibilitiesOfConnect(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 60)
	refused := packets.ErrClientIdentifierNotValid
	for _, tt := range []struct {
		name        string
		options     mqtt.Options
		version     packets.Version
		clientID    string
		keepAlive   uint16
		before, now packets.Code
	}{
		{"a long identifier of 3.1", compatible(mqtt.Compatibilities{LongClientIDs: true}), packets.V31, long, 9, refused, 0},
		{"none of 3.1", compatible(mqtt.Compatibilities{LongClientIDs: true}), packets.V31, "", 9, refused, refused},
		{"none of 3.1.1", compatible(mqtt.Compatibilities{RefuseEmptyClientIDs: true}), packets.V311, "", 9, 0, refused},
		{"none of 5.0", compatible(mqtt.Compatibilities{RefuseEmptyClientIDs: true}), packets.V5, "", 9, 0, refused},
		{"a long Keep Alive", compatible(mqtt.Compatibilities{RefuseLongKeepAlive: true}), packets.V311, "c", 61, 0, refused},
		{"no Keep Alive", compatible(mqtt.Compatibilities{RefuseLongKeepAlive: true}), packets.V311, "c", 0, 0, refused},
		{"one that is short enough", compatible(mqtt.Compatibilities{RefuseLongKeepAlive: true}), packets.V311, "c", 60, 0, 0},
		{"5.0 is told another", compatible(mqtt.Compatibilities{RefuseLongKeepAlive: true}), packets.V5, "c", 61, 0, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				pk := testkit.CleanConnect(tt.version, tt.clientID)
				pk.KeepAlive = tt.keepAlive
				ordinary := &mqtt.Options{ServerKeepAlive: tt.options.ServerKeepAlive}
				if code := mqtttest.DialRefused(t, mqtttest.NewServerWith(t, ordinary), pk).Connack.Code; code != tt.before {
					t.Errorf("by default %v, want %v", code, tt.before)
				}
				if code := mqtttest.DialRefused(t, mqtttest.NewServerWith(t, &tt.options), pk).Connack.Code; code != tt.now {
					t.Errorf("%v, want %v", code, tt.now)
				}
			})
		})
	}
}

func compatible(c mqtt.Compatibilities) mqtt.Options {
	return mqtt.Options{ServerKeepAlive: 60, Capabilities: mqtt.Capabilities{Compatibilities: c}}
}

func TestAssignedClientIDPrefix(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{Capabilities: mqtt.Capabilities{AssignedClientIDPrefix: "auto-"}})
		c := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, ""))
		if id := c.Connack.Properties.AssignedClientID; !strings.HasPrefix(id, "auto-") || len(id) < 20 {
			t.Errorf("the client is called %q", id)
		}
	})
}
