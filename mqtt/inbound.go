package mqtt

import (
	"errors"
	"fmt"
	"net"
	"runtime"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/packets"
)

// inbound is the reader of one connection: it splits the input into control packets and handles them. It is
// owned by the connection's goroutine.
type inbound struct {
	publisher
	buf               []byte // input that has been read but not yet handled
	maximumPacketSize int    // in bytes
	handle            func(*inbound, byte, []byte, []byte) error
	feed              socket.Feeder // onData, bound once

	aliases  inboundAliases
	publish  packets.Publish // reused for every PUBLISH
	topicBuf []byte          // its full topic, see enterNamespace
	ackBatch []shortAck      // consecutive acknowledgements from the client, not yet handled
	ackBuf   []byte          // encoded acknowledgements to the client, not yet queued
	// reserved is the number of bytes that the large packet being handled has charged against the memory
	// budget.
	reserved int64
	// finishLarge is set if that packet has already waited for the store; see pauseBeforeLarge.
	finishLarge func()

	chargedTenant *Tenant // whom reserved is charged to; a CONNECT changes the tenant of the client
	// changingSubscriptions reports whether publishers are waiting for this reader's SUBSCRIBE or
	// UNSUBSCRIBE, see arrivals.
	changingSubscriptions bool
	// joinedShare reports whether the current SUBSCRIBE added a shared subscription.
	joinedShare     bool
	acks            *ackQueue // acknowledgements that wait for the store; nil until first needed
	auth            *authExchange
	ticket          *wakeTicket  // position among the connections that the parker woke, or nil
	epoch           uint64       // Server.accessEpoch when the CONNECT arrived
	resumeAt        instant      // end of the pause that an OnRead hook requested; 0 if not paused
	held            bool         // buf starts with a packet that a rate limit has not admitted yet
	options         *liveOptions // that maximumPacketSize is from
	preConnectBytes int          // the amount that reservePreConnect has charged
	loop            loopState
	quiet           bool          // the input follows a silence, and batching is enabled; see socket.Batching
	syncDelay       time.Duration // Options.SyncDelay if the input is a single packet after twice that silence, or else 0
	mayHold         bool          // the input is a single packet of a client that is not waiting to send the next; see heldCommits
}

func (in *inbound) session() *session { return in.client.session.Load() }

// inboundPool recycles readers. During a connection storm they would otherwise cause as much garbage
// collection work as all long-lived data.
var inboundPool = sync.Pool{New: func() any { return new(inbound) }}

// newInbound returns a reader for a connection.
func (s *Server) newInbound(c *Client) *inbound {
	in, _ := inboundPool.Get().(*inbound) // the pool holds nothing else
	in.server, in.self, in.shard = s, c.session.Load(), c.shard
	in.client = c
	in.handle, in.maximumPacketSize = (*inbound).handleConnected, int(s.current.Load().packetSize(c.listener))
	if in.self == nil {
		in.handle, in.maximumPacketSize = (*inbound).handleFirst, int(s.current.Load().MaximumConnectPacketSize)
	}
	return in
}

// newInjector returns a reader without a connection, which handles packets that the program injects for c.
func (s *Server) newInjector(c *Client, sess *session) *inbound {
	return &inbound{server: s, self: sess, client: c}
}

// recycle returns the reader to the pool. Nothing else may refer to it.
func (in *inbound) recycle() {
	in.releaseMemory()
	if _, isStream := in.client.transport.(*streamClient); isStream {
		in.last = nil // the stream keeps it
	}
	in.reset()
	inboundPool.Put(in)
}

// serve reads until the connection ends or is parked. After parking, another goroutine resumes reading later.
func (in *inbound) serve() {
	c, s, ticket := in.client, in.server, in.ticket
	err := in.run()
	ticket.markStarted() // there may have been nothing to read
	if errors.Is(err, errParkedInLoop) {
		return
	}
	if errors.Is(err, errParked) {
		in.recycle()
		return
	}
	in.leaveLoop()
	in.flush() // after a panic in the middle of a batch, receivers still need their output
	in.releasePreConnect()
	s.guard(func() { in.teardown(err) })
	c.endInputWait() // a hook may have panicked
	if c.parkable {
		s.parker.Load().remove(c)
	}
	_ = c.conn.Close() // everything has been sent
	s.untrack(c)
	in.recycle()
}

// run reads until the connection ends or is parked, and returns the reason.
func (in *inbound) run() (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = in.recovered(p)
		}
	}()
	in.throttle()
	for {
		err := in.read()
		if reason := in.client.stopReason(); reason != nil {
			return reason
		}
		if isTimeout(err) {
			if err = in.handleIdle(err); err == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
	}
}

// recovered cleans up after a panic in the middle of a packet, and returns the reason for closing the connection.
func (in *inbound) recovered(p any) error {
	in.server.panicked(p)
	in.commitRemaining()
	if in.unroutedID != 0 {
		in.session().withdrawReceived(in.unroutedID)
	}
	return fmt.Errorf("panic: %v", p)
}

// handleIdle parks an idle connection if possible. The reader gets here in one of two ways. Either a read
// deadline woke it; the deadline is cleared, and stop and awaitInput set it again after recording their
// reason. Or a bare socket ran out of input; if that happens too often, the connection stays awake.
func (in *inbound) handleIdle(silence error) error {
	c := in.client
	for asked := true; asked; asked = c.inputWait.Load() != nil { // stop and awaitInput may run before there is a reader to wake
		if err := c.conn.SetReadDeadline(time.Time{}); err != nil {
			return err
		}
		if reason := c.stopReason(); reason != nil {
			return reason
		}
		if !in.releaseInputWait(0) {
			in.leaveLoop()
			return nil
		}
		if in.parkInLoop() {
			return errParkedInLoop
		}
		in.leaveLoop()
		often := errors.Is(silence, socket.ErrWouldBlock) && c.parksTooOften(in.server.clock.Now())
		if !often && in.park() {
			return errParked
		}
		if t, ok := c.transport.(socket.Unparker); ok {
			if err := t.Unpark(); err != nil {
				return err
			}
		}
	}
	return c.stopReason()
}

// isTimeout distinguishes a deadline, which wakes a waiting reader, from the
// end of the connection. QUIC's idle timeout is a timeout too, but has closed the connection.
func isTimeout(err error) bool {
	if err == nil {
		return false
	}
	ne, ok := errors.AsType[net.Error](err)
	return ok && ne.Timeout() && !errors.Is(err, net.ErrClosed)
}

// read reads and handles packets until an error or a timeout occurs.
func (in *inbound) read() (err error) {
	if in.feed == nil {
		in.feed = in.onData
	}
	in.buf, err = in.client.transport.Serve(in.buf, in.feed)
	return err
}

// onData is the transport's callback for new input. It handles the input, and returns when the connection may
// be read again.
func (in *inbound) onData(buf []byte, fresh int) ([]byte, error) {
	in.buf = buf
	err := in.processInput(fresh)
	if in.held {
		err = in.processHeld(err)
	}
	if err == nil {
		err = in.client.stopReason()
	}
	if err == nil {
		in.releaseInputWait(fresh)
		in.throttle()
	}
	buf, in.buf = in.buf, nil
	return buf, err
}

// processInput handles the complete packets in in.buf and keeps the remainder. It then flushes every receiver
// that they touched, and the client itself.
func (in *inbound) processInput(fresh int) error {
	c := in.client
	silence := in.recordArrival(in.buf)
	in.traffic.bytesIn += int64(fresh)
	if in.session() == nil {
		in.buf = buffer.Shrink(in.buf) // authentication may block for a long time
		if err := in.reservePreConnect(len(in.buf)); err != nil {
			return err
		}
		if err := in.refuseOtherProtocol(); err != nil {
			return err
		}
	} else if !in.held {
		in.recordRead(fresh, silence)
	}
	used, err := in.handleBatch(in.admit(), silence)
	publishes := int(in.traffic.in[packets.TypePublish].packets)
	if in.hasBorrowers {
		in.flush() // the read buffer is about to be reused
	}
	in.dropLargeBuffers()
	in.keepUnused(used)
	if len(in.buf) == 0 || in.session() != nil {
		in.releasePreConnect()
	}
	if !in.deferFlush() {
		if len(in.touched) > 0 {
			runtime.Gosched() // lets other readers append to the same receivers, so that one write carries more
		}
		in.flush()
		c.flush()
	}
	if err == nil {
		err = c.checkUnreadReplies()
	}
	if set := in.client.hooks(); set.onRead != nil && err == nil {
		in.runReadHooks(set, publishes, fresh)
	}
	return err
}

// recordArrival is called before the input b is handled, and returns how long the connection had been idle.
func (in *inbound) recordArrival(b []byte) (silence time.Duration) {
	s := in.server
	in.releaseHeldCommit()
	in.now = s.clock.Now()
	silence = time.Duration(in.now) - time.Duration(in.client.lastReceived.Swap(int64(in.now)))
	o := s.current.Load()
	// A silence of one delay may have been the wait for the previous PUBACK.
	if in.syncDelay = o.SyncDelay; in.syncDelay > 0 && (silence < 2*in.syncDelay || !isOnePacket(b)) {
		in.syncDelay = 0
	}
	enabled := !o.DisableBatching
	in.quiet = enabled && s.held.batching.IsQuiet(silence)
	in.mayHold = enabled && (in.quiet || silence >= holdSilence) && isOnePacket(b)
	return silence
}

func isOnePacket(b []byte) bool {
	_, n, size, err := packets.ScanHeader(b)
	return err == nil && n+size == len(b)
}

// handleBatch handles the complete packets in b, unless another connection has taken over the session. A
// connection that takes over waits for the batch to end, see Client.awaitHandled. silence is how long the
// connection was idle before the batch.
func (in *inbound) handleBatch(b []byte, silence time.Duration) (used int, err error) {
	if len(b) == 0 {
		return 0, nil
	}
	if in.loop.turn != nil && packets.Type(b[0]>>4) == packets.TypePublish {
		if in.server.arrivals.changing.Load() > 0 {
			in.leaveLoop()
		} else if !in.loop.yields {
			silence = 0 // the loop handles connections in order of arrival
		}
	}
	in.changingSubscriptions = in.server.arrivals.enter(packets.Type(b[0]>>4), silence, in.ticket)
	defer in.endSubscriptionChange()
	if in.loop.turn != nil && !isRoutine(in.skipQuickSubscribes(b)) {
		in.leaveLoop()
	}
	c := in.client
	c.handling.Lock()
	defer c.handling.Unlock()
	if c.stopReason() != nil {
		return 0, nil
	}
	start := in.startTimingHooks()
	used, err = in.handlePackets(b)
	in.handleAckBatch()
	in.server.held.finishAcknowledged()
	in.stopTimingHooks(start)
	if in.wrote { // handleAckBatch may have written since the check in handlePackets
		in.pauseAfterWrite(0)
	}
	if in.fedBacklog {
		in.fedBacklog, in.resumeAt = false, max(in.resumeAt, in.server.clock.After(slowReading))
	}
	in.queueAcks()
	c.received.add(&in.traffic, in.now)
	return used, err
}

// endSubscriptionChange releases the publishers that wait for this reader. Its SUBSCRIBE or UNSUBSCRIBE has
// taken effect in memory, though perhaps not yet in the store.
func (in *inbound) endSubscriptionChange() {
	if in.changingSubscriptions {
		in.changingSubscriptions = false
		in.server.arrivals.leave()
	}
}

// keepUnused keeps the input that has not been consumed yet. An empty buffer is
// returned at once, so that the next reader gets it while it is still in the CPU
// cache.
func (in *inbound) keepUnused(used int) {
	if b := in.buf; used < len(b) {
		in.buf = b[:copy(b, b[used:])]
	} else {
		buffer.Release(b)
		in.buf = nil
	}
}

// pauseSlice is how often a paused reader checks whether its connection is closing.
const pauseSlice = 250 * time.Millisecond

// runReadHooks calls the OnRead hooks and schedules the longest pause that they request.
func (in *inbound) runReadHooks(set *hookSet, publishes, bytes int) {
	var longest time.Duration
	if t := in.loop.turn; t.TimesHooks() {
		defer func(began time.Duration) { t.AddHookTime(socket.Now() - began) }(socket.Now())
	}
	for _, hook := range set.onRead {
		longest = max(longest, hook(in.client, publishes, bytes))
	}
	if longest > 0 {
		in.resumeAt = max(in.resumeAt, in.server.clock.After(longest))
	}
}

// throttle delays the next read if memory is overloaded or a pause was requested.
func (in *inbound) throttle() {
	overloaded := in.server.memory.overloaded.Load()
	if in.resumeAt != 0 || overloaded {
		in.leaveLoop()
		if overloaded {
			in.server.memory.throttle(in.client.tenant())
		}
		in.awaitPause()
	}
}

// awaitPause waits until the connection may be read again. The pause does not count against the client's Keep
// Alive.
func (in *inbound) awaitPause() {
	if in.resumeAt == 0 {
		return
	}
	c, s := in.client, in.server
	if len(in.buf) == 0 {
		buffer.Release(in.buf)
		in.buf = nil
	}
	for !in.pauseIsCanceled() {
		now := s.clock.Now()
		c.lastReceived.Store(int64(now))
		if !in.held && c.inputWait.Load() != nil && c.hasNoInput() { // a CONNECT waiting for this connection need not wait out the pause
			in.releaseInputWait(0)
		}
		left := time.Duration(in.resumeAt - now)
		if left <= 0 || !s.wait(min(left, pauseSlice)) {
			break
		}
	}
	in.resumeAt = 0
	if !in.held && c.stopReason() != nil {
		in.reportUnread()
	}
}
