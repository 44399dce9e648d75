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
	clients map[*Client]blockedWriter
}

type blockedWriter struct {
	goroutines int         // one may start before the last has exited
	payloads   []payloadID // the large ones of the write in progress
}

func (w *blockedWriters) add(c *Client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.clients == nil {
		w.clients = make(map[*Client]blockedWriter)
	}
	w.clients[c] = blockedWriter{goroutines: w.clients[c].goroutines + 1}
}

// setWriting records the output that a listed connection is about to write.
func (w *blockedWriters) setWriting(c *Client, l *output) {
	payloads := l.appendShared(nil)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clients[c] = blockedWriter{w.clients[c].goroutines, payloads}
}

// payloadsOf returns the large payloads of a connection's write in progress.
func (w *blockedWriters) payloadsOf(c *Client) []payloadID {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.clients[c].payloads)
}

func (w *blockedWriters) remove(c *Client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if left := w.clients[c]; left.goroutines == 1 {
		delete(w.clients, c)
	} else {
		w.clients[c] = blockedWriter{left.goroutines - 1, left.payloads}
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
