package revisions

import (
	"bytes"
	"path/filepath"
	"reflect"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// ConfigHistory is a single broker's record of its configuration file, by which a start notices that the file has become empty.
// No method modifies it.
type ConfigHistory struct {
	Path   string `json:"path"`             // absolute
	Digest string `json:"digest,omitempty"` // of the content in effect
	savedChanges
}

// LoadConfigHistory reads the history in a data directory, which is empty if there is none.
func LoadConfigHistory(dataDir string) (h ConfigHistory, err error) {
	err = load(filepath.Join(dataDir, datadir.ConfigHistoryFile), &h)
	return h, err
}

// save writes the history to a data directory, whose lock the caller holds.
func (h ConfigHistory) save(dataDir string) error {
	return save(filepath.Join(dataDir, datadir.ConfigHistoryFile), h)
}

// Record updates the history in the data directory of a configuration with ConfigHistory.Storing or Applied.
func Record(cfg *config.Config, update func(ConfigHistory, *config.Config) ConfigHistory) error {
	h, err := LoadConfigHistory(cfg.DataDir)
	if next := update(h, cfg); err == nil && !reflect.DeepEqual(next, h) {
		return next.save(cfg.DataDir)
	}
	return err
}

func (h ConfigHistory) isOf(cfg *config.Config) bool {
	return cfg.SourceFile() != "" && h.Path == absolute(cfg.SourceFile())
}

// configDigest does not distinguish between empty files.
func configDigest(content []byte) string {
	if isBlank(content) {
		return Digest(nil)
	}
	return Digest(content)
}

// Changes returns the stored changes for a configuration that was just loaded, with the savedChanges that its file has lost. It
// fails if the file has become empty.
func (h ConfigHistory) Changes(cfg *config.Config, stored config.StoredChanges) (config.StoredChanges, error) {
	switch {
	case !h.isOf(cfg), h.Merged == mergeID(cfg, stored):
		return stored, nil
	case h.isReplacedBy(cfg.Text()):
		return h.withLost(cfg, stored)
	case cfg.FileIsEmpty() && h.Digest != "" && h.Digest != configDigest(nil):
		return nil, cfg.EmptyFileError()
	}
	return stored, nil
}

// ForCandidate returns the history as if the file of cfg had been moved over the broker's file.
func (h ConfigHistory) ForCandidate(cfg *config.Config) ConfigHistory {
	if h.Path != "" && cfg.SourceFile() != "" {
		h.Path = absolute(cfg.SourceFile())
	}
	return h
}

// Applied returns the history once a configuration is in effect, and the result of Changes has been stored.
func (h ConfigHistory) Applied(cfg *config.Config) ConfigHistory {
	if cfg.SourceFile() == "" {
		return h
	}
	next := ConfigHistory{Path: absolute(cfg.SourceFile()), Digest: configDigest(cfg.Text())}
	if h.hasSavedChangesIn(cfg) { // the next deployment may lack them
		next.savedChanges = savedChanges{Stamp: max(h.Stamp, stampNumber(cfg.Text())), Saved: h.Saved, Written: cfg.Text(), Earlier: h.Earlier}
		if !bytes.Equal(cfg.Text(), h.Written) {
			next.Earlier = h.earlierWith(cfg.Text())
		}
	}
	return next
}

// MayHaveLostDataDir reports whether the configuration file is empty, and may have named another data directory before.
// That one has its history, but cannot be found.
func MayHaveLostDataDir(cfg *config.Config) bool {
	return cfg.DataDir == config.DefaultData && cfg.FileIsEmpty() && !datadir.Exists(cfg.DataDir, datadir.LockFile)
}
