package slowness

import (
	"sync"
	"time"
)

const slowStreak = 4

// Streak detects a slow part that is used too seldom for a Meter: slowStreak operations in a row have taken threshold,
// each within the window of the one before. The zero value is ready for concurrent use.
type Streak struct {
	mu     sync.Mutex
	length int
	until  time.Time
}

// Observe records an operation that has ended.
func (s *Streak) Observe(took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if took < threshold || time.Now().After(s.until) {
		s.length = 0
	}
	if took >= threshold {
		s.length++
		s.until = time.Now().Add(windowSeconds * time.Second)
	}
}

// IsSlow reports whether the streak is long enough, and recent.
func (s *Streak) IsSlow() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.length >= slowStreak && time.Now().Before(s.until) && !IsIgnored()
}
