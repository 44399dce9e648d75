package mqtt

import (
	"sync"
	"sync/atomic"
)

// A broadcast is in memory once, but each queue, window and outbound buffer counts its whole size. So that a few large
// messages for a fleet do not exhaust the budget, this file finds the repeated bytes. Payloads below minimumShared are left
// out, and so is a server with tenants, which compares what each of them holds with the total.

// sharedPayloads counts the queues and windows that hold each large payload.
type sharedPayloads struct {
	repeated atomic.Int64 // the bytes that are counted for a payload's second holder and later ones

	mu      sync.Mutex
	holders map[payloadID]int
}

// payloadID identifies a payload's memory.
type payloadID struct {
	first *byte
	size  int
}

func identify(payload []byte) payloadID { return payloadID{&payload[0], len(payload)} }

// countHolder records that a queue or window has taken (1) or given up (-1) a message.
func (mb *memoryBudget) countHolder(n int, m *Message) {
	if len(m.Payload) >= minimumShared && mb.server.tenants == nil {
		mb.shared.count(n, m.Payload)
	}
}

func (p *sharedPayloads) count(n int, payload []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.holders == nil {
		p.holders = make(map[payloadID]int)
	}
	id := identify(payload)
	before := p.holders[id]
	if before+n == 0 {
		delete(p.holders, id)
	} else {
		p.holders[id] = before + n
	}
	if min(before, before+n) > 0 {
		p.repeated.Add(int64(n * id.size))
	}
}

// appendShared appends the large payloads that the output refers to.
func (l *output) appendShared(ids []payloadID) []payloadID {
	if l.external == nil {
		return ids
	}
	for _, p := range l.external.list {
		if !p.borrowed && len(p.b) >= minimumShared {
			ids = append(ids, identify(p.b))
		}
	}
	return ids
}

// repeatedInBuffer returns the size of the payloads in a connection's outbound buffer that are in seen, and adds the others.
func (mb *memoryBudget) repeatedInBuffer(c *Client, seen map[payloadID]bool) (bytes int64) {
	if mb.server.tenants != nil {
		return 0
	}
	ids := mb.writers.payloadsOf(c)
	c.out.mu.Lock()
	ids = c.out.appendShared(ids)
	c.out.mu.Unlock()
	for _, id := range ids {
		if seen[id] {
			bytes += int64(id.size)
		}
		seen[id] = true
	}
	return bytes
}
