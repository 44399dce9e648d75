package mqtt

import (
	"sync/atomic"

	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/packets"
)

// In a cluster, the clients of another node are streams on a few shared links (package internal/edge). A stream is a
// parked connection whose poller is the link's reader. While it is parked, that reader handles its PUBLISH packets,
// acknowledgments and PINGREQs itself, and flushes the receivers once for all the streams in one read. Anything
// else wakes a goroutine, which takes the usual path and parks again as soon as it has run out of input.
//
// The link's reader takes the role of the connection's reader by clearing Client.parked, as wake does. If a hook
// blocks it, the link continues with a new reader, and the old one stays with this client.

// streamClient is the transport of a client that is a stream, and the stream's socket.Consumer.
type streamClient struct {
	socket.Stream
	client *Client
	queued atomic.Bool // see wakePaced

	resumed bool // see Client.Resumed
	kept    atomic.Pointer[keptConnection]

	// The state of the reader while the client is parked. Whoever clears Client.parked owns it.
	last       *route
	routes     map[string]*route
	routeBytes int
	acks       *ackQueue
}

// start parks a new client until its CONNECT arrives.
func (t *streamClient) start() {
	t.client.parked.Store(true)
	t.Attach(t)
	if t.client.Ending() { // it was stopped before it could be woken
		t.client.wake(nil)
	}
}

// save moves the state that outlasts a batch out of a reader, and restore moves it into one.
func (t *streamClient) save(in *inbound) {
	t.last, t.routes, t.routeBytes, t.acks, t.client.inbound = in.last, in.routes, in.routeBytes, in.acks, in.aliases
}

func (t *streamClient) restore(in *inbound) {
	in.last, in.routes, in.routeBytes, in.acks = t.last, t.routes, t.routeBytes, t.acks
}

// park implements inbound.park.
func (t *streamClient) park(in *inbound) bool {
	if len(in.buf) > 0 || in.auth != nil {
		return false
	}
	t.save(in)
	c := t.client
	if !t.Park(func() { c.parked.Store(true) }) {
		return false
	}
	return !c.needsReader() || !c.parked.CompareAndSwap(true, false)
}

// needsReader reports whether stop or awaitInput may have tried to wake the connection just before it was parked.
func (c *Client) needsReader() bool { return c.Ending() || c.inputWait.Load() != nil }

// release parks the client again after the link's reader has used it.
func (t *streamClient) release() {
	c := t.client
	c.parked.Store(true)
	if c.needsReader() && c.parked.CompareAndSwap(true, false) {
		c.continueAlone(0)
	}
}

// Wake implements socket.Consumer.
func (t *streamClient) Wake(r socket.LinkReader, b []byte) {
	if len(b) == 0 || t.isNew() {
		t.wakePaced()
		return
	}
	var ticket *wakeTicket
	if len(b) > 0 && changesSubscriptions(packets.Type(b[0]>>4)) {
		ticket = new(wakeTicket)
		batchOf(r).subscribing = ticket
	}
	t.client.wake(ticket)
}

// isNew reports whether nothing has been read from the stream yet.
func (t *streamClient) isNew() bool {
	return t.client.session.Load() == nil && t.client.received.bytes.Load() == 0
}

// wakePaced wakes a stream that is new or has ended, when its turn has come. It stays parked until then, so a takeover
// or a shutdown can wake it earlier.
func (t *streamClient) wakePaced() {
	c, s := t.client, t.client.server
	if !c.parked.Load() || t.queued.Swap(true) {
		return
	}
	queue := &s.bursts.ends
	if t.isNew() {
		queue = &s.bursts.connects
	}
	queuedAt := s.clock.Now()
	s.startPaced(queue, func() {
		if t.isNew() && s.clock.Now()-queuedAt >= instant(slowConnect) {
			c.setConnectWait(hasWaited) // the queue has used up much of its timeout
		}
		t.queued.Store(false)
		c.wake(nil)
	})
}

// maximumIdleRoute is the size of the largest route that an idle stream keeps, in bytes. It saves a device that
// rarely publishes a third of the cost of its next message.
const maximumIdleRoute = 512

// Trim implements socket.Consumer.
func (t *streamClient) Trim() {
	c, s := t.client, t.client.server
	if !s.enter() {
		return
	}
	defer s.linkReaders.Done()
	if !c.hasNoInput() || !c.parked.CompareAndSwap(true, false) { // with input, it must stay parked for wakePaced
		return
	}
	t.routes, t.routeBytes = nil, 0
	if t.last != nil && t.last.size() > maximumIdleRoute {
		t.last = nil
	}
	if t.acks != nil && t.acks.isIdle() {
		t.acks = nil
	}
	if sess := c.session.Load(); sess != nil {
		sess.trim()
	}
	t.release()
}

// Consume implements socket.Consumer.
func (t *streamClient) Consume(r socket.LinkReader, b []byte) bool {
	c := t.client
	if !c.parked.Load() || c.session.Load() == nil || !isRoutine(b) || c.server.memory.tight.Load() {
		return false
	}
	if c.isPaced() || c.server.storeLoad() == storeSaturated { // only its own goroutine can wait between two packets
		return false
	}
	batch := batchOf(r)
	if !batch.enter(c.server) || !c.parked.CompareAndSwap(true, false) {
		return false
	}
	in, subscribing := batch.in, batch.takeSubscribing(packets.Type(b[0]>>4))
	batch.in, batch.entered = nil, false // a new reader must not use them
	r.Begin()
	if subscribing != nil {
		c.server.arrivals.yield(&wakeTicket{previous: subscribing})
	}
	clean := t.handle(in, b)
	current := r.End()
	if current && !in.hasBorrowers {
		batch.touched = append(batch.touched, in.touched...)
		clear(in.touched)
		in.touched = in.touched[:0]
	}
	in.flush()
	c.flush()
	resumeAt := in.resumeAt
	t.save(in)
	if current && resumeAt == 0 {
		t.release()
	} else {
		c.continueAlone(resumeAt) // a new reader may have queued more input
	}
	if current && clean {
		in.detach()
		batch.in, batch.entered = in, true
	} else {
		c.server.linkReaders.Done()
	}
	return true
}

// handle is processInput for the link's reader. If the connection must end, it stops the client. It returns false if
// in is then unfit for another client.
func (t *streamClient) handle(in *inbound, b []byte) (clean bool) {
	c, s := t.client, t.client.server
	defer func() {
		if p := recover(); p != nil {
			err := in.recovered(p)
			s.guard(func() { c.stop(err) })
		}
	}()
	in.client, in.self, in.aliases, in.maximumPacketSize = c, c.session.Load(), c.inbound, int(s.current.Load().packetSize(c.listener))
	t.restore(in)
	in.recordArrival(b)
	in.traffic.bytesIn += int64(len(b))
	_, err := in.handleBatch(b, 0)
	if err == nil {
		err = c.checkUnreadReplies()
	}
	if err != nil {
		c.stop(err)
		return false
	}
	if set := c.hooks(); set.onRead != nil {
		in.runReadHooks(set, int(in.traffic.in[packets.TypePublish].packets), len(b))
	}
	return true
}

// detach makes a link's reader ready for another client.
func (in *inbound) detach() {
	in.client, in.self, in.last, in.routes, in.acks, in.aliases = nil, nil, nil, nil, nil, inboundAliases{}
	in.resumeAt, in.unroutedID, in.wrote = 0, 0, false
	in.dropLargeBuffers()
}

// isRoutine reports whether b consists of complete packets that a link's reader or the event loop may handle.
func isRoutine(b []byte) bool {
	for len(b) > 0 {
		first, n, size, err := packets.ScanHeader(b)
		if err != nil || n == 0 || n+size > len(b) {
			return false
		}
		if t := packets.Type(first >> 4); (t < packets.TypePublish || t > packets.TypePubcomp) && t != packets.TypePingreq {
			return false
		}
		b = b[n+size:]
	}
	return true
}

// streamBatch is what the streams of one link share. It implements socket.ReadBatch, and the link's reader owns it.
type streamBatch struct {
	server  *Server
	in      *inbound  // handles the packets of all streams; nil while it is in use
	entered bool      // the server waits for the end of the batch
	touched []*Client // receivers that have yet to be flushed

	subscribing *wakeTicket // the last stream that was woken for a SUBSCRIBE or UNSUBSCRIBE, or nil
	yielded     bool        // a PUBLISH of this batch has waited for such a stream
}

func batchOf(r socket.LinkReader) *streamBatch {
	slot := r.Batch()
	batch, ok := (*slot).(*streamBatch)
	if !ok {
		batch = new(streamBatch)
		*slot = batch
	}
	return batch
}

// enter prepares b.in. It returns false if the server has stopped.
func (b *streamBatch) enter(s *Server) bool {
	if !b.entered && !s.enter() {
		return false
	}
	if b.server, b.entered = s, true; b.in == nil {
		b.in = &inbound{server: s, shard: uint32(s.nextKey()), handle: (*inbound).handleConnected}
	}
	return true
}

// takeSubscribing returns the stream for which a packet of type t must wait, or nil; see arrivals. Only one packet of
// a batch waits, since the whole link waits with it.
func (b *streamBatch) takeSubscribing(t packets.Type) (ticket *wakeTicket) {
	if t != packets.TypePublish || b.yielded || b.subscribing == nil {
		return nil
	}
	ticket, b.subscribing, b.yielded = b.subscribing, nil, true
	return ticket
}

// Flush implements socket.ReadBatch.
func (b *streamBatch) Flush() {
	if len(b.touched) > 0 {
		b.server.guard(func() { flushEach(b.touched, nil) })
		clear(b.touched)
	}
	if b.entered {
		b.server.linkReaders.Done()
	}
	b.touched, b.entered, b.yielded = b.touched[:0], false, false
}
