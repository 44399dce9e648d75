package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/internal/errinfo"
	"github.com/linnetmq/linnet/internal/textfile"
)

// Place is where a setting was given: a position in a file, or an environment variable. The zero Place means
// a default.
type Place struct {
	File         string
	Line, Column int
	variable     string
	flag         bool
	temporary    bool // see WithLogLevel
}

func (p Place) String() string {
	switch {
	case p.variable != "":
		return p.variable
	case p.File == "":
		return ""
	case p.Line == 0:
		return p.File
	}
	return fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Column)
}

// Problem is one validation error in a configuration.
type Problem struct {
	At   string // file:line:column or the environment variable, "" if neither
	Key  string // path of the key: listeners[0].tls.cert_file; "" if there is none
	Text string // what is wrong and what is allowed

	place Place
	cause error // may be nil
}

// Place returns where the setting was given.
func (p Problem) Place() Place { return p.place }

// Setting implements errinfo.Setting.
func (p Problem) Setting() (path, reason string) { return p.Key, p.Text }

var _ errinfo.Setting = Problem{}

// Unwrap returns the cause, if it is another error.
func (p Problem) Unwrap() error { return p.cause }

// Error returns the problem as one line.
func (p Problem) Error() string {
	parts := slices.DeleteFunc([]string{p.At, p.Key, p.Text}, func(part string) bool { return part == "" })
	return strings.Join(parts, ": ")
}

// Problems are all validation errors of a configuration.
type Problems []Problem

// Error returns the problems, one per line.
func (ps Problems) Error() string {
	if len(ps) == 1 {
		return ps[0].Error()
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%d errors in the configuration:", len(ps))
	for _, p := range ps {
		b.WriteString("\n  " + p.Error())
	}
	return b.String()
}

// Unwrap returns the problems.
func (ps Problems) Unwrap() (all []error) {
	for _, p := range ps {
		all = append(all, p)
	}
	return all
}

// Reworded returns an error that wraps another, but has its own message.
func Reworded(err error, text string) error { return rewordedError{err, text} }

type rewordedError struct {
	err  error
	text string
}

func (e rewordedError) Error() string { return e.text }
func (e rewordedError) Unwrap() error { return e.err }

// StoredCauses returns the IDs of the stored changes that an error is about.
func StoredCauses(err error) (ids []string) {
	for _, p := range errinfo.All[Problem](err) {
		if id, ok := strings.CutPrefix(p.place.File, storedPlace); ok {
			ids = append(ids, id)
		}
	}
	return ids
}

// maxProblemText limits the text of a problem, in bytes: a value that is wrong may be a whole file.
const maxProblemText = 3000

// Add records a problem. An error among the arguments becomes its cause.
func (ps *Problems) Add(at Place, key, format string, args ...any) {
	text := textfile.Excerpt(fmt.Sprintf(format, args...), maxProblemText)
	p := Problem{At: at.String(), Key: key, Text: text, place: at}
	for _, arg := range args {
		if err, ok := arg.(error); ok {
			p.cause = err
		}
	}
	*ps = append(*ps, p)
}

// Err returns the problems as an error in the order of the file, nil if there
// are none.
func (ps Problems) Err() error {
	if len(ps) == 0 {
		return nil
	}
	slices.SortStableFunc(ps, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.place.Line, b.place.Line), cmp.Compare(a.place.Column, b.place.Column))
	})
	return ps
}
