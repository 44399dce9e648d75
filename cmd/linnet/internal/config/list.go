package config

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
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
		all = append(all, allValues(list.at(i)))
	}
	return all
}

// allValues returns a string that differs when the value of any of the keys does.
func allValues(ks Keys) string { return valuesUnder(ks, func(string) bool { return true }) }

// Clone returns a copy that can be validated, and whose lists can be changed, while c is in use.
func (c *Config) Clone() *Config {
	clone := *c
	clone.positions = maps.Clone(c.positions)
	clone.keys().walkInto("", exceptRules, func(_ string, k *Key) {
		if list, ok := k.Value.(*mappingList); ok {
			list.copyFrom(list)
		}
	})
	for i := range clone.Rules {
		clone.Rules[i].To = slices.Clone(clone.Rules[i].To)
	}
	return &clone
}

// exceptRules makes walkInto skip the rules. There can be hundreds, and building their keys is slow.
func exceptRules(list string) bool { return List(list) != RuleList }

// Text returns the content of the file that c was parsed from, or nil. The caller must not modify it.
func (c *Config) Text() []byte {
	if c.Imported != nil {
		return c.Imported.Text
	}
	return cmp.Or(c.text, new(fileText)).raw
}

// MatchesFile reports whether parsing the YAML file again is known to give WithoutStored.
func (c *Config) MatchesFile() bool {
	if c = c.WithoutStored(); c.text == nil || c.awaitsRestart {
		return false
	}
	onDisk, err := os.ReadFile(c.FileName)
	return err == nil && bytes.Equal(onDisk, c.text.raw)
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
