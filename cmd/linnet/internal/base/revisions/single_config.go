package revisions

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// maxEarlier bounds ConfigHistory.Earlier.
const maxEarlier = 16

// ConfigHistory is a single broker's record of its configuration file. The broker stamps the file when it saves a change
// there, which shows what the next content was edited from. No method modifies it.
type ConfigHistory struct {
	Path   string `json:"path"`             // absolute
	Digest string `json:"digest,omitempty"` // of the content in effect
	Stamp  uint64 `json:"stamp,omitempty"`  // the highest that the file has had
	// Saved names the settings and entries that the API has changed in the file. Their values are in Written.
	Saved   config.StoredChanges `json:"saved,omitempty"`
	Written []byte               `json:"written,omitempty"` // the last content with the current stamp
	// Earlier has the deployed content, followed by the latest of those with older stamps.
	Earlier [][]byte `json:"earlier,omitempty"`
}

// LoadConfigHistory reads the history in a data directory, which is empty if there is none.
func LoadConfigHistory(dataDir string) (h ConfigHistory, err error) {
	err = load(filepath.Join(dataDir, datadir.ConfigHistoryFile), &h)
	return h, err
}

// Save writes the history to a data directory, whose lock the caller holds.
func (h ConfigHistory) Save(dataDir string) error {
	return save(filepath.Join(dataDir, datadir.ConfigHistoryFile), h)
}

// RecordApplied saves the result of Applied in the data directory of a configuration.
func RecordApplied(cfg *config.Config) error {
	h, err := LoadConfigHistory(cfg.DataDir)
	if next := h.Applied(cfg); err == nil && !reflect.DeepEqual(next, h) {
		return next.Save(cfg.DataDir)
	}
	return err
}

func (h ConfigHistory) isOf(cfg *config.Config) bool {
	return cfg.SourceFile() != "" && h.Path == absolute(cfg.SourceFile())
}

// isReplacedBy reports whether a content is not an edit of Written. A later stamp means that the history is from a backup.
func (h ConfigHistory) isReplacedBy(content []byte) bool {
	return StampOf(content) != StampOf(h.Written) && stampNumber(content) <= h.Stamp
}

// configRevision does not distinguish between empty files.
func configRevision(content []byte) Revision {
	if isBlank(content) {
		return Of(nil)
	}
	return Of(content)
}

// baseOf returns the revision that a content was edited from.
func (h ConfigHistory) baseOf(content []byte) Revision {
	switch i := slices.IndexFunc(h.Earlier, func(old []byte) bool { return StampOf(old) == StampOf(content) }); {
	case len(h.Saved) == 0, len(h.Earlier) == 0, !h.isReplacedBy(content):
		return Revision{h.Written, h.Digest}
	case i >= 0, StampOf(content) == "":
		return configRevision(h.Earlier[max(i, 0)])
	}
	return Of(content) // a copy from an unknown time has no edits that could be recognized
}

// read returns the part that results from a content of the file.
func (h ConfigHistory) read(content []byte, stored config.StoredChanges) (Part, error) {
	p := Part{Digest: h.Digest, Content: h.Written, saved: h.Saved, stored: stored}
	p, _, err := p.Decide(configFile, Proposed{Revision: configRevision(content), Base: new(h.baseOf(content))}, 0)
	return p, err
}

// Changes returns the stored changes for a configuration that was just loaded, with those that its file has lost. It
// fails if the file has become empty.
func (h ConfigHistory) Changes(cfg *config.Config, stored config.StoredChanges) (config.StoredChanges, error) {
	if !h.isOf(cfg) {
		return stored, nil
	}
	p, err := h.read(cfg.Text(), stored)
	if errors.Is(err, ErrEmptied) {
		err = cfg.EmptyFileError()
	}
	return p.stored, err
}

// Applied returns the history once a configuration is in effect, and the result of Changes has been stored.
func (h ConfigHistory) Applied(cfg *config.Config) ConfigHistory {
	if cfg.SourceFile() == "" {
		return h
	}
	if wasMoved := h.Written != nil && StampOf(cfg.Text()) == StampOf(h.Written); !h.isOf(cfg) && !wasMoved { // as by a restore
		h = ConfigHistory{Stamp: h.Stamp}
	}
	p, _ := h.read(cfg.Text(), nil) // after an error it is unchanged
	next := ConfigHistory{Path: absolute(cfg.SourceFile()), Digest: p.Digest, Stamp: max(h.Stamp, stampNumber(cfg.Text()))}
	if len(p.saved) > 0 {
		next.Saved, next.Written, next.Earlier = p.saved, p.Content, slices.Clone(h.Earlier)
	}
	if len(next.Earlier) > 0 && isBlank(next.Earlier[0]) && p.Digest != h.Digest {
		next.Earlier[0] = []byte("#\n") // it was edited in place, so an empty file is no longer a mere redeployment
	}
	return next
}

// Edited returns the history after the API has saved edits in the file, which turned one configuration into another.
func (h ConfigHistory) Edited(from, to *config.Config, edits []config.StoredChange) ConfigHistory {
	h = h.Applied(from)
	if h.Earlier = append(slices.Clone(h.Earlier), from.Text()); len(h.Earlier) > maxEarlier {
		h.Earlier = slices.Delete(h.Earlier, 1, 2)
	}
	h.Digest, h.Stamp, h.Written, h.Saved = Digest(to.Text()), stampNumber(to.Text()), to.Text(), h.Saved.WithNamesOf(edits)
	return h
}

// Restamped returns the content of a YAML file with the next stamp as its last line.
func (h ConfigHistory) Restamped(content []byte) []byte {
	var text []byte
	for line := range bytes.Lines(content) {
		if !bytes.HasPrefix(line, []byte(StampPrefix)) {
			text = append(text, line...)
		}
	}
	lineEnd := "\n"
	if bytes.HasSuffix(text, []byte("\r\n")) {
		lineEnd = "\r\n"
	}
	return fmt.Appendf(text, "%s%d%s", StampPrefix, max(h.Stamp, stampNumber(content))+1, lineEnd)
}

// DiscardLost discards changes that the configuration file on disk has lost, and returns their IDs. Such changes are not
// stored yet if they keep that file from being loaded. The caller holds the lock on the data directory.
func DiscardLost(dataDir string, ids []string) (removed []string, err error) {
	h, err := LoadConfigHistory(dataDir)
	if content, unread := os.ReadFile(h.Path); err != nil || unread != nil || !h.isReplacedBy(content) {
		return nil, err
	}
	if h.Saved, removed, _ = h.Saved.Without(ids...); len(removed) == 0 { // the caller reports an unknown ID
		return nil, nil
	}
	return removed, h.Save(dataDir)
}

// MayHaveLostDataDir reports whether the configuration file is empty, and may have named another data directory before.
// That one has its history, but cannot be found.
func MayHaveLostDataDir(cfg *config.Config) bool {
	return cfg.DataDir == config.DefaultData && cfg.FileIsEmpty() && !datadir.Exists(cfg.DataDir, datadir.LockFile)
}
