package retry

import (
	"regexp"
	"sync"
	"time"
)

// State is the health of another system, as seen by a caller that keeps retrying. It
// reports what is new, so that the log gets one line when that system goes down and one
// when it recovers, not one per attempt. The zero State means that it has not answered
// yet.
type State struct {
	mu         sync.Mutex
	current    Snapshot
	reason     string // of the last Down
	refused    int64
	reportedAt time.Time // when a refusal was last reported as new
}

// Snapshot is a copy of a State at one moment.
type Snapshot struct {
	Reachable bool
	Since     time.Time // when Reachable changed; zero if it never answered
	Err       error     // the most recent error, or nil
	ErrAt     time.Time // when Err occurred
}

// Up records that the other system is reachable.
func (s *State) Up() (isNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isNew = !s.current.Reachable; isNew {
		s.current.Reachable, s.current.Since = true, time.Now()
	}
	return isNew
}

// Down records why it is unreachable; nil means that it is not being contacted. The same reason is reported
// as new only once.
func (s *State) Down(err error) (isNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, before, reason := time.Now(), &s.current, reasonOf(err)
	isNew = before.Reachable || err != nil && reason != s.reason
	s.reason = reason
	if before.Reachable {
		before.Reachable, before.Since = false, now
	}
	if before.Err, before.ErrAt = err, now; err == nil {
		before.ErrAt = time.Time{}
	}
	return isNew
}

// localPort matches the local port in errors from package net.
var localPort = regexp.MustCompile(`:\d+->`)

// reasonOf returns an error's text without the port, which changes with each attempt.
func reasonOf(err error) string {
	if err == nil {
		return ""
	}
	return localPort.ReplaceAllString(err.Error(), "->")
}

// refusalLogInterval is the minimum time between two refusals reported as new.
const refusalLogInterval = 10 * time.Second

// Refuse records why the other system, although it answers, permanently rejects
// something. It returns the number of refusals. Not every one is reported as new: there
// may be a reason to reject everything.
func (s *State) Refuse(err error) (refused int64, isNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.refused++
	if isNew = now.Sub(s.reportedAt) > refusalLogInterval; isNew {
		s.reportedAt = now
	}
	s.current.Err, s.current.ErrAt = err, now
	return s.refused, isNew
}

// RecordError records a problem although the other system answers and accepts everything.
func (s *State) RecordError(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current.Err, s.current.ErrAt = err, time.Now()
}

// Snapshot returns the current state.
func (s *State) Snapshot() Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}
