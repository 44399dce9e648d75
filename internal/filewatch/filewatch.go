// Package filewatch detects when files on disk have changed, for what is
// reloaded without a restart: password files, certificates. It checks only when
// asked, at a limited rate, so it needs no goroutine and no system
// notifications, and works with the symbolic links of mounted secrets. It does
// not know what is in the files.
package filewatch

import (
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Every is the default minimum interval between a Watcher's checks.
const Every = time.Second

// Watcher remembers the state of some files. It is safe for concurrent use.
type Watcher struct {
	interval time.Duration
	next     atomic.Int64 // time of the next check, in unix nanoseconds

	mu      sync.Mutex
	paths   []string
	seen    []fingerprint
	retry   bool   // forces the next check to report a change
	lastErr string // the last error passed to RecordResult
	dirty   bool   // there was a change since SetBaseline, seen by Settled
}

// fingerprint is the metadata that changes with a file's content. A missing file has the zero value.
type fingerprint struct {
	modified time.Time
	size     int64
	info     os.FileInfo
}

// New returns a Watcher with the files' current state as its baseline. Call it
// before reading the files, so that a change in between is not missed. If every
// is 0, Every is used.
func New(every time.Duration, paths ...string) *Watcher {
	if every <= 0 {
		every = Every
	}
	return &Watcher{interval: every, paths: paths, seen: fingerprints(paths)}
}

// Due reports whether it is time to check again; only one caller gets true. It
// costs one atomic load.
func (w *Watcher) Due(now time.Time) bool {
	due := w.next.Load()
	return now.UnixNano() >= due && w.next.CompareAndSwap(due, now.Add(w.interval).UnixNano())
}

// Changed reports whether a file has changed since the last check, if a check is
// due.
func (w *Watcher) Changed(now time.Time) bool { return w.Due(now) && w.CheckNow() }

// CheckNow is like Changed, but checks immediately.
func (w *Watcher) CheckNow() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.checkLocked()
}

// Settled reports whether a file has changed since SetBaseline and is no longer being written, that is, it is
// unchanged since the previous check. A caller that polls too rarely to wait for a second check passes a
// time: files written before it are considered settled.
func (w *Watcher) Settled(before time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.checkLocked() {
		return w.dirty
	}
	w.dirty = true
	return !slices.ContainsFunc(w.seen, func(s fingerprint) bool { return s.info == nil || s.modified.After(before) })
}

// SetBaseline makes the files' current state the baseline. Call it before reading them.
func (w *Watcher) SetBaseline() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.checkLocked()
	w.dirty = false
}

// checkLocked updates the fingerprints and reports whether any changed. The caller must hold w.mu.
func (w *Watcher) checkLocked() bool {
	now := fingerprints(w.paths)
	changed := w.retry
	for i, s := range now {
		changed = changed || !s.same(w.seen[i])
	}
	w.seen, w.retry = now, false
	return changed
}

// RecordResult stores the result of using the files, nil for success. After an error the next
// check reports a change, since the problem may be fixed without a trace in the file, for
// example by chmod. RecordResult reports whether the error differs from the last one.
func (w *Watcher) RecordResult(err error) (isNewError bool) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	isNewError = err != nil && text != w.lastErr
	w.lastErr, w.retry = text, err != nil
	return isNewError
}

func fingerprints(paths []string) []fingerprint {
	all := make([]fingerprint, len(paths))
	for i, path := range paths {
		if info, err := os.Stat(path); err == nil {
			all[i] = fingerprint{info.ModTime(), info.Size(), info}
		}
	}
	return all
}

func (s fingerprint) same(other fingerprint) bool {
	if s.info == nil || other.info == nil {
		return s.info == nil && other.info == nil
	}
	return s.size == other.size && s.modified.Equal(other.modified) && os.SameFile(s.info, other.info)
}
