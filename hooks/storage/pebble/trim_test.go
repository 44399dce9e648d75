package pebble_test

import (
	"crypto/rand"
	"slices"
	"testing"

	engine "github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/hooks/storage/pebble"
)

// What Trim has removed stays removed after a crash, and nothing else is, wherever the keys were.
func TestTrim(t *testing.T) {
	t.Parallel()
	const keys, inTable, inTables = 100, 20, 80
	for name, c := range map[string]struct{ from, to int }{
		"whole tables":               {0, 2 * inTable},
		"into a table":               {0, 2*inTable + 5},
		"all tables":                 {0, inTables},
		"into the write buffer":      {0, inTables + 5},
		"everything":                 {0, keys},
		"the end":                    {inTables - 5, keys},
		"a part in the middle":       {5, inTable + 5},
		"nothing":                    {5, 5},
		"nothing, in reversed order": {inTable, 5},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			files := vfs.NewCrashableMem()
			store := openSequential(t, files)
			var want []string
			for i := range keys {
				mustPut(t, store, key(i), "value", i < inTables && (i+1)%inTable == 0)
				if i < c.from || i >= c.to {
					want = append(want, key(i))
				}
			}
			if err := store.Trim([]byte(key(c.from)), []byte(key(c.to))); err != nil {
				t.Fatal(err)
			}
			crashed := openSequential(t, files.CrashClone(vfs.CrashCloneCfg{}))
			for when, s := range map[string]*pebble.Store{"at once": store, "after a crash": crashed} {
				var got []string
				err := s.Range(nil, nil, false, func(k, _ []byte) bool { got = append(got, string(k)); return true })
				if err != nil || !slices.Equal(got, want) {
					t.Errorf("%s: %v, %v; want %v", when, got, err, want)
				}
			}
		})
	}
}

// The tables go with the call: no later compaction has to read them.
func TestTrimDropsTables(t *testing.T) {
	t.Parallel()
	const tables, size = 10, 100 << 10
	files := vfs.NewCrashableMem()
	store := openSequential(t, files)
	value := make([]byte, size)
	for i := range tables {
		_, _ = rand.Read(value) // crypto/rand never fails
		mustPut(t, store, key(i), string(value), true)
	}
	if err := store.Trim([]byte(key(0)), []byte(key(tables-1))); err != nil {
		t.Fatal(err)
	}
	if left := tableBytes(t, files.CrashClone(vfs.CrashCloneCfg{})); left < size || left > 2*size {
		t.Errorf("the tables have %d bytes, want those of one value of %d", left, size)
	}
}

// A damaged block at the end of the range takes no other keys with it.
func TestTrimBesideDamage(t *testing.T) {
	t.Parallel()
	const keys, size = 10, 16 << 10 // a block for each
	files := vfs.NewCrashableMem()
	store := openSequential(t, files)
	value := make([]byte, size)
	for i := range keys {
		_, _ = rand.Read(value) // crypto/rand never fails
		mustPut(t, store, key(i), string(value), i == keys-1)
	}
	damaged := files.CrashClone(vfs.CrashCloneCfg{})
	edit(t, damaged, newest(t, damaged, ".sst"), func(table []byte) []byte { table[size+size/2] ^= 1; return table })
	store = openSequential(t, damaged)
	if _, err := store.Get([]byte(key(1)), nil); err == nil {
		t.Fatal("the second key is not damaged")
	}
	if err := store.Trim([]byte(key(0)), []byte(key(1))); err != nil {
		t.Fatal(err)
	}
	if got, err := store.Get([]byte(key(keys-1)), nil); err != nil || !slices.Equal(got, value) {
		t.Errorf("the last key has %d bytes, %v", len(got), err)
	}
}

func openSequential(t *testing.T, files vfs.FS) *pebble.Store {
	t.Helper()
	store, err := pebble.Open(pebble.Options{Dir: "store", FS: files, Sequential: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { mustClose(t, store) })
	return store
}

func mustPut(t *testing.T, store *pebble.Store, key, value string, flush bool) {
	t.Helper()
	err := store.Apply(put(key, value), true)
	if err == nil && flush {
		err = store.Flush()
	}
	if err != nil {
		t.Fatal(err)
	}
}

// tableBytes returns the size of the tables that a store's list of files names.
func tableBytes(t *testing.T, files vfs.FS) int64 {
	t.Helper()
	db, err := engine.Open("store", &engine.Options{FS: files, ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	size := db.Metrics().Total().TablesSize
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	return size
}
