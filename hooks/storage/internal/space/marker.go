package space

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/internal/wholefile"
)

// MarkerName is the file that holds the bit of kv.Marker. It is empty, so it needs no data block.
const MarkerName = "unrecorded"

// SetMarker creates or removes that file in a store's directory.
func SetMarker(dir string, set bool) error {
	name := filepath.Join(dir, MarkerName)
	if !set {
		return os.RemoveAll(name) // it is harmless if a power failure undoes this
	}
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		return err
	}
	return wholefile.SyncDir(dir)
}

// HasMarker reports whether the file may exist.
func HasMarker(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, MarkerName))
	return !errors.Is(err, fs.ErrNotExist)
}
