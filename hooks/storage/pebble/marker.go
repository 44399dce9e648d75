package pebble

import (
	"errors"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/hooks/storage/internal/space"
	"github.com/linnetmq/linnet/internal/hookext"
	"github.com/linnetmq/linnet/internal/wholefile"
)

type markerHolder = hookext.MarkerHolder

// marker is like space.Marker, but uses Options.FS.
type marker struct{ opts *Options }

func (m marker) Set(set bool) error {
	disk := m.opts.FS
	name := disk.PathJoin(m.opts.Dir, space.MarkerName)
	if !set {
		return disk.RemoveAll(name)
	}
	f, err := disk.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), wholefile.SyncDirWith(disk.OpenDir, m.opts.Dir))
}

func (m marker) IsSet() bool {
	_, err := m.opts.FS.Stat(m.opts.FS.PathJoin(m.opts.Dir, space.MarkerName))
	return !errors.Is(err, fs.ErrNotExist)
}

var _ hookext.MarkerStore = (*Store)(nil)
