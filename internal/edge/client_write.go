package edge

import (
	"errors"
	"io"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/internal/syserr"
)

// The link's reader appends the leader's data to client.pending, and after each read of the link writes it without
// blocking. What a socket does not accept is left to a goroutine. The leader gets new credit only for what has been
// written, so it applies its own rules for slow clients.

// queue appends data from the leader. If flush is true, the caller has become the writer and must flush the client.
// ok is false if the leader had no credit for the data.
func (c *client) queue(b []byte) (flush, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.in.receive(len(b)) {
		return false, false
	}
	if c.link.memory.held.Add(int64(len(b))); c.broken {
		c.grantLocked(len(b))
		return false, true
	}
	if !c.blocked { // it is about to be written, so a large buffer wastes nothing
		c.pending = buffer.Grow(c.pending, len(b))
	}
	c.pending = appendData(c.pending, b)
	return c.claimWriterLocked(), true
}

// claimWriterLocked makes the caller the writer, if there is something to write and no writer. c.mu is held.
func (c *client) claimWriterLocked() bool {
	if c.writing || c.broken || c.transport == nil || len(c.pending) == 0 && !c.layers {
		return false
	}
	c.writing, c.progressAt = true, c.link.w.period.Load()
	return true
}

// flushLayers writes what TLS or WebSocket has produced on its own, such as the answer to a ping.
func (c *client) flushLayers() {
	c.mu.Lock()
	c.layers = true
	flush := c.claimWriterLocked()
	c.mu.Unlock()
	if flush {
		c.flush()
	}
}

// take returns the pending data to the writer.
func (c *client) take() (b []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	b, c.pending, c.layers = c.pending, nil, false
	return b
}

// flush writes the pending data without blocking. The caller is the writer.
func (c *client) flush() { c.tryWrite(c.take()) }

func (c *client) tryWrite(b []byte) {
	n, all, err := c.transport.TryWrite(b)
	c.afterTry(b, n, all, err)
}

// afterTry handles the result of a nonblocking write of b, and leaves any further work to a goroutine.
func (c *client) afterTry(b []byte, n int, all bool, err error) {
	switch {
	case err == nil && !all:
		c.link.wg.Go(func() { c.writeRest(b, n) })
	case c.wrote(b, err):
		c.link.wg.Go(c.flush)
	}
}

// writeRest writes b from an offset on, and then whatever has arrived meanwhile. It blocks as needed.
func (c *client) writeRest(b []byte, offset int) {
	c.mu.Lock()
	c.blocked = true
	c.mu.Unlock()
	if len(b) < cap(b)/4 {
		b = buffer.Shrink(b)
	}
	for c.writeAll(b, offset) {
		b, offset = c.take(), 0
	}
}

// writeAll writes b from an offset on, and has the result of wrote.
func (c *client) writeAll(b []byte, offset int) (more bool) {
	for began := time.Now(); ; {
		end := min(offset+socket.WriteStep, len(b))
		if err := c.transport.WriteAll(b[offset:end]); err != nil || end == len(b) {
			return c.wrote(b, err)
		}
		if offset = end; time.Since(began) >= socket.SlowAfter {
			return c.wrote(nil, c.writeSlowly(b, offset))
		}
	}
}

// wrote records the result of writing b. If it returns true, the caller is still the writer and has more to write.
func (c *client) wrote(b []byte, err error) (more bool) {
	size := len(b)
	c.position.skip(b)
	buffer.Release(b)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.grantLocked(size); err != nil {
		c.failLocked(err)
	}
	c.writing = false
	if more = c.claimWriterLocked(); !more {
		c.blocked = false
		release(&c.written)
	}
	return more
}

// grantLocked counts data that has been written or discarded, and grants the leader new credit from time to time.
// c.mu is held.
func (c *client) grantLocked(n int) {
	before := c.in.size
	c.recordProgressLocked(n, before, c.in.consume(n, c.link.w.period.Load(), !c.broken && c.link.memory.mayGrow()))
}

// recordProgressLocked reports that the window, which had the size before, has consumed n bytes. c.mu is held.
func (c *client) recordProgressLocked(n int, before int32, grant uint32) {
	l := c.link
	c.progressAt = l.w.period.Load()
	if l.recordFreed(n); c.in.size != before {
		l.memory.grown.Add(int64(c.in.size - before))
	}
	if grant > 0 {
		l.w.sendNumber(&c.out, kindCredit, grant)
	}
}

// releaseWindow lets other streams grow, once this one is closed.
func (c *client) releaseWindow() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.link.memory.grown.Add(-int64(c.in.shrink(maxWindow)))
	c.in.consumed = 0
}

// failLocked handles a write error. Further data is discarded, so that the leader does not wait for credit. If the
// client has closed the connection, its remaining input is still forwarded, since that may end with a DISCONNECT. c.mu is held.
func (c *client) failLocked(err error) {
	c.grantLocked(len(c.pending))
	buffer.Release(c.pending)
	c.broken, c.pending = true, nil
	switch {
	case c.closed:
	case errors.Is(err, syserr.EPIPE), errors.Is(err, syserr.ECONNRESET), errors.Is(err, io.ErrClosedPipe):
		c.interruptLocked()
	default:
		c.link.w.send(&c.out, kindEnd, c.endBody(err))
	}
}

// batchedWriteBytes is the most data for which a write that is batched with others pays off.
const batchedWriteBytes = 4 << 10

// batchedWrite writes to several sockets with one system call.
type batchedWrite struct {
	clients []*client
	batch   socket.Batch // one write for each client
}

var batchedWrites = sync.Pool{New: func() any { return new(batchedWrite) }}

// flushAll flushes clients whose writer the caller is.
func flushAll(clients []*client) {
	w, _ := batchedWrites.Get().(*batchedWrite) // the pool holds nothing else
	for _, c := range clients {
		if b := c.take(); len(clients) > 1 && len(b) <= batchedWriteBytes && w.batch.Add(c.transport, b) {
			w.clients = append(w.clients, c)
		} else {
			c.tryWrite(b)
		}
	}
	w.batch.Write(func(i int, b []byte, n int, err error) { w.clients[i].afterTry(b, n, n == len(b), err) })
	clear(w.clients)
	w.clients = w.clients[:0]
	batchedWrites.Put(w)
}
