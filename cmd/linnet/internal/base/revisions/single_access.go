package revisions

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// AccessFiles decides which content of a single broker's password and ACL files is in effect, also across restarts. It is
// safe for concurrent use.
type AccessFiles struct {
	path string
	log  *slog.Logger

	mu         sync.Mutex
	histories  map[string]history // by absolute path
	refusals   map[string]error   // likewise
	editing    map[string]int     // likewise: the number of calls of Edit in progress
	inUse      map[string]bool    // likewise; see Use
	overridden string             // see Override
}

// accessDocument is the format of datadir.AccessHistoryFile.
type accessDocument struct {
	Files    map[string]history `json:"files"`
	Contents map[string][]byte  `json:"contents"` // by digest
}

// OpenAccessFiles reads the histories in a data directory.
func OpenAccessFiles(dataDir string, log *slog.Logger) (*AccessFiles, error) {
	a := &AccessFiles{
		path: filepath.Join(dataDir, datadir.AccessHistoryFile), log: log,
		histories: map[string]history{}, refusals: map[string]error{}, editing: map[string]int{},
	}
	var doc accessDocument
	if err := load(a.path, &doc); err != nil {
		return nil, err
	}
	for path, h := range doc.Files {
		h.eachContent(func(digest string, content *[]byte) { *content = doc.Contents[digest] })
		a.histories[path] = h
	}
	return a, nil
}

// load ignores a file that is missing. It ignores one that this user may not read, who can still check a configuration.
func load(path string, doc any) error {
	if _, err := os.Stat(path); err != nil {
		return nil //nolint:nilerr // opening the data directory reports it
	}
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	if err := cmp.Or(err, json.Unmarshal(raw, doc)); err != nil {
		return fmt.Errorf("read %s: %w; restore it, or delete it to use the files as they are", path, err)
	}
	return nil
}

func save(path string, doc any) error {
	raw, err := json.Marshal(doc)
	if err != nil {
		return err
	}
	if _, err := os.Stat(path); err == nil && os.Geteuid() == 0 { // root may be resetting the changes of a service
		return wholefile.Replace(path, raw, wholefile.Kept)
	}
	return wholefile.Replace(path, raw, wholefile.Own)
}

func absolute(path string) string {
	abs, _ := filepath.Abs(path) // without a working directory, the file cannot be read either
	return cmp.Or(abs, path)
}

// saveLocked does not fail, because a full disk must not block a change of access. The next start takes a later file as it is.
func (a *AccessFiles) saveLocked() {
	if err := a.writeLocked(a.histories); err != nil {
		a.log.Warn("cannot record the history of the password and ACL files", "err", err)
	}
}

func (a *AccessFiles) writeLocked(histories map[string]history) error {
	doc := accessDocument{map[string]history{}, map[string][]byte{}}
	for path, h := range histories {
		h.eachContent(func(digest string, content *[]byte) { doc.Contents[digest], *content = *content, nil })
		doc.Files[path] = h
	}
	return save(a.path, doc)
}

// Use names the files of a configuration, before they are read.
func (a *AccessFiles) Use(paths []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.inUse = map[string]bool{}
	for _, path := range paths {
		a.inUse[absolute(path)] = true
	}
}

// ForgetUnused forgets all files but those of the last call of Use.
func (a *AccessFiles) ForgetUnused() {
	a.mu.Lock()
	defer a.mu.Unlock()
	before := len(a.histories)
	maps.DeleteFunc(a.refusals, func(path string, _ error) bool { return !a.inUse[path] })
	maps.DeleteFunc(a.histories, func(path string, _ history) bool { return !a.inUse[path] })
	if len(a.histories) < before {
		a.saveLocked()
	}
}

// historyLocked also finds the history of a file that a restore has moved. Any other file at a new path overrides
// the changes to the files that are no longer in use.
func (a *AccessFiles) historyLocked(name, path string, content []byte) history {
	if h, known := a.histories[path]; known {
		return h
	}
	for _, h := range a.histories {
		if StampOf(content) != "" && h.File.Digest == Digest(content) {
			return h
		}
	}
	h := history{Name: name}
	for other, former := range a.histories {
		if wasReplaced := a.inUse != nil && !a.inUse[other] && former.Name == name; wasReplaced {
			h.Part.Displaced = editable(h.Part.Displaced)
			maps.Copy(h.Part.Displaced, former.Part.displacedBy(content))
		}
	}
	return h
}

// Refusal is why the content of a file cannot take effect.
type Refusal struct {
	Path string
	Err  error
}

func (r *Refusal) Error() string { return fmt.Sprintf("%s: %v; %s", r.Path, r.Err, r.Remedy()) }
func (r *Refusal) Unwrap() error { return r.Err }

const emptiedRemedy = "restore the file, or write a comment in it to remove all entries"

// Remedy describes what the operator can do.
func (r *Refusal) Remedy() string {
	if errors.Is(r.Err, ErrEmptied) {
		return emptiedRemedy
	}
	return `run "linnet reload --override" to use the file as it is, which reverts what it has missed, or restore the current one`
}

// Check returns and records the Refusal that Read would find. name is a setting that names this kind of file.
func (a *AccessFiles) Check(name, path string, content []byte) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, err := a.historyLocked(name, absolute(path), content).read(content, false); err != nil {
		a.refusals[absolute(path)] = &Refusal{path, err}
		return a.refusals[absolute(path)]
	}
	return nil
}

// Refusal returns why the last content of a file is not in effect, or nil.
func (a *AccessFiles) Refusal(path string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.refusals[absolute(path)]
}

// Override makes the next Read of a file accept a content that it would refuse.
func (a *AccessFiles) Override(path string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.overridden = absolute(path)
}

// Read returns the content that is in effect once a file has the given one. If the file lacks the API's changes, Read
// writes them to it. The error is from validate; after that or a Refusal, nothing has changed.
func (a *AccessFiles) Read(name, path string, content []byte, validate func([]byte) error) ([]byte, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	key := absolute(path)
	h, override := a.historyLocked(name, key, content), a.overridden == key
	if override {
		a.overridden = ""
	}
	if h.File.Digest == Digest(content) && a.histories[key].File.Digest != "" {
		delete(a.refusals, key)
		return h.inEffect(), nil
	}
	if err := validate(content); err != nil {
		return nil, err
	}
	next, err := h.read(content, false)
	if err != nil && override {
		next, err = h.read(content, true)
	}
	if err != nil {
		err = &Refusal{path, err}
		if a.refusals[key] == nil {
			a.log.Error("cannot use a changed file, keeping the previous version", "file", path, "err", err)
		}
		a.refusals[key] = err
		return h.inEffect(), nil
	}
	delete(a.refusals, key)
	if a.editing[key] > 0 {
		next = next.editedByAPI(h)
	}
	lacksChanges := !next.Part.Matches(next.File.Revision)
	if lacksChanges {
		a.log.Info("a deployed password file lacks changes from the API, which stay in effect", "file", path)
		next.Part.WarnOfMissingUsers(a.log, path, content)
	}
	if lacksChanges || a.editing[key] > 0 {
		if next, err = overwrite(path, next); err != nil {
			a.log.Warn("cannot write the users in effect to the password file", "file", path, "err", err)
		}
	}
	a.histories[key] = next
	a.saveLocked()
	return next.inEffect(), nil
}

// inEffect prefers the file's own content, so that line numbers refer to it.
func (h history) inEffect() []byte {
	if h.Part.Matches(h.File.Revision) {
		return h.File.Content
	}
	return h.Part.Content
}

// overwrite writes the users in effect to a file, unless that has changed again. After an error it returns h.
func overwrite(path string, h history) (history, error) {
	present, err := textfile.Read(path)
	if err == nil && !bytes.Equal(present, h.File.Content) {
		err = errors.New("it has just been changed; try again")
	}
	next := h.overwritten()
	if err == nil {
		err = wholefile.Replace(path, next.File.Content, wholefile.Kept)
	}
	if err != nil {
		return h, fmt.Errorf("write password file %s: %w", path, err)
	}
	return next, nil
}

// Edit calls edit, which changes a password file in place and reads it, so that the change outlasts a redeployment. The
// caller must have read the file just before.
func (a *AccessFiles) Edit(path string, edit func() error) error {
	key := absolute(path)
	if err := a.beginEdit(key, path); err != nil {
		return err
	}
	defer func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.editing[key]--
	}()
	return edit()
}

func (a *AccessFiles) beginEdit(key, path string) (err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.refusals[key]; err != nil {
		return err
	}
	if h, known := a.histories[key]; known && (StampOf(h.File.Content) == "" || !h.Part.Matches(h.File.Revision)) {
		if a.histories[key], err = overwrite(path, h); err != nil {
			return err
		}
		h.Part.WarnOfMissingUsers(a.log, path, h.File.Content)
		a.saveLocked()
	}
	a.editing[key]++
	return nil
}
