package auth

import (
	"crypto/sha256"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/filewatch"
	"github.com/linnetmq/linnet/internal/textfile"
)

// fileState tracks which content of a file is in effect, and whether the file
// has changed since.
type fileState struct {
	path  string
	watch *filewatch.Watcher

	mu  sync.Mutex
	sum [sha256.Size]byte
}

func newFileState(path string) *fileState {
	return &fileState{path: path, watch: filewatch.New(0, path)}
}

// read returns the content and its checksum, to pass to applied; The result fresh is false if this content is
// already in effect.
func (f *fileState) read() (content []byte, sum [sha256.Size]byte, fresh bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.watch.SetBaseline() // before reading, so that later changes are detected
	content, err = readWhole(f.path)
	f.watch.RecordResult(err)
	if err != nil {
		return nil, sum, false, err
	}
	sum = sha256.Sum256(content)
	return content, sum, sum != f.sum, nil
}

// isApplied reports whether the content with a checksum is in effect.
func (f *fileState) isApplied(sum [sha256.Size]byte) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.sum == sum
}

// applied records that this content is in effect.
func (f *fileState) applied(sum [sha256.Size]byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sum = sum
}

// changed reports whether the file has changed since it was last read, whether or not it was valid, and has
// been stable since the previous call, so that it is not being written.
func (f *fileState) changed() bool { return f.watch.Settled(time.Time{}) }

// readWhole reads a file that is expected to be small.
func readWhole(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return nil, textfile.About(fmt.Errorf("%s is a directory", path), path)
	}
	return textfile.ReadUnchecked(path) // the parser decodes it
}

// readFirst does the initial load of a new Source.
func readFirst(f Reloader) error {
	apply, err := f.Prepare()
	if err == nil && apply != nil {
		apply()
	}
	return err
}
