package cluster

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/internal/waitlock"
	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/need"
)

// hangingDisk holds what is written while it is locked.
type hangingDisk struct{ waitlock.Mutex }

func (*hangingDisk) String() string { return "hanging disk" }

func (d *hangingDisk) MaybeError(op errorfs.Op) error {
	if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
		d.Lock()
		defer d.Unlock()
	}
	return nil
}

// A machine whose disk hangs leads no more, and stops nobody. When the disk writes again the
// machine gets what it missed.
func TestDiskHangs(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	for name, place := range map[string]int{"of the leader": 0, "of a follower": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Test(t, func(t *testing.T) {
				disks := make([]hangingDisk, 3)
				g := newGroup(t, t.TempDir(), 3, func(i int, o *Options) {
					quick(i, o)
					o.fs = errorfs.Wrap(fastDisk, &disks[i])
				})
				g.start(0, 1, 2)
				defer g.stop(0, 1, 2)
				hangs := (g.write("before", 10) + place) % 3
				disks[hangs].Lock()
				release := sync.OnceFunc(disks[hangs].Unlock)
				defer release()
				n, address := g.nodes[hangs], g.opts[hangs].Address
				if leader := g.write("meanwhile", 10); leader == hangs {
					t.Errorf("machine %d stores on a disk that hangs", leader)
				}
				eventually(t, "what the others say of the disk", func() bool {
					for _, m := range g.nodes[g.read("before", 10)].Status().Machines {
						if m.Address == address {
							return m.Hangs && m.canLead() != nil
						}
					}
					return false
				})
				eventually(t, "the name of the leader", func() bool {
					leader, _ := n.Leader()
					return leader == g.opts[g.read("meanwhile", 10)].Address
				})
				release()
				eventually(t, "what the machine missed", func() bool {
					_, err := n.state.current().Get([]byte("meanwhile9"), nil)
					return err == nil && !n.ownReport().Hangs
				})
			})
		})
	}
}

// Raft's main goroutine answers heartbeats that change the term or end a leader's time, so that it
// writes nothing to the log meanwhile.
func TestHeartbeatOfALaterTerm(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 2, nil)
		g.start(0, 1)
		defer g.stop(0, 1)
		leader, term := g.lead()
		former, next := g.nodes[leader], g.nodes[1-leader]
		var beside atomic.Bool
		former.trans.SetHeartbeatHandler(func(rpc raft.RPC) {
			beside.Store(true)
			rpc.Respond(&raft.AppendEntriesResponse{}, nil)
		})
		for _, want := range []bool{false, true} {
			beat := raft.AppendEntriesRequest{
				ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(next.opts.Address), Addr: []byte(next.opts.Address),
				Term: term.number + 1,
			}
			id, address := raft.ServerID(former.opts.Address), raft.ServerAddress(former.opts.Address)
			if err := next.trans.AppendEntries(id, address, &beat, new(raft.AppendEntriesResponse)); err != nil {
				t.Fatal(err)
			}
			if beside.Load() != want {
				t.Errorf("a heartbeat was answered beside Raft's main goroutine: %v, want %v", !want, want)
			}
		}
	})
}
