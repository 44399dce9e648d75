package cmdline

import (
	"errors"
	"time"

	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/internal/duration"
	"github.com/linnetmq/linnet/internal/timetext"
)

var errTime = errors.New("use " + timetext.Forms)

// FutureVar defines a flag for a time, or a duration after now. Its default is the zero time.
func FutureVar(flags *pflag.FlagSet, p *time.Time, name, usage string) {
	flags.Func(name, usage, func(text string) (err error) {
		if d, ok := duration.Parse(text); ok && d == 0 || text == "never" {
			*p = time.Time{}
			return nil
		}
		if *p, err = timetext.Future(text, time.Now()); err != nil {
			return errTime
		}
		return nil
	})
}

// PastVar defines a flag for a time, or a duration before now. The value is for a broker, which may be in another zone.
func PastVar(flags *pflag.FlagSet, p *string, name, usage string) {
	flags.Func(name, usage, func(text string) error {
		if _, err := timetext.Past(text, time.Now()); err != nil && text != "" {
			return errTime
		}
		*p = timetext.Portable(text)
		return nil
	})
}
