package features

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
)

// birthHook records births in a decoder, as the linnet binary does.
type birthHook struct{ payload.Decoder }

func (*birthHook) OnStarting() {}

var _ mqtt.BirthRecorder = (*birthHook)(nil)

func (h *birthHook) RecordSparkplug(a mqtt.SparkplugArrival) { h.Births().Record(payload.Arrival(a)) }

const (
	nodeBirth, nodeData = "spBv1.0/g/NBIRTH/n", "spBv1.0/g/NDATA/n"
	aliasOneIsTwo       = "\x12\x04\x10\x01\x50\x02"
)

// birthNaming returns a birth in which alias 1 has a name of one letter.
func birthNaming(letter string) string { return "\x12\x05\x0a\x01" + letter + "\x10\x01" }

// nameIn returns the letter of the first metric in a decoded payload.
func nameIn(text []byte) string {
	_, metrics, _ := strings.Cut(string(text), `"metrics":{"`)
	return metrics[:min(1, len(metrics))]
}

// Each message is decoded with the birth that preceded it, even if the history does not record the births.
func TestHistoryAndCollectorsDecodeWithTheirBirths(t *testing.T) {
	t.Parallel()
	for _, filter := range []string{"spBv1.0/+/NDATA/+", "spBv1.0/#"} {
		synctest.Test(t, func(t *testing.T) {
			hook, o := new(birthHook), testkit.QuietOptions()
			o.MessageHistories = []mqtt.MessageHistory{{Name: "plant", Filters: []string{filter}}}
			sc := testkit.NewScenarioWith(t, packets.V5, o, hook)
			var live, recorded string
			choose := func(pk *packets.Publish, about *mqtt.Collected) [][]byte {
				text, _ := hook.AsJSONAt(about.At, pk.Topic, "", pk.Payload)
				live += nameIn(text)
				return nil
			}
			if _, err := sc.AddCollector("linnet:rule", mqtt.CollectorOptions{Filters: []string{nodeData}, Choose: choose}); err != nil {
				t.Fatal(err)
			}
			const want = "xyzy"
			for name := range strings.SplitSeq(want, "") {
				sc.MustPublish(nodeBirth, birthNaming(name), 1)
				sc.MustPublish(nodeData, aliasOneIsTwo, 1)
			}
			err := sc.ReadMessageHistory(t.Context(), mqtt.HistoryQuery{Filter: nodeData}, func(m *mqtt.HistoryMessage) bool {
				_, text, _ := hook.PreviewAt(m.At, true, "", nodeData, "", m.Payload)
				recorded += nameIn(text)
				return true
			})
			if err != nil || live != want || recorded != want {
				t.Errorf("%s: the collector reads the names %q and the history %q, want %q: %v", filter, live, recorded, want, err)
			}
		})
	}
}
