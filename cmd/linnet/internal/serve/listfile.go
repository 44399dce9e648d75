package serve

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/bridges"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// listFile changes rules, bridges and histories for the management API.
type listFile struct {
	reloader *reloader
	bridges  *bridges.Set
	rules    *bridges.Rules
	server   *mqtt.Server
}

// Manage adds the file to the API's options.
func (f *listFile) Manage(o *rest.Options) {
	o.RuleFile, o.Lists = f, f
	f.bridgeTester().Manage(o)
}

// Read implements rest.RuleFile.
func (f *listFile) Read() apitypes.WrittenRules {
	cfg := f.reloader.config()
	found := apitypes.WrittenRules{File: cfg.FileName, Rules: []apitypes.WrittenRule{}, ReadOnly: errorText(f.checkWritable(cfg))}
	for i, e := range config.RuleList.Effective(cfg) {
		found.Rules = append(found.Rules, apitypes.WrittenRule{Name: e.Name, Enabled: cfg.Rules[i].Enabled, Text: e.Text, Source: e.Source})
	}
	return found
}

// ReadList implements rest.ListFile.
func (f *listFile) ReadList(key string) apitypes.ConfigEntries {
	cfg, list := f.reloader.config(), config.List(key)
	found, readOnly := apitypes.ConfigEntries{File: cfg.FileName}, f.checkWritable(cfg)
	for _, e := range list.Effective(cfg) {
		text, err := list.Single(e.Text)
		if readOnly = cmp.Or(readOnly, err); err != nil {
			continue
		}
		masked, err := text.Masked(0)
		found.Entries = append(found.Entries, apitypes.ConfigEntry{
			Name: e.Name, Text: masked, Source: e.Source, Restricted: errorText(cmp.Or(err, text.CheckEditable(0))),
		})
	}
	found.ReadOnly = errorText(readOnly)
	return found
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Change implements rest.RuleFile.
func (f *listFile) Change(c rest.EntryChange) (name string, err error) {
	name, _, err = f.ChangeEntry(string(config.RuleList), c)
	return name, err
}

// ChangeEntry implements rest.ListFile.
func (f *listFile) ChangeEntry(key string, c rest.EntryChange) (name string, discarded []string, err error) {
	var d *draft
	finish := func(bool) {}
	_, err = f.reloader.change(func() (_ *draft, err error) {
		d, err = draftOf(config.List(key), c, f.reloader.current)
		if isRenamed := err == nil && c.Name != "" && !c.Delete && d.name != c.Name; isRenamed && config.List(key) == config.BridgeList {
			finish = f.bridges.CarryPause(c.Name, d.name)
		}
		return d, err
	})
	finish(err == nil)
	if err != nil {
		return "", nil, err
	}
	return d.name, d.discarded, nil
}

// checkWritable returns an error if the broker must not change its lists.
func (f *listFile) checkWritable(cfg *config.Config) error {
	if !cfg.RuntimeChanges {
		return errChangesOff
	}
	return nil
}

// draft is a change that has not been saved.
type draft struct {
	text      *config.ListText // has only the changed entry
	name      string           // its new name; "" if it was deleted
	discarded []string         // see config.ListText.Put

	next  *config.Config // the resulting configuration
	edits []config.StoredChange
}

// draftOf changes an entry that is in effect, and checks the result.
func draftOf(list config.List, c rest.EntryChange, cfg *config.Config) (d *draft, err error) {
	d, old, names := new(draft), "", list.Names(cfg)
	if i := slices.Index(names, c.Name); i >= 0 {
		old = list.Effective(cfg)[i].Text
	} else if c.Name != "" {
		return nil, missingEntry(list)
	}
	if d.text, err = list.Single(old); err != nil {
		return nil, err
	}
	if err := d.edit(c); err != nil {
		return nil, d.explain(list, c, list.RelativeToEntry(err))
	}
	s := d.change(list, c)
	if !c.Delete {
		s.Text = d.text.Entries()[0].Text
	}
	if s.Name != c.Name && slices.Contains(names, d.name) {
		return nil, d.explain(list, c, config.Problem{Key: "name", Text: "the name " + d.name + " is already used by another " + list.Noun()})
	}
	if d.name != c.Name && (d.name == "." || d.name == "..") { // a browser removes them from a path
		return nil, d.explain(list, c, config.Problem{Key: "name", Text: "the name " + d.name + " cannot be used in a URL; choose another"})
	}
	d.edits = []config.StoredChange{s}
	d.next, err = edited(cfg, s)
	return d, d.explain(list, c, err)
}

// change returns the change of an edited draft, without its text.
func (d *draft) change(list config.List, c rest.EntryChange) config.StoredChange {
	if c.Delete || d.name == c.Name {
		return config.StoredChange{Key: string(list), Name: c.Name, Deleted: c.Delete}
	}
	return config.StoredChange{Key: string(list), Name: d.name, Replaces: c.Name}
}

func missingEntry(list config.List) error {
	if list == config.RuleList {
		return rest.ErrNoRule
	}
	return rest.ErrNoEntry
}

// explain classifies an error from making or checking a change, which may be nil.
func (d *draft) explain(list config.List, c rest.EntryChange, err error) error {
	invalid := rest.ErrBadEntry
	if list == config.RuleList {
		invalid = rest.ErrBadRule
	}
	switch {
	case err == nil:
		return nil
	case c.Delete && list != config.RuleList:
		return fmt.Errorf("other settings depend on this %s; change them first: %w", list.Noun(), err)
	case len(d.discarded) > 0:
		return fmt.Errorf("%w: %w\n%s", invalid, err, d.discardWarning())
	}
	return fmt.Errorf("%w: %w", invalid, err)
}

func (d *draft) edit(c rest.EntryChange) (err error) {
	if c.Delete {
		return nil
	}
	if c.Text != "" || c.Name == "" {
		d.text, d.discarded, err = d.text.Put(0, c.Text)
	}
	if err == nil && c.Enabled != nil {
		d.text, err = d.text.Switch(0, *c.Enabled)
	}
	if err == nil {
		d.name = d.text.Entries()[0].Name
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
	return bridges.CheckLists(cfg, nil)
}

var (
	_ rest.RuleFile = (*listFile)(nil)
	_ rest.ListFile = (*listFile)(nil)
)
