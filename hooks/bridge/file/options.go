// Package file is a bridge target that writes messages to files in one directory, as one line of JSON each. A
// message is acknowledged when its line has been synced to disk. Files are rotated by size and age.
// Unlike in package logfile, each file has its start time in its name from the outset, so
// that a name chosen by a client cannot impersonate another file.
package file

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// Options configures a Target. Zero values mean the defaults.
type Options struct {
	// Directory holds the files, and is created if it is missing.
	Directory string
	// Name is a template for the prefix of the file names; see bridge.Template. A value
	// becomes a part of the name and never names a directory: any character other than
	// a letter, digit, dot, hyphen, underscore or tilde is written as %XX. Name must be
	// set.
	Name string
	// Payload is a template for a line, in JSON. Without it a line is the object that webhooks send.
	Payload string

	// MaximumSize is the approximate size at which a file is rotated; 0 means 100 MiB. MaximumAge is the age
	// at which it is rotated; 0 means a day.
	MaximumSize int64
	MaximumAge  time.Duration
	// MaximumFiles is how many files are kept per name; 0 keeps all.
	MaximumFiles int
	// MaximumNames limits the number of distinct names, since clients may control them; 0 means 1000. A
	// message that would add another name is rejected.
	MaximumNames int

	// Logger logs each file that is removed; nil discards.
	Logger *slog.Logger
}

const (
	defaultSize  = 100 << 20
	defaultAge   = 24 * time.Hour
	defaultNames = 1000
)

func (o *Options) withDefaults() (Options, error) {
	out := *o
	if out.Directory == "" {
		return out, errors.New("directory: a value is required, for example /var/lib/linnet/history")
	}
	if out.Name == "" {
		return out, errors.New("name: a value is required, for example history or ${topic[1]}")
	}
	if out.MaximumSize < 0 || out.MaximumAge < 0 || out.MaximumFiles < 0 || out.MaximumNames < 0 {
		return out, errors.New("sizes, durations and counts must not be negative")
	}
	out.Logger = cmp.Or(out.Logger, slog.New(slog.DiscardHandler))
	out.MaximumSize = cmp.Or(out.MaximumSize, defaultSize)
	out.MaximumAge = cmp.Or(out.MaximumAge, defaultAge)
	out.MaximumNames = cmp.Or(out.MaximumNames, defaultNames)
	return out, nil
}

// templates parses the templates in the options. line is nil if there is none.
func (o *Options) templates() (name, line *bridge.Template, err error) {
	if name, err = bridge.ParseTemplate(o.Name, bridge.URL); err != nil {
		return nil, nil, fmt.Errorf("name: %w", err)
	}
	literals, _ := name.Values()
	if strings.ContainsAny(strings.Join(literals, ""), `/\:*?"<>|`+"\x00") {
		return nil, nil, fmt.Errorf(`name: %q must not contain any of / \ : * ? " < > |; use a file name without a path`, o.Name)
	}
	if o.Payload == "" {
		return name, nil, nil
	}
	if line, err = bridge.ParseTemplate(o.Payload, bridge.JSON); err != nil {
		return nil, nil, fmt.Errorf("payload: %w", err)
	}
	return name, line, nil
}
