package directory

import (
	"cmp"
	"time"

	"github.com/linnetmq/linnet/internal/wakeup"
)

// timing holds the options that can change while a Source runs. It is replaced as a whole.
type timing struct{ timeout, refresh, admitKnown time.Duration }

// SetTiming replaces the Options with these names, and keeps the cache.
func (s *Source) SetTiming(timeout, refresh, admitKnown time.Duration) {
	next := &timing{cmp.Or(timeout, 5*time.Second), cmp.Or(refresh, time.Minute), admitKnown}
	if old := s.timing.Swap(next); old != nil && old.refresh != next.refresh {
		wakeup.Signal(s.pingNow) // run then sets its timer again
	}
}
