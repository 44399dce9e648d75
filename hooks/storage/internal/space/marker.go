package space

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/internal/wholefile"
)

// MarkerName is the file that holds the bit of hookext.Marker. It is empty, so it needs no data block.
const MarkerName = "unrecorded"

// Marker is the hookext.Marker in a store's directory.
type Marker struct{ Dir string }

// Set creates or removes the file.
func (m Marker) Set(set bool) error {
	name := filepath.Join(m.Dir, MarkerName)
	if !set {
		return os.RemoveAll(name) // it is harmless if a power failure undoes this
	}
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		return err
	}
	return wholefile.SyncDir(m.Dir)
}

// IsSet reports whether the file may exist.
func (m Marker) IsSet() bool {
	_, err := os.Lstat(filepath.Join(m.Dir, MarkerName))
	return !errors.Is(err, fs.ErrNotExist)
}
