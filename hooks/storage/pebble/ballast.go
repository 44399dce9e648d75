package pebble

import (
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// ballastName is a file that reserves space and has no content. Pebble leaves names alone
// that it does not know.
const ballastName = "ballast"

// ballast reserves space for removals and for Pebble's background writes. Without it, a full
// disk could not record what clients have consumed, and no space would ever be freed. It does
// nothing where a file cannot reserve space.
type ballast struct {
	disk vfs.FS
	name string
	size int64

	mu   sync.Mutex
	held bool // the file exists, or creating it has failed
}

func newBallast(o Options) *ballast {
	return &ballast{disk: o.FS, name: o.FS.PathJoin(o.Dir, ballastName), size: max(o.Reserve, 0) / 2}
}

// hold creates the file, or recreates the one from an earlier run.
func (b *ballast) hold() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.held || b.size == 0 {
		return
	}
	b.held = true
	f, err := b.disk.Create(b.name, vfs.WriteCategoryUnspecified)
	if err == nil && errors.Join(f.Preallocate(0, b.size), f.Close()) != nil {
		_ = b.disk.Remove(b.name) // it reserves nothing
	}
}

// release gives the space back, and reports whether there was any.
func (b *ballast) release() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held = false
	return b.disk.Remove(b.name) == nil
}
