package mqtt

import (
	"errors"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// outbound is what waits to be written to one Network Connection. Anybody may
// append under its lock; only the holder of writing writes, without the lock.
// Bytes leave in the order in which they were appended.
type outbound struct {
	mu      sync.Mutex
	output      // appended, not yet handed to the transport
	pending int // bytes in load and of the write under way
	// pendingHint mirrors pending for readers without the lock; it may lag by hintStep.
	pendingHint      atomic.Int64
	writing          bool
	closed           bool // nothing is accepted any more: DISCONNECT or the end
	starved          bool // the session waits for room
	transportPending bool // the transport has bytes of its own to write
	listed           bool // for the next joint flush
	drained          chan struct{}

	// lastRouter appended last: it will flush, so it need not note this
	// receiver again.
	lastRouter *router

	sampledAt        instant // arrival time of the oldest sampled PUBLISH in buf, 0 if none
	writingSampledAt instant // the same for the data being written

	aliases aliasTable

	bytes    int64 // appended since the connection began
	messages int64 // PUBLISH packets among them
}

var errOutboundClosed = errors.New("the connection is closing")

// hintStep is the number of bytes by which pending must grow for pendingHint to follow. An
// atomic store waits until the packet just copied is in memory: done for every 64-byte
// packet, it took a tenth of the time.
const hintStep = 1024

// maximumRounds bounds how long a flush by one publisher writes for others
// that keep appending; then a writer goroutine takes over.
const maximumRounds = 4

// growLocked returns the buffer with room for n bytes. o.mu is held.
func (o *outbound) growLocked(n int) []byte {
	if o.buf == nil {
		o.buf = buffer.Borrow(max(n, 1))
	}
	return buffer.Grow(o.buf, n)
}

// setBufferLocked stores the buffer after packets were appended. o.mu is held.
func (o *outbound) setBufferLocked(buf []byte) {
	more := len(buf) - len(o.buf)
	o.buf = buf
	o.countLocked(more)
}

// countLocked counts bytes that were queued. o.mu is held.
func (o *outbound) countLocked(n int) {
	o.pending += n
	o.bytes += int64(n)
	if pending := int64(o.pending); pending-o.pendingHint.Load() >= hintStep {
		o.pendingHint.Store(pending)
	}
}

// flush writes what is queued as far as the kernel accepts it without blocking.
// The rest is left to a writer goroutine that ends when the queue is empty.
func (c *Client) flush() { c.flushFor(nil) }

// flushFor is flush by a publisher, r, who may have lent some of it.
func (c *Client) flushFor(r *router) {
	if l, some := c.out.begin(r); some {
		c.writeOut(l, r)
	}
}

// begin takes out what is queued; the caller must write until the queue is empty. It returns
// false if there is nothing, or if another goroutine writes.
func (o *outbound) begin(r *router) (l output, some bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lastRouter = nil
	if o.writing || o.emptyLocked() {
		if o.external != nil && o.external.owner == r {
			o.copyBorrowed(r)
		}
		return output{}, false
	}
	o.writing = true
	return o.takeLocked(r), true
}

// writeOut writes what was taken out, and what was queued meanwhile.
func (c *Client) writeOut(l output, r *router) {
	for round := 1; ; round++ {
		n, all, err := c.tryWrite(l)
		if !all && err == nil {
			l.copyBorrowed(r)
		}
		if !c.afterWrite(l, n, all, err) {
			return
		}
		if round == maximumRounds {
			c.startWriter(output{}, 0)
			return
		}
		l = c.out.takeFor(r)
	}
}

// partsWriter is a transport that supports vectored writes.
type partsWriter interface {
	// TryWriteParts is TryWrite for several slices; no part is empty.
	TryWriteParts(parts [][]byte) (n int, err error)
}

// tryWrite writes as much as it can without blocking.
func (c *Client) tryWrite(l output) (n int, all bool, err error) {
	if l.external == nil {
		return c.transport.TryWrite(l.buf)
	}
	if t, able := c.transport.(partsWriter); able {
		n, err = t.TryWriteParts(l.parts())
		return n, n == l.size(), err
	}
	for _, part := range l.parts() {
		written, all, err := c.transport.TryWrite(part)
		n += written
		if err != nil || !all {
			return n, false, err
		}
	}
	return n, true, nil
}

// afterWrite is told that n bytes of l were written, and whether those were all. It
// returns true if there are more in the queue, which the caller has to write.
func (c *Client) afterWrite(l output, n int, all bool, err error) (more bool) {
	if err != nil {
		l.release()
		c.writeFailed(err)
		return false
	}
	if !all {
		c.startWriter(l, n)
		return false
	}
	l.release()
	o := &c.out
	o.mu.Lock()
	c.observeWriteLocked()
	o.pending -= n
	o.pendingHint.Store(int64(o.pending))
	if !o.emptyLocked() {
		o.mu.Unlock()
		return true
	}
	if c.idleAndUnlock() {
		c.server.spawn(c.resume)
	}
	return false
}

// takeFor is takeLocked for a caller without the lock.
func (o *outbound) takeFor(r *router) output {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.takeLocked(r)
}

// takeLocked takes the queued bytes out; what r has lent stays lent. o.mu and o.writing
// are held.
func (o *outbound) takeLocked(r *router) output {
	if o.external != nil && o.external.owner != r {
		o.copyBorrowed(nil)
	}
	l := o.output
	o.output, o.transportPending = output{}, false
	o.writingSampledAt, o.sampledAt = o.sampledAt, 0
	return l
}

// emptyLocked reports whether there is nothing to write. o.mu is held.
func (o *outbound) emptyLocked() bool {
	return len(o.buf) == 0 && o.external == nil && !o.transportPending
}

// flushTransport writes what the transport has of its own.
func (c *Client) flushTransport() {
	c.out.mu.Lock()
	c.out.transportPending = true
	c.out.mu.Unlock()
	c.flush()
}

// idleAndUnlock notes that nobody writes: the queue is empty. It unlocks o.mu and
// reports whether the session waits for room.
func (c *Client) idleAndUnlock() (starved bool) {
	o := &c.out
	o.writing = false
	starved = o.starved
	o.starved = false
	if o.drained != nil {
		close(o.drained)
		o.drained = nil
	}
	o.mu.Unlock()
	return starved
}

// startWriter starts the goroutine that writes what the kernel did not take. The caller holds
// o.writing and passes it on. It ends when the queue is empty or the
// connection fails; Server.Close waits for it.
func (c *Client) startWriter(l output, written int) {
	if !c.server.spawn(func() { c.writeRest(l, written) }) {
		c.writeFailed(ErrServerClosed)
	}
}

func (c *Client) writeRest(l output, written int) {
	o := &c.out
	for {
		size, err := l.size(), c.writeAll(l, written)
		l.release()
		if err != nil {
			c.writeFailed(err)
			return
		}
		o.mu.Lock()
		c.observeWriteLocked()
		o.pending -= size
		o.pendingHint.Store(int64(o.pending))
		if o.emptyLocked() {
			if c.idleAndUnlock() {
				c.resume()
			}
			return
		}
		l, written = o.takeLocked(nil), 0
		o.mu.Unlock()
	}
}

// writeAll writes what follows the first written bytes of l.
func (c *Client) writeAll(l output, written int) error {
	if l.external == nil {
		return c.transport.WriteAll(l.buf[written:])
	}
	for _, part := range l.parts() {
		if written > len(part) {
			written -= len(part)
			continue
		}
		if err := c.transport.WriteAll(part[written:]); err != nil {
			return err
		}
		written = 0
	}
	return nil
}

// writeFailed ends the connection after a write error. o.writing is held.
func (c *Client) writeFailed(err error) {
	o := &c.out
	closed := errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.ErrClosedPipe)
	if closed { // before pending is 0, which would look like room
		c.setPeerClosed(err)
	} else {
		c.setEnding(err)
	}
	o.mu.Lock()
	o.closed = true
	o.output.release()
	o.output = output{}
	o.pending = 0
	o.pendingHint.Store(0)
	c.idleAndUnlock()
	switch {
	case !closed:
		c.kill(err)
	case c.conn != nil: // nothing else tells the reader of a reset that came before its last read
		_ = c.conn.SetReadDeadline(time.Now()) // an error means that the connection is gone already
		c.wake(nil)
	}
}

const forever = time.Duration(math.MaxInt64)

// isDrained reports whether everything queued was written.
func (o *outbound) isDrained() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.writing && o.emptyLocked()
}

// closeAndDrain accepts no more packets, and waits at most for d until all that is queued
// was written.
func (c *Client) closeAndDrain(d time.Duration) {
	o := &c.out
	o.mu.Lock()
	o.closed = true
	if !o.writing && o.emptyLocked() {
		o.mu.Unlock()
		return
	}
	if o.drained == nil {
		o.drained = make(chan struct{})
	}
	drained := o.drained
	o.mu.Unlock()
	c.flush()
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-drained:
	case <-timer.C:
	}
}

// checkUnreadReplies detects a client that sends requests but does not read the
// replies: MaximumClientWritesPending limits messages from others, but not
// replies.
func (c *Client) checkUnreadReplies() error {
	capabilities := &c.server.options.Capabilities
	limit := 2*int64(capabilities.MaximumClientWritesPending) + int64(capabilities.MaximumPacketSize)
	if pending := c.out.pendingHint.Load(); pending > limit && !c.isLink() {
		return protocolErrorf(packets.ErrQuotaExceeded, "%d bytes wait for a client that does not read them", pending)
	}
	return nil
}
