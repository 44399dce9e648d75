package cluster

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/test/faketime"
)

// A machine that ended while it began the cluster, before the log had an entry, begins it anew.
func TestExitDuringBootstrap(t *testing.T) {
	t.Parallel()
	for name, term := range map[string]uint64{"before Raft has stored anything": 0, "after its term": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Test(t, func(t *testing.T) {
				g := newGroup(t, t.TempDir(), 2, quick)
				for i := range g.opts { // whichever is to begin
					db, err := pebble.Open(pebble.Options{Dir: filepath.Join(g.opts[i].Dir, logDir)})
					if err != nil {
						t.Fatal(err)
					}
					log, err := newLogStore(db, nil, func(err error) { t.Error(err) })
					if err != nil {
						t.Fatal(err)
					}
					if err := db.Apply(metaBatch(memberKey, bootstrapKey), true); err != nil {
						t.Fatal(err)
					}
					if term > 0 {
						if err := log.SetUint64([]byte(termKey), term); err != nil {
							t.Fatal(err)
						}
					}
					if err := db.Close(); err != nil {
						t.Fatal(err)
					}
				}
				g.start(0, 1)
				defer g.stop(0, 1)
				g.write("a", 1)
			})
		})
	}
}

// A machine that has only waited for the others is in no cluster yet.
func TestWaitingNodeIsNotBootstrapped(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 2, quick)
		expect := func(want bool) {
			t.Helper()
			if begun, err := Bootstrapped(g.opts[0].Dir); begun != want || err != nil {
				t.Errorf("Bootstrapped = %v, %v, want %v", begun, err, want)
			}
		}
		expect(false)
		g.start(0)
		g.stop(0)
		expect(false)
		g.start(0, 1)
		g.write("a", 1)
		g.stop(0, 1)
		expect(true)
	})
}

// A cluster of an earlier release has its whole log, which nobody shall get on top of an old store.
func TestWithholdLog(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 1, quick)
		o, err := g.opts[0].withDefaults()
		if err != nil {
			t.Fatal(err)
		}
		n := &Node{opts: o}
		if err := n.openFiles(); err != nil {
			t.Fatal(err)
		}
		self := raft.Server{ID: raft.ServerID(o.Address), Address: raft.ServerAddress(o.Address)}
		_, trans := raft.NewInmemTransport(self.Address)
		err = errors.Join(
			n.log.db.Apply(metaBatch(memberKey), true),
			raft.BootstrapCluster(n.raftConfig(), n.log, n.log, &snapshots{log: n.log, state: n.state}, trans, raft.Configuration{Servers: []raft.Server{self}}),
			n.closeFiles(),
		)
		if err != nil {
			t.Fatal(err)
		}
		g.start(0)
		defer g.stop(0)
		g.write("a", 10)
		eventually(t, "a log without its beginning", func() bool { first, _ := g.nodes[0].log.FirstIndex(); return first > 1 })
	})
}

// slowWrites delays each write, as a distant network does.
type slowWrites struct{ net.Conn }

func (c slowWrites) Write(p []byte) (int, error) {
	<-time.After(3 * fastPollInterval)
	return c.Conn.Write(p)
}

// Otherwise a new cluster would not survive the loss of its first leader.
func TestAllNodesKnowTheVotersBeforeTheFirstTerm(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, func(i int, o *Options) {
			noTimeout(i, o)
			o.dial = func(ctx context.Context, to string, k kind) (net.Conn, error) {
				c, err := o.plainDial(ctx, to, k)
				if err == nil && k&^kindNamed == kindRaft {
					c = slowWrites{c}
				}
				return c, err
			}
		})
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		g.lead()
		for i, n := range g.nodes {
			if !n.allVote() {
				t.Errorf("node %d knows only the voters %v", i, n.voters())
			}
		}
	})
}

func TestNoNodeJoinsBeforeSeedSucceeds(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		g := newGroup(t, t.TempDir(), 3, func(i int, o *Options) {
			quick(i, o)
			o.Seed = func(term *Term) error {
				if attempts.Add(1) == 1 {
					return errors.New("the disk is full")
				}
				return term.PutFile("bans", []byte("a"))
			}
		})
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		g.lead()
		for i, n := range g.nodes {
			if got, err := n.File("bans"); !n.IsBlank() && string(got) != "a" {
				t.Errorf("node %d has joined with %q, %v", i, got, err)
			}
		}
	})
}

func TestFullStoreDoesNotBlockSeed(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 1, func(i int, o *Options) {
			quick(i, o)
			o.MaximumBytes = 1
			o.Seed = func(term *Term) error { return term.PutFile("bans", []byte("a")) }
		})
		g.start(0)
		defer g.stop(0)
		eventually(t, "the file", func() bool { got, _ := g.nodes[0].File("bans"); return string(got) == "a" })
	})
}
