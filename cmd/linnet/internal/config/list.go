package config

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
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

	ConsumerList List = "consumers"
)

// Lists are all values of List.
var Lists = []List{RuleList, BridgeList, HistoryList, ConsumerList}

// Noun returns what one entry is called.
func (l List) Noun() string {
	if l == ConsumerList {
		return "consumer group"
	}
	return strings.TrimSuffix(string(l), "s")
}

// in returns the list of a configuration without building its other keys. l must be one of storedLists.
func (l List) in(c *Config) *mappingList {
	var v Value
	switch l {
	case RuleList:
		v = ListOf("rule", &c.Rules, (*Rule).keys, func() []Rule { return nil })
	case BridgeList:
		v = ListOf("bridge", &c.Bridges, (*Bridge).keys, func() []Bridge { return nil })
	case HistoryList:
		v = ListOf("history", &c.History, (*MessageHistory).keys, func() []MessageHistory { return nil })
	case ListenerList:
		v = ListOf("listener", &c.Listeners, (*Listener).keys, defaultListeners)
	case ConsumerList:
		v = ListOf("consumer group", &c.Consumers, (*ConsumerGroup).keys, func() []ConsumerGroup { return nil })
	case AccountList:
		v = ListOf("user", &c.Admin.Users, (*AdminUser).keys, func() []AdminUser { return nil })
	}
	list, _ := v.(*mappingList)
	return list
}

func (l List) contains(path string) bool { return inSection(path, string(l)) }

// Names returns the names of the entries that c has.
func (l List) Names(c *Config) (all []string) {
	list, field := reflect.ValueOf(l.in(c).list).Elem(), "Name" // much faster than building each entry's keys
	if l == ListenerList {
		field = "ID"
	}
	for i := range list.Len() {
		all = append(all, list.Index(i).FieldByName(field).String())
	}
	return all
}

// values returns a string for each entry that differs when the entry does. It contains secrets.
func (l List) values(c *Config) (all []string) {
	list := l.in(c)
	for i := range list.length() {
		all = append(all, valuesUnder(list.at(i), func(string) bool { return true }))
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

// HasVariables reports whether environment variables set a setting, or a part of a list. They address entries by position,
// so after a change of the file they could give a secret to another target.
func (c *Config) HasVariables(key string) bool {
	for path, place := range c.positions {
		if place.variable != "" && inSection(path, key) {
			return true
		}
	}
	return false
}

// ReadFile returns the current content of the file that c is from.
func (c *Config) ReadFile() ([]byte, error) {
	if info, err := os.Stat(c.FileName); c.FileName == "" || err == nil && !info.Mode().IsRegular() { // reading a pipe may never end
		return nil, errors.New("the configuration is not from a regular file in Linnet's format")
	}
	return os.ReadFile(c.FileName)
}

// FileIsEmpty reports whether c is from a file that had nothing but white space, as after a failed deployment.
func (c *Config) FileIsEmpty() bool {
	return c.SourceFile() != "" && len(bytes.TrimSpace(c.Text())) == 0
}

// ErrEmptyFile is the error for a configuration file that had content before.
var ErrEmptyFile = errors.New("the configuration file is empty; restore it, or write a comment in it to use the defaults")

// EmptyFileError returns ErrEmptyFile for the file that c is from.
func (c *Config) EmptyFileError() error {
	return Problem{At: c.SourceFile(), Text: ErrEmptyFile.Error(), cause: ErrEmptyFile}
}

// Read reads the list from the file that c is from. raw is the whole file.
func (l List) Read(c *Config) (text *ListText, raw []byte, err error) {
	if raw, err = c.ReadFile(); err != nil {
		return nil, nil, err
	}
	text, err = ReadList(l, c.FileName, raw)
	return text, raw, err
}

// IsWritable reports whether c is from a file in Linnet's format that this process can replace.
func (c *Config) IsWritable() bool {
	info, err := os.Stat(c.FileName)
	return err == nil && info.Mode().IsRegular() && wholefile.Replaceable(c.FileName) == nil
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
