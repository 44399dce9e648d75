package config

import (
	"math"
	"path/filepath"
	"strings"
	"time"
)

// BridgeFile is a directory that a bridge writes files in.
type BridgeFile struct {
	Directory     string
	Subdirectory  string // of BridgeFilesDir; replaces Directory
	Name, Payload string // templates

	MaximumSize  int64
	MaximumAge   time.Duration
	MaximumFiles int
	MaximumNames int
}

func (f *BridgeFile) keys() Keys {
	return Keys{
		{"directory", File(&f.Directory, ""), "Directory for the output files. It is created if missing."},
		{
			"subdirectory", Checked(&f.Subdirectory, "", "at most 64 letters, digits, underscores and hyphens", validSubdirectory),
			"Name of a directory under " + BridgeFilesDir + " in the data directory, used instead of directory. The dashboard and the API accept only this setting.",
		},
		{
			"name", AnyText(&f.Name, "", "a string such as ${topic[1]}"),
			"File name prefix, which is followed by a timestamp. Placeholder values cannot select another directory. Default: the bridge name.",
		},
		{
			"payload", AnyText(&f.Payload, "", `a string such as {"temp": ${payload.temp}}`),
			"JSON template for each line. Default: the webhook JSON format.",
		},
		{"maximum_size", Size(&f.MaximumSize, 100<<20, 1<<10, math.MaxInt64), "Size at which a new file is started."},
		{"maximum_age", Duration(&f.MaximumAge, day, time.Minute, 365*day, 1), "Age at which a new file is started."},
		{
			"maximum_files", or(Number(&f.MaximumFiles, 0, 1, 1_000_000), &f.MaximumFiles, None).defaulting(None),
			"Maximum number of files to keep per name. The oldest files are deleted.",
		},
		{"maximum_names", Number(&f.MaximumNames, 1000, 1, 1_000_000), "Maximum number of distinct names. Messages that would exceed the limit are dead-lettered."},
	}
}

func (f *BridgeFile) validate(v *validation, path string) {
	if f.Directory != "" && f.Subdirectory != "" {
		v.add(path+".subdirectory", "set either directory or subdirectory, not both")
	}
	if f.Directory == "" && f.Subdirectory == "" {
		v.add(path+".directory", "a directory is required, for example /var/lib/linnet/history; or set subdirectory")
	}
}

func (f *BridgeFile) forRule(t *RuleTarget, suffix string) (topic string) {
	if f.Name != "" { // otherwise it is that of the bridge, which has the suffix
		f.Name += suffix
	}
	if t.Payload != "" { // a line is what the rule makes
		f.Payload = "${payload}"
	}
	return t.Topic
}

// BridgeFilesDir is the directory in the data directory that file.subdirectory refers to.
const BridgeFilesDir = "bridge-files"

func validSubdirectory(name string) error {
	if strings.Contains(name, ".") {
		return errNotAllowed
	}
	return ValidBridgeName(name)
}

// Resolved returns a copy of a bridge in which file.subdirectory has been turned into file.directory.
func (c *Config) Resolved(b *Bridge) Bridge {
	resolved := *b
	if f := &resolved.File; f.Subdirectory != "" {
		f.Directory = filepath.Join(c.DataDir, BridgeFilesDir, f.Subdirectory)
	}
	return resolved
}
