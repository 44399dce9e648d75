package pebble

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

func TestReorderedBatchesHaveTheSameEffect(t *testing.T) {
	t.Parallel()
	s, err := Open(Options{Dir: t.TempDir(), Reserve: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	rng, want := rand.New(rand.NewPCG(1, 2)), map[string]string{}
	for round, size := range []int{1, 50, maxLaneOps - 1, maxLaneOps, maxLaneOps + 1, 5 * maxLaneOps, 3 * maxLaneOps, 900} {
		var b kv.Batch
		for i := range size {
			key := fmt.Sprintf("%c%03d", "Nqr"[rng.IntN(3)], rng.IntN(200))
			switch {
			case round > 5 && i%400 == 0:
				b.DeleteRange([]byte(key), []byte("s"))
				maps.DeleteFunc(want, func(k, _ string) bool { return k >= key })
			case rng.IntN(3) == 0:
				b.Delete([]byte(key))
				delete(want, key)
			default:
				want[key] = fmt.Sprint(round, i)
				b.Put([]byte(key), []byte(want[key]))
			}
		}
		got := map[string]string{}
		err := errors.Join(s.Apply(&b, false), s.Range(nil, nil, false, func(k, v []byte) bool { got[string(k)] = string(v); return true }))
		if err != nil || !maps.Equal(got, want) {
			t.Fatalf("after a batch of %d: %v, %v; want %v", size, got, err, want)
		}
	}
}
