package installations

import (
	"bytes"
	"context"
	"io/fs"
	"os"
)

// mount links a path to a directory on another file system. Only recording needs it, and only Linux has /dev/shm.
func (t *task) mount(context.Context) string {
	dir, err := os.MkdirTemp("/dev/shm", "linnet-disk-")
	must(t.t, err)
	t.t.Cleanup(func() { must(t.t, os.RemoveAll(dir)) })
	must(t.t, os.Symlink(dir, t.node.path(t.args[0])))
	return ok
}

func (t *task) unmount(context.Context) string {
	must(t.t, os.Remove(t.node.path(t.args[0])))
	return ok
}

// written looks for a string in the data directory, where the store's log has the latest writes without compression.
func (t *task) written(context.Context) string {
	files, result := os.DirFS(t.node.path(dataDir)), "not found"
	must(t.t, fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, _ error) error {
		content, _ := fs.ReadFile(files, name) // it may be a directory, or the broker has just removed it
		if bytes.Contains(content, []byte(t.args[0])) {
			result = ok
		}
		return nil
	}))
	return result
}
