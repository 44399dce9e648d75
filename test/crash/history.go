package crash

import (
	"slices"
	"sync"
)

// history is the totally ordered event log of all clients. Its Checker verifies each event as it is added.
type history struct {
	mu      sync.Mutex
	checker *Checker
	reached chan struct{} // closed when the history has target events
	target  int
	failed  chan struct{} // closed at the first violation
}

func newHistory() *history {
	return &history{checker: NewChecker(), failed: make(chan struct{})}
}

// addUncounted records an event that does not count toward the target of after.
func (h *history) addUncounted(e Event) {
	h.mu.Lock()
	h.target++
	h.mu.Unlock()
	h.add(e)
}

// add records an event.
func (h *history) add(e Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.checker.Add(e)
	if h.reached != nil && len(h.checker.events) >= h.target {
		close(h.reached)
		h.reached = nil
	}
	if len(h.checker.violations) > 0 {
		select {
		case <-h.failed:
		default:
			close(h.failed)
		}
	}
}

// after returns a channel that is closed when n more events were written.
func (h *history) after(n int) <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	reached := make(chan struct{})
	h.reached, h.target = reached, len(h.checker.events)+n
	return reached
}

// due returns the number of messages that a client has yet to receive.
func (h *history) due(clientID string) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.checker.Due(clientID)
}

// owed returns the number of unacknowledged messages that must be resent to a client.
func (h *history) owed(clientID string) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.checker.Owed(clientID)
}

// willsAreWatched reports whether a client has subscribed to the Will Messages. Until then, nobody would receive one.
func (h *history) willsAreWatched() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.checker.sessions {
		if s.filters[allWills].now()&absent == 0 {
			return true
		}
	}
	return false
}

// willIsDue reports whether a Will Message is outstanding.
func (h *history) willIsDue(name Message) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.checker.dueWills[name] != nil
}

// dueWills returns the number of outstanding Will Messages.
func (h *history) dueWills() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.checker.dueWills)
}

// dueShared returns the number of messages that shared subscriptions have yet to deliver.
func (h *history) dueShared() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.checker.DueShared()
}

// awaitsReplacement reports whether a client's read of the retained messages may be incomplete.
func (h *history) awaitsReplacement(clientID string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.checker.awaitsReplacement(clientID)
}

func (h *history) violations() []Violation {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.checker.Violations()
}

func (h *history) events() []Event {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clip(h.checker.Events()) // it only grows
}
