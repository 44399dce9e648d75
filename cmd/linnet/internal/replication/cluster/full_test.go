package cluster

import (
	"errors"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/test/faketime"
)

// smallDisk is one whose free space a test sets.
type smallDisk struct {
	vfs.FS

	free atomic.Uint64
}

// Remove gives back what a store has held for removals: half of its reserve.
func (d *smallDisk) Remove(name string) error {
	err := d.FS.Remove(name)
	if dir, file := filepath.Split(name); err == nil && file == "ballast" {
		held := uint64(32 << 20)
		if filepath.Base(dir) == logDir {
			held /= 4
		}
		d.free.Add(held)
	}
	return err
}

func (d *smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.free.Load()}, nil
}

// A machine without free space stops nobody. When most have none, what needs some is refused, and
// what was stored stays. When there is room again all go on by themselves.
func TestFullDisks(t *testing.T) {
	t.Parallel()
	const plenty = 1 << 40
	for name, full := range map[string][]int{"of the leader": {0}, "of a follower": {1}, "of both followers": {1, 2}, "of all": {0, 1, 2}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Test(t, func(t *testing.T) {
				disks := make([]smallDisk, 3)
				g := newGroup(t, t.TempDir(), 3, func(i int, o *Options) {
					quick(i, o)
					disks[i].FS = fastDisk
					disks[i].free.Store(plenty)
					o.fs, o.Reserve = &disks[i], 0
				})
				g.start(0, 1, 2)
				defer g.stop(0, 1, 2)
				leader := g.write("before", 10)
				for i := range disks { // a follower reserves it at its first check of the disk
					eventually(t, "the space for removals", func() bool {
						_, err := disks[i].Stat(filepath.Join(g.opts[i].Dir, stateDir, "ballast"))
						return err == nil
					})
				}
				for _, place := range full {
					disks[(leader+place)%3].free.Store(0)
				}
				eventually(t, "that it is known", func() bool {
					count := 0
					for _, m := range g.nodes[(leader+full[0])%3].Status().Machines {
						if m.Full {
							count++
						}
					}
					return count == len(full)
				})
				if len(full) == 1 {
					eventually(t, "a leader with room", func() bool { return g.store("meanwhile") == nil })
				} else {
					eventually(t, "a refusal", func() bool { return errors.Is(g.store("refused"), kv.ErrNoSpace) })
					removal := func() error {
						_, store := g.storeOf()
						var b kv.Batch
						b.Delete([]byte("none"))
						return store.Apply(&b, true)
					}
					eventually(t, "a removal", func() bool { return removal() == nil })
					eventually(t, "a refused removal", func() bool {
						for _, place := range full { // when nothing is held any more; the log takes a little still
							disks[(leader+place)%3].free.Store(10 << 20)
						}
						return errors.Is(removal(), kv.ErrNoSpace)
					})
					eventually(t, "that every node knows", func() bool {
						for _, place := range full {
							disks[(leader+place)%3].free.Store(10 << 20)
						}
						return g.nodes[0].WasExhausted() && g.nodes[1].WasExhausted() && g.nodes[2].WasExhausted()
					})
				}
				g.read("before", 10)
				for i := range disks {
					disks[i].free.Store(plenty)
				}
				eventually(t, "room", func() bool { return g.store("after") == nil })
				for i, n := range g.nodes {
					eventually(t, "what the machine missed", func() bool {
						_, err := n.state.current().Get([]byte("after"), nil)
						return err == nil
					})
					if n.Status().Err != nil {
						t.Errorf("machine %d: %v", i, n.Status().Err)
					}
				}
			})
		})
	}
}

// Queues are limited by the node with the least space, for as long as it answers.
func TestSpaceLeftIsThatOfTheFullestNode(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		const plenty, little, reserve = 1 << 40, 1 << 30, 1 << 20
		disks := make([]smallDisk, 3)
		g := newGroup(t, t.TempDir(), 3, func(i int, o *Options) {
			quick(i, o)
			disks[i].FS = fastDisk
			disks[i].free.Store(plenty)
			o.fs, o.Reserve = &disks[i], reserve
		})
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		follower := (g.write("before", 1) + 1) % 3
		awaitSpace := func(what string, least, most int64) {
			t.Helper()
			eventually(t, what, func() bool {
				_, store := g.storeOf()
				reporter, ok := store.(kv.SpaceReporter)
				var b kv.Batch
				if b.Put([]byte("key"), nil); !ok || store.Apply(&b, true) != nil { // a write updates the figure
					return false
				}
				left, known := reporter.SpaceLeft()
				return known && left >= least && left <= most
			})
		}
		awaitSpace("the space of all nodes", plenty/2, plenty)
		disks[follower].free.Store(little)
		awaitSpace("the space of the fullest follower", little/2, little-reserve)
		g.stop(follower)
		awaitSpace("the space of the nodes that answer", plenty/2, plenty)
		g.start(follower)
		awaitSpace("the space of the follower that has returned", little/2, little-reserve)
	})
}

// store stores a key through whoever leads.
func (g *group) store(key string) error {
	_, store := g.storeOf()
	var b kv.Batch
	b.Put([]byte(key), nil)
	return store.Apply(&b, true)
}

// tableDisk counts the tables of a replica that are written.
type tableDisk struct {
	smallDisk

	tables atomic.Int64
}

func (d *tableDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if dir, file := filepath.Split(name); filepath.Base(dir) == stateDir && filepath.Ext(file) == ".sst" {
		d.tables.Add(1)
	}
	return d.smallDisk.Create(name, category)
}

// A full disk is busy with making room only when something was removed.
func TestCompactWhatWasRemoved(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		disk := new(tableDisk)
		disk.FS = fastDisk
		disk.free.Store(1 << 40)
		g := newGroup(t, t.TempDir(), 1, func(i int, o *Options) {
			quick(i, o)
			o.fs, o.Reserve = disk, 0
		})
		g.start(0)
		defer g.stop(0)
		g.write("before", 10)
		disk.free.Store(40 << 20) // enough for removals
		refused := func() bool { return errors.Is(g.store("refused"), kv.ErrNoSpace) }
		eventually(t, "a refusal", refused)
		began := time.Now()
		eventually(t, "a while", func() bool { return refused() && time.Since(began) > 10*g.nodes[0].pollInterval() })
		if tables := disk.tables.Load(); tables > 0 {
			t.Errorf("%d tables were written, and nothing was removed", tables)
		}
		_, store := g.storeOf()
		var b kv.Batch
		b.Delete([]byte("before1"))
		if err := store.Apply(&b, true); err != nil {
			t.Fatal(err)
		}
		eventually(t, "a compaction", func() bool { return refused() && disk.tables.Load() > 0 })
	})
}

// A machine that other programs have left no space at all says so, and takes part again when it is
// opened with some.
func TestNoSpaceAtAll(t *testing.T) {
	t.Parallel()
	var disks [3]*failingDisk
	g := newGroup(t, t.TempDir(), 3, func(i int, o *Options) {
		quickInRealTime(i, o)
		disks[i] = newFailingDisk(logDir, stateDir)
		o.fs = errorfs.Wrap(fastDisk, disks[i])
	})
	g.start(0, 1, 2)
	defer g.stop(0, 1, 2)
	full := g.write("before", 10)
	disks[full].left.Store(0)
	eventually(t, "the reason", func() bool {
		_ = g.store("any") // the machine that leads may be this one
		return errors.Is(g.nodes[full].Status().Err, syserr.ENOSPC)
	})
	g.write("meanwhile", 10)
	g.stopFailed(full)
	disks[full].repair()
	g.start(full)
	eventually(t, "what the machine missed", func() bool {
		_, err := g.nodes[full].state.current().Get([]byte("meanwhile9"), nil)
		return err == nil
	})
}

// The log of a full disk takes entries as long as there is room for removals, which would wait behind
// them. Raft counts on those that are stored in place of others: they wait for room.
func TestEntriesOnFullDisk(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		const plenty = 1 << 40
		disk := &smallDisk{FS: fastDisk}
		disk.free.Store(plenty)
		db, err := pebble.Open(pebble.Options{Dir: filepath.Join(t.TempDir(), logDir), FS: disk, Reserve: 16 << 20})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		log, err := newLogStore(db, nil, func(err error) { t.Error(err) })
		if err != nil {
			t.Fatal(err)
		}
		store := func(index, term uint64) error { return log.StoreLog(&raft.Log{Index: index, Term: term}) }
		if err := errors.Join(store(1, 1), store(2, 1), store(3, 1)); err != nil {
			t.Fatal(err)
		}
		disk.free.Store(0)
		last := uint64(3)
		for ; disk.free.Load() == 0; last++ { // until it takes what is held for removals
			if err := store(last+1, 1); err != nil {
				t.Fatalf("an entry that the leader sent before it knew: %v", err)
			}
			faketime.Wait(10 * time.Millisecond) // the store checks the free space only now and then
		}
		if err := log.DeleteRange(2, last); err != nil {
			t.Fatal(err)
		}
		disk.free.Store(0)
		eventually(t, "a full disk", func() bool { return log.checkSpace() != nil })
		time.AfterFunc(spaceRetryInterval/2, func() { disk.free.Store(plenty) })
		if err := store(2, 2); err != nil {
			t.Errorf("an entry in place of another one: %v", err)
		}
		if last, _ := log.LastIndex(); last != 2 || log.truncated {
			t.Errorf("the log ends with %d, cut: %v", last, log.truncated)
		}
	})
}
