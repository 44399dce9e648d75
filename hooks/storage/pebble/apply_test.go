package pebble

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// Notes are put off within a batch, yet all operations take effect in their order.
func TestNotesAmongOtherKeys(t *testing.T) {
	t.Parallel()
	s, err := Open(Options{Dir: "store", FS: vfs.NewMem(), Reserve: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}()
	rng, want := rand.New(rand.NewPCG(1, 2)), map[string]string{}
	anyKey := func() string { return fmt.Sprintf("%c%d", "ANq"[rng.IntN(3)], rng.IntN(4)) }
	for round := range 200 {
		var b kv.Batch
		for i := range rng.IntN(20) {
			switch key, end, kind := anyKey(), anyKey(), rng.IntN(8); kind {
			case 0:
				b.DeleteRange([]byte(key), []byte(end))
				maps.DeleteFunc(want, func(k, _ string) bool { return key <= k && k < end })
			case 1:
				b.Delete([]byte(key))
				delete(want, key)
			default:
				want[key] = fmt.Sprint(round, "/", i)
				b.Put([]byte(key), []byte(want[key]))
			}
		}
		if err := s.Apply(&b, false); err != nil {
			t.Fatal(err)
		}
		got := map[string]string{}
		err := s.Range(nil, nil, false, func(k, v []byte) bool {
			got[string(k)] = string(v)
			return true
		})
		if err != nil || !maps.Equal(got, want) {
			t.Fatalf("after batch %d the store has %v, want %v: %v", round, got, want, err)
		}
	}
}
