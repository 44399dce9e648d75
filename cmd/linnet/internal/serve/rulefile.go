package serve

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/wholefile"
	"github.com/linnetmq/linnet/rest"
)

// ruleFile changes rules for the management API as an operator would: it edits the configuration file and
// reloads it. The file thus remains the only source of truth for rules.
type ruleFile struct {
	reloader *reloader
	prepare  func(*config.Config) (apply func() error, err error) // validates the rules' expressions

	mu sync.Mutex // one change at a time
}

// Manage adds the rule file to the API's options.
func (f *ruleFile) Manage(o *rest.Options) { o.RuleFile = f }

// Read implements rest.RuleFile.
func (f *ruleFile) Read() rest.WrittenRules {
	cfg := f.reloader.config()
	found := rest.WrittenRules{File: cfg.FileName, Rules: []rest.WrittenRule{}}
	text, _, err := readRules(cfg)
	if err == nil {
		for _, r := range text.Rules() {
			found.Rules = append(found.Rules, rest.WrittenRule{Name: r.Name, Enabled: r.Enabled, Text: r.Text})
		}
		err = checkWritable(cfg)
	}
	if err != nil {
		found.ReadOnly = err.Error()
	}
	return found
}

// Change writes the file and reloads it. If the reload refuses it, the file gets its old text again.
func (f *ruleFile) Change(c rest.RuleChange) (name string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	current := f.reloader.config()
	old, raw, err := readRules(current)
	if err == nil {
		err = checkWritable(current)
	}
	if err != nil {
		return "", err
	}
	next, name, err := changeRule(old, c)
	if err != nil {
		return "", err
	}
	if err := f.check(current, old, next); err != nil {
		return "", err
	}
	if err := writeConfiguration(current.FileName, next.Bytes()); err != nil {
		return "", err
	}
	if _, err = f.reloader.reload(); err != nil && f.reloader.config() == current {
		err = errors.Join(err, writeConfiguration(current.FileName, raw))
	}
	return name, err
}

// readRules reads the file that a configuration is from.
func readRules(cfg *config.Config) (text *config.RulesText, raw []byte, err error) {
	switch {
	case cfg.Imported != nil:
		return nil, nil, fmt.Errorf(`%s is in the format of %s, which does not support rules; convert it with "linnet config import"`, cfg.Imported.File, cfg.Imported.Broker)
	case cfg.FileName == "":
		return nil, nil, errors.New("the broker has no configuration file; create one (it can be empty) and start the broker with --config linnet.yaml")
	}
	if info, err := os.Stat(cfg.FileName); err == nil && !info.Mode().IsRegular() { // reading a pipe may never end
		return nil, nil, fmt.Errorf("%s is not a regular file; start the broker with a regular configuration file", cfg.FileName)
	}
	if raw, err = os.ReadFile(cfg.FileName); err != nil {
		return nil, nil, err
	}
	text, err = config.ReadRules(cfg.FileName, raw)
	return text, raw, err
}

// checkWritable returns an error if the broker must not or cannot write the file.
func checkWritable(cfg *config.Config) error {
	if cfg.Cluster.Address != "" {
		return errors.New("each cluster node has its own configuration file, so a rule saved on one node would be lost on failover; add the rule to the file on every node")
	}
	if err := wholefile.Replaceable(cfg.FileName); err != nil {
		return fmt.Errorf("the broker cannot write its configuration file (%w); edit the file manually, or move it to a directory owned by the broker's user", err)
	}
	return nil
}

// changeRule returns the text after a change, and what the rule is called there.
func changeRule(text *config.RulesText, c rest.RuleChange) (_ *config.RulesText, name string, err error) {
	i := slices.IndexFunc(text.Rules(), func(r config.RuleText) bool { return r.Name == c.Name })
	switch {
	case c.Name == "":
		i = len(text.Rules())
		text, err = text.Add(c.Text)
	case i < 0:
		return nil, "", rest.ErrNoRule
	case c.Delete:
		text, err = text.Remove(i)
		return text, "", err
	case c.Text != "":
		text, err = text.Replace(i, c.Text)
	}
	if err == nil && c.Enabled != nil {
		text, err = text.Switch(i, *c.Enabled)
	}
	if err != nil {
		return nil, "", fmt.Errorf("%w: %w", rest.ErrBadRule, err)
	}
	return text, text.Rules()[i].Name, nil
}

// check finds what a reload of the next text would refuse, before it is written: the broker
// would not start with it. It also keeps the reload from picking up somebody else's
// unfinished edits.
func (f *ruleFile) check(current *config.Config, old, next *config.RulesText) error {
	loaded, err := f.reloader.load()
	if err != nil {
		return fmt.Errorf("fix the configuration file first: %w", err)
	}
	var waiting []string
	for _, c := range config.Changes(current, loaded) {
		if c.Live {
			waiting = append(waiting, c.Key)
		}
	}
	if len(waiting) > 0 {
		return fmt.Errorf("the configuration file has changes that are not applied yet (%s); reload it first, or revert them", strings.Join(waiting, ", "))
	}
	cfg, err := next.With(loaded, old)
	if err != nil {
		return err
	}
	if err = cfg.Validate(); err == nil {
		_, err = f.prepare(cfg)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", rest.ErrBadRule, err)
	}
	return nil
}

// writeConfiguration replaces the file by one with the same owner and mode.
func writeConfiguration(name string, content []byte) error {
	info, err := os.Stat(name)
	if err == nil {
		err = wholefile.Replace(name, content, wholefile.Kept)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	_ = os.Chmod(name, info.Mode().Perm()) // if this fails fewer users can read it, but the change still applies
	return nil
}

var _ rest.RuleFile = (*ruleFile)(nil)
