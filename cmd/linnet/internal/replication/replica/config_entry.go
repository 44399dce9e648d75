package replica

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

const (
	entryFile    = "configuration" // the replicated file: a ZIP archive with a manifest and each content under its digest
	manifestName = "manifest.json"
	entryFormat  = 1

	// settingsPart is the name of the part with config.CommittedSettings. The others have the keys of config.SharedFile.
	settingsPart = "settings"

	maxEntryBytes = 16 << 20 // of all contents; the limit of a replicated file
	maxReplaced   = 256
)

// entry is one version of the cluster's configuration. It is not modified once it is in use.
type entry struct {
	Format  int             `json:"format"`
	Version uint64          `json:"version"` // 0 until the first one is committed
	Parts   map[string]part `json:"parts"`
	Changes json.RawMessage `json:"changes,omitempty"` // config.StoredChanges

	// See config_legacy.go.
	Legacy   map[string]string `json:"legacy,omitempty"`
	Upgraded bool              `json:"upgraded,omitempty"`
	imported bool              // it has users that are not in the committed entry
}

// part is the committed content of one file.
type part struct {
	Digest string `json:"digest"`
	// Replaced has the digests of earlier contents, each with the version that replaced it, and see proposed.editID.
	Replaced map[string]uint64 `json:"replaced,omitempty"`
	// Oldest is the first version that Replaced covers.
	Oldest uint64 `json:"oldest,omitempty"`
	// Managed means that the API has changed this password file, so the nodes update their own files.
	Managed bool `json:"managed,omitempty"`
	// Deployed is the digest of the last content that came from a file.
	Deployed string `json:"deployed,omitempty"`
	// Shadowed has the users that the API has changed, each with a digest of its line in the deployed file. That line is no edit,
	// even if it reaches a node late.
	Shadowed map[string]string `json:"shadowed,omitempty"`
	// Listeners are those of the node that proposed the settings, and show what the IDs in them stand for.
	Listeners map[string]*config.ListenerAccess `json:"listeners,omitempty"`

	content []byte
}

func digest(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// isNew reports whether a file, which a node has had since a version, is a change that the cluster has not seen. It is not if
// its content was committed at any time since then: the node has merely missed later changes.
func (p part) isNew(digest string, since uint64) bool {
	return digest != p.Digest && since >= p.Oldest && since >= p.Replaced[digest]
}

// mayBeRedeployed reports whether a password file may differ only in that it lacks the API's changes. After an upgrade
// from release 0.4, or a restore with another file, the deployed content is unknown.
func (p part) mayBeRedeployed(digest string) bool {
	return p.Managed && (p.Deployed == "" || p.Deployed == digest)
}

// with returns the part with the content that a version gives it.
func (p part) with(digest string, content []byte, version uint64) part {
	replaced := map[string]uint64{}
	for old, at := range p.Replaced {
		if len(p.Replaced) >= maxReplaced && at+maxReplaced/2 < version {
			p.Oldest = max(p.Oldest, at)
		} else {
			replaced[old] = at
		}
	}
	if p.Digest != "" {
		replaced[p.Digest] = version
	}
	p.Digest, p.content, p.Replaced = digest, content, replaced
	return p
}

// next returns a copy with the following version.
func (e *entry) next() *entry {
	next := &entry{Format: entryFormat, Version: e.Version + 1, Parts: map[string]part{}, Changes: e.Changes, Legacy: map[string]string{}, Upgraded: e.Upgraded}
	maps.Copy(next.Parts, e.Parts)
	maps.Copy(next.Legacy, e.Legacy)
	return next
}

// with returns the next version with the edits of a proposal, and the names of the changed parts. It returns e if there are none,
// or if one of its files cannot be merged.
func (e *entry) with(p Proposal) (next *entry, changed []string, err error) {
	next = e.next()
	for _, name := range slices.Sorted(maps.Keys(p.Parts)) {
		decided, v, err := e.Parts[name].decide(name, p.Parts[name], next.Version)
		if err != nil {
			return e, nil, fmt.Errorf("%s: cannot commit this node's file, because %w; %s", name, err, overrideAdvice)
		}
		if name == settingsPart {
			decided.Listeners = p.Listeners
		}
		if v == fileNew {
			next.Parts[name], changed = decided, append(changed, name)
		}
	}
	if changed == nil {
		return e, nil, nil
	}
	return next, changed, nil
}

const overrideAdvice = `deploy the current file, or run "linnet reload --override" on this node to replace the cluster's version`

// settingsFor returns a node's configuration with the committed settings, and without run-time changes.
func (e *entry) settingsFor(cfg *config.Config) (*config.Config, error) {
	if settings, committed := e.Parts[settingsPart]; committed {
		return cfg.WithCommitted(string(settings.content))
	}
	return cfg.WithoutStored(), nil
}

// partOf returns the committed content of a file.
func (e *entry) partOf(f config.SharedFile) (p part, committed bool) {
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
		all[p.Digest] = p.content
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
		if p.content, err = fs.ReadFile(archive, p.Digest); err != nil {
			return nil, err
		}
		e.Parts[name] = p
	}
	return e, nil
}
