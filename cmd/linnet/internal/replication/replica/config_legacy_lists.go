package replica

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// A node of release 0.4 writes each version of a replicated list to its configuration file once, and records that in
// datadir.ListsFile. An upgrade has the same result as a restart of that release: the file wins if it has had the current
// version, and the replicated list wins otherwise.

func (c *Configuration) legacyLists() (map[config.List]string, error) {
	sections := map[config.List]string{}
	raw, err := c.optionalFile(legacyListsFile)
	if len(raw) > 0 {
		err = json.Unmarshal(raw, &sections)
	}
	return sections, err
}

// writtenLists returns the digests of the versions that were written to this node's file.
func (c *Configuration) writtenLists() map[config.List]string {
	var digests map[config.List]string
	raw, err := os.ReadFile(filepath.Join(c.dataDir, datadir.ListsFile))
	if err != nil || json.Unmarshal(raw, &digests) != nil || digests == nil { // release 0.4 would write all lists again
		return map[config.List]string{}
	}
	return digests
}

// importLists returns the lists whose digests are not in imported, and adds those. own is this node's configuration, or nil.
func (c *Configuration) importLists(own *config.Config, imported map[string]string) (lists []*config.ListText, err error) {
	sections, err := c.legacyLists()
	if err != nil {
		return nil, err
	}
	written := c.writtenLists()
	for _, list := range config.Lists {
		section, sum := sections[list], revisions.Digest([]byte(sections[list]))
		if section == "" || sum == imported[string(list)] {
			continue
		}
		if own != nil && sum == written[list] {
			section = list.Section(own)
		}
		text, err := config.ReadList(list, "the cluster's "+string(list), []byte(section))
		if err != nil {
			return nil, err
		}
		lists, imported[string(list)] = append(lists, text), sum
	}
	return lists, nil
}

// firstEntryLocked returns the entry with the files of p, this node's settings, and the lists of an earlier release.
func (c *Configuration) firstEntryLocked(cfg *config.Config, p Proposal) (*entry, error) {
	own, empty := cfg.WithoutStored(), c.entry.next()
	empty.Version = 0
	lists, err := c.importLists(own, empty.Legacy)
	if err != nil {
		return nil, err
	}
	for _, text := range lists {
		if !text.Matches(own) {
			own = text.With(own)
		}
	}
	p.add(filesOf(cfg)[0], revisions.Proposed{Revision: revisions.SettingsOf(own)})
	e, _, _ := empty.with(p)
	if lists != nil {
		e.outdateSettings()
	}
	return e, nil
}

// outdateSettings keeps the current configuration files from being committed, since they may lack an imported list.
func (e *entry) outdateSettings() {
	settings := e.Parts[revisions.Settings]
	settings.Oldest = e.Version
	e.Parts[revisions.Settings] = settings
}

// withLegacyListsLocked returns e, or a later entry that has the lists of an earlier release as stored changes.
func (c *Configuration) withLegacyListsLocked(cfg *config.Config, e *entry) (*entry, error) {
	var own *config.Config
	if s := c.sources[""]; s.arrived == atStart && s.err == nil {
		own, _ = config.Parse(cfg.SourceFile(), s.Content) // this package has generated it
	}
	next := e.next()
	lists, err := c.importLists(own, next.Legacy)
	if err != nil || lists == nil {
		return e, err
	}
	cfg, err = c.compose(cfg, e)
	for i := 0; i < len(lists) && err == nil; i++ {
		cfg, err = cfg.Edit(time.Now(), lists[i].ChangesFrom(cfg)...)
	}
	if err != nil {
		return nil, fmt.Errorf("import the lists of the previous release: %w", err)
	}
	next.Changes = cfg.Stored().Encode()
	next.outdateSettings()
	return next, nil
}

// hasOnlyStoredChangesLocked reports whether committing the settings of a file would change nothing. That is the case
// if release 0.4 has written the cluster's stored changes to it.
func (c *Configuration) hasOnlyStoredChangesLocked(f config.SharedFile, s *source) bool {
	if f.Path != "" || s.err != nil || len(c.entry.Legacy) == 0 {
		return false
	}
	before, errBefore := c.compose(c.current, c.entry)
	after, errAfter := c.compose(c.current, c.entryWithLocked(f, s))
	return errBefore == nil && errAfter == nil && before.ComparableSettings() == after.ComparableSettings()
}
