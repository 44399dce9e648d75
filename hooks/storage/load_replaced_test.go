package storage_test

import (
	"slices"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

func TestLoadDeletesOnlyReplacedRecords(t *testing.T) {
	t.Parallel()
	// Each letter is a session or a Will of one client, oldest first.
	for records, want := range map[string][]uint64{"ss": {2}, "ww": {2}, "ws": {2}, "sw": {1, 2}, "swsww": {3, 5}} {
		t.Run(records, func(t *testing.T) {
			store := mustOpen(t, newDisk().open, storage.Options{})
			defer mustClose(t, store)
			commit(t, store, func(tx mqtt.StoreTx) {
				for i, kind := range records {
					record := mqtt.StoredSession{Session: uint64(i + 1), ClientID: "c"}
					if kind == 'w' {
						record.Will = &packets.Will{Topic: "will"}
					}
					tx.PutSession(&record)
				}
			})
			var got []uint64
			for _, record := range mustLoad(t, store).Sessions {
				got = append(got, record.Session)
			}
			if !slices.Equal(got, want) {
				t.Errorf("loaded %v, want %v", got, want)
			}
		})
	}
}
