package duration

import (
	"errors"
	"time"
)

// Flag is a command-line flag that accepts what Parse does. It works with both flag and pflag.
type Flag time.Duration

// Set parses the value.
func (f *Flag) Set(text string) error {
	d, ok := Parse(text)
	if !ok {
		return errors.New("use a duration such as 30s, 1h30m or 7d")
	}
	*f = Flag(d)
	return nil
}

// String formats the value.
func (f *Flag) String() string { return time.Duration(*f).String() }

// Type returns the type name shown in the help.
func (*Flag) Type() string { return "duration" }
