package bridges

import (
	"testing"
	"testing/synctest"
	"time"
)

// The result of a resent dead letter is retained only if its topic has no newer value.
func TestResentResultKeepsNewerRetainedValue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFileBridges(t)
		publish := func(topic, payload string) {
			f.must(f.server.Publish(topic, []byte(payload), false, 1))
			<-time.After(time.Second)
		}
		const rule = "{name: r, filters: [in/+], to: [{publish: '${topic[1]}/out', retain: true, within: ["
		f.load("", rule+"other/#]}]}")
		for _, topic := range []string{"in/a", "in/b"} {
			publish(topic, "first")
			publish(topic, "second")
		}
		f.load("", rule+"+/out]}]}")
		publish("in/a", "third")
		if n, err := f.rules.named("r").hook.SendAgain(t.Context()); n != 4 || err != nil {
			t.Fatalf("resent %d: %v", n, err)
		}
		<-time.After(settleTime)
		for topic, want := range map[string]string{"a/out": "third", "b/out": "second"} {
			if m, ok := f.server.RetainedMessage(topic); !ok || string(m.Payload) != want {
				t.Errorf("%s has %+v, want %s", topic, m.Message, want)
			}
		}
	})
}
