package pebble

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/retry"
)

// fence is the file system that Pebble writes through. It stops all writing at the first failed write or sync
// inside the store's directory: the goroutine that made the call, and every other that tries to write later,
// is blocked forever.
//
// So Pebble never sees a write error, to which it could only respond by exiting the process (its Fatalf, its
// panics in WAL rotation) or by continuing with a log that it cannot trust. And an abandoned handle cannot
// touch files that a new one has opened. The price is the memory of the abandoned handle; failures are rare,
// and reopening backs off.
type fence struct {
	vfs.FS
	dir  string
	real bool // the files are those of the operating system

	relaxed     atomic.Bool // see logFile
	compactions compactionGuard

	down   chan struct{} // closed at the first failure
	once   sync.Once
	reason atomic.Pointer[error]

	mu    sync.RWMutex // read-locked during a read or a write
	ended bool         // none may begin any more

	filesMu sync.Mutex
	files   map[*file]struct{}
}

func newFence(o Options) *fence {
	return &fence{
		FS: o.FS, dir: filepath.Clean(o.Dir), real: o.FS == vfs.Default, down: make(chan struct{}), files: map[*file]struct{}{},
		compactions: compactionGuard{bytes: uint64(max(o.Reserve, 0)) / 4, closing: make(chan struct{}), pauses: retry.Backoff{First: minBackoff, Longest: maxBackoff}},
	}
}

// fail marks the handle as failed. The first reason is kept.
func (f *fence) fail(reason error) {
	f.once.Do(func() {
		err := fmt.Errorf("%w: %w", kv.ErrFailed, reason)
		f.reason.Store(&err)
		close(f.down)
	})
}

// err returns why the handle has failed, or nil if it is healthy.
func (f *fence) err() error {
	if reason := f.reason.Load(); reason != nil {
		return *reason
	}
	return nil
}

// end waits for the reads and writes in progress, and lets no other begin.
func (f *fence) end() {
	f.mu.Lock()
	f.ended = true
	f.mu.Unlock()
}

// abandon ends all access and closes the files an abandoned handle still holds.
func (f *fence) abandon() {
	f.end()
	f.filesMu.Lock()
	defer f.filesMu.Unlock()
	for file := range f.files {
		_ = file.File.Close() // the handle is already lost, whether or not its data reached the disk
	}
	f.files = nil
}

// write runs do, an operation that changes path. It does not return after a
// failure: see fence.
func (f *fence) write(op, path string, do func() error) error {
	f.mu.RLock()
	if f.ended || f.err() != nil {
		f.mu.RUnlock()
		select {} // blocks forever
	}
	err := do()
	f.mu.RUnlock()
	if err == nil || !f.inside(path) {
		return err
	}
	if _, named := errors.AsType[*fs.PathError](err); !named {
		err = fmt.Errorf("%s %s: %w", op, path, err)
	}
	f.fail(withHint(err))
	select {} // blocks forever
}

// try is like write, for operations whose failure Pebble handles.
func (f *fence) try(do func() error) error {
	f.mu.RLock()
	if f.ended || f.err() != nil {
		f.mu.RUnlock()
		select {} // blocks forever
	}
	defer f.mu.RUnlock()
	return do()
}

// read runs do, which changes nothing. It does not return once the fence has ended: the files are closed then, and
// Pebble would repeat a compaction that cannot read them forever. Until then, a caller of the Store may be waiting.
func read[T any](f *fence, do func() (T, error)) (T, error) {
	f.mu.RLock()
	if f.ended {
		f.mu.RUnlock()
		select {} // blocks forever
	}
	defer f.mu.RUnlock()
	return do()
}

// inside reports whether path belongs to the store: a full disk under a snapshot
// must not fail it.
func (f *fence) inside(path string) bool {
	path = filepath.Clean(path)
	return path == f.dir || strings.HasPrefix(path, f.dir+string(filepath.Separator))
}

// open keeps track of a file. The caller holds f.mu.
func (f *fence) open(name string, open func() (vfs.File, error)) (vfs.File, error) {
	inner, err := open()
	if err != nil {
		return nil, err
	}
	opened := &file{File: inner, fence: f, path: name}
	f.filesMu.Lock()
	defer f.filesMu.Unlock()
	f.files[opened] = struct{}{}
	return opened, nil
}

func (f *fence) create(op, name string, create func() (vfs.File, error)) (opened vfs.File, err error) {
	err = f.write(op, name, func() error {
		opened, err = f.open(name, create)
		return err
	})
	return opened, err
}

// Create is a write.
func (f *fence) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == compaction {
		f.compactions.wait()
	}
	created, err := f.create("create", name, func() (vfs.File, error) {
		file, err := f.FS.Create(name, c)
		return f.asLog(file, err)
	})
	if c == compaction && err == nil {
		created = &output{File: created, fence: f}
	}
	return created, err
}

// OpenReadWrite is a write.
func (f *fence) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return f.create("open", name, func() (vfs.File, error) { return f.FS.OpenReadWrite(name, c, opts...) })
}

// ReuseForWrite is a write.
func (f *fence) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return f.create("reuse", name, func() (vfs.File, error) {
		file, err := f.FS.ReuseForWrite(old, name, c)
		return f.asLog(file, err)
	})
}

// Rename is a write.
func (f *fence) Rename(old, name string) error {
	return f.write("rename", name, func() error { return f.FS.Rename(old, name) })
}

// Open only reads, but the file is closed with the handle.
func (f *fence) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	return read(f, func() (vfs.File, error) {
		return f.open(name, func() (vfs.File, error) { return f.FS.Open(name, opts...) })
	})
}

// OpenDir opens a directory to sync it.
func (f *fence) OpenDir(name string) (vfs.File, error) {
	return read(f, func() (vfs.File, error) {
		return f.open(name, func() (vfs.File, error) { return f.FS.OpenDir(name) })
	})
}

// Link, Remove, RemoveAll and MkdirAll may fail; they must not run after the
// fence has ended.
func (f *fence) Link(old, name string) error {
	return f.try(func() error { return f.FS.Link(old, name) })
}

// Remove may fail.
func (f *fence) Remove(name string) error {
	return f.try(func() error { return f.FS.Remove(name) })
}

// RemoveAll may fail.
func (f *fence) RemoveAll(name string) error {
	return f.try(func() error { return f.FS.RemoveAll(name) })
}

// MkdirAll may fail.
func (f *fence) MkdirAll(dir string, perm fs.FileMode) error {
	return f.try(func() error { return f.FS.MkdirAll(dir, perm) })
}

// Lock is a no-op. The Store holds the real lock, and releases it only when the fence has ended.
func (f *fence) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// Unwrap returns the file system behind the fence.
func (f *fence) Unwrap() vfs.FS { return f.FS }

// file is an open file behind the fence.
type file struct {
	vfs.File
	fence *fence
	path  string
}

func (w *file) Read(p []byte) (int, error) {
	return read(w.fence, func() (int, error) { return w.File.Read(p) })
}

func (w *file) ReadAt(p []byte, off int64) (int, error) {
	return read(w.fence, func() (int, error) { return w.File.ReadAt(p, off) })
}

func (w *file) Stat() (vfs.FileInfo, error) { return read(w.fence, w.File.Stat) }

func (w *file) Write(p []byte) (n int, err error) {
	err = w.fence.write("write", w.path, func() error { n, err = w.File.Write(p); return err })
	return n, err
}

func (w *file) WriteAt(p []byte, off int64) (n int, err error) {
	err = w.fence.write("write", w.path, func() error { n, err = w.File.WriteAt(p, off); return err })
	return n, err
}

func (w *file) Sync() error { return w.fence.write("sync", w.path, w.File.Sync) }

func (w *file) SyncData() error { return w.fence.write("sync", w.path, w.File.SyncData) }

func (w *file) SyncTo(length int64) (full bool, err error) {
	err = w.fence.write("sync", w.path, func() error { full, err = w.File.SyncTo(length); return err })
	return full, err
}

func (w *file) Preallocate(offset, length int64) error {
	return w.fence.try(func() error { return w.File.Preallocate(offset, length) })
}

func (w *file) Close() error {
	if log, ok := w.File.(*logFile); ok {
		if err := w.fence.write("sync", w.path, log.finish); err != nil {
			return err
		}
	}
	w.fence.filesMu.Lock()
	_, ours := w.fence.files[w]
	delete(w.fence.files, w)
	w.fence.filesMu.Unlock()
	if !ours {
		return errors.New("file " + w.path + " is already closed")
	}
	return w.File.Close()
}

var _ vfs.FS = (*fence)(nil)
