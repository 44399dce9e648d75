package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/test/need"
)

// failingDisk fails every write to some directories of a node, after a number of writes to them. Its tests run in real
// time: a failed store blocks Pebble's goroutines forever, perhaps while one holds a mutex for which another waits, and
// then fake time would never advance again.
type failingDisk struct {
	dirs []string
	left atomic.Int64
}

func newFailingDisk(dirs ...string) *failingDisk {
	d := &failingDisk{dirs: dirs}
	d.repair()
	return d
}

func (d *failingDisk) repair() { d.left.Store(math.MaxInt64) }

func (*failingDisk) String() string { return "failing disk" }

func (d *failingDisk) MaybeError(op errorfs.Op) error {
	isWrite := op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpFileClose
	if isWrite && slices.Contains(d.dirs, filepath.Base(filepath.Dir(op.Path))) && d.left.Add(-1) < 0 {
		return syserr.ENOSPC
	}
	return nil
}

// quickInRealTime is quick for the tests of a failingDisk. They hold however often a stall changes the leader.
func quickInRealTime(i int, o *Options) {
	quick(i, o)
	o.BootTime = nil
}

// stopFailed expects a node to report that its disk is full, and to close.
func (g *group) stopFailed(i int) {
	g.t.Helper()
	n := g.nodes[i]
	g.nodes[i] = nil
	eventually(g.t, "the failure", func() bool { return n.Status().Err != nil })
	if err := n.Status().Err; !errors.Is(err, syserr.ENOSPC) {
		g.t.Errorf("the node reports %v, want ENOSPC", err)
	}
	closed := make(chan error, 1) // an error would only repeat the failure
	go func() { closed <- n.Close() }()
	eventually(g.t, "the end of Close", func() bool { return len(closed) > 0 })
}

// A snapshot flushes the replica and writes to the log, but is not an entry.
func TestSnapshotFails(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{logDir, stateDir} {
		t.Run(dir, func(t *testing.T) {
			t.Parallel()
			disk := newFailingDisk(dir)
			g := newGroup(t, t.TempDir(), 1, quickInRealTime)
			g.opts[0].fs = errorfs.Wrap(fastDisk, disk)
			g.start(0)
			g.write("a", 1)
			disk.left.Store(0)
			n := g.nodes[0]
			n.wg.Go(func() { // as in compactLog
				if n.snapshot(0) == nil {
					t.Error("the snapshot succeeded")
				}
			})
			g.stopFailed(0)
		})
	}
}

// The node's other goroutines use the replica until the node is closed.
func TestReceivedReplicaDoesNotOpen(t *testing.T) {
	t.Parallel()
	disk := newFailingDisk(stateDir)
	var failure error
	s, err := openState(t.TempDir(), pebble.Options{FS: errorfs.Wrap(fastDisk, disk), Reserve: -1}, func(err error) { failure = err })
	if err != nil {
		t.Fatal(err)
	}
	if err := s.store.Close(); err != nil { // so that opening is what fails
		t.Fatal(err)
	}
	disk.left.Store(0)
	if err := s.Restore(nil); !errors.Is(err, syserr.ENOSPC) || !errors.Is(failure, syserr.ENOSPC) {
		t.Errorf("Restore returns %v and reports %v, want ENOSPC", err, failure)
	}
	if _, err := s.current().Get([]byte("a"), nil); !errors.Is(err, kv.ErrClosed) {
		t.Errorf("Get = %v, want ErrClosed", err)
	}
}

// Raft's own message is only for debugging.
func TestSnapshotThatCannotBeStoredIsLogged(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	missing := filepath.Join(t.TempDir(), "missing")
	s := &sink{snapshots: &snapshots{state: &state{dir: missing, opts: pebble.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}}}}
	if _, err := s.Write([]byte("\x00\x00\x00\x02[]")); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err == nil || !strings.Contains(log.String(), "level=ERROR") || !strings.Contains(log.String(), incomingDir) {
		t.Errorf("Close = %v, and the log has %q; want both to have the cause", err, log.String())
	}
}

// Whichever write fails, from the bootstrap on, the node reports the cause and can be closed. After a restart with a
// repaired disk, all nodes have every acknowledged write. The seed selects the node, and the first write that fails.
func TestAnyWriteMayFail(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 4, 30, 1000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			failAfter(t, seed%2 == 0, int64(seed/2*37%100)) // 200 seeds reach each of the first 100 writes
		})
	}
}

// failAfter fails the disk of the node that bootstraps the cluster, or of one that joins it.
func failAfter(t *testing.T, bootstraps bool, writes int64) {
	t.Helper()
	g := newGroup(t, t.TempDir(), 3, quickInRealTime)
	addresses := g.opts[0].Machines
	victim := slices.Index(addresses, slices.Max(addresses))
	if bootstraps {
		victim = slices.Index(addresses, slices.Min(addresses))
	}
	disk := newFailingDisk(logDir, stateDir)
	g.opts[victim].fs = errorfs.Wrap(fastDisk, disk)
	g.start(victim)
	disk.left.Store(writes)
	g.start((victim+1)%3, (victim+2)%3)
	defer g.stop(0, 1, 2)

	var acknowledged []string
	eventually(t, "the cause", func() bool {
		if key := fmt.Sprint("key", len(acknowledged)); g.tryStore(key) {
			acknowledged = append(acknowledged, key)
		}
		return g.nodes[victim].Status().Err != nil
	})
	g.stopFailed(victim)

	disk.repair()
	g.start(victim)
	g.writeToAll("after", 1)
	for i, n := range g.nodes {
		for _, key := range acknowledged {
			if _, err := n.state.current().Get([]byte(key), nil); err != nil {
				t.Errorf("node %d, %s: %v", i, key, err)
			}
		}
	}
}

// tryStore writes a key if there is a leader now, and reports whether the write was acknowledged.
func (g *group) tryStore(key string) bool {
	now, cancel := context.WithCancel(g.t.Context())
	cancel()
	for _, n := range g.nodes {
		if term, err := n.Lead(now); err == nil {
			var b kv.Batch
			b.Put([]byte(key), nil)
			store, err := term.Store()
			return err == nil && errors.Join(store.Apply(&b, true), store.Close()) == nil
		}
	}
	return false
}
