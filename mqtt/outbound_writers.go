package mqtt

import (
	"maps"
	"slices"
	"sync"
)

// blockedWriters is the set of connections that have a writer goroutine. Only they have output that lasts, so the memory
// budget need not visit the others. Its lock is a leaf lock.
type blockedWriters struct {
	mu      sync.Mutex
	clients map[*Client]int // the number of goroutines, since one may start before the last has exited
}

func (w *blockedWriters) add(c *Client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.clients == nil {
		w.clients = make(map[*Client]int)
	}
	w.clients[c]++
}

func (w *blockedWriters) remove(c *Client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.clients[c]--; w.clients[c] == 0 {
		delete(w.clients, c)
	}
	if len(w.clients) == 0 {
		w.clients = nil // a map never shrinks
	}
}

func (w *blockedWriters) list() []*Client {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Collect(maps.Keys(w.clients))
}
