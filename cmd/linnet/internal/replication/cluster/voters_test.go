package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/need"
)

// lostReplies closes a Raft connection to one node instead of reading a reply, so the request has taken effect.
type lostReplies struct {
	mu     sync.Mutex
	to     string
	random *rand.Rand
	left   int
}

func (l *lostReplies) arm(to string, count int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.to, l.left = to, count
}

func (l *lostReplies) isLost(from string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if from != l.to || l.left == 0 || l.random.IntN(3) == 0 {
		return false
	}
	l.left--
	return true
}

type lossyConn struct {
	net.Conn
	to   string
	loss *lostReplies

	mayLose bool // a request with entries or a snapshot awaits its reply
}

// heartbeatSize is more than a heartbeat takes, and less than a request with the test's entries.
const heartbeatSize = 300

func (c *lossyConn) Write(p []byte) (int, error) {
	c.mayLose = c.mayLose || len(p) > heartbeatSize
	return c.Conn.Write(p)
}

func (c *lossyConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	isLost := err == nil && c.mayLose && c.loss.isLost(c.to)
	c.mayLose = false
	if isLost {
		_ = c.Close()
		return 0, net.ErrClosed
	}
	return n, err
}

// Nodes lose their disks, miss a compaction and restart, and replies get lost while they catch up. Some clusters have the
// snapshots that earlier releases left. The promises are:
//
//   - A node never takes itself for the only voter once others have joined.
//   - After every fault, all nodes name the same voters, and every follower catches up.
//   - No acknowledged write is lost.
func TestHistoriesOfLostReplies(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 1, 4, 100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			faketime.Test(t, func(t *testing.T) {
				random, loss := rand.New(rand.NewPCG(seed, 0)), &lostReplies{random: rand.New(rand.NewPCG(seed, 1))}
				g := newGroup(t, t.TempDir(), 3, func(i int, o *Options) {
					quick(i, o)
					o.dial = func(ctx context.Context, to string, k kind) (net.Conn, error) {
						c, err := o.plainDial(ctx, to, k)
						if err == nil && k&^kindNamed == kindRaft {
							c = &lossyConn{Conn: c, to: to, loss: loss}
						}
						return c, err
					}
				})
				g.start(0, 1, 2)
				defer g.stop(0, 1, 2)
				g.writeToAll("first", 5)
				if seed%2 == 1 {
					g.restoreFirstSnapshots()
					g.stop(0, 1, 2)
					g.start(0, 1, 2)
				}
				const rounds = 3
				for round := range rounds {
					victim, losesDisk := g.founder(), round == 0 || random.IntN(2) == 0
					if round > 0 {
						victim = random.IntN(3)
					}
					g.stop(victim)
					g.write(fmt.Sprint("a", round), 5)
					if losesDisk {
						if err := os.RemoveAll(g.opts[victim].Dir); err != nil {
							t.Fatal(err)
						}
					} else {
						g.compact()
					}
					g.write(fmt.Sprint("b", round), 40)
					loss.arm(g.opts[victim].Address, 2+random.IntN(4))
					g.start(victim)
					g.expectAgreement()
				}
				for round := range rounds {
					g.read(fmt.Sprint("a", round), 5)
					g.read(fmt.Sprint("b", round), 40)
				}
			})
		})
	}
}

// founder returns the node that has bootstrapped the cluster.
func (g *group) founder() int {
	return slices.Index(g.opts[0].Machines, slices.Min(g.opts[0].Machines))
}

// compact makes the running nodes discard their logs.
func (g *group) compact() {
	for _, n := range g.nodes {
		if n != nil {
			eventually(g.t, "a snapshot", func() bool { return n.snapshot(0) == nil })
		}
	}
}

// expectAgreement waits until all nodes have the same log and voters.
func (g *group) expectAgreement() {
	g.t.Helper()
	eventually(g.t, "the agreement of all nodes", func() bool {
		agree := true
		for _, n := range g.nodes {
			if slices.Equal(n.voters(), []string{n.opts.Address}) {
				g.t.Fatalf("%s takes itself for the only voter", n.opts.Address)
			}
			agree = agree && !n.IsBlank() && len(n.voters()) == len(g.nodes) && n.raft.AppliedIndex() == g.nodes[0].raft.AppliedIndex()
		}
		return agree
	})
}

// restoreFirstSnapshots leaves the running nodes as releases up to 0.7 would: with a snapshot that lists only the founder, which
// they do not replace until they restart.
func (g *group) restoreFirstSnapshots() {
	g.t.Helper()
	g.expectAgreement()
	founder := raft.ServerID(g.opts[g.founder()].Address)
	for _, n := range g.nodes {
		store := &snapshots{log: n.log, state: n.state}
		eventually(g.t, "the snapshot with all voters", func() bool { return !store.isObsolete() })
		n.state.membership.Store(nil)
		var entry raft.Log
		index, _ := g.nodes[g.founder()].log.FirstIndex()
		for ; g.nodes[g.founder()].log.GetLog(index+1, &entry) == nil && entry.Type != raft.LogConfiguration; index++ {
			continue
		}
		text, err := json.Marshal(raft.SnapshotMeta{
			Version: raft.SnapshotVersionMax, ID: "first", Index: index, Term: entry.Term, ConfigurationIndex: 1,
			Configuration: raft.Configuration{Servers: []raft.Server{{ID: founder, Address: raft.ServerAddress(founder)}}},
		})
		if first, _ := n.log.FirstIndex(); err == nil && first <= index+1 { // otherwise it has joined from a later snapshot
			err = n.log.Set([]byte(snapshotKey), text)
		}
		if err != nil {
			g.t.Fatal(err)
		}
	}
}
