package pebble_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math/bits"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/test/need"
)

// logSize returns the size of all logs in dir.
func logSize(t *testing.T, files vfs.FS) (size int64) {
	t.Helper()
	names, err := files.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, ".log") {
			info, err := files.Stat(files.PathJoin(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			size += info.Size()
		}
	}
	return size
}

func TestLogsGrowInSteps(t *testing.T) {
	t.Parallel()
	full := &breaker{err: syserr.ENOSPC, stays: true, only: func(op errorfs.Op) bool { return op.Kind == errorfs.OpFileWriteAt }}
	full.left.Store(1)
	tests := []struct {
		name       string
		breaker    *breaker
		sizes, max int // how many sizes the log may have after 1,000 syncs
	}{
		{"with space ahead", new(breaker), 1, 2},
		{"without", full, 1000, 1000},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			disk := vfs.NewCrashableMem()
			store, err := pebble.Open(pebble.Options{Dir: dir, FS: errorfs.Wrap(disk, test.breaker), Reserve: -1})
			if err != nil {
				t.Fatal(err)
			}
			sizes := map[int64]bool{}
			for i := range 1000 {
				if err := store.Apply(put(key(i), "value "+strconv.Itoa(i)), true); err != nil {
					t.Fatal(err)
				}
				sizes[logSize(t, disk)] = true
			}
			if n := len(sizes); n < test.sizes || n > test.max {
				t.Errorf("the log had %d sizes after 1,000 syncs, expected %d to %d", n, test.sizes, test.max)
			}
			crashed := disk.CrashClone(vfs.CrashCloneCfg{}) // what was not synced is gone
			mustClose(t, store)
			again, err := pebble.Open(pebble.Options{Dir: dir, FS: crashed, Reserve: -1})
			if err != nil {
				t.Fatal(err)
			}
			defer mustClose(t, again)
			for i := range 1000 {
				if v, err := again.Get([]byte(key(i)), nil); err != nil || string(v) != "value "+strconv.Itoa(i) {
					t.Fatalf("after a crash Get(%s) = %q, %v", key(i), v, err)
				}
			}
		})
	}
}

// On a disk with little space a record is written before the space ahead is taken.
func TestLogTakesSpaceAheadLast(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashableMem()
	var ahead, early atomic.Int32
	watch := &breaker{only: func(op errorfs.Op) bool {
		if op.Kind == errorfs.OpFileWriteAt {
			ahead.Add(1)
			if info, err := disk.Stat(op.Path); err != nil || info.Size() == 0 {
				early.Add(1)
			}
		}
		return false
	}}
	store, err := pebble.Open(pebble.Options{Dir: dir, FS: errorfs.Wrap(disk, watch), Reserve: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, store)
	if err := store.Apply(put("k", "v"), true); err != nil {
		t.Fatal(err)
	}
	if ahead.Load() == 0 || early.Load() > 0 {
		t.Errorf("%d of %d times space was taken before the record was written", early.Load(), ahead.Load())
	}
}

// writeBursts stores rounds times burst values of 1 KB, of which only the last of a
// round is synced, and returns what a power cut leaves then, and 200 values later.
func writeBursts(t *testing.T, rounds, burst int) (left, later *vfs.MemFS) {
	t.Helper()
	disk := vfs.NewCrashableMem()
	store, err := pebble.Open(pebble.Options{Dir: dir, FS: disk, Reserve: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, store)
	n := rounds * burst
	for i := range n + 200 {
		if i == n {
			left = disk.CrashClone(vfs.CrashCloneCfg{})
		}
		if err := store.Apply(put(key(i), strings.Repeat("v", 1000)), i%burst == burst-1 && i < n || i == n+199); err != nil {
			t.Fatal(err)
		}
	}
	return left, disk.CrashClone(vfs.CrashCloneCfg{})
}

// written is how many bytes of a log were written: zeros follow.
func written(data []byte) int { return len(bytes.TrimRight(data, "\x00")) }

// Damage is told from an interrupted write anywhere but in what was synced last, also
// where many records were written at once.
func TestDamageInLogsOfManyWrites(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	const burst = 100
	left, _ := writeBursts(t, 20, burst)
	log := newest(t, left, ".log")
	for name, damage := range map[string]func([]byte){
		"flipped bit": func(data []byte) { data[0] ^= 0x10 },
		"zeros":       func(data []byte) { clear(data[:4096]) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for at := 0; ; at += 10_007 {
				damaged, inside := left.CrashClone(vfs.CrashCloneCfg{}), false
				edit(t, damaged, log, func(data []byte) []byte {
					inside = at < written(data)-(burst+5)*1050
					damage(data[at:])
					return data
				})
				if !inside {
					if at < 200_000 {
						t.Errorf("the log has but %d bytes", at)
					}
					return
				}
				store, err := pebble.Open(pebble.Options{Dir: dir, FS: damaged, Reserve: -1})
				if err == nil {
					t.Errorf("damage at %d was served as if the log ended there", at)
					mustClose(t, store)
				} else if damage, ok := errors.AsType[*kv.CorruptError](err); !ok || damage.File != dir+"/"+log {
					t.Errorf("Open = %v; want a CorruptError that names %s", err, log)
				}
			}
		})
	}
}

// A power cut may leave later pages of what was not synced, and not the first ones: that
// is no damage.
func TestInterruptedWritesAreNoDamage(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	for _, tt := range []struct{ rounds, burst int }{{1, 1}, {5, 1}, {3, 10}, {1, 30}} {
		for _, pages := range []int{1, 5, 9, 20} {
			synced, crashed := writeBursts(t, tt.rounds, tt.burst)
			log := newest(t, synced, ".log")
			end := 0
			edit(t, synced, log, func(data []byte) []byte { end = written(data); return data })
			edit(t, crashed, log, func(data []byte) []byte {
				if written(data) < end+200_000 {
					t.Error("there is nothing that was not synced")
				}
				clear(data[end : (end>>12+pages)<<12])
				return data
			})
			store, err := pebble.Open(pebble.Options{Dir: dir, FS: crashed, Reserve: -1})
			if err != nil {
				t.Errorf("%d rounds of %d, %d pages missing: %v", tt.rounds, tt.burst, pages, err)
				continue
			}
			if n, want := stored(t, store), tt.rounds*tt.burst; n < want {
				t.Errorf("%d records, want %d at least", n, want)
			}
			mustClose(t, store)
		}
	}
}

// forged is what a client may publish: it looks like chunks of the logs 1 to 200.
func forged() (payload []byte) {
	for number := uint32(1); number <= 200; number++ {
		chunk := make([]byte, 19)
		chunk[6] = 9
		binary.LittleEndian.PutUint32(chunk[7:], number)
		binary.LittleEndian.PutUint64(chunk[11:], 1<<40)
		sum := crc32.Checksum(chunk[6:], crc32.MakeTable(crc32.Castagnoli))
		binary.LittleEndian.PutUint32(chunk, bits.RotateLeft32(sum, 17)+0xa282ead8)
		payload = append(payload, chunk...)
	}
	return payload
}

// A payload that looks like a piece of a log is no damage.
func TestPayloadsThatLookLikeLogs(t *testing.T) {
	for _, clean := range []bool{false, true} {
		disk := vfs.NewCrashableMem()
		store, err := pebble.Open(pebble.Options{Dir: dir, FS: disk, Reserve: -1})
		if err != nil {
			t.Fatal(err)
		}
		var b kv.Batch
		b.Put([]byte("k"), forged())
		if err := store.Apply(&b, true); err != nil {
			t.Fatal(err)
		}
		left := disk.CrashClone(vfs.CrashCloneCfg{})
		mustClose(t, store)
		if clean {
			left = disk.CrashClone(vfs.CrashCloneCfg{})
		}
		again, err := pebble.Open(pebble.Options{Dir: dir, FS: left, Reserve: -1})
		if err != nil {
			t.Errorf("after a clean stop %v: %v", clean, err)
			continue
		}
		mustClose(t, again)
	}
}
