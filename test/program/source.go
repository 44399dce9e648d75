package program

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

// DependOnSource makes "go test" repeat the calling package's tests after any change to the repository. Its result
// cache knows the files that the test process reads, but not those that the go command reads on its behalf.
// The other functions of this package call it. It has no effect before the first test starts.
func DependOnSource() error { return readSource() }

var readSource = sync.OnceValue(func() error {
	errs := []error{repository.err}
	for _, entry := range repository.entries {
		if slices.Contains([]string{".git", "bin", "linnet-data"}, entry.Name()) {
			continue
		}
		// For a directory that a test opens, the cache records the size and modification time of each entry.
		errs = append(errs, filepath.WalkDir(filepath.Join(repository.root, entry.Name()), func(_ string, d fs.DirEntry, err error) error {
			switch {
			case errors.Is(err, fs.ErrNotExist): // a temporary file
				return nil
			case err == nil && d.IsDir() && d.Name() == "node_modules":
				return fs.SkipDir
			}
			return err
		}))
	}
	return errors.Join(errs...)
})

// repository is read before the tests start, so that the result cache does not depend on .git and bin.
var repository = findRepository()

type listing struct {
	root    string
	entries []os.DirEntry
	err     error
}

func findRepository() listing {
	dir, err := os.Getwd()
	if err != nil {
		return listing{err: err}
	}
	for {
		text, _ := os.ReadFile(filepath.Join(dir, "go.mod")) // most directories have none
		if words := bytes.Fields(text); len(words) > 1 && string(words[1]) == Module {
			entries, err := os.ReadDir(dir)
			return listing{dir, entries, err}
		}
		if dir == filepath.Dir(dir) {
			return listing{err: errors.New("the working directory is not in a copy of " + Module)}
		}
		dir = filepath.Dir(dir)
	}
}
