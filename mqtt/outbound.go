package mqtt

import (
	"errors"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/packets"
)

// Output to a connection has no dedicated goroutine in the common case:
//
//  1. Publishers and the connection's own reader append encoded packets to its outbound buffer, under
//     outbound.mu (outbound_publish.go, outbound_packets.go). Large payloads are referenced instead of copied
//     (outbound_payloads.go).
//  2. A publisher's router remembers the receivers it touched, and flushes each once at the end of its batch
//     (outbound_flush.go).
//  3. A flush writes without blocking. Whoever sets outbound.writing is the only writer, and also writes what
//     others append meanwhile.
//  4. If the kernel does not accept everything, a writer goroutine takes over with blocking writes, and exits
//     when the buffer is empty. On a slow link, it sends replies ahead of messages (outbound_slow.go).
//
// So a slow subscriber never blocks a publisher. Its buffer is limited by
// Capabilities.MaximumClientWritesPending: above half of that, QoS 1 and 2 messages stay in the session's
// queue, and above the limit QoS 0 messages do too (session_qos0.go).

// outbound is the write buffer of one Network Connection. Any goroutine may append under mu. Only the
// goroutine that set writing writes, without the lock. Bytes are sent in the order they were appended, except on a
// slow link.
type outbound struct {
	mu      sync.Mutex
	output      // appended, not yet passed to the transport
	pending int // bytes in output plus those of the write in progress
	// pendingHint mirrors pending for readers without the lock; it may lag by hintStep.
	pendingHint      atomic.Int64
	writing          bool
	closed           bool // no more appends: DISCONNECT is queued or the connection has ended
	starved          bool // the session is waiting for room in the buffer
	transportPending bool // the transport has buffered bytes of its own to write
	listed           bool // it is on the list of the flushCoalescer or of a loopHandler
	drained          chan struct{}

	// lastRouter is the router that appended last. It has this client on its touched list already, and need
	// not add it again.
	lastRouter *router

	sampledAt        instant // arrival time of the oldest sampled PUBLISH in buf, 0 if none
	writingSampledAt instant // the same for the data being written

	aliases aliasTable

	bytes    int64 // total appended on this connection
	messages int64 // PUBLISH packets among them
}

var errOutboundClosed = errors.New("the connection is closing")

// hintStep is how far pending must grow before pendingHint is updated. An atomic store waits for the
// preceding copy to reach memory; doing one for every 64-byte packet cost a tenth of the CPU time.
const hintStep = 1024

// maximumRounds limits how many writes one flush makes for other goroutines that keep appending. After that a
// writer goroutine takes over.
const maximumRounds = 4

// growLocked returns the buffer with capacity for n more bytes. o.mu is held.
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

// flush writes as much of the buffer as the kernel accepts without blocking. The rest is left to a writer
// goroutine, which exits when the buffer is empty.
func (c *Client) flush() { c.flushFor(nil) }

// flushFor flushes on behalf of router r, whose read buffer the output may borrow from. r may be nil.
func (c *Client) flushFor(r *router) {
	if l, some := c.out.begin(r); some {
		c.writeOut(l, r)
	}
}

// begin makes the caller the writer and returns the buffered output. The caller must then write until the
// buffer is empty. It returns false if there is nothing to write, or if another goroutine is writing.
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

// writeOut writes l, and then whatever was appended meanwhile.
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

// tryWrite writes as much as it can without blocking.
func (c *Client) tryWrite(l output) (n int, all bool, err error) {
	if l.external == nil {
		return c.transport.TryWrite(l.buf)
	}
	if t, able := c.transport.(socket.PartsWriter); able {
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

// afterWrite handles the result of a nonblocking write of l: n bytes were written, and all reports whether
// that was everything. It returns true if more has been appended, which the caller must write.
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

// takeFor locks o.mu and calls takeLocked.
func (o *outbound) takeFor(r *router) output {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.takeLocked(r)
}

// takeLocked removes and returns the buffered output. Payloads borrowed from a router other than r are copied
// first. o.mu is held, and the caller is the writer.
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

// flushTransport writes the bytes that the transport itself has buffered.
func (c *Client) flushTransport() {
	c.out.mu.Lock()
	c.out.transportPending = true
	c.out.mu.Unlock()
	c.flush()
}

// idleAndUnlock gives up the writer role once the buffer is empty. It unlocks o.mu, and reports whether the
// session is waiting for room.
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

// startWriter passes the caller's writer role to a goroutine that writes what the kernel did not accept. The
// goroutine exits when the buffer is empty or the connection fails, and Server.Close waits for it.
func (c *Client) startWriter(l output, written int) {
	if !c.server.spawn(func() { c.writeRest(l, written) }) {
		c.writeFailed(ErrServerClosed)
	}
}

func (c *Client) writeRest(l output, written int) {
	o, mb := &c.out, &c.server.memory
	mb.writers.add(c)
	defer mb.writers.remove(c)
	mb.wake()
	for {
		mb.writers.setWriting(c, &l)
		if err := c.writeAll(l, written); err != nil {
			c.writeFailed(err)
			return
		}
		o.mu.Lock()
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

// writeAll writes l from offset written on, blocking as needed, and releases it.
func (c *Client) writeAll(l output, written int) error {
	written, err := c.writeUntilSlow(l, written)
	switch {
	case err != nil:
		l.release()
	case written < l.size():
		err = c.writeSlowly(l, written)
	default:
		c.finishWrite(l)
	}
	return err
}

// finishWrite releases an output that a writer goroutine has written.
func (c *Client) finishWrite(l output) {
	o, size := &c.out, l.size()
	l.release()
	o.mu.Lock()
	defer o.mu.Unlock()
	c.observeWriteLocked()
	o.pending -= size
	o.pendingHint.Store(int64(o.pending))
}

// writeFailed closes the connection after a write error. The caller is the writer.
func (c *Client) writeFailed(err error) {
	o := &c.out
	closed := errors.Is(err, syserr.EPIPE) || errors.Is(err, syserr.ECONNRESET) || errors.Is(err, io.ErrClosedPipe)
	if closed { // before pending is reset, which would look like free room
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
	case c.conn != nil: // the reader would not notice a reset that arrived before its last read
		_ = c.conn.SetReadDeadline(time.Now()) // an error means the connection is already closed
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

// closeAndDrain stops accepting packets, and waits up to d for the buffer to be written.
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

// checkUnreadReplies returns an error for a client that sends requests but does not read the replies.
// MaximumClientWritesPending limits only messages from others, not replies.
func (c *Client) checkUnreadReplies() error {
	capabilities := &c.server.current.Load().Capabilities
	limit := 2*int64(capabilities.MaximumClientWritesPending) + int64(capabilities.MaximumPacketSize)
	if pending := c.out.pendingHint.Load(); pending > limit {
		return protocolErrorf(packets.ErrQuotaExceeded, "the client is not reading from its connection; %d bytes are pending", pending)
	}
	return nil
}
