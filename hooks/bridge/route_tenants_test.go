package bridge

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/internal/routemark"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

func TestTenantCannotAddHops(t *testing.T) {
	t.Parallel()
	route := append(Marked(nil, "A"), Marked(nil, "B")...)
	for name, tc := range map[string]struct {
		user  []packets.UserProperty
		about mqtt.Collected
		want  int
	}{
		"operator":          {route, mqtt.Collected{ClientID: "c"}, 2},
		"operator's bridge": {nil, mqtt.Collected{ClientID: "c", Bridge: true}, 1},
		"tenant":            {route, mqtt.Collected{ClientID: "@a/c"}, 0},
		"tenant's bridge":   {nil, mqtt.Collected{ClientID: "@a/c", Bridge: true}, 0},
		"forged boundary":   {Marked(nil, routemark.Boundary+" A"), mqtt.Collected{ClientID: "@a/c"}, 0},
		"republished":       {Marked(routemark.Bounded(route, "@a/c"), "rule:r"), mqtt.Collected{ClientID: SessionPrefix + "r"}, 0},
		"forwarded":         {Marked(routemark.Bounded(route, "@a/c"), "C"), mqtt.Collected{ClientID: "c"}, 1},
	} {
		if got := trustedHops(tc.user, &tc.about); got != tc.want {
			t.Errorf("%s: %d hops, want %d", name, got, tc.want)
		}
	}
	if got := routemark.Bounded(Marked(nil, strings.Repeat("x", 65_535)), "@a/c")[0].Value; got != routemark.Boundary {
		t.Errorf("a route of %d bytes leaves no room for a mark", len(got))
	}
}

// Otherwise, brokers that log in to each other as a tenant would forward each message forever.
func TestHopsBetweenBrokersIncludeTenants(t *testing.T) {
	t.Parallel()
	type remoteBroker struct {
		Target
		BrokerTarget
	}
	o, err := (&Options{Name: "mesh", Target: remoteBroker{}, Hops: 1}).withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		user            []packets.UserProperty
		bridge, skipped bool
	}{
		"device":        {nil, false, false},
		"MQTT 3 bridge": {nil, true, true},
		"MQTT 5 bridge": {Marked(nil, "A"), false, true},
	} {
		pk := &packets.Publish{Properties: packets.Properties{User: tc.user}}
		if got := new(Bridge).hopLimit(&o)(pk, &mqtt.Collected{ClientID: "@a/c", Bridge: tc.bridge}); got != tc.skipped {
			t.Errorf("%s: skipped: %t", name, got)
		}
	}
}
