package config

import (
	"math"
	"time"
)

// BridgeFile is a directory that a bridge writes files in.
type BridgeFile struct {
	Directory     string
	Name, Payload string // templates

	MaximumSize  int64
	MaximumAge   time.Duration
	MaximumFiles int
	MaximumNames int
}

func (f *BridgeFile) keys() Keys {
	return Keys{
		{"directory", reload, File(&f.Directory, ""), "Directory for the output files. It is created if missing."},
		{
			"name", reload, AnyText(&f.Name, "", "a string such as ${topic[1]}"),
			"File name prefix, which is followed by a timestamp. Placeholder values cannot select another directory. Default: the bridge name.",
		},
		{
			"payload", reload, AnyText(&f.Payload, "", `a string such as {"temp": ${payload.temp}}`),
			"JSON template for each line. Default: the webhook JSON format.",
		},
		{"maximum_size", reload, Size(&f.MaximumSize, 100<<20, 1<<10, math.MaxInt64), "Size at which a new file is started."},
		{"maximum_age", reload, Duration(&f.MaximumAge, day, time.Minute, 365*day, 1), "Age at which a new file is started."},
		{"maximum_files", reload, Number(&f.MaximumFiles, 30, 1, 1_000_000), "Maximum number of files to keep per name. The oldest files are deleted."},
		{"maximum_names", reload, Number(&f.MaximumNames, 1000, 1, 1_000_000), "Maximum number of distinct names. Messages that would exceed the limit are dead-lettered."},
	}
}

func (f *BridgeFile) validate(v *validation, path string) {
	if f.Directory == "" {
		v.add(path+".directory", "a directory is required, for example /var/lib/linnet/history")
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
