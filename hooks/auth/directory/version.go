package directory

import (
	"context"
	"sync"
	"time"
)

// Versioned is a Backend that can report with one query whether anything has changed. While nothing has, the
// users of connected clients are reread only once an hour.
type Versioned interface {
	Backend
	// Version returns a string that changes whenever a user or a permission does. Errors are like those of
	// Lookup.
	Version(ctx context.Context) (string, error)
}

// trustFor is how long an unchanged version may postpone rereading an entry. It bounds the harm of a version
// that misses a change.
const trustFor = time.Hour

// version is the last version that a Versioned Backend reported.
type version struct {
	mu    sync.Mutex
	text  string
	since time.Time // when it was first seen; zero if there is none
	until time.Time // when it was last queried
}

// record records the result of a query made at the given time, and returns when that version was first seen.
func (v *version) record(text string, fetchedAt time.Time) (since time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.since.IsZero() || text != v.text {
		v.text, v.since = text, time.Now()
	}
	v.until = fetchedAt
	return v.since
}

// confirms returns the time up to which an entry that was read at the given time is known to be current.
func (v *version) confirms(read time.Time) time.Time {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.since.IsZero() || read.Before(v.since) || read.After(v.until) {
		return read
	}
	return v.until
}

// stale returns the time before which entries must be reread: due, or the time of the last change if that is
// earlier.
func (s *Source) stale(ctx context.Context, due time.Time) time.Time {
	backend, ok := s.backend.(Versioned)
	if !ok {
		return due
	}
	fetchedAt := time.Now()
	var text string
	err := s.query(ctx, func(ctx context.Context) (err error) {
		text, err = backend.Version(ctx)
		return err
	})
	if err != nil {
		return due
	}
	since := s.version.record(text, fetchedAt)
	if trusted := fetchedAt.Add(-trustFor); since.Before(trusted) {
		since = trusted
	}
	if since.Before(due) {
		return since
	}
	return due
}
