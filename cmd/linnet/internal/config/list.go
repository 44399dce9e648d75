package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"

	"github.com/linnetmq/linnet/internal/wholefile"
)

// List is the key of a top-level list whose entries the management API can change.
type List string

// The lists.
const (
	RuleList    List = "rules"
	BridgeList  List = "bridges"
	HistoryList List = "history"
)

// Lists are all values of List.
var Lists = []List{RuleList, BridgeList, HistoryList}

// Noun returns what one entry is called.
func (l List) Noun() string { return strings.TrimSuffix(string(l), "s") }

func (l List) in(c *Config) *mappingList {
	list, _ := c.keys().named(string(l)).Value.(*mappingList)
	return list
}

func (l List) contains(path string) bool {
	return path == string(l) || strings.HasPrefix(path, string(l)+"[")
}

func (l List) names(c *Config) (all []string) {
	list := l.in(c)
	for i := range list.length() {
		all = append(all, text(list.at(i).named("name").Value))
	}
	return all
}

// values returns a string for each entry that differs when the entry does. It contains secrets.
func (l List) values(c *Config) (all []string) {
	list := l.in(c)
	for i := range list.length() {
		var values []string
		list.at(i).walk("", func(_ string, k *Key) { values = append(values, comparisonKey(k.Value)) })
		all = append(all, fmt.Sprintf("%q", values))
	}
	return all
}

// Clone returns a copy that can be validated, and whose lists can be changed, while c is in use.
func (c *Config) Clone() *Config {
	clone := *c
	clone.positions = maps.Clone(c.positions)
	clone.keys().walk("", func(_ string, k *Key) {
		if list, ok := k.Value.(*mappingList); ok {
			list.copyFrom(list)
		}
	})
	return &clone
}

// CheckNoVariables returns an error if environment variables set a part of the list. They address entries by position,
// so after a change they could give a secret to another target.
func (l List) CheckNoVariables(c *Config) error {
	for path, place := range c.positions {
		if place.variable != "" && l.contains(path) {
			return fmt.Errorf("environment variables (%s*) override the %s setting of the file; change the variables instead, or move their values to the file",
				environmentName(string(l)), l)
		}
	}
	return nil
}

// ReadFile returns the current content of the file that c is from.
func (c *Config) ReadFile() ([]byte, error) {
	switch {
	case c.Imported != nil:
		return nil, fmt.Errorf(`%s is in the format of %s, which the broker cannot edit; convert it with "linnet config import"`, c.Imported.File, c.Imported.Broker)
	case c.FileName == "":
		return nil, errors.New("the broker has no configuration file; create one (it can be empty) and start the broker with --config linnet.yaml")
	}
	if info, err := os.Stat(c.FileName); err == nil && !info.Mode().IsRegular() { // reading a pipe may never end
		return nil, fmt.Errorf("%s is not a regular file; start the broker with a regular configuration file", c.FileName)
	}
	return os.ReadFile(c.FileName)
}

// Read reads the list from the file that c is from. raw is the whole file.
func (l List) Read(c *Config) (text *ListText, raw []byte, err error) {
	if raw, err = c.ReadFile(); err != nil {
		return nil, nil, err
	}
	text, err = ReadList(l, c.FileName, raw)
	return text, raw, err
}

// CheckWritable returns an error if the file that c is from is read-only.
func (c *Config) CheckWritable() error {
	if err := wholefile.Replaceable(c.FileName); err != nil {
		return fmt.Errorf("the broker cannot write its configuration file (%w); edit the file manually, or move it to a directory owned by the broker's user", err)
	}
	return nil
}

// ReplaceFile replaces the file that c is from by one with the same owner and mode.
func (c *Config) ReplaceFile(content []byte) error {
	info, err := os.Stat(c.FileName)
	if err == nil {
		err = wholefile.Replace(c.FileName, content, wholefile.Kept)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", c.FileName, err)
	}
	_ = os.Chmod(c.FileName, info.Mode().Perm()) // if this fails fewer users can read it, but the change still applies
	return nil
}
