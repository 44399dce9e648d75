package cluster

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
)

// cutConn closes itself at a write while isCut returns true.
type cutConn struct {
	net.Conn
	isCut func() bool
}

func (c cutConn) Write(p []byte) (int, error) {
	if c.isCut() {
		_ = c.Close()
	}
	return c.Conn.Write(p)
}

// Up to release 0.7, a young cluster's only snapshot lists the node that bootstrapped it as the only voter. That node gets a new disk, and
// loses its leader between the snapshot and the rest of the log.
func TestBlankNodeDoesNotElectItself(t *testing.T) {
	t.Parallel()
	var replaced atomic.Pointer[Node]
	var isRepaired atomic.Bool
	isRepaired.Store(true)
	isCut := func() bool {
		n := replaced.Load()
		return !isRepaired.Load() && (n == nil || len(n.voters()) > 0)
	}
	g := newGroup(t, t.TempDir(), 3, func(i int, o *Options) {
		quick(i, o)
		o.dial = func(ctx context.Context, to string, k kind) (net.Conn, error) {
			c, err := newPort(nil).dial(ctx, to, k)
			if err == nil && to == slices.Min(o.Machines) && k&^kindNamed == kindRaft {
				c = cutConn{c, isCut}
			}
			return c, err
		}
	})
	g.start(0, 1, 2)
	defer g.stop(0, 1, 2)
	g.writeToAll("a", 5)
	g.restoreFirstSnapshots()
	first := g.founder()
	others := []int{(first + 1) % 3, (first + 2) % 3}
	g.stop(first)
	if err := os.RemoveAll(g.opts[first].Dir); err != nil {
		t.Fatal(err)
	}
	g.write("b", 5)
	isRepaired.Store(false)
	g.start(first)
	n := g.nodes[first]
	replaced.Store(n)
	eventually(t, "the first snapshot", func() bool { return slices.Equal(n.voters(), []string{n.opts.Address}) })
	g.stop(others...)

	expectWaiting := func() {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 4*n.opts.Timeout)
		defer cancel()
		if _, err := n.Lead(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("Lead = %v; want the blank node to wait", err)
		}
	}
	expectWaiting()
	eventually(t, "the loss of the leader", n.leaderSilent.Load)
	g.stop(first)
	g.start(first)
	n = g.nodes[first]
	expectWaiting()

	isRepaired.Store(true)
	g.start(others...)
	eventually(t, "the node's vote", func() bool { return !n.IsBlank() })
	g.read("a", 5)
	g.read("b", 5)
	g.stop(others...)
	eventually(t, "the node's candidacy", func() bool { return n.raft.State() == raft.Candidate })
}
