package edge

import (
	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/packets"
)

// A client that was fast may have a full window of messages waiting at the edge when it slows down. The edge then sends
// replies such as PINGRESP ahead of them, as the broker does.

// cursor is a position in a sequence of MQTT packets. The zero value is the start of a packet.
type cursor struct {
	left     uint32 // of the packet's body
	shift    uint8  // for the next byte of the Remaining Length
	inLength bool
}

func (c *cursor) atBoundary() bool { return c.left == 0 && !c.inLength }

// step advances to the end of a packet or of b, which is not empty, and returns by how much.
func (c *cursor) step(b []byte) (n int) {
	if c.atBoundary() {
		c.shift, c.inLength, n = 0, true, 1
	}
	for ; c.inLength && n < len(b); n++ {
		c.left |= uint32(b[n]&0x7f) << c.shift
		c.shift += 7
		c.inLength = b[n] >= 0x80 && c.shift < 28
	}
	body := min(len(b)-n, int(c.left))
	c.left -= uint32(body)
	return n + body
}

func (c *cursor) skip(b []byte) {
	for len(b) > 0 {
		b = b[c.step(b):]
	}
}

// slowQueue holds the data for a slow client, with the replies separated.
type slowQueue struct {
	messages, replies []byte
	head              cursor // the start of messages
	tail              cursor // the end of what was added
	isReply           bool   // the last packet that was added belongs to replies
}

func (q *slowQueue) add(b []byte) {
	for len(b) > 0 {
		if q.tail.atBoundary() {
			q.isReply = socket.Overtakes(packets.Type(b[0] >> 4))
		}
		n := q.tail.step(b)
		if q.isReply {
			q.replies = append(q.replies, b[:n]...)
		} else {
			q.messages = append(q.messages, b[:n]...)
		}
		b = b[n:]
	}
}

// next removes and returns the bytes for one write. Nothing may be added once the queue is empty.
func (q *slowQueue) next() (b []byte) {
	// The rest of an incomplete reply may need the credit that only writing messages returns.
	if complete := !q.isReply || q.tail.atBoundary(); len(q.messages) == 0 || complete && q.head.atBoundary() {
		b, q.replies = q.replies, nil
	}
	n, limit := 0, min(len(q.messages), socket.SlowStep)
	for n < limit && (n == 0 || len(q.replies) == 0) {
		n += q.head.step(q.messages[n:limit])
	}
	b, q.messages = append(b, q.messages[:n]...), q.messages[n:]
	return b
}

func (q *slowQueue) size() int { return len(q.messages) + len(q.replies) }

// writeSlowly writes b from an offset on, and whatever arrives meanwhile. It releases and counts all of that.
func (c *client) writeSlowly(b []byte, offset int) (err error) {
	c.position.skip(b[:offset])
	c.wroteSlowly(offset)
	q := slowQueue{head: c.position, tail: c.position}
	q.add(b[offset:])
	buffer.Release(b)
	for q.size() > 0 && err == nil {
		more := c.take()
		q.add(more)
		buffer.Release(more)
		part := q.next()
		err = c.transport.WriteAll(part)
		c.wroteSlowly(len(part))
	}
	c.wroteSlowly(q.size()) // discarded after an error
	c.position = q.tail
	return err
}

// wroteSlowly grants credit at once, since the leader needs it to send a reply.
func (c *client) wroteSlowly(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.in.size
	c.recordProgressLocked(n, before, c.in.consumeSlowly(n))
}
