//go:build !race

// Each of these tests writes for three machines what is large enough for one. "make test-all" runs
// them without the race detector; node_test.go has what it is for.

package cluster

import (
	"bytes"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/kv/kvtest"
	"github.com/linnetmq/linnet/hooks/storage/storagetest"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/test/crash"
	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/need"
)

// pool lends groups of three nodes to tests, which leave them empty. They run in real time, because the suites start
// subtests, which a synctest bubble does not allow.
type pool struct {
	t    *testing.T
	mu   sync.Mutex
	free []*Term
	lent map[string]*Term // by directory
}

func newPool(t *testing.T) *pool { return &pool{t: t, lent: map[string]*Term{}} }

// open returns the store that a test has in a directory.
func (p *pool) open(t *testing.T, dir string) kv.KV {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	term := p.lent[dir]
	if term == nil {
		if n := len(p.free); n > 0 {
			term, p.free = p.free[n-1], p.free[:n-1]
		} else {
			g := newGroup(p.t, p.t.TempDir(), 3, func(_ int, o *Options) { o.MemoryBudget, o.BootTime = 0, nil })
			p.t.Cleanup(func() { g.stop(0, 1, 2) })
			g.start(0, 1, 2)
			_, term = g.lead()
		}
		p.lent[dir] = term
		t.Cleanup(func() { p.giveBack(dir) })
	}
	store, err := term.Store()
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func (p *pool) giveBack(dir string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	term := p.lent[dir]
	delete(p.lent, dir)
	store, err := term.Store()
	if err != nil {
		p.t.Error(err)
		return
	}
	var b kv.Batch
	b.DeleteRange([]byte{0}, bytes.Repeat([]byte{0xff}, 32))
	if err := store.Apply(&b, true); err != nil {
		p.t.Error(err)
	}
	p.free = append(p.free, term)
}

func TestContract(t *testing.T) {
	need.FullRun(t)
	kvtest.Run(t, newPool(t).open)
}

func TestStoreContract(t *testing.T) {
	need.FullRun(t)
	p := newPool(t)
	storagetest.Run(t, func(t *testing.T, dir string) mqtt.Store {
		store, err := storage.New(func() (kv.KV, error) { return p.open(t, dir), nil }, storage.Options{})
		if err != nil {
			t.Fatal(err)
		}
		return store
	})
}

// The check of TestCrashWithAWrongClock can fail: a broker that goes by its own clock loses sessions.
func TestCrashCheckDetectsUseOfTheLocalClock(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	faketime.Test(t, func(t *testing.T) {
		m := newNodes(t, ahead)
		m.clock = (*Node).wallClock
		r := run(t, m, crash.Config{Seed: 3, Kills: 100, Events: 300, Patience: time.Minute, Seek: crash.SessionLost})
		if r.Rules()[crash.SessionLost] == 0 {
			t.Errorf("the loss was not found, only %v\n%s", r.Rules(), r)
		}
		t.Logf("found after %d kills", r.Kills)
	})
}
