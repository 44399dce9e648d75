package file

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/wholefile"
)

// files manages the files in the directory, grouped by name: the part of the file name before the timestamp.
type files struct {
	options Options
	root    *os.Root // nil while the directory is not open
	named   map[string][]string
	removed atomic.Int64
}

const (
	timeLayout     = "20060102-150405.000"
	extension      = ".jsonl"
	maxNameLength  = 255 - len("-"+timeLayout+extension) // Linux, macOS and Windows take 255
	filePermission = 0o640
)

// errName means that a message's file name cannot be used.
var errName = errors.New("file: invalid file name")

// open opens the directory, and creates it if necessary.
func (f *files) open() error {
	if f.root != nil {
		if _, err := os.Stat(f.options.Directory); err == nil {
			return nil
		}
		_ = f.close() // it was removed
	}
	if err := os.MkdirAll(f.options.Directory, 0o750); err != nil {
		return fmt.Errorf("file: %w", err)
	}
	root, err := os.OpenRoot(f.options.Directory)
	if err != nil {
		return fmt.Errorf("file: %w", err)
	}
	entries, err := os.ReadDir(f.options.Directory)
	if err != nil {
		return errors.Join(fmt.Errorf("file: %w", err), root.Close())
	}
	f.root, f.named = root, map[string][]string{}
	for _, e := range entries { // sorted, so each name's files are in chronological order
		if name, _, ok := split(e.Name()); ok {
			f.named[name] = append(f.named[name], e.Name())
		}
	}
	return nil
}

func (f *files) close() error {
	if f.root == nil {
		return nil
	}
	root := f.root
	f.root = nil
	return root.Close()
}

// split parses a file name. The time has a fixed length, so no other name can be mistaken
// for it.
func split(file string) (name string, began time.Time, ok bool) {
	rest, ok := strings.CutSuffix(file, extension)
	at := len(rest) - len("-"+timeLayout)
	if !ok || at < 0 || rest[at] != '-' {
		return "", began, false
	}
	began, err := time.Parse(timeLayout, rest[at+1:])
	return rest[:at], began, err == nil
}

// append writes lines to the newest file of a name, or to a new one, and syncs it. On error, none of the
// lines counts as written.
func (f *files) append(name string, lines []byte) error {
	// Shell-safe: not an option, not hidden. Windows treats names like nul.x as devices.
	if name == "" || name[0] == '-' || name[0] == '.' || !filepath.IsLocal(name+extension) {
		name = "_" + name
	}
	if len(name) > maxNameLength {
		return fmt.Errorf("%w: %d characters exceed the maximum of %d", errName, len(name), maxNameLength)
	}
	if _, known := f.named[name]; !known && len(f.named) >= f.options.MaximumNames {
		return fmt.Errorf("%w: %q would exceed maximum_names (%d)", errName, name, f.options.MaximumNames)
	}
	file, size, err := f.last(name, int64(len(lines)))
	if err == nil && file == nil {
		file, err = f.create(name)
	}
	if err != nil {
		return fmt.Errorf("file: %w", err)
	}
	if _, err = file.Write(lines); err == nil {
		err = file.Sync()
	}
	if err != nil { // the disk is full, for instance
		return fmt.Errorf("file: %w", errors.Join(err, f.truncate(name, size), file.Close()))
	}
	f.prune(name)
	return file.Close()
}

// truncate truncates the newest file of a name to size. Windows does not let a file be truncated through a
// handle opened for appending.
func (f *files) truncate(name string, size int64) error {
	all := f.named[name]
	file, err := f.root.OpenFile(all[len(all)-1], os.O_WRONLY, filePermission)
	if err != nil {
		return err
	}
	return errors.Join(file.Truncate(size), file.Close())
}

// last opens the newest file of a name, if it exists and may be appended to.
func (f *files) last(name string, more int64) (file *os.File, size int64, err error) {
	all := f.named[name]
	if len(all) == 0 {
		return nil, 0, nil
	}
	newest := all[len(all)-1]
	if _, began, _ := split(newest); time.Since(began) >= f.options.MaximumAge {
		return nil, 0, nil
	}
	file, err = f.root.OpenFile(newest, os.O_RDWR|os.O_APPEND, filePermission)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, nil // it was removed externally
	}
	if err != nil {
		return nil, 0, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, 0, errors.Join(err, file.Close())
	}
	size = info.Size()
	if size > 0 && size+more > f.options.MaximumSize || !wholeLines(file, size) {
		return nil, 0, file.Close()
	}
	return file, size, nil
}

// wholeLines reports whether a file ends with a complete line. After a crash it may not:
// then what is missing is redelivered and starts a new file.
func wholeLines(file *os.File, size int64) bool {
	if size == 0 {
		return true
	}
	var end [1]byte
	_, err := file.ReadAt(end[:], size-1)
	return err == nil && end[0] == '\n'
}

// create creates a new file, whose name sorts after the previous one.
func (f *files) create(name string) (*os.File, error) {
	at := time.Now().UTC()
	if all := f.named[name]; len(all) > 0 {
		if _, last, _ := split(all[len(all)-1]); !at.After(last) { // the clock was set back
			at = last.Add(time.Millisecond)
		}
	}
	for ; ; at = at.Add(time.Millisecond) {
		full := name + "-" + at.Format(timeLayout) + extension
		file, err := f.root.OpenFile(full, os.O_CREATE|os.O_EXCL|os.O_RDWR|os.O_APPEND, filePermission)
		if errors.Is(err, fs.ErrExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		_ = file.Chmod(filePermission) // whatever the umask is; some file systems have no modes
		f.named[name] = append(f.named[name], full)
		_ = wholefile.SyncDirWith(f.root.Open, ".") // a failing disk is reported when the file is synced
		return file, nil
	}
}

// prune removes the oldest files of a name if there are too many.
func (f *files) prune(name string) {
	all := f.named[name]
	for f.options.MaximumFiles > 0 && len(all) > f.options.MaximumFiles {
		if err := f.root.Remove(all[0]); err == nil {
			f.removed.Add(1)
			f.options.Logger.Info("removed oldest bridge output file", "file", all[0], "maximum_files", f.options.MaximumFiles)
		} else if !errors.Is(err, fs.ErrNotExist) {
			break // the next batch tries again
		}
		all = slices.Delete(all, 0, 1)
	}
	f.named[name] = all
}
