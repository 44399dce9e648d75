package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/waitlock"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// snapshots implements raft.SnapshotStore. It stores only metadata: how much of the log is persisted in the
// replica. When a node needs a snapshot, a copy of the replica is made from hard links. The copy may also
// contain later entries, which that node applies again.
type snapshots struct {
	log    *logStore
	state  *state
	sender string        // this node's address, if Open is for another node; Force opens the snapshot for itself
	extra  kv.Batch      // written atomically with each snapshot
	sent   atomic.Uint64 // numbers the copies

	mu waitlock.Mutex // held while the metadata is replaced
}

// snapshotKey is the metadata key of the latest snapshot.
const snapshotKey = "snapshot"

// last returns the last snapshot, nil if there is none.
func (s *snapshots) last() (*raft.SnapshotMeta, error) {
	text, err := s.log.Get([]byte(snapshotKey))
	if errors.Is(err, errKeyNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	last := new(raft.SnapshotMeta)
	return last, json.Unmarshal(text, last)
}

// isObsolete reports whether the voters have changed since the last snapshot. A node that installs a snapshot acts on its
// voters, and could elect itself if it was once the only one. So such a snapshot is never sent, and compactLog replaces it.
// The entries after a snapshot are applied again at each start, which covers the snapshots of Force and of earlier releases.
func (s *snapshots) isObsolete() bool {
	current := s.state.membership.Load()
	if current == nil {
		return false
	}
	last, err := s.last()
	if err != nil || last == nil || last.Index >= current.index {
		return false
	}
	return !slices.Equal(votersIn(last.Configuration.Servers), votersIn(current.nodes.Servers))
}

// saveMeta records meta as the latest snapshot. It fails if there is a later one, as when a compaction has waited for the
// leader's snapshot to be installed. After a success, Raft would move the end of its log back (takeSnapshot in snapshot.go).
func (s *snapshots) saveMeta(meta *raft.SnapshotMeta) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	last, err := s.last()
	if err != nil {
		return err
	}
	if last != nil && last.Index > meta.Index {
		return fmt.Errorf("snapshot %s is older than snapshot %s", meta.ID, last.ID)
	}
	text, err := json.Marshal(meta)
	if err != nil {
		return err
	}
	var b kv.Batch
	b.Append(&s.extra)
	return s.log.setWith(&b, []byte(snapshotKey), text)
}

// recoverReplica installs a replica that had arrived when the process ended, and removes
// unfinished ones.
func recoverReplica(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), partSuffix) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return errors.Join(err, install(dir))
}

// Create begins a snapshot, of this node's replica or of one that the leader sends.
func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64, nodes raft.Configuration, at uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	return &sink{snapshots: s, meta: raft.SnapshotMeta{
		Version: version, ID: fmt.Sprintf("%d-%d", term, index), Index: index, Term: term, Configuration: nodes, ConfigurationIndex: at,
	}}, nil
}

// List returns the last snapshot, if there is one.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	last, err := s.last()
	if err != nil || last == nil {
		return nil, err
	}
	return []*raft.SnapshotMeta{last}, nil
}

// Open returns the latest snapshot as a stream for another node. For a snapshot that was just received the
// stream is empty, because Restore uses its directory.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	last, err := s.last()
	if err != nil {
		return nil, nil, err
	}
	if last == nil || last.ID != id {
		return nil, nil, fmt.Errorf("snapshot %s is not the latest snapshot", id)
	}
	if _, err := os.Stat(filepath.Join(s.state.dir, incomingDir)); err == nil {
		return last, io.NopCloser(strings.NewReader("")), nil
	}
	// Just after a start, isObsolete does not know the voters yet. But a snapshot whose only voter is not the leader is obsolete too.
	if voters := votersIn(last.Configuration.Servers); s.isObsolete() || (s.sender != "" && len(voters) == 1 && voters[0] != s.sender) {
		return nil, nil, fmt.Errorf("snapshot %s lists earlier voters, and is about to be replaced", id)
	}
	dir := filepath.Join(s.state.dir, fmt.Sprint("sent", s.sent.Add(1), partSuffix))
	if err := s.state.current().Snapshot(dir); err != nil {
		return nil, nil, err
	}
	err = s.state.linkFiles(dir)
	var size int64
	var stream io.ReadCloser
	if err == nil {
		size, stream, err = pack(dir)
	}
	if err != nil {
		return nil, nil, errors.Join(err, os.RemoveAll(dir))
	}
	last.Size = size
	return last, stream, nil
}

// sink receives a snapshot from the leader. For a local snapshot nothing is written to it.
type sink struct {
	snapshots *snapshots
	meta      raft.SnapshotMeta

	stream *io.PipeWriter // to unpack; nil before the first Write
	result chan error     // the result of unpack
}

// ID returns the snapshot's ID.
func (s *sink) ID() string { return s.meta.ID }

func (s *sink) part() string { return filepath.Join(s.snapshots.state.dir, incomingDir+partSuffix) }

// Write receives part of the leader's stream.
func (s *sink) Write(p []byte) (int, error) {
	defer s.snapshots.state.installs.Begin().End()
	if s.stream == nil {
		if err := os.RemoveAll(s.part()); err != nil {
			return 0, err
		}
		var from *io.PipeReader
		from, s.stream = io.Pipe()
		s.result = make(chan error, 1)
		go func() { //arch:ok ends with the stream, which Close and Cancel wait for
			err := unpack(from, s.part())
			if errors.Is(err, errVersion) { // the leader would resend it forever
				s.snapshots.state.failed(fmt.Errorf("install snapshot from leader: %w", err))
			} else if _, isLocal := errors.AsType[*fs.PathError](err); isLocal { // the leader tries again
				s.snapshots.state.opts.Logger.Error("cannot store the leader's copy of the data; free up space on this node, or repair its disk", "err", err)
			}
			s.result <- errors.Join(err, from.CloseWithError(err))
		}()
	}
	return s.stream.Write(p)
}

// Close makes the snapshot the last one.
func (s *sink) Close() error {
	if s.stream != nil {
		defer s.snapshots.state.installs.Begin().End()
		if err := errors.Join(s.stream.Close(), <-s.result); err != nil {
			return err
		}
		incoming := filepath.Join(s.snapshots.state.dir, incomingDir)
		if err := os.RemoveAll(incoming); err != nil {
			return err
		}
		if err := os.Rename(s.part(), incoming); err != nil {
			return err
		}
		if err := wholefile.SyncDir(s.snapshots.state.dir); err != nil {
			return err
		}
	}
	return s.snapshots.saveMeta(&s.meta)
}

// Cancel leaves the last snapshot as it was.
func (s *sink) Cancel() error {
	if s.stream == nil {
		return nil
	}
	_ = s.stream.CloseWithError(errors.New("the snapshot is incomplete"))
	_ = <-s.result //nolint:staticcheck // errcheck asks for it; it is the error just given
	return os.RemoveAll(s.part())
}

var _ raft.SnapshotStore = (*snapshots)(nil)
