package config

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/internal/suggest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// credentialSections are the sections that send credentials to an address. Each is stored and reset as a whole, so that
// an address from the API never gets credentials from the file.
var credentialSections = []struct{ section, address string }{{"alarms.mail", "server"}, {"alarms.webhook", "url"}, {"tracing", "endpoint"}}

// The sources of a value.
const (
	SourceDefault     = "default"
	SourceFile        = "file"
	SourceEnvironment = "environment"
	SourceStartup     = "startup" // a flag or an app's option, or derived from other settings
	SourceStored      = "stored"
	sourceTemporary   = "temporary"
)

// LogLevelSetting is the one setting that the API can also change without saving it.
const LogLevelSetting = "log.level"

// WithLogLevel returns the configuration with the log level that is in effect, for display and comparison.
func (c *Config) WithLogLevel(level slog.Level) *Config {
	word := strings.ToLower(level.String())
	if strings.EqualFold(word, c.Log.Level) {
		return c
	}
	c = c.Clone()
	c.Log.Level, c.positions[LogLevelSetting] = word, Place{temporary: true}
	return c
}

// Settings returns all settings in the order of the documentation, with their sources and without secrets.
func (c *Config) Settings() (all []apitypes.Setting) {
	values, defaults, set := c.Values(), Default(), map[string]string{}
	defaultValues := defaults.Values()
	collectValues(set, "", c.keys(), defaults.keys(), c.positions)
	c.keys().walk("", func(path string, k *Key) {
		if !isSetting(k) {
			return
		}
		s := apitypes.Setting{Key: path, Value: values[path], Source: SourceDefault, Editable: isEditable(path, k), Secret: isSecret(k), Restart: restart.of(path)}
		place, given := c.positions[path]
		if _, differs := set[path]; given || differs && s.Value != defaultValues[path] {
			s.Source = c.sourceAt(place)
		}
		if s.Source != SourceStored {
			s.Location = place.String()
		}
		if s.Editable {
			s.Default, s.Allowed, s.Doc = defaultValues[path], allowed(k.Value), k.doc
		}
		all = append(all, s)
	})
	return all
}

// sourceAt returns the source of a value that is not a default.
func (c *Config) sourceAt(place Place) string {
	switch {
	case place.temporary:
		return sourceTemporary
	case place.variable != "":
		return SourceEnvironment
	case strings.HasPrefix(place.File, storedPlace):
		return SourceStored
	case place.File != "", c.Imported != nil && !place.flag:
		return SourceFile
	}
	return SourceStartup
}

// TrackFlags returns a function that records the settings that have changed since the call as set by flags.
func (c *Config) TrackFlags() (done func()) {
	hasFlags := func(list string) bool { return !slices.Contains(Lists, List(list)) }
	before := c.valuesIn(hasFlags)
	return func() {
		for path, value := range c.valuesIn(hasFlags) {
			if old, ok := before[path]; ok && old != value {
				c.positions[path] = Place{flag: true}
			}
		}
	}
}

func isSecret(k *Key) bool {
	s, ok := k.Value.(*Scalar)
	return ok && s.secret
}

// readsHost reports whether a setting names a file, a command or an environment variable.
func readsHost(k *Key) bool {
	return typeOf(k.Value) == "path" || strings.HasSuffix(k.Name, "_file") || strings.HasSuffix(k.Name, "_env") || strings.HasSuffix(k.Name, "_command")
}

func isEditable(path string, k *Key) bool {
	return editable.of(path) && !restart.of(path) && !strings.Contains(path, "[") && isSetting(k) && !readsHost(k)
}

// CheckEditableSettings returns an error if the management API must not change one of the settings. SettingChanges
// reports unknown ones.
func CheckEditableSettings(values map[string]string) error {
	var problems Problems
	keys := Default().keys()
	for _, path := range slices.Sorted(maps.Keys(values)) {
		switch k := keys.find(path); {
		case !isSetting(k), isEditable(path, k):
		case readsHost(k):
			problems.Add(Place{}, path, noFileSettings)
		case path == "admin.address":
			problems.Add(Place{}, path, "takes effect only after a restart; to open the dashboard to other hosts, start the broker with --admin 0.0.0.0:8081, "+
				"or set this in the configuration file. That is unencrypted without admin.tls; a tunnel needs no restart: ssh -L 8081:127.0.0.1:8081 HOST")
		case restart.of(path):
			problems.Add(Place{}, path, "takes effect only after a restart; set it in the configuration file, or with a flag or an environment variable")
		default:
			problems.Add(Place{}, path, "the API does not change how logins are verified, or the API's own settings; edit the configuration file to change this one")
		}
	}
	return problems.Err()
}

// SettingChanges converts values to changes. A list of strings is separated by commas, or written as [a, b]. An empty
// value means the default for a setting that cannot be empty.
func SettingChanges(values map[string]string) (all []StoredChange, err error) {
	scratch := Default()
	d, keys := &decoder{positions: scratch.positions}, scratch.keys()
	for _, path := range slices.Sorted(maps.Keys(values)) {
		k, value := keys.find(path), values[path]
		if !isSetting(k) && !isWholeList(path, k) {
			d.problems.Add(Place{}, "", "%q is not a setting that can be changed; %s", path, scratch.hintFor(path))
			continue
		}
		switch v := k.Value.(type) {
		case *mappingList:
			value = cmp.Or(strings.TrimSpace(value), "[]")
			d.wholeList(scratch, path, v, value)
		case *Scalar:
			if v.secret && strings.Contains(value, hiddenText) {
				d.problems.Add(Place{}, path, "%s stands for a hidden secret; enter the complete value, or omit the setting", hiddenText)
			}
			if value != "" || v.read("") == nil { // otherwise v keeps its default
				d.text(Place{}, path, v, value)
			}
			value = quoted(v, v.revealed())
		case *stringList:
			if strings.HasPrefix(value, "[") {
				d.document([]byte(value), path, v)
			} else if value != "" {
				d.variableValue(value, path, v)
			}
			value = flowList(*v.p)
		}
		all = append(all, StoredChange{Key: path, Text: value})
	}
	return all, d.problems.Err()
}

// hintFor says what to do about a key that is not a setting.
func (c *Config) hintFor(path string) string {
	keys, section := c.keys(), path[:strings.IndexAny(path+".", ".[")]
	switch answer := foreignKey(path); {
	case answer == listenerHint, List(section) == ListenerList:
		return "use linnet listeners add or linnet listeners set; by default, other hosts can connect as soon as you run linnet users add USER"
	case isWholeList(section, keys.find(section)):
		return "set the list as a whole, in YAML: " + section + "='[{KEY: VALUE}]'"
	case answer != "":
		return answer
	}
	if like := suggest.Nearest(path, slices.Sorted(maps.Keys(c.Values()))); like != "" && like != path {
		return "did you mean " + like + "?"
	}
	return `"linnet config show --all" lists the settings`
}

// CheckCredentials returns an error if edits, which have turned c into next, would send alarms or traces to a new address with
// credentials that were not entered along with it.
func (c *Config) CheckCredentials(next *Config, edits StoredChanges) error {
	var problems Problems
	for _, d := range credentialSections {
		address := join(d.section, d.address)
		if to := comparisonKey(next.keys().find(address).Value); to == "" || to == "off" || to == comparisonKey(c.keys().find(address).Value) || !edits.touch(d.section) {
			continue
		}
		Keys{*next.keys().find(d.section)}.walk(parent(d.section), func(path string, k *Key) {
			switch {
			case path == address, comparisonKey(k.Value) == "", edits.touch(path):
			case isSecret(k):
				problems.Add(Place{}, path, "a saved secret is not sent to a new %s; enter it again in the same change, or set it to an empty value", d.address)
			case readsHost(k) && k.Name != "ca_file":
				problems.Add(Place{}, path, "credentials from a file or an environment variable are not sent to a %s from the API; change it in the configuration file", d.address)
			}
		})
	}
	return problems.Err()
}

func (all StoredChanges) touch(section string) bool {
	return slices.ContainsFunc(all, func(s StoredChange) bool { return inSection(s.Key, section) })
}
