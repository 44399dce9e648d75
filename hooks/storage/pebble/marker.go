package pebble

import (
	"errors"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/hooks/storage/internal/space"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// SetMarker implements kv.Marker like space.SetMarker, but uses Options.FS.
func (s *Store) SetMarker(set bool) error {
	disk := s.opts.FS
	name := disk.PathJoin(s.opts.Dir, space.MarkerName)
	if !set {
		return disk.RemoveAll(name)
	}
	f, err := disk.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), wholefile.SyncDirWith(disk.OpenDir, s.opts.Dir))
}

// HasMarker implements kv.Marker.
func (s *Store) HasMarker() bool {
	_, err := s.opts.FS.Stat(s.opts.FS.PathJoin(s.opts.Dir, space.MarkerName))
	return !errors.Is(err, fs.ErrNotExist)
}

var _ kv.Marker = (*Store)(nil)
