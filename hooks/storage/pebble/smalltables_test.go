package pebble

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// Each flush has one new key of a run, and sometimes changes an old one instead.
func TestSlowRunKeepsFewTables(t *testing.T) {
	t.Parallel()
	for _, replica := range []bool{false, true} {
		s, err := Open(Options{Dir: "store", FS: vfs.NewMem(), Reserve: -1, Replica: replica})
		if err != nil {
			t.Fatal(err)
		}
		r, want, got := rand.New(rand.NewPCG(1, 2)), map[string]string{}, map[string]string{}
		for i := range 100 {
			var b kv.Batch
			key, isOld := fmt.Sprintf("a%03d", i), r.IntN(3) == 0
			if isOld {
				key = fmt.Sprintf("a%03d", r.IntN(3))
			}
			if isOld && r.IntN(2) == 0 {
				b.Delete([]byte(key))
				delete(want, key)
			} else {
				want[key] = fmt.Sprint(i)
				b.Put([]byte(key), []byte(want[key]))
			}
			clear(got)
			err := errors.Join(s.Apply(&b, true), s.Compact(), s.Range(nil, nil, false, func(k, v []byte) bool {
				got[string(k)] = string(v)
				return true
			}))
			if err != nil || !maps.Equal(got, want) {
				t.Fatalf("step %d: have %v, want %v: %v", i, got, want, err)
			}
		}
		if n := s.db.Metrics().Total().TablesCount; n > 2*minMergedTables {
			t.Errorf("replica %t: %d keys are in %d tables", replica, len(want), n)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}

// Without a manual compaction, tables that overlap nothing stay in L0, while those of a busy run are compacted.
func TestSlowRunBesideABusyOneKeepsFewTables(t *testing.T) {
	t.Parallel()
	s, err := Open(Options{Dir: "store", FS: vfs.NewMem(), Reserve: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var between kv.Batch // its table keeps the busy run's compactions from extending to the slow run
	between.Put([]byte("b"), nil)
	if err := errors.Join(s.Apply(&between, true), s.Compact()); err != nil {
		t.Fatal(err)
	}
	for i := range 100 {
		var b kv.Batch
		b.Put(fmt.Appendf(nil, "a%03d", i), nil)
		b.Put([]byte("c"), nil)
		if err := errors.Join(s.Apply(&b, true), s.Flush()); err != nil {
			t.Fatal(err)
		}
		for began := time.Now(); s.db.Metrics().Levels[0].Sublevels > 1; <-time.After(time.Millisecond) {
			if time.Since(began) > time.Minute {
				t.Fatalf("L0 is not compacted:\n%v", s.db.Metrics())
			}
		}
	}
	if n := s.db.Metrics().Total().TablesCount; n > 4*minMergedTables {
		t.Errorf("there are %d tables", n)
	}
}
