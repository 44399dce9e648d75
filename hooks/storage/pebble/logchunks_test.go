package pebble

import (
	"encoding/binary"
	"testing"
)

// A chunk of a log keeps its checksum valid with another promise. One that was copied while it
// was written is not made valid.
func TestPromise(t *testing.T) {
	t.Parallel()
	chunk := make([]byte, chunkHeader+100)
	binary.LittleEndian.PutUint16(chunk[4:], 100)
	chunk[chunkKind] = firstSyncKind
	binary.LittleEndian.PutUint32(chunk, checksum(chunk))
	torn := append([]byte(nil), chunk...)
	torn[len(torn)-1]++
	for _, test := range []struct {
		name  string
		chunk []byte
		whole bool
	}{{"whole", chunk, true}, {"torn", torn, false}} {
		got := fixSyncOffsets(nil, test.chunk, 7)
		if whole := binary.LittleEndian.Uint32(got) == checksum(got); whole != test.whole {
			t.Errorf("%s: its checksum is valid: %v", test.name, whole)
		}
		if synced := binary.LittleEndian.Uint64(got[chunkSynced:]); test.whole && synced != 7 {
			t.Errorf("%s: it promises %d", test.name, synced)
		}
	}
}
