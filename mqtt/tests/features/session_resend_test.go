package features

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// denyCommands withholds the topic cmd/open from the client d, once it is set.
type denyCommands struct{ isSet bool }

func (h *denyCommands) OnDeliveryCheck(c *mqtt.Client, _ string) func(string) bool {
	if !h.isSet || c.ID() != "d" {
		return nil
	}
	return func(topic string) bool { return topic != "cmd/open" }
}

// A command is in flight when its connection fails. Ten seconds later, it has expired.
func TestResendPassesTheChecksOfAFirstSend(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		qos               byte
		deny, dropExpired bool
		reason            string // "" if it is resent
	}{
		"expired, by default": {qos: 1},
		"expired":             {qos: 1, dropExpired: true, reason: "expired"},
		"denied":              {qos: 1, deny: true, reason: "not_authorized"},
		"QoS 2":               {qos: 2, deny: true, dropExpired: true},
	} {
		for _, kind := range []string{"stored", "in memory", "retried"} {
			t.Run(name+", "+kind, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					options, acl, rule := testkit.QuietOptions(), new(denyCommands), new(testkit.OutcomeRule)
					options.Capabilities.DropExpiredResends, options.MemoryBudget = tt.dropExpired, testkit.InMemory
					version := packets.V5
					if kind == "retried" {
						options.RetryInterval, version = 9*time.Second, packets.V311
					}
					s := testkit.NewDisk().ServeIf(t, kind != "in memory", options, acl, rule)
					d := testkit.Dial(t, s, version, "d")
					d.Subscribe("cmd/#", 2)
					command := &packets.Publish{Topic: "cmd/open", QoS: tt.qos, PacketID: 1, Properties: packets.Properties{MessageExpiryInterval: 2}}
					testkit.Dial(t, s, packets.V5, "pub").Send(command)
					mqtttest.Expect[*packets.Publish](d)

					acl.isSet = tt.deny
					s.RecheckAccess()
					testkit.Advance(12 * time.Second)
					if kind != "retried" {
						d = testkit.Dial(t, s, version, "d")
					}
					want, dropped := "dropped d "+tt.reason, int64(1)
					if tt.reason == "" {
						want, dropped = "acknowledged d", 0
						if pk := d.Message(); !pk.Dup {
							t.Error("the resend lacks DUP")
						}
					}
					d.Ping()
					if info, _ := s.Session("d"); info.Inflight != 0 || info.Dropped != dropped {
						t.Errorf("%d in flight, dropped: %+v", info.Inflight, info.Dropped)
					}
					rule.Expect(t, map[string]int{want: 1})
					synctest.Wait() // the counters are read one by one
					if n := s.Stats().Deliveries.Unaccounted(); n != 0 {
						t.Errorf("%d deliveries are not accounted for", n)
					}
				})
			})
		}
	}
}

func TestDeniedResendGoesToAnotherSubscriber(t *testing.T) {
	t.Parallel()
	for _, stored := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			acl := new(denyCommands)
			s := testkit.NewDisk().ServeIf(t, stored, testkit.QuietOptions(), acl)
			d := testkit.Dial(t, s, packets.V5, "d")
			d.Subscribe("$share/g/cmd/#", 1)
			testkit.Publish(t, s, "cmd/open", "x", 1, false)
			mqtttest.Expect[*packets.Publish](d)
			other := testkit.Dial(t, s, packets.V5, "other")
			other.Subscribe("$share/g/cmd/#", 1)

			acl.isSet = true
			testkit.Dial(t, s, packets.V5, "d").Ping()
			testkit.ExpectMessages(t, other, "x")
		})
	}
}
