package replica

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

const (
	entryFile    = "configuration" // the replicated file: a ZIP archive with a manifest and each content under its digest
	manifestName = "manifest.json"
	entryFormat  = 1

	maxEntryBytes = 16 << 20 // of all contents; the limit of a replicated file
)

// entry is one version of the cluster's configuration. It is not modified once it is in use.
type entry struct {
	Format  int                       `json:"format"`
	Version uint64                    `json:"version"` // 0 until the first one is committed
	Parts   map[string]revisions.Part `json:"parts"`
	Changes json.RawMessage           `json:"changes,omitempty"` // config.StoredChanges
	// Defaults has the explicit defaults that have been committed as edits. See config_defaults.go.
	Defaults []string `json:"defaults,omitempty"`

	// See config_legacy.go.
	Legacy   map[string]string `json:"legacy,omitempty"`
	imported bool              // it has users that are not in the committed entry
}

// next returns a copy with the following version.
func (e *entry) next() *entry {
	next := &entry{Format: entryFormat, Version: e.Version + 1, Parts: map[string]revisions.Part{}, Changes: e.Changes, Legacy: map[string]string{}}
	next.Defaults = e.Defaults
	maps.Copy(next.Parts, e.Parts)
	maps.Copy(next.Legacy, e.Legacy)
	return next
}

// with returns the next version with the edits of a proposal, and the names of the changed parts. It returns e if there are none,
// or if one of its files cannot be merged.
func (e *entry) with(p Proposal) (next *entry, changed []string, err error) {
	if p.Reset {
		return e.resetTo(p), slices.Sorted(maps.Keys(p.Parts)), nil
	}
	next = e.next()
	for _, name := range slices.Sorted(maps.Keys(p.Parts)) {
		decided, v, err := e.Parts[name].Decide(name, p.Parts[name], next.Version)
		if err != nil {
			return e, nil, fmt.Errorf("%s: cannot commit this node's file, because %w; %s", name, err, overrideAdvice)
		}
		if name == revisions.Settings {
			decided.Listeners = p.Listeners
		}
		if v == revisions.New {
			next.Parts[name], changed = decided, append(changed, name)
		}
	}
	if err := next.editDefaults(p.Defaults); err != nil {
		return e, nil, err
	}
	if !slices.Equal(next.Defaults, e.Defaults) {
		changed = append(changed, defaultsName)
	}
	if changed == nil {
		return e, nil, nil
	}
	return next, changed, nil
}

const overrideAdvice = `deploy the current file, or run "linnet reload --override" on this node to replace the cluster's version`

// settingsFor returns a node's configuration with the committed settings, and without run-time changes.
func (e *entry) settingsFor(cfg *config.Config) (*config.Config, error) {
	if settings, committed := e.Parts[revisions.Settings]; committed {
		return cfg.WithCommitted(string(settings.Content))
	}
	return cfg.WithoutStored(), nil
}

// partOf returns the committed content of a file.
func (e *entry) partOf(f config.SharedFile) (p revisions.Part, committed bool) {
	for _, key := range f.Keys {
		if p, committed = e.Parts[key]; committed {
			break
		}
	}
	return p, committed
}

// contents returns the contents by digest.
func (e *entry) contents() map[string][]byte {
	all := map[string][]byte{}
	for _, p := range e.Parts {
		all[p.Digest] = p.Content
	}
	return all
}

func (e *entry) size() int {
	n := len(e.Changes)
	for _, content := range e.contents() {
		n += len(content)
	}
	return n
}

func (e *entry) encode() (_ []byte, err error) {
	files := e.contents()
	if files[manifestName], err = json.Marshal(e); err != nil {
		return nil, err
	}
	var b bytes.Buffer
	archive := zip.NewWriter(&b)
	archive.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) { return flate.NewWriter(w, flate.BestSpeed) })
	for name, content := range files {
		w, err := archive.Create(name)
		if err == nil {
			_, err = w.Write(content)
		}
		if err != nil {
			return nil, err
		}
	}
	err = archive.Close()
	return b.Bytes(), err
}

// decodeEntry returns an empty entry for empty input.
func decodeEntry(raw []byte) (*entry, error) {
	e := new(entry)
	if len(raw) == 0 {
		return e, nil
	}
	archive, err := zip.NewReader(bytes.NewReader(raw), int64(len(raw)))
	if err != nil {
		return nil, err
	}
	manifest, err := fs.ReadFile(archive, manifestName)
	if err == nil {
		err = json.Unmarshal(manifest, e)
	}
	if err != nil {
		return nil, err
	}
	if e.Format != entryFormat {
		return nil, errors.New("it has the format of a later release; upgrade this node")
	}
	for name, p := range e.Parts {
		if p.Content, err = fs.ReadFile(archive, p.Digest); err != nil {
			return nil, err
		}
		e.Parts[name] = p
	}
	return e, nil
}
