package mqtt

import (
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
