package cluster

import (
	"runtime"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/test/faketime"
)

func TestConcurrentConfigurationChangesAllApply(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, nil)
		g.start(0)
		defer g.stop(0)
		const writers, changes = 4, 100
		n := g.nodes[0]
		before := n.raft.ReloadableConfig().SnapshotThreshold
		decrement := func(conf *raft.ReloadableConfig) {
			conf.SnapshotThreshold--
			runtime.Gosched()
		}
		var wg sync.WaitGroup
		for range writers {
			wg.Go(func() {
				for range changes {
					if err := n.reconfigure(decrement); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		wg.Wait()
		if applied := before - n.raft.ReloadableConfig().SnapshotThreshold; applied != writers*changes {
			t.Errorf("%d of %d changes have applied", applied, writers*changes)
		}
	})
}
