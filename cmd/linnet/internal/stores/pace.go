package stores

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/internal/yield"
)

// pacedFS has Pebble make way for the broker while it opens a backup: it replays the log then,
// and writes what was in it to tables. What follows is paced by storage.Backup.
type pacedFS struct {
	vfs.FS
	canceled func() error // with an error it hurries: Pebble cannot be interrupted there
}

// Open implements vfs.FS.
func (p pacedFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	return p.paced(p.FS.Open(name, opts...))
}

// Create implements vfs.FS.
func (p pacedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return p.paced(p.FS.Create(name, category))
}

// Unwrap implements vfs.FS.
func (p pacedFS) Unwrap() vfs.FS { return p.FS }

// pacedFile is read and written in sequence at a pace. Tables are read by ReadAt, which has none.
type pacedFile struct {
	vfs.File
	canceled func() error
	pace     *yield.Pace // nil until it is needed: it takes descriptors
}

func (p pacedFS) paced(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &pacedFile{File: f, canceled: p.canceled}, nil
}

// Read implements vfs.File.
func (f *pacedFile) Read(p []byte) (int, error) {
	f.pass()
	return f.File.Read(p)
}

// Write implements vfs.File.
func (f *pacedFile) Write(p []byte) (int, error) {
	f.pass()
	return f.File.Write(p)
}

func (f *pacedFile) pass() {
	if f.canceled() != nil {
		return
	}
	if f.pace == nil {
		f.pace = yield.NewPace()
	}
	f.pace.Pass()
}

// Close implements vfs.File.
func (f *pacedFile) Close() error {
	if f.pace != nil {
		f.pace.Close()
	}
	return f.File.Close()
}
