package pebble

import (
	"fmt"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

func TestLargeRangesAreDeletedByOneRecord(t *testing.T) {
	t.Parallel()
	s, err := Open(Options{Dir: t.TempDir(), Reserve: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}()
	for _, c := range []struct {
		name          string
		keys, size    int
		wantedRecords uint32
	}{
		{"small", 10, 100, 10},
		{"many", rangeKeys + 1, 1, 1},
		{"heavy", 10, rangeBytes / 8, 1},
	} {
		var b kv.Batch
		for i := range c.keys {
			b.Put(fmt.Append(nil, c.name, i), make([]byte, c.size))
		}
		if err := s.Apply(&b, false); err != nil {
			t.Fatal(err)
		}
		batch := s.db.NewIndexedBatch()
		if err := deleteRange(batch, []byte(c.name), []byte(c.name+"~")); err != nil || batch.Count() != c.wantedRecords {
			t.Errorf("%s: %d records, want %d: %v", c.name, batch.Count(), c.wantedRecords, err)
		}
		if err := batch.Close(); err != nil {
			t.Error(err)
		}
	}
}
