// Package errinfo gives access to the parts of an error, so that nobody has to parse its message.
package errinfo

import "errors"

// Setting is an error about one setting or option.
type Setting interface {
	error
	// Setting returns its path, which may be empty, and the message without that path.
	Setting() (path, reason string)
}

type joinedErrors interface{ Unwrap() []error }

// All is like errors.AsType, but returns all matches.
func All[E error](err error) (all []E) {
	for ; err != nil; err = errors.Unwrap(err) {
		if e, ok := err.(E); ok { //nolint:errorlint // it visits the whole tree
			all = append(all, e)
		}
		if joined, ok := err.(joinedErrors); ok {
			for _, one := range joined.Unwrap() {
				all = append(all, All[E](one)...)
			}
		}
	}
	return all
}
