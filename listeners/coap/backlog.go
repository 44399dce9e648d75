package coap

import (
	"slices"

	"github.com/linnetmq/linnet/packets"
)

// Limits on the notifications queued for a session. Beyond them the oldest is dropped, since an observer only
// needs the latest state (RFC 7641, 1.3).
const (
	maxQueued      = 1000
	maxQueuedBytes = 2 * maxPayload
)

// notification is a message for an observation.
type notification struct {
	to      *observation
	message *packets.Publish
}

func (n notification) size() int { return len(n.message.Topic) + len(n.message.Payload) }

// backlog is a FIFO queue of notifications.
type backlog struct {
	queue   []notification
	bytes   int
	dropped int // since the last warning
}

func (b *backlog) push(n notification) {
	b.queue, b.bytes = append(b.queue, n), b.bytes+n.size()
	for len(b.queue) > maxQueued || b.bytes > maxQueuedBytes {
		b.pop()
		b.dropped++
	}
}

// pop must not be called for an empty backlog.
func (b *backlog) pop() notification {
	n := b.queue[0]
	b.queue[0] = notification{}
	b.queue, b.bytes = b.queue[1:], b.bytes-n.size()
	return n
}

// forget drops the notifications queued for o.
func (b *backlog) forget(o *observation) {
	b.queue = slices.DeleteFunc(b.queue, func(n notification) bool {
		if n.to == o {
			b.bytes -= n.size()
		}
		return n.to == o
	})
}
