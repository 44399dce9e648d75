package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/wholefile"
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

func readLegacyList(list config.List, section string) (*config.ListText, error) {
	return config.ReadList(list, "the cluster's "+string(list), []byte(section))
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
		text, err := readLegacyList(list, section)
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

// exportListsLocked replicates the lists that an entry changes. Once all nodes are upgraded it removes them instead, so
// that an outdated list cannot overwrite a file after a rollback.
func (c *Configuration) exportListsLocked(e *entry) error {
	sections, err := c.legacyLists()
	if err != nil || e.Upgraded && len(sections) == 0 {
		return err
	}
	before, errBefore := c.compose(c.current, c.entry)
	after, errAfter := c.compose(c.current, e)
	if err := errors.Join(errBefore, errAfter); err != nil {
		return err
	}
	changed := false
	for _, list := range config.Lists {
		switch section := list.Section(after); {
		case section == list.Section(before), list == config.ConsumerList: // release 0.4 does not have that list
		case !e.Upgraded:
			sections[list], e.Legacy[string(list)], changed = section, revisions.Digest([]byte(section)), true
		case sections[list] != "":
			delete(sections, list)
			e.Legacy[string(list)], changed = revisions.Digest(nil), true
		}
	}
	raw, err := json.Marshal(sections)
	if err != nil || !changed {
		return err
	}
	return c.term.PutFile(legacyListsFile, raw)
}

// catchUpFileLocked writes the committed lists that this node's file has missed, because they were saved while it was
// upgraded and other nodes were not. Otherwise the next edit of the file would undo them.
func (c *Configuration) catchUpFileLocked() {
	c.sawLegacyNodes = c.sawLegacyNodes || !c.entry.Upgraded && c.hasLegacyNodes()
	s, settings := c.sources[""], c.entry.Parts[revisions.Settings]
	if !c.sawLegacyNodes || s.arrived != atStart || s.Digest == settings.Digest || c.caughtUp == c.entry.Version {
		return
	}
	if c.caughtUp = c.entry.Version; !c.current.IsWritable() || c.rereadLocked(settingsFile, nil).arrived != atStart {
		return
	}
	if err := c.writeMissedLists(settings.Content); err != nil { // reportLocked raises the alarm
		c.log().Warn("cannot update the configuration file from the cluster", "file", c.current.FileName, "err", err)
	}
	c.rereadLocked(settingsFile, nil)
}

func (c *Configuration) writeMissedLists(settings []byte) error {
	committed, parseErr := config.Parse("the cluster's configuration", settings)
	sections, err := c.legacyLists()
	if err := errors.Join(parseErr, err); err != nil {
		return err
	}
	written := c.writtenLists()
	for list, section := range sections {
		text, err := readLegacyList(list, section)
		if err != nil {
			return err
		}
		if written[list] == revisions.Digest([]byte(section)) || !text.Matches(committed) {
			continue
		}
		if err := replaceList(c.current, list, text); err != nil {
			return err
		}
		c.log().Info("configuration file updated from the cluster", "file", c.current.FileName, "changed", list)
		written[list] = revisions.Digest([]byte(section))
		raw, _ := json.Marshal(written) // cannot fail for this type
		if err := wholefile.Replace(filepath.Join(c.dataDir, datadir.ListsFile), raw, wholefile.Own); err != nil {
			return err
		}
	}
	return nil
}

// replaceList gives a list in the configuration file the entries of wanted.
func replaceList(cfg *config.Config, list config.List, wanted *config.ListText) error {
	text, _, err := list.Read(cfg)
	for err == nil && len(text.Entries()) > 0 {
		text, err = text.Remove(len(text.Entries()) - 1)
	}
	for i := 0; err == nil && i < len(wanted.Entries()); i++ {
		text, err = text.Add(wanted.Entries()[i].Text)
	}
	if err != nil {
		return err
	}
	return cfg.ReplaceFile(text.Bytes())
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
