package serve

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/bridges"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/restext"
	"github.com/linnetmq/linnet/rest"
)

// listFile changes rules, bridges and histories for the management API as an operator would: it edits the
// configuration file and reloads it. The file thus remains the only source of truth.
type listFile struct {
	reloader *reloader
	bridges  *bridges.Set

	mu sync.Mutex // one change at a time
}

// Manage adds the file to the API's options.
func (f *listFile) Manage(o *rest.Options) { o.RuleFile = f }

// Read implements rest.RuleFile.
func (f *listFile) Read() rest.WrittenRules {
	cfg := f.reloader.config()
	found := rest.WrittenRules{File: cfg.FileName, Rules: []rest.WrittenRule{}}
	text, _, err := config.RuleList.Read(cfg)
	if err == nil {
		for _, r := range text.Entries() {
			found.Rules = append(found.Rules, rest.WrittenRule{Name: r.Name, Enabled: r.Enabled, Text: r.Text})
		}
		err = f.checkWritable(config.RuleList, cfg)
	}
	found.ReadOnly = errorText(err)
	return found
}

// ReadList implements restext.ListFile.
func (f *listFile) ReadList(key string) restext.ConfigEntries {
	cfg, list := f.reloader.config(), config.List(key)
	found := restext.ConfigEntries{File: cfg.FileName}
	text, _, err := list.Read(cfg)
	if err == nil {
		for i, e := range text.Entries() {
			masked, err := text.Masked(i)
			found.Entries = append(found.Entries, restext.ConfigEntry{Name: e.Name, Text: masked, Restricted: errorText(cmp.Or(err, text.CheckEditable(i)))})
		}
		err = f.checkWritable(list, cfg)
	}
	found.ReadOnly = errorText(err)
	return found
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Change implements rest.RuleFile.
func (f *listFile) Change(c rest.RuleChange) (name string, err error) {
	name, _, err = f.ChangeEntry(string(config.RuleList), restext.EntryChange(c))
	return name, err
}

// ChangeEntry replicates a change, writes the file and reloads it. Replication comes first because applying a change
// can delete messages. If the reload refuses the change, the file and the cluster get the old text again.
func (f *listFile) ChangeEntry(key string, c restext.EntryChange) (name string, discarded []string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	current, list := f.reloader.config(), config.List(key)
	old, raw, err := list.Read(current)
	if err == nil {
		err = f.checkWritable(list, current)
	}
	if err != nil {
		return "", nil, err
	}
	loaded, err := f.loadUnchanged(current)
	if err != nil {
		return "", nil, err
	}
	d, err := newDraft(list, old, c, current, loaded) // the broker must be able to start with the file, too
	if err != nil {
		return "", nil, err
	}
	lists := f.reloader.lists
	if err := lists.Propose(list, d.text); err != nil {
		return "", nil, err
	}
	if err := current.ReplaceFile(d.text.Bytes()); err != nil {
		return "", nil, errors.Join(err, lists.Publish(current))
	}
	if _, err = f.reloader.reload(); err != nil && f.reloader.config() == current {
		return "", nil, errors.Join(err, current.ReplaceFile(raw), lists.Publish(current))
	}
	return d.name, d.discarded, err
}

// checkWritable returns an error if the broker must not or cannot change a list in the file.
func (f *listFile) checkWritable(list config.List, cfg *config.Config) error {
	return cmp.Or(list.CheckNoVariables(cfg), f.reloader.lists.Problem(), cfg.CheckWritable())
}

// loadUnchanged loads the file, and fails if a reload would pick up somebody else's unfinished edits.
func (f *listFile) loadUnchanged(current *config.Config) (*config.Config, error) {
	loaded, err := f.reloader.load()
	if err != nil {
		return nil, fmt.Errorf("fix the configuration file first: %w", err)
	}
	var waiting []string
	for _, c := range config.Changes(current, loaded) {
		if c.Live {
			waiting = append(waiting, c.Key)
		}
	}
	if len(waiting) > 0 {
		return nil, fmt.Errorf("the configuration file has changes that are not applied yet (%s); reload it first, or revert them", strings.Join(waiting, ", "))
	}
	return loaded, nil
}

// draft is the file after a change that has not been saved.
type draft struct {
	text      *config.ListText
	index     int      // of the changed entry
	name      string   // its new name; "" if it was deleted
	discarded []string // see config.ListText.Put
}

// newDraft makes a change, and checks that the resulting list is valid in each of the configurations.
func newDraft(list config.List, text *config.ListText, c restext.EntryChange, configs ...*config.Config) (*draft, error) {
	missing, invalid := restext.ErrNoEntry, restext.ErrBadEntry
	if list == config.RuleList {
		missing, invalid = rest.ErrNoRule, rest.ErrBadRule
	}
	d := &draft{text: text, index: len(text.Entries())}
	if c.Name != "" {
		if d.index = text.Index(c.Name); d.index < 0 {
			return nil, missing
		}
	}
	err := d.edit(c)
	for i := 0; i < len(configs) && err == nil; i++ {
		err = checkLists(d.text.With(configs[i]))
	}
	switch {
	case err == nil:
		return d, nil
	case c.Delete && (list != config.RuleList || d.text == nil):
		return nil, fmt.Errorf("other settings depend on this %s; change them first: %w", list.Noun(), err)
	case len(d.discarded) > 0:
		return nil, fmt.Errorf("%w: %w\n%s", invalid, err, d.discardWarning())
	}
	return nil, fmt.Errorf("%w: %w", invalid, err)
}

func (d *draft) edit(c restext.EntryChange) (err error) {
	if c.Delete {
		d.text, err = d.text.Remove(d.index)
		return err
	}
	if c.Text != "" || c.Name == "" {
		d.text, d.discarded, err = d.text.Put(d.index, c.Text)
	}
	if err == nil && c.Enabled != nil {
		d.text, err = d.text.Switch(d.index, *c.Enabled)
	}
	if err == nil {
		d.name = d.text.Entries()[d.index].Name
	}
	return err
}

func (d *draft) discardWarning() string {
	return "The target's address or security settings have changed, so these saved secrets are not used: " + strings.Join(d.discarded, ", ") + ". Enter them again."
}

// checkLists returns an error if the broker would not start with the rules, bridges and histories of cfg.
func checkLists(cfg *config.Config) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	return bridges.Check(cfg)
}

var (
	_ rest.RuleFile    = (*listFile)(nil)
	_ restext.ListFile = (*listFile)(nil)
)
