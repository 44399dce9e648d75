package mqtt

import (
	"bytes"
	"testing"

	"github.com/linnetmq/linnet/packets"
)

// stringCosts are PUBLISHes of MQTT 5.0, and the allocations that each may take.
var stringCosts = []struct {
	name        string
	properties  packets.Properties
	told        bool // a hook sees it
	allocations float64
}{
	{"none-told", packets.Properties{}, true, 0},
	{"numbers-told", packets.Properties{MessageExpiryInterval: 60}, true, 0},
	{"strings", someStrings, false, 0},
	{"strings-told", someStrings, true, 1},
}

var someStrings = packets.Properties{ContentType: "application/json", User: []packets.UserProperty{{Key: "device", Value: "t1"}, {Key: "site", Value: "north"}}}

const stringsBatch = 100

// publishBatch returns what has a server handle a batch of messages with properties.
func publishBatch(tb testing.TB, properties packets.Properties, told bool) func() {
	tb.Helper()
	hooks := []any{allowEverything{}}
	if told {
		hooks = append(hooks, new(countRouted))
	}
	s := New(&Options{Hooks: hooks})
	publisher, _ := openClient(s, "publisher")
	publisher.version = packets.V5
	in := s.newInbound(publisher)
	one, err := (&packets.Publish{Topic: "t", Payload: []byte("0123456789abcdef"), Properties: properties}).Append(nil, packets.V5)
	if err != nil {
		tb.Fatal(err)
	}
	text := bytes.Repeat(one, stringsBatch)
	return func() {
		if _, err := in.handlePackets(text); err != nil {
			tb.Fatal(err)
		}
		in.flush()
	}
}

func TestStringsAreCopiedOnlyForHooks(t *testing.T) {
	for _, tc := range stringCosts {
		if got := testing.AllocsPerRun(20, publishBatch(t, tc.properties, tc.told)) / stringsBatch; got > tc.allocations+0.05 {
			t.Errorf("%s: %.2f allocations per message, want %v", tc.name, got, tc.allocations)
		}
	}
}

// BenchmarkStrings is a PUBLISH with properties that nobody receives, with and without a hook that sees it.
func BenchmarkStrings(b *testing.B) {
	for _, bc := range stringCosts {
		b.Run(bc.name, func(b *testing.B) {
			publish := publishBatch(b, bc.properties, bc.told)
			b.ReportAllocs()
			for b.Loop() {
				publish()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/stringsBatch, "ns/msg")
		})
	}
}
