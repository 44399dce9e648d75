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

// ConfigHistory.Earlier has room for at least this many contents, and for this many bytes.
const (
	earlierCount = 16
	earlierBytes = 1 << 20
)

// ConfigHistory is a single broker's record of its configuration file. The broker stamps the file when it saves a setting or
// entry there. From then on, a file changes only those of its fields that differ from the last version with the same stamp.
// No method modifies it.
type ConfigHistory struct {
	Path   string `json:"path"`             // absolute
	Digest string `json:"digest,omitempty"` // of the content in effect
	Stamp  uint64 `json:"stamp,omitempty"`  // the highest that the file has had
	// Saved names the settings and entries that the API has ever changed in the file.
	Saved   config.StoredChanges `json:"saved,omitempty"`
	Written []byte               `json:"written,omitempty"` // the content in effect, unless Saved is empty
	// Earlier has the last content with each stamp, or without one. The one that the operator has supplied last comes first.
	Earlier [][]byte `json:"earlier,omitempty"`
	// Merged identifies a new content and its stored changes, from before those are saved until the content is recorded.
	Merged string `json:"merged,omitempty"`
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

// Record updates the history in the data directory of a configuration with ConfigHistory.Storing, Applied or Reset.
func Record(cfg *config.Config, update func(ConfigHistory, *config.Config) ConfigHistory) error {
	h, err := LoadConfigHistory(cfg.DataDir)
	if next := update(h, cfg); err == nil && !reflect.DeepEqual(next, h) {
		return next.Save(cfg.DataDir)
	}
	return err
}

func (h ConfigHistory) isOf(cfg *config.Config) bool {
	return cfg.SourceFile() != "" && h.Path == absolute(cfg.SourceFile())
}

// isReplacedBy reports whether a content is not an edit of Written. A later stamp means that the history is from a backup.
func (h ConfigHistory) isReplacedBy(content []byte) bool {
	return len(h.Saved) > 0 && StampOf(content) != StampOf(h.Written) && stampNumber(content) <= h.Stamp
}

func hasStampOf(content []byte) func([]byte) bool {
	return func(other []byte) bool { return StampOf(other) == StampOf(content) }
}

// earlierWith returns Earlier with a content. To make room, it drops the oldest stamp other than the first.
func (h ConfigHistory) earlierWith(content []byte) [][]byte {
	all := slices.Clone(h.Earlier)
	if i := slices.IndexFunc(all, hasStampOf(content)); i >= 0 {
		all[i] = content
		return all
	}
	for len(all) >= earlierCount && len(slices.Concat(all...))+len(content) > earlierBytes {
		oldest := 1
		if StampOf(all[oldest]) == "" {
			oldest++
		}
		all = slices.Delete(all, oldest, oldest+1)
	}
	return append(all, content)
}

// configRevision does not distinguish between empty files.
func configRevision(content []byte) Revision {
	if isBlank(content) {
		return Of(nil)
	}
	return Of(content)
}

// baseOf returns the revision that a content was edited from, which has no digest if it is unknown.
func (h ConfigHistory) baseOf(content []byte) Revision {
	switch i := slices.IndexFunc(h.Earlier, hasStampOf(content)); {
	case len(h.Earlier) == 0, !h.isReplacedBy(content):
		return Revision{h.Written, h.Digest}
	case i >= 0, StampOf(content) == "":
		return configRevision(h.Earlier[max(i, 0)])
	}
	return Revision{}
}

// read returns the part that results from a content of the file.
func (h ConfigHistory) read(content []byte, stored config.StoredChanges) (Part, error) {
	p := Part{Digest: h.Digest, Content: h.Written, saved: h.Saved, stored: stored}
	p, _, err := p.Decide(configFile, Proposed{Revision: configRevision(content), Base: new(h.baseOf(content))}, 0)
	return p, err
}

// Changes returns the stored changes for a configuration that was just loaded, with those that its file has lost. It
// fails if the file has become empty, or cannot be merged.
func (h ConfigHistory) Changes(cfg *config.Config, stored config.StoredChanges) (config.StoredChanges, error) {
	if cfg.SourceFile() == "" || h.Merged == mergeID(cfg, stored) {
		return stored, nil
	}
	merged, err := h.merge(cfg, stored)
	if err != nil || !h.hasSavedChanges() || bytes.Equal(cfg.Text(), h.Written) {
		return merged, err
	}
	saved := config.StoredChanges{}.Replayed(h.Saved, configFile, h.Earlier[0], h.Written)
	return merged.WithDropped(saved, cfg), nil
}

// merge adds the saved changes that stay in effect although the file of cfg lacks them.
func (h ConfigHistory) merge(cfg *config.Config, stored config.StoredChanges) (config.StoredChanges, error) {
	if !h.isOf(cfg) {
		return stored, nil
	}
	p, err := h.read(cfg.Text(), stored)
	switch {
	case errors.Is(err, ErrEmptied):
		return nil, cfg.EmptyFileError()
	case errors.Is(err, ErrMissedCommit):
		err = fmt.Errorf("%s: %w, and is too old to be merged; to apply it although that may revert changes from the API, delete its line %q",
			cfg.SourceFile(), err, StampPrefix+StampOf(cfg.Text()))
	case err == nil && h.isReplacedBy(cfg.Text()):
		err = cfg.CheckReplayed(stored, p.stored, h.Written)
	}
	if err != nil {
		return nil, config.UnmergeableError{Err: err}
	}
	return p.stored, nil
}

// hasSavedChanges reports whether the broker has written to the file since the operator last supplied it.
func (h ConfigHistory) hasSavedChanges() bool {
	return len(h.Earlier) > 0 && !bytes.Equal(h.Earlier[0], h.Written)
}

// Deployed returns a loaded configuration without any run-time changes, whether they are stored or were saved in its file.
func (h ConfigHistory) Deployed(cfg *config.Config) (*config.Config, error) {
	if h.hasSavedChanges() && bytes.Equal(cfg.Text(), h.Written) {
		return cfg.WithVersion(h.Earlier[0])
	}
	return cfg.WithoutStored(), nil
}

// Reset returns the history of a new broker with a configuration, except that no stamp is used twice.
func (h ConfigHistory) Reset(cfg *config.Config) ConfigHistory {
	return ConfigHistory{Stamp: h.Stamp}.Applied(cfg)
}

// ForCandidate returns the history as if the file of cfg had been moved over the broker's file.
func (h ConfigHistory) ForCandidate(cfg *config.Config) ConfigHistory {
	if h.Path != "" && cfg.SourceFile() != "" {
		h.Path = absolute(cfg.SourceFile())
	}
	return h
}

func mergeID(cfg *config.Config, stored config.StoredChanges) string {
	return Digest(append(stored.Encode(), cfg.Text()...))
}

// Storing returns the history before the stored changes of a configuration are saved. Once they are, they no longer apply to
// Written, so a start after a crash must not merge them again.
func (h ConfigHistory) Storing(cfg *config.Config) ConfigHistory {
	if h.isOf(cfg) && h.isReplacedBy(cfg.Text()) {
		h.Merged = mergeID(cfg, cfg.Stored())
	}
	return h
}

// Applied returns the history once a configuration is in effect, and the result of Changes has been stored.
func (h ConfigHistory) Applied(cfg *config.Config) ConfigHistory {
	if cfg.SourceFile() == "" {
		return h
	}
	if wasMoved := StampOf(h.Written) != "" && StampOf(cfg.Text()) == StampOf(h.Written); !h.isOf(cfg) && !wasMoved { // as by a restore
		h = ConfigHistory{Stamp: h.Stamp}
	}
	p, _ := h.read(cfg.Text(), nil) // after an error it is unchanged
	next := ConfigHistory{Path: absolute(cfg.SourceFile()), Digest: p.Digest, Stamp: max(h.Stamp, stampNumber(cfg.Text()))}
	if len(h.Saved) == 0 {
		return next
	}
	next.Saved, next.Written, next.Earlier = h.Saved, p.Content, h.Earlier
	if p.Digest == h.Digest {
		return next
	}
	next.Earlier = slices.Insert(slices.DeleteFunc(h.earlierWith(h.Written), hasStampOf(p.Content)), 0, p.Content)
	if h.isReplacedBy(p.Content) {
		next.Saved = h.Saved.WithoutAdoptedRenames(cfg)
	} else if i := slices.IndexFunc(next.Earlier, isBlank); i > 0 {
		next.Earlier[i] = []byte("#\n") // it was edited in place, so an empty file is no longer a mere redeployment
	}
	return next
}

// Edited returns the history after the API has saved edits in the file, which turned one configuration into another.
func (h ConfigHistory) Edited(from, to *config.Config, edits []config.StoredChange) ConfigHistory {
	h = h.Applied(from)
	h.Earlier = h.earlierWith(from.Text())
	h.Digest, h.Stamp, h.Written, h.Saved = Digest(to.Text()), stampNumber(to.Text()), to.Text(), h.Saved.WithNamesOf(edits)
	return h
}

// MayHaveRememberKey reports whether one of the contents may have the value of access.remember_key.
func (h ConfigHistory) MayHaveRememberKey() bool {
	return slices.ContainsFunc(append([][]byte{h.Written}, h.Earlier...), func(content []byte) bool {
		if !bytes.Contains(content, []byte("remember_key")) {
			return false
		}
		cfg, err := config.ParseRecorded(h.Path, content)
		return err != nil || cfg.Access.RememberKey.Inline() != ""
	})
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
