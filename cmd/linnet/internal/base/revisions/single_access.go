package revisions

import (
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
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// AccessFiles keeps the last good version of a single broker's password and ACL files, also across restarts. It is
// safe for concurrent use.
type AccessFiles struct {
	path string
	log  *slog.Logger

	mu         sync.Mutex
	histories  map[string]history // by absolute path
	refusals   map[string]error   // likewise
	inUse      map[string]bool    // likewise; see Use
	overridden string             // see Override
}

// history is the record of one file.
type history struct {
	Name string   `json:"name"` // of the part
	Part Part     `json:"part"` // in effect
	File Revision `json:"file"` // only its digest; an earlier release may have recorded another one than that of Part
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
		histories: map[string]history{}, refusals: map[string]error{},
	}
	var doc accessDocument
	if err := load(a.path, &doc); err != nil {
		return nil, err
	}
	for path, h := range doc.Files {
		h.Part.Content = doc.Contents[h.Part.Digest]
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
	if err := a.writeLocked(); err != nil {
		a.log.Warn("cannot record the history of the password and ACL files", "err", err)
	}
}

func (a *AccessFiles) writeLocked() error {
	doc := accessDocument{a.histories, map[string][]byte{}}
	for _, h := range a.histories {
		doc.Contents[h.Part.Digest] = h.Part.Content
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

func historyOf(name string, content []byte) history {
	digest := Digest(content)
	return history{Name: name, Part: Part{Digest: digest, Content: content}, File: Revision{Digest: digest}}
}

const emptiedRemedy = "restore the file, or write a comment in it to remove all entries"

// Refusal is why the content of a file cannot take effect: ErrEmptied.
type Refusal struct{ Path string }

func (r *Refusal) Error() string { return fmt.Sprintf("%s: %v; %s", r.Path, ErrEmptied, r.Remedy()) }
func (*Refusal) Unwrap() error   { return ErrEmptied }

// Remedy describes what the operator can do.
func (*Refusal) Remedy() string { return emptiedRemedy }

// Check returns and records the Refusal that Read would find. name is a setting that names this kind of file.
func (a *AccessFiles) Check(name, path string, content []byte) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	key := absolute(path)
	if !a.histories[key].Part.isEmptiedBy(name, content) {
		return nil
	}
	a.refusals[key] = &Refusal{path}
	return a.refusals[key]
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

// Read returns the content that is in effect once a file has the given one. The error is from validate; after that or a Refusal,
// nothing has changed.
func (a *AccessFiles) Read(name, path string, content []byte, validate func([]byte) error) ([]byte, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	key := absolute(path)
	h, override := a.histories[key], a.overridden == key
	if override {
		a.overridden = ""
	}
	if h.Part.isEmptiedBy(name, content) && !override {
		refusal := &Refusal{path}
		if a.refusals[key] == nil {
			a.log.Error("cannot use a changed file, keeping the previous version", "file", path, "err", refusal)
		}
		a.refusals[key] = refusal
		return h.Part.Content, nil
	}
	if next := historyOf(name, content); next.Part.Digest != h.Part.Digest {
		if err := validate(content); err != nil {
			return nil, err
		}
		a.histories[key] = next
		a.saveLocked()
	}
	delete(a.refusals, key)
	return content, nil
}

// Compare compares the users and ACLs in effect with the files. cfg is the configuration in effect.
func (a *AccessFiles) Compare(cfg *config.Config) (d config.Drift) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, f := range cfg.FilesInUse() {
		h, known := a.histories[absolute(f.Path)] // a pipe, which can be read only once, is not
		if !known {
			continue
		}
		read := textfile.ReadUnchecked
		if isPasswordFile(h.Name) {
			read = textfile.Read
		}
		if content, err := read(f.Path); err != nil {
			d = d.Plus(config.UnusableFile(h.Name, f.Path))
		} else {
			d = d.Plus(h.Part.Compare(h.Name, f.Path, content))
		}
	}
	return d
}

// PreviewAccessFiles returns the result of Compare after a start with a configuration. It writes nothing.
func PreviewAccessFiles(cfg *config.Config) (config.Drift, error) {
	a, err := OpenAccessFiles(cfg.DataDir, slog.New(slog.DiscardHandler))
	if err != nil {
		return config.Drift{}, err
	}
	maps.DeleteFunc(a.histories, func(path string, h history) bool {
		content, err := os.ReadFile(path)
		return err != nil || !h.Part.isEmptiedBy(h.Name, content) // validation reports the error, and any other content takes effect
	})
	return a.Compare(cfg), nil
}
