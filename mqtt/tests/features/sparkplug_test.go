package features

import (
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
)

// birthHook records births in a decoder, as the linnet binary does.
type birthHook struct{ payload.Decoder }

func (*birthHook) OnStarting() {}

func (h *birthHook) RecordSparkplug(a payload.Arrival) { h.Births().Record(a) }

const (
	nodeBirth, nodeData = "spBv1.0/g/NBIRTH/n", "spBv1.0/g/NDATA/n"
	aliasOneIsTwo       = "\x12\x04\x10\x01\x50\x02"
)

// birthNaming returns a birth in which alias 1 has a name of one letter.
func birthNaming(letter string) string { return "\x12\x05\x0a\x01" + letter + "\x10\x01" }

// birthMesh has two members that record births, and keep a history of the filters if there are any.
func birthMesh(t *testing.T, filters ...string) (*testkit.Mesh, map[string]*birthHook) {
	t.Helper()
	hooks := map[string]*birthHook{"a": {}, "b": {}}
	return testkit.NewMeshWith(t, func(name string, o *mqtt.Options) {
		if o.Hooks = append(o.Hooks, hooks[name]); filters != nil {
			o.MessageHistories = []mqtt.MessageHistory{{Name: "plant", Filters: filters}}
		}
	}, "a", "b"), hooks
}

// nameIn returns the letter of the first metric in a decoded payload.
func nameIn(text []byte) string {
	_, metrics, _ := strings.Cut(string(text), `"metrics":{"`)
	return metrics[:min(1, len(metrics))]
}

// wantNames checks the names that each member reads in its history.
func wantNames(m *testkit.Mesh, hooks map[string]*birthHook, want string) {
	m.T.Helper()
	for member, hook := range hooks {
		got := ""
		payloads, times := m.HistoryAt(member, mqtt.HistoryQuery{Filter: nodeData})
		for i, b := range payloads {
			_, text, _ := hook.PreviewAt(times[i], true, "", nodeData, "", []byte(b))
			got += nameIn(text)
		}
		if got != want {
			m.T.Errorf("member %s reads the names %q, want %q", member, got, want)
		}
	}
}

func TestMemberDecodesItsHistoryWithTheBirthsOfAnother(t *testing.T) {
	for filter, want := range map[string]string{"spBv1.0/+/NDATA/+": "xyy", "spBv1.0/#": "xyzy"} {
		t.Run(filter, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m, hooks := birthMesh(t, filter)
				for name := range strings.SplitSeq(want, "") {
					if name == "z" {
						m.Wire("a", "b").Cut()
						testkit.Advance(time.Minute)
					}
					m.PublishAndWait("a", nodeBirth, birthNaming(name), 0)
					m.PublishAndWait("a", nodeData, aliasOneIsTwo, 0)
					m.Wire("a", "b").Restore()
					testkit.Advance(time.Minute)
				}
				wantNames(m, hooks, want)
			})
		})
	}
}

func TestMemberLearnsBirthsWhoeverSubscribes(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m, hooks := birthMesh(t)
		for _, name := range []string{"x", "y"} {
			m.PublishAndWait("a", nodeBirth, birthNaming(name), 0)
			if text, err := hooks["b"].AsJSON(nodeData, "", []byte(aliasOneIsTwo)); nameIn(text) != name {
				t.Errorf("got %s, %v; want the name %s", text, err, name)
			}
			m.Clean("b", "host").Subscribe("spBv1.0/#", 0) // from now on, the link may pass births on without routing them
			testkit.Advance(time.Second)
		}
	})
}

// An edge node moves to another member during an outage, and its older messages arrive there afterward.
func TestQueuedBirthOfAnotherMemberDoesNotRenameLiveData(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m, hooks := birthMesh(t, "spBv1.0/#")
		live := make(chan string, 3) // one for each data message
		if _, err := m.At("b").AddCollector("linnet:rule", mqtt.CollectorOptions{Filters: []string{nodeData}, Choose: func(pk *packets.Publish, about *mqtt.Collected) [][]byte {
			text, _ := hooks["b"].AsJSONAt(about.At, pk.Topic, "", pk.Payload)
			live <- nameIn(text)
			return nil
		}}); err != nil {
			t.Fatal(err)
		}
		m.Wire("a", "b").Cut()
		testkit.Advance(time.Minute)
		m.PublishAndWait("a", nodeBirth, birthNaming("x"), 1)
		m.PublishAndWait("a", nodeData, aliasOneIsTwo, 1)
		edge := m.Clean("b", "edge")
		edge.Publish(nodeBirth, birthNaming("y"), 1, false)
		edge.Publish(nodeData, aliasOneIsTwo, 1, false)
		m.Wire("a", "b").Restore()
		testkit.Advance(time.Minute)
		edge.Publish(nodeData, aliasOneIsTwo, 1, false)
		testkit.Advance(time.Second)
		if got := <-live + <-live; got != "yy" {
			t.Errorf("a rule reads the names %q, want yy", got)
		}
		wantNames(m, hooks, "xyy")
	})
}
