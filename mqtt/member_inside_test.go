package mqtt

import (
	"slices"
	"testing"

	"github.com/linnetmq/linnet/mqtt/internal/migration"
)

// Release 0.3.0 stores and reads these records.
func TestDedupRecordFormat(t *testing.T) {
	t.Parallel()
	for want, record := range map[string]any{
		`{"client_id":"c","owner":"u","heir":true,"bequest":3,"extra":{"messages":1,"bytes":2}}`: dedupHeader{
			ClientID: "c", Owner: "u", IsTarget: true, TransferID: 3, Extra: migration.ExtraRoom{Messages: 1, Bytes: 2},
		},
		`{"turn":1,"packet_id":2}`: flow{Flow: migration.Flow{Order: 1, PacketID: 2}, storing: true},
	} {
		if got := string(asJSON(record)); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestInboundBatchIsExtendedOnlyBySimilarPackets(t *testing.T) {
	t.Parallel()
	like := []byte{0x32, 7, 0, 1, 't', 1, 2, 0, 'p'}
	for name, other := range map[string][]byte{
		"nothing":           {},
		"another topic":     {0x32, 7, 0, 1, 'u', 1, 2, 0, 'p'},
		"a longer topic":    {0x32, 7, 0, 2, 't', 'u', 1, 0, 0},
		"QoS 2":             {0x34, 7, 0, 1, 't', 1, 2, 0, 'p'},
		"RETAIN":            {0x33, 7, 0, 1, 't', 1, 2, 0, 'p'},
		"a property":        {0x32, 8, 0, 1, 't', 1, 2, 2, 1, 1},
		"identifier 0":      {0x32, 7, 0, 1, 't', 0, 0, 0, 'p'},
		"too short":         {0x32, 5, 0, 1, 't', 1, 2},
		"not all there":     like[:len(like)-1],
		"an endless length": {0x32, 0xff, 0xff, 0xff, 0xff, 0xff},
	} {
		x := new(inboundBatch)
		x.add(&route{topic: "t"}, nil, 1, 1)
		used := x.extend(slices.Concat(like, like, other))
		if m := x.list[len(x.list)-1]; used != 2*len(like) || len(x.list) != 3 || m.id != 258 || m.qos != 1 || string(m.payload) != "p" {
			t.Errorf("%s: %d bytes gave %+v", name, used, x.list)
		}
	}
}
