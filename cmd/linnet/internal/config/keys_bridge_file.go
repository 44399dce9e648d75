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
		{"directory", reload, File(&f.Directory, ""), "Directory that the files are in. It is made if it is missing."},
		{
			"name", reload, AnyText(&f.Name, "", "a text like ${topic[1]}"),
			"What their names begin with; the time follows. Values from messages never name another directory. Not given: the name of the bridge.",
		},
		{
			"payload", reload, AnyText(&f.Payload, "", `a text like {"temp": ${payload.temp}}`),
			"What a line has, in JSON. Not given: the JSON of webhooks.",
		},
		{"maximum_size", reload, Size(&f.MaximumSize, 100<<20, 1<<10, math.MaxInt64), "Size at which a new file is begun."},
		{"maximum_age", reload, Duration(&f.MaximumAge, day, time.Minute, 365*day, 1), "Age at which a new file is begun."},
		{"maximum_files", reload, Number(&f.MaximumFiles, 30, 1, 1_000_000), "How many files of one name are kept. The oldest are removed."},
		{"maximum_names", reload, Number(&f.MaximumNames, 1000, 1, 1_000_000), "How many names there may be. Messages with one more are put aside."},
	}
}

func (f *BridgeFile) validate(v *validation, path string) {
	if f.Directory == "" {
		v.add(path+".directory", "there is none: write one like /var/lib/linnet/history")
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
