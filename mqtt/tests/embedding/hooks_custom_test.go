package embedding

import (
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

type decidesLogins mqtt.Decision

func (d decidesLogins) OnConnectAuthenticate(*mqtt.Client, *packets.Connect) (mqtt.Decision, error) {
	return mqtt.Decision(d), nil
}

type decidesTopics mqtt.Decision

func (d decidesTopics) OnACLCheck(*mqtt.Client, string, bool) (mqtt.Decision, error) {
	return mqtt.Decision(d), nil
}

type listsTopics bool

func (l listsTopics) OnACLCheck(*mqtt.Client, string, bool) bool { return bool(l) }

func (decidesTopics) OnDeliveryCheck(*mqtt.Client, string) func(string) bool { return nil }
func (listsTopics) OnDeliveryCheck(*mqtt.Client, string) func(string) bool   { return nil }

func TestCustomHooksOnlyRestrict(t *testing.T) {
	t.Parallel()
	login := func(ok bool) any {
		return mqtt.HookFuncs{OnLogin: func(*mqtt.Client, string, []byte) bool { return ok }}
	}
	acceptsAll := mqtt.HookFuncs{OnConnect: func(*mqtt.Client) packets.Code { return packets.CodeSuccess }}
	for consents, hooks := range map[bool][]any{
		true:  {decidesLogins(mqtt.Allow), decidesLogins(mqtt.Pass), decidesTopics(mqtt.Allow), decidesTopics(mqtt.Pass), listsTopics(true), login(true), acceptsAll},
		false: {decidesLogins(mqtt.Deny), decidesTopics(mqtt.Deny), listsTopics(false), login(false)},
	} {
		for _, hook := range hooks {
			for _, d := range [][2]mqtt.Decision{{mqtt.Allow, mqtt.Allow}, {mqtt.Allow, mqtt.Pass}, {mqtt.Allow, mqtt.Deny}, {mqtt.Pass, mqtt.Allow}, {mqtt.Deny, mqtt.Allow}} {
				synctest.Test(t, func(t *testing.T) {
					s := mqtttest.NewBareServer(t, &mqtt.Options{Hooks: []any{decidesLogins(d[0]), decidesTopics(d[1]), mqtt.CustomHooks(true), hook, mqtt.CustomHooks(false)}})
					c := mqtttest.DialRefused(t, s, mqtttest.Connect("c"))
					code := c.Connack.Code
					if !code.Failed() {
						c.Send(&packets.Publish{Topic: "a", QoS: 1, PacketID: 1})
						code = mqtttest.Expect[*packets.Puback](c).Code
					}
					if allowed := consents && d[0] == mqtt.Allow && d[1] == mqtt.Allow; code.Failed() == allowed {
						t.Errorf("built-in %v, custom %T %[2]v: %v", d, hook, code)
					}
				})
			}
		}
	}
}
