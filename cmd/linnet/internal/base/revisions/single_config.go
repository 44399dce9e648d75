package revisions

import (
	"bytes"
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
// there. A file without that stamp is a deployment, which turns the saved changes into stored ones. They are then
// reconciled with the edits of the file, as in a cluster. No method modifies it.
type ConfigHistory struct {
	Path       string `json:"path"` // absolute
	HasContent bool   `json:"has_content,omitempty"`
	Stamp      uint64 `json:"stamp,omitempty"` // the highest that the file has had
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

// Changes returns the stored changes for a configuration that was just loaded, with those that its file has lost. It
// fails if the file has become empty.
func (h ConfigHistory) Changes(cfg *config.Config, stored config.StoredChanges) (config.StoredChanges, error) {
	switch {
	case !h.isOf(cfg):
		return stored, nil
	case h.HasContent && cfg.FileIsEmpty():
		return nil, fmt.Errorf("%s: %w", cfg.SourceFile(), config.ErrEmptyFile)
	case len(h.Saved) == 0, !h.isReplacedBy(cfg.Text()):
		return stored, nil
	}
	base := cfg.Text() // a copy from an unknown time has no edits that could be recognized
	if i := slices.IndexFunc(h.Earlier, func(old []byte) bool { return StampOf(old) == StampOf(base) }); i >= 0 {
		base = h.Earlier[i]
	} else if StampOf(base) == "" && len(h.Earlier) > 0 {
		base = h.Earlier[0]
	}
	return stored.Replayed(h.Saved, cfg.SourceFile(), base, h.Written), nil
}

// Applied returns the history once a configuration is in effect, and the result of Changes has been stored.
func (h ConfigHistory) Applied(cfg *config.Config) ConfigHistory {
	if cfg.SourceFile() == "" {
		return h
	}
	wasRestored := StampOf(cfg.Text()) == StampOf(h.Written) // perhaps to another directory
	next := ConfigHistory{Path: absolute(cfg.SourceFile()), HasContent: h.isOf(cfg) && h.HasContent || !cfg.FileIsEmpty()}
	next.Stamp = max(h.Stamp, stampNumber(cfg.Text()))
	if len(h.Saved) > 0 && (h.isOf(cfg) || wasRestored) && !h.isReplacedBy(cfg.Text()) {
		next.Saved, next.Written, next.Earlier = h.Saved, cfg.Text(), h.Earlier
	}
	return next
}

// Edited returns the history after the API has saved edits in the file, which turned one configuration into another.
func (h ConfigHistory) Edited(from, to *config.Config, edits []config.StoredChange) ConfigHistory {
	h = h.Applied(from)
	if h.Earlier = append(slices.Clone(h.Earlier), from.Text()); len(h.Earlier) > maxEarlier {
		h.Earlier = slices.Delete(h.Earlier, 1, 2)
	}
	h.HasContent, h.Stamp, h.Written, h.Saved = true, stampNumber(to.Text()), to.Text(), h.Saved.WithNamesOf(edits)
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
