package alarms

import (
	"cmp"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/internal/errinfo"
	"github.com/linnetmq/linnet/internal/filewatch"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	fileInterval = 2 * time.Second // between two checks of the modification times
	recheckDelay = time.Minute     // for an invalid file, which chmod or a new file elsewhere may have fixed
	reloadGrace  = time.Minute     // the time that an operator has between editing and reloading
)

// Files compares the files on disk with what is in effect. It reads them as the next start would, so it
// covers every kind of file, and does so only when one has changed. All exported fields must be set.
type Files struct {
	Log *slog.Logger
	// Current returns the configuration in effect, and Load reads the one on disk.
	Current func() *config.Config
	Load    func() (*config.Config, error)
	// Check reads the files that a configuration names.
	Check func(*config.Config) error
	// Reloads returns the number of reloads so far, and whether the last one failed.
	Reloads func() (count int64, failed bool)

	// Only Watch and its goroutine use these.
	paths   []string
	watcher *filewatch.Watcher
	reloads int64
	lastErr string

	mu       sync.Mutex
	found    fileState
	detached []string // see filewatch.Detached
}

// fileState is the result of reading the files.
type fileState struct {
	at              time.Time
	invalid         string   // names the invalid files; "" if there are none
	reload, restart []string // the changed settings, by what applies them
	reloadSince     time.Time
	reloadFailed    bool
}

// Watch watches the files until stop is called.
func (f *Files) Watch() (stop func()) {
	f.watch(f.Current())
	done := make(chan struct{})
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for first := true; retry.Tick(done, fileInterval); first = false {
			f.findDetached()
			reloads, failed := f.Reloads()
			last := f.state()
			reloaded := reloads != f.reloads
			suspect := f.watcher.Settled(time.Time{}) || reloaded && failed || last.invalid != "" && (reloaded || time.Since(last.at) >= recheckDelay)
			if f.reloads = reloads; suspect || reloaded || first { // a restart in place may have kept an older configuration
				f.read(suspect)
			}
		}
	})
	return func() {
		close(done)
		watcher.Wait()
	}
}

func (f *Files) findDetached() {
	detached := slices.DeleteFunc(slices.Clone(f.paths), func(path string) bool { return !filewatch.Detached(path) })
	f.mu.Lock()
	defer f.mu.Unlock()
	f.detached = detached
}

// watch selects the files of a configuration.
func (f *Files) watch(cfg *config.Config) {
	paths := append(cfg.Files(), cfg.SourceFile())
	for i := range cfg.Tables {
		paths = append(paths, cfg.Tables[i].File)
	}
	slices.Sort(paths)
	paths = slices.DeleteFunc(slices.Compact(paths), func(path string) bool { return path == "" })
	if f.watcher == nil || !slices.Equal(paths, f.paths) {
		f.paths, f.watcher = paths, filewatch.New(0, paths...)
	}
}

// isPipe reports whether a file can be read only once, like the result of a shell's process substitution.
func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular() && !info.IsDir()
}

// read reads the configuration, and with all set also the files that it names, which can be large.
func (f *Files) read(all bool) {
	if all {
		f.watcher.SetBaseline()
	}
	if slices.ContainsFunc(f.paths, isPipe) {
		return
	}
	current, last := f.Current(), f.state()
	onDisk, found := current, fileState{at: time.Now(), reloadSince: time.Now()}
	if len(last.reload) > 0 {
		found.reloadSince = last.reloadSince
	}
	_, found.reloadFailed = f.Reloads()
	var err error
	if current.SourceFile() != "" || current.WithoutStored() != current {
		onDisk, err = f.Load()
	}
	if err == nil {
		f.watch(onDisk)
		for _, c := range config.Changes(current, onDisk) {
			if c.Live {
				found.reload = append(found.reload, c.Key)
			} else {
				found.restart = append(found.restart, c.Key)
			}
		}
		if all {
			err = f.Check(onDisk)
		}
	}
	if err == nil {
		f.lastErr = ""
	} else if found.invalid = f.locate(err); err.Error() != f.lastErr {
		f.lastErr = err.Error()
		f.Log.Warn("a file on disk is invalid and would prevent the next start", "err", err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.found = found
}

// locate returns the files and lines that an error is about. The error itself may quote a secret, and alarms
// are published under $SYS.
func (f *Files) locate(err error) string {
	var places []string
	lines := map[string]int{}
	for _, e := range errinfo.All[error](err) {
		files, line := positionOf(e)
		for _, file := range files {
			lines[file] = cmp.Or(lines[file], line)
		}
	}
	for _, path := range f.paths {
		if line, found := lines[path]; line > 0 {
			places = append(places, fmt.Sprintf("%s:%d", path, line))
		} else if found {
			places = append(places, path)
		}
	}
	if places == nil {
		return "the configuration or a file that it names"
	}
	return strings.Join(places, ", ")
}

// positionOf does not unwrap an error. The line is 0 if it is unknown.
func positionOf(err error) (files []string, line int) {
	switch e := err.(type) { //nolint:errorlint // the caller visits the whole tree
	case config.Problem:
		return []string{cmp.Or(e.Place().File, e.At)}, e.Place().Line
	case *textfile.Error:
		return []string{e.File}, e.Line
	case *passwd.Error:
		return []string{e.File}, e.Line
	case *fs.PathError:
		return []string{e.Path}, 0
	case textfile.FilesError:
		return e.Files, 0
	}
	return nil, 0
}

func (f *Files) state() fileState {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.found
}

// Alarms is a Source.
func (f *Files) Alarms() (all []apitypes.Alarm) {
	f.mu.Lock()
	s, detached := f.found, f.detached
	f.mu.Unlock()
	_, stillFailed := f.Reloads()
	switch {
	case s.invalid != "":
		all = append(all, apitypes.Alarm{
			Name: "file_invalid", Text: "an invalid file is not in effect and would prevent the next start: " + s.invalid,
			Help: "fix the error that the log and linnet config check show; until then, the previous version stays in effect",
		})
	case len(detached) > 0:
		all = append(all, apitypes.Alarm{
			Name: "file_invalid", Text: "a mounted file was replaced on the host, but the broker still sees the old one: " + strings.Join(detached, ", "),
			Help: "restart the container, and mount the file's directory instead of the file",
		})
	case s.reloadFailed && stillFailed:
		all = append(all, apitypes.Alarm{
			Name: "reload_failed", Text: "the last reload failed, so the configuration on disk may not be in effect",
			Help: "run linnet reload to try again and see the error",
		})
	case len(s.reload) > 0 && time.Since(s.reloadSince) >= reloadGrace:
		all = append(all, apitypes.Alarm{Name: "reload_required", Text: "changed settings take effect after a reload: " + strings.Join(s.reload, ", "), Help: "run linnet reload"})
	}
	if len(s.restart) > 0 {
		all = append(all, apitypes.Alarm{
			Name: "restart_required", Text: "changed settings take effect after a restart: " + strings.Join(s.restart, ", "),
			Help: "run linnet reload --restart, which briefly disconnects all clients",
		})
	}
	return all
}
