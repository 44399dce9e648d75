//go:build !race

package embedding

import (
	"net"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// Hooks cost a message nothing unless they ask for events of messages, and
// then no memory; those that choose their clients cost others nothing.
func TestHooksAllocateNothingPerMessage(t *testing.T) {
	need.Linux(t, "the socket code that this limit was measured with")
	others := []any{
		testkit.FnAccept(func(net.Conn) bool { return true }),
		testkit.FnConnect(func(*mqtt.Client, *packets.Connect) error { return nil }),
		testkit.FnEstablished(func(*mqtt.Client, *packets.Connect) {}),
		testkit.FnDisconnect(func(*mqtt.Client, error, bool) {}),
		testkit.FnSubscribed(func(*mqtt.Client, *packets.Subscribe, []packets.Code) {}),
		testkit.FnUnsubscribed(func(*mqtt.Client, *packets.Unsubscribe) {}),
		testkit.FnRetain(func(*mqtt.Client, *packets.Publish, int64) {}),
		testkit.FnWill(func(_ *mqtt.Client, w *packets.Will) (*packets.Will, error) { return w, nil }),
		testkit.FnQosComplete(func(*mqtt.Client, *packets.Publish) {}),
		testkit.FnExpired(func(*mqtt.Client) {}),
		testkit.FnTick(func(*mqtt.Stats) {}),
	}
	ofMessages := []any{
		checksDeliveries{func(*mqtt.Client, string, bool) (mqtt.Decision, error) { return mqtt.Pass, nil }},
		testkit.FnPublish(func(_ *mqtt.Client, p *packets.Publish) (*packets.Publish, error) { return p, nil }),
		testkit.FnPublished(func(*mqtt.Client, *packets.Publish) {}),
		testkit.FnRouted(func(*mqtt.Client, *packets.Publish, int) {}),
	}
	ofOthers := []any{&picky{username: "another"}}
	for name, hooks := range map[string][]any{"of other events": others, "of messages": ofMessages, "of other clients": ofOthers} {
		t.Run(name, func(t *testing.T) {
			f := testkit.NewFlow(t, 3, 0, 64, hooks...)
			for range 20 {
				f.Run(t)
			}
			if got := testing.AllocsPerRun(20, func() { f.Run(t) }) / float64(f.Count); got > 0.02 {
				t.Errorf("%.3f allocations per message, want at most 0.02", got)
			}
		})
	}
}
