package mqtt

import (
	"strings"
	"sync"
	"sync/atomic"
)

// pausedTopics keeps the order of the messages that wait for the store before they are handled. They all continue at
// the same moment, so an older retained value could otherwise replace a newer one from another connection.
type pausedTopics struct {
	inUse atomic.Bool

	mu   sync.Mutex
	last map[string]chan struct{} // closed when the topic's newest paused message has been handled

	permits chan struct{} // see largePermits
}

func (p *pausedTopics) has(topic string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last[topic] != nil
}

// join adds a message. It must wait for previous, unless that is nil, and call leave once it has been handled.
func (p *pausedTopics) join(topic string) (previous <-chan struct{}, leave func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last == nil {
		p.last = make(map[string]chan struct{})
	}
	key, own := strings.Clone(topic), make(chan struct{})
	previous, p.last[key] = p.last[key], own
	p.inUse.Store(true)
	return previous, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		close(own)
		if p.last[key] == own {
			delete(p.last, key)
		}
		p.inUse.Store(len(p.last) > 0)
	}
}
