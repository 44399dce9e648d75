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
	client  *Client
	link    *link  // nil for a client
	buf     []byte // what was read and not yet handled
	maximum int    // packet size in bytes
	handle  func(*inbound, byte, []byte, []byte) error

	aliases     inboundAliases
	publish     packets.Publish // reused for every PUBLISH
	steps       []flowStep      // acknowledgements in a row, not yet handled
	answers     []byte          // acknowledgements to the client, not yet queued
	groupedAcks pendingAck      // those that wait for a ride, not yet in acks; without a ride there are none
	forward     []byte          // encoded properties, reused for every PUBLISH
	// reserved is what a large packet being handled counts against the memory budget, in bytes.
	reserved int64
	// noted is the packet identifier of a QoS 2 PUBLISH until that is routed; 0 if there is none.
	// It is here since run needs it when a hook has panicked.
	noted uint16
	// changing reports whether publishers wait for a SUBSCRIBE or UNSUBSCRIBE in progress.
	changing bool
	// joins reports whether the current SUBSCRIBE made a shared subscription.
	joins   bool
	claimed claimAnswers // what the other members know about the ClientID of the CONNECT
	acks    *ackQueue    // acknowledgements that wait for the store, nil if there never were any
	auth    *authExchange
	turn    *wakeTurn // among those that the parker woke, nil if it did not
	epoch   uint64    // of access when the CONNECT came
	resume  instant   // when it may read again, after a hook asked for a pause; 0 now
	early   int       // what holdEarly has counted
}

func (in *inbound) session() *session { return in.client.session.Load() }

// inbounds are readers for reuse. When many clients connect at once, readers
// would otherwise give the garbage collector as much work as all long-lived
// data.
var inbounds = sync.Pool{New: func() any { return new(inbound) }}

// newInbound makes the reader of a connection.
func (s *Server) newInbound(c *Client) *inbound {
	in, _ := inbounds.Get().(*inbound) // the pool holds nothing else
	in.router = router{server: s, self: c.session.Load(), shard: c.shard}
	in.client = c
	in.handle, in.maximum = (*inbound).connected, int(s.options.packetSize(c.listener))
	if in.self == nil {
		in.handle, in.maximum = (*inbound).first, int(s.options.MaximumConnectPacketSize)
	}
	return in
}

// done gives the reader back for reuse: nobody else refers to it.
func (in *inbound) done() {
	in.release()
	*in = inbound{}
	inbounds.Put(in)
}

// serve reads until the connection is over, or parked: then another goroutine
// takes over later.
func (in *inbound) serve() {
	c, s := in.client, in.server
	err := in.run()
	in.turn.take() // there may have been nothing to read
	if errors.Is(err, errParked) {
		in.done()
		return
	}
	if to, ok := errors.AsType[*proxyError](err); ok {
		in.proxy(to)
		return
	}
	in.flush() // after a panic in the middle of a batch, others wait for what it has
	in.releaseEarly()
	s.guard(func() { in.finish(err) })
	c.endInputWait() // a hook may have panicked
	if c.parkable {
		s.parker.Load().forget(c)
	}
	_ = c.conn.Close() // whatever was to be said has been said
	s.untrack(c)
	in.done()
}

// run reads until the connection ends and returns why; nil after DISCONNECT.
func (in *inbound) run() (err error) {
	defer func() {
		if p := recover(); p != nil {
			in.server.panicked(p)
			in.commitRest()
			if in.noted != 0 {
				in.session().withdrawReceived(in.noted)
			}
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	in.server.slowDown()
	for {
		err := in.read()
		if reason := in.client.stopReason(); reason != nil {
			return reason
		}
		if isTimeout(err) {
			if err = in.idle(err); err == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
	}
}

// idle parks a silent connection if it can be. It was woken by a read deadline, which is
// lifted; stop and awaitInput set it again after recording their reason. Or its socket is bare
// and dry: then it stays awake if that happens often.
func (in *inbound) idle(silence error) error {
	c := in.client
	for asked := true; asked; asked = c.inputWait.Load() != nil { // stop and awaitInput may come before there is somebody to wake
		if err := c.conn.SetReadDeadline(time.Time{}); err != nil {
			return err
		}
		if reason := c.stopReason(); reason != nil {
			return reason
		}
		if !in.answerInputWait(0) {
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
	in.buf, err = in.client.transport.Serve(in.buf, in.fed)
	return err
}

// fed handles what was read, and returns when the connection may be read again.
func (in *inbound) fed(buf []byte, fresh int) ([]byte, error) {
	in.buf = buf
	err := in.feed(fresh)
	if err == nil {
		err = in.client.stopReason()
	}
	if err == nil {
		in.answerInputWait(fresh)
		in.server.slowDown()
		in.awaitPause()
	}
	buf, in.buf = in.buf, nil
	return buf, err
}

// feed handles the complete packets in in.buf and keeps the rest. Every
// receiver they touched is flushed at the end, and so is the client itself.
func (in *inbound) feed(fresh int) error {
	c := in.client
	in.now = in.server.clock.now()
	silence := time.Duration(in.now) - time.Duration(c.lastReceived.Swap(int64(in.now)))
	in.traffic.bytesIn += int64(fresh)
	if in.session() == nil {
		in.buf = buffer.Shrink(in.buf) // authentication may wait for long
		if err := in.holdEarly(len(in.buf)); err != nil {
			return err
		}
		if err := in.refuseOtherSpeech(); err != nil {
			return err
		}
	}
	b := in.buf
	used, err := in.batch(b, silence)
	publishes := int(in.traffic.in[packets.TypePublish].packets)
	if in.lent {
		in.flush() // the read buffer is about to be reused
	}
	in.forgetLarge()
	in.keepUnused(used)
	if len(in.buf) == 0 || in.session() != nil {
		in.releaseEarly()
	}
	if len(in.touched) > 0 {
		runtime.Gosched() // what other readers append to the same receivers leaves in the same write
	}
	in.flush()
	c.flush()
	if err == nil {
		err = c.readsAnswers()
	}
	if set := in.client.hooks(); set.onRead != nil && err == nil {
		in.askForPause(set, publishes, fresh)
	}
	return err
}

// batch handles the complete packets in b, unless another connection has taken over:
// that one waits for the end of this batch, see Client.awaitHandled. The caller
// passes how long the connection was silent before the batch.
func (in *inbound) batch(b []byte, silence time.Duration) (used int, err error) {
	in.changing = in.server.arrivals.enter(packets.Type(b[0]>>4), silence, in.turn)
	defer in.changed()
	c := in.client
	c.handling.Lock()
	defer c.handling.Unlock()
	if c.stopReason() != nil {
		return len(b), nil
	}
	used, err = in.packets(b)
	if in.link != nil {
		in.link.finishRead(in)
	}
	in.handleSteps()
	in.queueAnswers()
	in.sendAllBatches()
	c.received.add(&in.traffic)
	return used, err
}

// changed lets publishers go on: what a SUBSCRIBE or UNSUBSCRIBE asked for is done,
// but for the store.
func (in *inbound) changed() {
	if in.changing {
		in.changing = false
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

// askForPause asks the OnRead hooks how long to pause reading the connection.
func (in *inbound) askForPause(set *hookSet, publishes, bytes int) {
	var longest time.Duration
	for _, ask := range set.onRead {
		longest = max(longest, ask(in.client, publishes, bytes))
	}
	if longest > 0 {
		in.resume = in.server.clock.after(longest)
	}
}

// awaitPause waits until the connection may be read again. A client that is not read
// is not silent, so its Keep Alive does not run out.
func (in *inbound) awaitPause() {
	if in.resume == 0 {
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
			in.answerInputWait(0)
		}
		left := time.Duration(in.resume - now)
		if left <= 0 || !s.wait(min(left, pauseSlice)) {
			break
		}
	}
	in.resume = 0
}
