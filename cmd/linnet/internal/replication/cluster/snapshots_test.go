package cluster

import (
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/test/faketime"
)

// observedState reports when a local snapshot begins.
type observedState struct {
	*state
	began chan struct{}
}

func (s observedState) Snapshot() (raft.FSMSnapshot, error) {
	close(s.began)
	return s.state.Snapshot()
}

// A follower begins to compact its log while it slowly installs the leader's snapshot. If its log then seemed shorter
// again, it would mistake its directory for an outdated copy.
func TestCompactionDuringASnapshotInstall(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		o, err := newGroup(t, t.TempDir(), 3, noTimeout).opts[0].withDefaults()
		check(err)
		n := &Node{opts: o}
		check(n.openFiles())
		defer n.closeFiles()
		address, follower := raft.NewInmemTransport(raft.ServerAddress(o.Address))
		_, leader := raft.NewInmemTransportWithTimeout("leader", time.Minute)
		leader.Connect(address, follower)
		fsm, store := observedState{n.state, make(chan struct{})}, &snapshots{log: n.log, state: n.state}
		r, err := raft.NewRaft(n.raftConfig(), fsm, n.log, n.log, store, follower)
		check(err)
		defer func() { r.Shutdown().Error() }()
		install := func(index uint64, meanwhile func()) {
			dir := t.TempDir() + "/copy"
			check(n.state.current().Snapshot(dir))
			size, data, err := pack(dir)
			check(err)
			defer data.Close()
			check(leader.InstallSnapshot("", address, &raft.InstallSnapshotRequest{
				ProtocolVersion: raft.ProtocolVersionMax, SnapshotVersion: 1, Term: 1, LastLogIndex: index, LastLogTerm: 1,
				Configuration: raft.EncodeConfiguration(raft.Configuration{}), ConfigurationIndex: 1, Size: size,
			}, new(raft.InstallSnapshotResponse), io.MultiReader(emptyReader(meanwhile), data)))
		}
		install(400, func() {})
		var compaction sync.WaitGroup
		install(1400, func() {
			compaction.Go(func() { err = r.Snapshot().Error() })
			<-fsm.began
		})
		compaction.Wait()
		if last := r.LastIndex(); last != 1400 || errors.Is(err, raft.ErrNothingNewToSnapshot) {
			t.Errorf("the log ends at %d; the compaction returned %v", last, err)
		}
	})
}

// emptyReader is called when it is read.
type emptyReader func()

func (f emptyReader) Read([]byte) (int, error) { f(); return 0, io.EOF }

// The first snapshot of a cluster lists its founder as the only voter, and releases up to 0.7 did not replace it. With a new disk, the
// founder would elect itself after installing that snapshot.
func TestSnapshotWithAnotherSoleVoterIsNotSent(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		o, err := newGroup(t, t.TempDir(), 3, noTimeout).opts[0].withDefaults()
		if err != nil {
			t.Fatal(err)
		}
		n := &Node{opts: o}
		if err := n.openFiles(); err != nil {
			t.Fatal(err)
		}
		defer n.closeFiles()
		store := &snapshots{log: n.log, state: n.state, sender: o.Address}
		for founder, isSent := range map[string]bool{o.Address: true, "other:1": false} {
			voters := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(founder)}}}
			if err := store.saveMeta(&raft.SnapshotMeta{ID: "first", Index: 3, Configuration: voters}); err != nil {
				t.Fatal(err)
			}
			_, stream, err := store.Open("first")
			if err == nil {
				err = stream.Close()
			}
			if (err == nil) != isSent {
				t.Errorf("founded by %s: %v", founder, err)
			}
		}
	})
}
