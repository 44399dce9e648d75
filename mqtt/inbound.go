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

// inbound reads one connection: it cuts the bytes into control packets and
// handles them. It belongs to the connection's goroutine.
type inbound struct {
	router
	client            *Client
	link              *link  // nil for a client
	buf               []byte // what was read and not yet handled
	maximumPacketSize int    // packet size in bytes
	handle            func(*inbound, byte, []byte, []byte) error

	aliases     inboundAliases
	publish     packets.Publish // reused for every PUBLISH
	ackBatch    []shortAck      // acknowledgements in a row, not yet handled
	ackBuf      []byte          // acknowledgements to the client, not yet queued
	groupedAcks pendingAck      // those that wait for a ride, not yet in acks; without a ride there are none
	propertyBuf []byte          // encoded properties, reused for every PUBLISH
	// reserved is what a large packet being handled counts against the memory budget, in bytes.
	reserved int64
	// unroutedID is the packet identifier of a QoS 2 PUBLISH until that is routed; 0 if there is none.
	// It is here since run needs it when a hook has panicked.
	unroutedID uint16
	// changingSubscriptions reports whether publishers wait for a SUBSCRIBE or UNSUBSCRIBE in progress.
	changingSubscriptions bool
	// joinedShare reports whether the current SUBSCRIBE made a shared subscription.
	joinedShare     bool
	claimed         claimAnswers // what the other members know about the ClientID of the CONNECT
	acks            *ackQueue    // acknowledgements that wait for the store, nil if there never were any
	auth            *authExchange
	ticket          *wakeTicket // among those that the parker woke, nil if it did not
	epoch           uint64      // of access when the CONNECT came
	resumeAt        instant     // when it may read again, after a hook asked for a pause; 0 now
	preConnectBytes int         // what reservePreConnect has counted
}

func (in *inbound) session() *session { return in.client.session.Load() }

// inboundPool are readers for reuse. When many clients connect at once, readers
// would otherwise give the garbage collector as much work as all long-lived
// data.
var inboundPool = sync.Pool{New: func() any { return new(inbound) }}

// newInbound makes the reader of a connection.
func (s *Server) newInbound(c *Client) *inbound {
	in, _ := inboundPool.Get().(*inbound) // the pool holds nothing else
	in.router = router{server: s, self: c.session.Load(), shard: c.shard}
	in.client = c
	in.handle, in.maximumPacketSize = (*inbound).handleConnected, int(s.options.packetSize(c.listener))
	if in.self == nil {
		in.handle, in.maximumPacketSize = (*inbound).handleFirst, int(s.options.MaximumConnectPacketSize)
	}
	return in
}

// recycle gives the reader back for reuse: nobody else refers to it.
func (in *inbound) recycle() {
	in.releaseMemory()
	*in = inbound{}
	inboundPool.Put(in)
}

// serve reads until the connection is over, or parked: then another goroutine
// takes over later.
func (in *inbound) serve() {
	c, s := in.client, in.server
	err := in.run()
	in.ticket.markStarted() // there may have been nothing to read
	if errors.Is(err, errParked) {
		in.recycle()
		return
	}
	if to, ok := errors.AsType[*proxyError](err); ok {
		in.proxy(to)
		return
	}
	in.flush() // after a panic in the middle of a batch, others wait for what it has
	in.releasePreConnect()
	s.guard(func() { in.teardown(err) })
	c.endInputWait() // a hook may have panicked
	if c.parkable {
		s.parker.Load().remove(c)
	}
	_ = c.conn.Close() // whatever was to be said has been said
	s.untrack(c)
	in.recycle()
}

// run reads until the connection ends and returns why; nil after DISCONNECT.
func (in *inbound) run() (err error) {
	defer func() {
		if p := recover(); p != nil {
			in.server.panicked(p)
			in.commitRemaining()
			if in.unroutedID != 0 {
				in.session().withdrawReceived(in.unroutedID)
			}
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	in.server.throttle()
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

// handleIdle parks a silent connection if it can be. It was woken by a read deadline, which is
// lifted; stop and awaitInput set it again after recording their reason. Or its socket is bare
// and dry: then it stays awake if that happens often.
func (in *inbound) handleIdle(silence error) error {
	c := in.client
	for asked := true; asked; asked = c.inputWait.Load() != nil { // stop and awaitInput may come before there is somebody to wake
		if err := c.conn.SetReadDeadline(time.Time{}); err != nil {
			return err
		}
		if reason := c.stopReason(); reason != nil {
			return reason
		}
		if !in.releaseInputWait(0) {
			return nil
		}
		often := errors.Is(silence, socket.ErrDry) && c.parksTooOften(in.server.clock.now())
		if !often && in.park() {
			return errParked
		}
		if t, ok := c.transport.(parkable); ok {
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
	var ne net.Error
	return errors.As(err, &ne) && ne.Timeout() && !errors.Is(err, net.ErrClosed)
}

// read handles every packet that is complete, until something is in the way.
func (in *inbound) read() (err error) {
	in.buf, err = in.client.transport.Serve(in.buf, in.onData)
	return err
}

// onData handles what was read, and returns when the connection may be read again.
func (in *inbound) onData(buf []byte, fresh int) ([]byte, error) {
	in.buf = buf
	err := in.processInput(fresh)
	if err == nil {
		err = in.client.stopReason()
	}
	if err == nil {
		in.releaseInputWait(fresh)
		in.server.throttle()
		in.awaitPause()
	}
	buf, in.buf = in.buf, nil
	return buf, err
}

// processInput handles the complete packets in in.buf and keeps the rest. Every
// receiver they touched is flushed at the end, and so is the client itself.
func (in *inbound) processInput(fresh int) error {
	c := in.client
	in.now = in.server.clock.now()
	silence := time.Duration(in.now) - time.Duration(c.lastReceived.Swap(int64(in.now)))
	in.traffic.bytesIn += int64(fresh)
	if in.session() == nil {
		in.buf = buffer.Shrink(in.buf) // authentication may wait for long
		if err := in.reservePreConnect(len(in.buf)); err != nil {
			return err
		}
		if err := in.refuseOtherProtocol(); err != nil {
			return err
		}
	}
	b := in.buf
	used, err := in.handleBatch(b, silence)
	publishes := int(in.traffic.in[packets.TypePublish].packets)
	if in.hasBorrowers {
		in.flush() // the read buffer is about to be reused
	}
	in.dropLargeBuffers()
	in.keepUnused(used)
	if len(in.buf) == 0 || in.session() != nil {
		in.releasePreConnect()
	}
	if len(in.touched) > 0 {
		runtime.Gosched() // what other readers append to the same receivers leaves in the same write
	}
	in.flush()
	c.flush()
	if err == nil {
		err = c.checkUnreadReplies()
	}
	if set := in.client.hooks(); set.onRead != nil && err == nil {
		in.runReadHooks(set, publishes, fresh)
	}
	return err
}

// handleBatch handles the complete packets in b, unless another connection has taken over:
// that one waits for the end of this batch, see Client.awaitHandled. The caller
// passes how long the connection was silent before the batch.
func (in *inbound) handleBatch(b []byte, silence time.Duration) (used int, err error) {
	in.changingSubscriptions = in.server.arrivals.enter(packets.Type(b[0]>>4), silence, in.ticket)
	defer in.endSubscriptionChange()
	c := in.client
	c.handling.Lock()
	defer c.handling.Unlock()
	if c.stopReason() != nil {
		return len(b), nil
	}
	used, err = in.handlePackets(b)
	if in.link != nil {
		in.link.finishRead(in)
	}
	in.handleAckBatch()
	in.queueAcks()
	in.sendAllBatches()
	c.received.add(&in.traffic)
	return used, err
}

// endSubscriptionChange lets publishers go on: what a SUBSCRIBE or UNSUBSCRIBE asked for is done,
// but for the store.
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
		buffer.GiveBack(b)
		in.buf = nil
	}
}

// pauseSlice is how often a reader that is paused checks whether its connection
// is ending.
const pauseSlice = 250 * time.Millisecond

// runReadHooks asks the OnRead hooks how long to pause reading the connection.
func (in *inbound) runReadHooks(set *hookSet, publishes, bytes int) {
	var longest time.Duration
	for _, hook := range set.onRead {
		longest = max(longest, hook(in.client, publishes, bytes))
	}
	if longest > 0 {
		in.resumeAt = in.server.clock.after(longest)
	}
}

// awaitPause waits until the connection may be read again. A client that is not read
// is not silent, so its Keep Alive does not run out.
func (in *inbound) awaitPause() {
	if in.resumeAt == 0 {
		return
	}
	c, s := in.client, in.server
	if len(in.buf) == 0 {
		buffer.GiveBack(in.buf)
		in.buf = nil
	}
	for !c.Ending() {
		now := s.clock.now()
		c.lastReceived.Store(int64(now))
		if c.inputWait.Load() != nil && c.hasNoInput() { // a CONNECT waiting for this connection need not wait out the pause
			in.releaseInputWait(0)
		}
		left := time.Duration(in.resumeAt - now)
		if left <= 0 || !s.wait(min(left, pauseSlice)) {
			break
		}
	}
	in.resumeAt = 0
}
