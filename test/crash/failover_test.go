package crash

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// How long clients may find no broker when the machine that leads is killed, with what
// LINNET_LONG=1 has stored, and without much.
const (
	failoverLimit      = 5 * time.Second
	smallFailoverLimit = 2 * time.Second
)

// TestFailover kills the machine that leads a cluster whose store has retained messages and
// sessions, and takes one of these up again where another machine leads. With LINNET_LONG=1 it
// tells how long that takes with many of them, and with few.
func TestFailover(t *testing.T) {
	if os.Getenv("LINNET_LONG") != "1" {
		failovers(t, 500, 100, 1)
		return
	}
	if took := failovers(t, 500, 100, 9); took > smallFailoverLimit {
		t.Errorf("that is more than %s", smallFailoverLimit)
	}
	if took := failovers(t, 1_000_000, 100_000, 5); took > failoverLimit {
		t.Errorf("that is more than %s", failoverLimit)
	}
}

// failovers returns the median time from a kill until all remaining nodes serve clients.
func failovers(t *testing.T, retained, sessions, kills int) time.Duration {
	t.Helper()
	c := cluster(t)
	c.Edges = true
	storeState(t, filepath.Join(c.Dir, "machine0", "store"), retained, sessions)
	dial, err := c.Start(testContext(t)) // the cluster begins with the store of a single broker
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.End(); err != nil {
			t.Error(err)
		}
	}()
	var all []time.Duration
	for range kills {
		if err := c.awaitEveryNode(testContext(t)); err != nil {
			t.Fatal(err)
		}
		leader := int(c.leader.Load())
		began := time.Now()
		if err := c.kill(leader); err != nil {
			t.Fatal(err)
		}
		if err := c.awaitEveryNode(testContext(t)); err != nil {
			t.Fatal(err)
		}
		all = append(all, time.Since(began))
		resume(t, dial, sessions-1)
		if err := c.nodes[leader].launch(); err != nil {
			t.Fatal(err)
		}
	}
	if n := countRetained(t, dial, retained); n != retained {
		t.Errorf("%d retained messages, want %d", n, retained)
	}
	slices.Sort(all)
	t.Logf("%d retained messages and %d sessions: clients are served again after %v, median %v", retained, sessions, all, all[len(all)/2])
	return all[len(all)/2]
}
