package kv

import (
	"errors"
	"fmt"
)

var (
	// ErrNotFound is returned by Get when there is no such key.
	ErrNotFound = errors.New("key not found")
	// ErrClosed is matched by the error of any call on a closed store.
	ErrClosed = errors.New("store is closed")
	// ErrFailed is matched by every error after a write has failed, until the
	// store has been reopened.
	ErrFailed = errors.New("store has failed")
	// ErrNotTried is matched by the error of a submission that was never
	// attempted because the store had already failed: none of it was written.
	ErrNotTried = errors.New("not attempted")
	// ErrFenced is matched when the store is lost to this process: another one has taken it
	// over, or its data is gone. That is final. An engine returns it from Apply, from reads,
	// and when a previous owner reopens the store; it may add the reason with %w. The caller
	// must discard what it knew of the store's contents, and start again from what is there.
	ErrFenced = errors.New("no longer available to this process")
	// ErrLocked is matched by open when another process uses the store.
	ErrLocked = errors.New("store is in use")
	// ErrFormat is matched by open when the store's format is too new or too old.
	ErrFormat = errors.New("store format is not supported")
	// ErrNoSpace refuses a batch that would eat into the free-space reserve.
	ErrNoSpace = errors.New("free space is below the reserve")
	// ErrKey refuses a batch with an empty key or one longer than MaxKey.
	ErrKey = errors.New("key is empty or too long")
	// errChecksum is returned by Unseal for a damaged record.
	errChecksum = errors.New("record checksum does not match")
)

// Refused reports whether err means that a batch was rejected before anything was written, so that the store
// is still healthy.
func Refused(err error) bool {
	return errors.Is(err, ErrNoSpace) || errors.Is(err, ErrKey)
}

// CorruptError names what cannot be read. The rest of the store remains readable.
type CorruptError struct {
	File string // the damaged file, empty if unknown
	Key  []byte // the requested key; nil if there was none or it is unknown
	Err  error  // the engine's error
}

// Error names the file and the key.
func (e *CorruptError) Error() string {
	what := "damaged data"
	if e.File != "" {
		what = "damaged file " + e.File
	}
	if e.Key != nil {
		what += fmt.Sprintf(", key %q", e.Key)
	}
	return fmt.Sprintf("%s: %v", what, e.Err)
}

// Unwrap returns the engine's error.
func (e *CorruptError) Unwrap() error { return e.Err }
