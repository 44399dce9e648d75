package mqtt_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/mqtt"
)

// birthHook records births in a decoder, as the linnet binary does.
type birthHook struct{ payload.Decoder }

func (*birthHook) OnStarting() {}

func (h *birthHook) RecordSparkplug(topic string, b []byte, at time.Time, inHistory, late bool) {
	h.Births().Record(payload.Arrival{Topic: topic, Payload: b, At: at, InHistory: inHistory, Late: late})
}

func TestMemberDecodesItsHistoryWithTheBirthsOfAnother(t *testing.T) {
	for _, filter := range []string{"spBv1.0/+/NDATA/+", "spBv1.0/#"} {
		t.Run(filter, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				hooks := map[string]*birthHook{"a": {}, "b": {}}
				m := newMeshWith(t, func(name string, o *mqtt.Options) {
					o.MessageHistories = []mqtt.MessageHistory{{Name: "plant", Filters: []string{filter}}}
					o.Hooks = append(o.Hooks, hooks[name])
				}, "a", "b")
				var want []string
				send := func(name string) {
					m.say("a", "spBv1.0/g/NBIRTH/n", "\x12\x05\x0a\x01"+name+"\x10\x01", 0) // the name has alias 1
					m.say("a", "spBv1.0/g/NDATA/n", "\x12\x04\x10\x01\x50\x02", 0)
					want = append(want, `{"`+name+`":2}}`)
				}
				send("x")
				send("y")
				if filter == "spBv1.0/#" {
					m.wire("a", "b").cut()
					advance(time.Minute)
					send("z")
					m.wire("a", "b").mend()
					advance(time.Minute)
				}
				send("y")
				for name, hook := range hooks {
					var got []string
					payloads, times := m.kept(name, mqtt.HistoryQuery{Filter: "spBv1.0/g/NDATA/n"})
					for i, b := range payloads {
						_, text, _ := hook.PreviewAt(times[i], true, "", "spBv1.0/g/NDATA/n", "", []byte(b))
						_, metrics, _ := strings.Cut(string(text), `"metrics":`)
						got = append(got, metrics)
					}
					if !slices.Equal(got, want) {
						t.Errorf("member %s reads %q, want %q", name, got, want)
					}
				}
			})
		})
	}
}
