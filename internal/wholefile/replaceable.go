package wholefile

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
)

// Replaceable returns an error if this process probably cannot replace an existing file. It does not modify
// the file. A file that is marked read-only is not replaceable, even though root could replace it.
func Replaceable(path string) error {
	path = Target(path)
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if info.Mode().Perm()&0o222 == 0 {
		return fmt.Errorf("%s is read-only", path)
	}
	return cmp.Or(writable(path), writable(filepath.Dir(path)))
}
