package cluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// Besides the store, the nodes replicate a few small files, each as a single log entry. They live in the
// replica's directory, so that snapshots include them, but outside the store, whose backups must not contain
// secrets.

// entryFile is the first byte of a file entry. The length-prefixed name and the content follow.
const entryFile = 2

// filePrefix starts the names of replicated files in the replica's directory. Each file begins with the index
// of its entry, so that replaying an old entry does not overwrite a newer one.
const filePrefix = "file-"

// maxFileSize limits a file, because it is sent as one message that delays heartbeats.
const maxFileSize = 16 << 20

// PutFile creates or replaces a replicated file. When it returns nil, a quorum has the file on disk, and so
// will the next leader. It returns the same errors as the store.
func (t *Term) PutFile(name string, content []byte) error {
	if err := t.Err(); err != nil {
		return err
	}
	if len(content) > maxFileSize {
		return fmt.Errorf("%s has %d bytes, but files replicated across the cluster are limited to %d", name, len(content), maxFileSize)
	}
	var b kv.Batch
	if t.ready.Load() { // a full store must not block Options.Seed, or no client could drain it
		b.Put([]byte(name), content)
	}
	if err := t.node.checkSpace(&b); err != nil {
		return err
	}
	data := binary.AppendUvarint([]byte{entryFile}, uint64(len(name)))
	return t.apply(append(append(data, name...), content...))
}

// Confirm returns nil if a quorum accepts this leader's writes right now. It writes an empty file, which all releases can apply.
func (t *Term) Confirm() error { return t.PutFile("quorum-check", nil) }

// File returns this node's copy of a replicated file, which is current if this node leads. The error matches
// fs.ErrNotExist if there is no such file.
func (n *Node) File(name string) ([]byte, error) { return n.state.file(name) }

// FileChanges returns a counter that increases whenever a replicated file may have changed.
func (n *Node) FileChanges() uint64 { return n.state.fileChanges.Load() }

func (s *state) file(name string) ([]byte, error) {
	_, content, err := s.readFile(name)
	return content, err
}

func (s *state) readFile(name string) (index uint64, content []byte, err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	f, err := s.fs().Open(filepath.Join(Replica(s.dir), filePrefix+name))
	if err != nil {
		return 0, nil, err
	}
	content, err = io.ReadAll(f)
	if err = errors.Join(err, f.Close()); err != nil {
		return 0, nil, err
	}
	if len(content) < 8 {
		return 0, nil, fmt.Errorf("the replicated file %s is damaged on this node; move the node's data directory aside so that the node resynchronizes", name)
	}
	return binary.BigEndian.Uint64(content), content[8:], nil
}

// putFile applies a file entry.
func (s *state) putFile(index uint64, data []byte) error {
	size, n := binary.Uvarint(data)
	if n <= 0 || uint64(len(data)-n) < size {
		return errVersion
	}
	name, content := string(data[n:n+int(size)]), data[n+int(size):]
	if name == "" || name != filepath.Base(name) {
		return errVersion
	}
	present, _, err := s.readFile(name)
	if err == nil && present >= index {
		return nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	err = s.writeFile(filePrefix+name, append(binary.BigEndian.AppendUint64(nil, index), content...))
	if err == nil && name == checksumFile {
		s.startChecksum(index, content)
		return nil
	}
	if err == nil && name == settingsKey {
		err = s.loadClusterID()
	}
	s.fileChanges.Add(1)
	return err
}

// writeFile atomically replaces a file in the replica's directory, using the store's file system.
func (s *state) writeFile(name string, content []byte) error {
	dir := Replica(s.dir)
	part := filepath.Join(dir, name+partSuffix)
	f, err := s.fs().Create(part, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, bytes.NewReader(content))
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = s.fs().Rename(part, filepath.Join(dir, name))
	}
	if err != nil {
		return err
	}
	return wholefile.SyncDirWith(s.fs().OpenDir, dir)
}

// linkFiles adds the replicated files to a copy of the replica. It is harmless if they are newer than the
// copy.
func (s *state) linkFiles(dir string) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	names, err := s.fs().List(Replica(s.dir))
	for _, name := range names {
		if strings.HasPrefix(name, filePrefix) && !strings.HasSuffix(name, partSuffix) {
			err = errors.Join(err, vfs.LinkOrCopy(s.fs(), filepath.Join(Replica(s.dir), name), filepath.Join(dir, name)))
		}
	}
	return err
}

func (s *state) fs() vfs.FS {
	if s.opts.FS == nil {
		return vfs.Default
	}
	return s.opts.FS
}
