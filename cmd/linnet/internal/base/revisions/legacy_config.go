package revisions

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// savedChanges is how releases 0.6 to 0.8 recorded the run-time changes that a single broker saved in its YAML file, along with a
// stamp. The record lasts as long as that file has a stamp. They become stored changes when it loses the stamp: at the first start,
// or, if it has been edited since they were saved, when a deployment replaces it.
type savedChanges struct {
	Stamp   uint64               `json:"stamp,omitempty"`   // the highest that the file has had
	Saved   config.StoredChanges `json:"saved,omitempty"`   // names the settings and entries, without their values
	Written []byte               `json:"written,omitempty"` // the last content in effect
	// Earlier has the last content with each stamp, or without one. The one that the operator has supplied last comes first.
	Earlier [][]byte `json:"earlier,omitempty"`
	// Merged identifies a new content and its stored changes, from before those are saved until the content is recorded.
	Merged string `json:"merged,omitempty"`
}

// hasSavedChangesIn reports whether the file of cfg descends from one that the broker has written. A restore may have moved it.
func (h ConfigHistory) hasSavedChangesIn(cfg *config.Config) bool {
	stamp := StampOf(cfg.Text())
	return len(h.Earlier) > 0 && stamp != "" && (h.isOf(cfg) || stamp == StampOf(h.Written))
}

// isUnedited reports whether the file of cfg differs from the deployed one only by the saved changes.
func (h ConfigHistory) isUnedited(cfg *config.Config) bool {
	return h.hasSavedChangesIn(cfg) && bytes.Equal(cfg.Text(), h.Written) && StampOf(h.Earlier[0]) == ""
}

// baseOf returns the last content with a stamp, or without one for "". If there is none, it returns the last that was supplied.
func (s savedChanges) baseOf(stamp string) (content []byte, found bool) {
	i := slices.IndexFunc(s.Earlier, func(content []byte) bool { return StampOf(content) == stamp })
	return s.Earlier[max(i, 0)], i >= 0
}

// earlierWith returns Earlier once the operator has supplied a content.
func (s savedChanges) earlierWith(content []byte) [][]byte {
	others := slices.DeleteFunc(slices.Clone(s.Earlier), func(other []byte) bool { return StampOf(other) == StampOf(content) })
	return slices.Insert(others, 0, content)
}

// isReplacedBy reports whether a content is not an edit of Written. A later stamp means that the record is from a backup.
func (s savedChanges) isReplacedBy(content []byte) bool {
	return len(s.Saved) > 0 && len(s.Earlier) > 0 && StampOf(content) != StampOf(s.Written) && stampNumber(content) <= s.Stamp
}

// withLost adds the saved changes to the stored ones, for a file that has replaced Written.
func (s savedChanges) withLost(cfg *config.Config, stored config.StoredChanges) (config.StoredChanges, error) {
	stamp := StampOf(cfg.Text())
	base, found := s.baseOf(stamp)
	if !found && stamp != "" {
		return nil, fmt.Errorf("%s is a copy that is too old to be merged with the run-time changes of an earlier release; "+
			"to apply it although that may revert them, delete its line %q", cfg.SourceFile(), StampPrefix+stamp)
	}
	if cfg.FileIsEmpty() && !isBlank(base) {
		return nil, cfg.EmptyFileError()
	}
	all := stored.Replayed(s.Saved, cfg.FileName, base, s.Written)
	return all, cfg.CheckReplayed(stored, all, s.Written)
}

func mergeID(cfg *config.Config, stored config.StoredChanges) string {
	return Digest(append(stored.Encode(), cfg.Text()...))
}

// Storing returns the history before the stored changes of a configuration are saved. Once they are, they do not apply to
// Written, so a start after a crash must not merge them again.
func (h ConfigHistory) Storing(cfg *config.Config) ConfigHistory {
	if h.isOf(cfg) && h.isReplacedBy(cfg.Text()) {
		h.Merged = mergeID(cfg, cfg.Stored())
	}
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

// MoveSavedChanges stores the changes that an earlier release has saved in the file of cfg, and gives that file the content that the
// operator has last supplied. It returns the same settings, or cfg itself if that would lose an edit or move nothing. The caller holds
// the lock on the data directory. check validates a configuration.
func MoveSavedChanges(cfg *config.Config, check func(*config.Config) error) (*config.Config, error) {
	h, err := LoadConfigHistory(cfg.DataDir)
	if err != nil || !h.isUnedited(cfg) || wholefile.Replaceable(cfg.FileName) != nil {
		return cfg, err
	}
	next, err := h.moved(cfg, check)
	if err != nil {
		return cfg, err
	}
	h.Path = absolute(cfg.FileName)
	h.Merged = mergeID(next, next.Stored())
	if err := h.save(cfg.DataDir); err != nil {
		return cfg, err
	}
	changes := datadir.ChangesIn(cfg.DataDir)
	if err := changes.Save(next.Stored()); err != nil {
		return cfg, err
	}
	if err := rewriteOnce(cfg.DataDir, cfg.FileName, cfg.Text(), next.Text()); err != nil {
		return cfg, errors.Join(err, changes.Save(cfg.Stored()))
	}
	return next, nil
}

// moved returns the configuration that results from MoveSavedChanges. It fails unless that has the same settings.
func (s savedChanges) moved(cfg *config.Config, check func(*config.Config) error) (*config.Config, error) {
	deployed, err := cfg.WithVersion(s.Earlier[0])
	if err != nil {
		return nil, err
	}
	stored := cfg.Stored().Replayed(s.Saved, cfg.FileName, s.Earlier[0], s.Written)
	if err := deployed.CheckReplayed(cfg.Stored(), stored, s.Written); err != nil {
		return nil, err
	}
	next, err := deployed.WithStored(stored, check)
	if err != nil {
		return nil, err
	}
	if changed := config.Changes(cfg, next); len(changed) > 0 {
		return nil, fmt.Errorf("that would change %s", changed[0].Key)
	}
	return next, nil
}
