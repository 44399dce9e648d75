package mqtt

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// accept acknowledges a PUBLISH once its effects are stored: messages for
// durable sessions, the retained message, and the packet identifier of QoS 2 if
// the publisher's own session is durable.
func (in *inbound) accept(pub *publication, receivers int) {
	if pub.sentQoS == 0 {
		in.commitRemaining()
		return
	}
	a := pendingAck{t: pub.ackType(), id: pub.packetID, ackGroup: pub.ackSlot.group, ackSlot: pub.ackSlot.number}
	if receivers == 0 {
		a.code = packets.CodeNoMatchingSubscribers
	}
	sess := in.session()
	if pub.sentQoS == 2 && sess != nil && sess.backlog != nil {
		in.storeReceived(sess, pub)
	}
	if in.hasChanges() {
		if pub.durability != DurabilityNone {
			in.deferAck(a)
			in.awaitAckGroup(a.ackGroup)
			in.commit(pub.durability.level(), in.acks, 1)
			in.awaitRoom()
			return
		}
		in.commit(StoreLazy, nil, 0)
		if pub.sentQoS == 2 {
			sess.markReceivedStored(pub.packetID)
		}
	}
	if a.ackGroup == nil {
		in.acknowledge(a)
	} else {
		in.acknowledgeAfterGroup(a)
	}
}

// ackType is the type of the packet that answers a PUBLISH of QoS 1 or 2.
func (pub *publication) ackType() packets.Type {
	if pub.sentQoS == 2 {
		return packets.TypePubrec // [MQTT-4.3.3-8]
	}
	return packets.TypePuback // [MQTT-4.3.2-4]
}

// refuse answers a PUBLISH that goes nowhere. A v5 publisher gets the Reason
// Code. A v3 publisher gets an ordinary acknowledgement [MQTT311-3.3.5-2], or is
// disconnected, so that it sends the message again, if a queue was full or could not be
// opened, or a hook had nobody to ask.
func (in *inbound) refuse(pub *publication, topic string, err error) error {
	c := in.client
	in.unroutedID = 0
	code := codeFor(err)
	isSilent := errors.Is(err, ErrRejectPacket) || errors.Is(err, ErrIgnorePacket)
	if sess := c.session.Load(); isSilent || pub.sentQoS == 0 || !sess.retries(code) {
		in.server.stats.drop(refusalReason(err), sess)
	}
	if isSilent {
		code = packets.CodeSuccess
	} else {
		in.server.stats.refuse(code)
		if in.server.limitedInfo.allows() {
			in.server.log.Info("publish refused", "client_id", c.clientID, "topic", topic, "qos", pub.sentQoS, "err", err)
		}
	}
	if c.version != packets.V5 && code != packets.ErrQuotaExceeded && !errors.Is(err, errQueueClosed) && !errors.Is(err, packets.ErrServerUnavailable) {
		code = packets.CodeSuccess
	}
	if pub.sentQoS == 0 {
		return nil
	}
	a := pendingAck{t: pub.ackType(), id: pub.packetID, code: code}
	if code.Failed() {
		if free := in.releasePacketID(pub); !free || c.version != packets.V5 { // [MQTT-4.3.3-9]
			return err
		}
		a.reason = c.reasonFor(err)
	}
	in.acknowledge(a)
	return nil
}

// refusalReason says how a refused PUBLISH is counted.
func refusalReason(err error) DropReason {
	switch code := codeFor(err); {
	case errors.Is(err, errNoRoomRetained):
		return DropNotRetained
	case errors.Is(err, errQueueClosed):
		return DropNotStored
	case code == packets.ErrNotAuthorized:
		return DropNotAuthorized
	case code == packets.ErrQuotaExceeded:
		return DropQueueFull
	case code == packets.ErrPacketTooLarge:
		return DropTooLarge
	default:
		return DropByHook
	}
}

// acknowledge answers a PUBLISH or PUBREL, in the order received [MQTT-4.6.0-2]
// [MQTT-4.6.0-3]. The answers to one batch are queued in one piece.
func (in *inbound) acknowledge(a pendingAck) {
	c := in.client
	if in.groupedAcks.ackGroup != nil {
		in.queueGroupedAcks()
	}
	if in.queueBehind(a) {
		return
	}
	if a.reason != "" || c.hooks().wantsSent() {
		in.queueAcks() // a hook may have been added in the middle of a batch
		if in.checkLeaseOrStop() {
			c.appendFullAck(a.t, a.id, a.code, a.reason)
		}
		return
	}
	before := len(in.ackBuf)
	in.ackBuf = packets.AppendAck(in.ackBuf, a.t, c.version, a.id, a.code)
	in.traffic.out[a.t].add(len(in.ackBuf) - before)
	if len(in.ackBuf) >= buffer.Small {
		in.queueAcks()
	}
}

// queueAcks queues the acknowledgements gathered.
func (in *inbound) queueAcks() {
	if in.builders != nil {
		in.sendUnawaited()
	}
	if in.groupedAcks.ackGroup != nil {
		in.queueGroupedAcks()
	}
	if len(in.ackBuf) == 0 {
		return
	}
	if !in.checkLeaseOrStop() {
		in.ackBuf = in.ackBuf[:0]
		return
	}
	o := &in.client.out
	o.mu.Lock()
	if !o.closed {
		o.setBufferLocked(append(o.growLocked(len(in.ackBuf)), in.ackBuf...))
	}
	o.mu.Unlock()
	in.ackBuf = in.ackBuf[:0]
}

// errServerReplaced is the end reason of connections to a server that another has replaced.
var errServerReplaced = protocolErrorf(packets.ErrServerShuttingDown, "another server has taken over")

// checkLeaseOrStop reports whether what was done so far may be acknowledged without the store. If
// not, it ends the connection: the client sends it again, to the active server.
func (in *inbound) checkLeaseOrStop() bool {
	err := in.server.options.checkLease()
	if err != nil {
		in.client.stop(err)
	}
	return err == nil
}

// deferAck has an acknowledgement wait for the commit that follows.
func (in *inbound) deferAck(a pendingAck) {
	in.queueAcks() // what is gathered comes first
	if in.acks == nil {
		in.acks = &ackQueue{client: in.client, room: make(chan struct{}, 1)}
	}
	in.acks.push(a)
}

// queueBehind puts an acknowledgement behind those that wait; false if none does. In that case
// it may be sent at once, so this is when to check that the server is still active.
func (in *inbound) queueBehind(a pendingAck) bool {
	if in.acks == nil || in.acks.isIdle() {
		return false
	}
	in.sendUnawaited()
	a.ready = true
	return !in.checkLeaseOrStop() || in.acks.push(a)
}

// awaitRoom blocks the reader while too many acknowledgements are pending.
func (in *inbound) awaitRoom() {
	if in.acks == nil || in.acks.len() < maximumPendingAcks || in.client.isLink() { // which has its window, and must answer pings
		return
	}
	in.flush()
	in.client.flush()
	for in.acks.len() >= maximumPendingAcks/2 {
		select {
		case <-in.acks.room:
		case <-in.server.done:
			return
		}
	}
}

// ackQueue holds the acknowledgements to one client that wait for the store or for members,
// and those that are queued behind them: they are sent in the order of what
// they acknowledge [MQTT-4.6.0-2] [MQTT-4.6.0-3].
type ackQueue struct {
	client    *Client
	room      chan struct{} // holds one: there may be room again
	scheduled atomic.Bool   // the completer is to look at it, see poke

	mu      sync.Mutex
	list    []pendingAck
	head    int
	more    int  // the sum of pendingAck.more
	marked  int  // those before it are ready
	sending bool // resolve sends some at this moment
	closed  bool // a refusal ends the connection: nothing more is acknowledged on it

	taken []pendingAck // of the resolve that has set leaving
}

// pendingAck is a PUBACK, PUBREC or PUBCOMP.
type pendingAck struct {
	t         packets.Type
	ready     bool // it waits only for its ride and those before it
	duplicate bool // of a PUBREC: for a PUBLISH whose first copy may wait for the store still
	code      packets.Code
	id        uint16
	ackSlot   uint8     // in its ride
	more      uint8     // so many PUBACKs like it follow, each with the next identifier and seat
	reason    string    // the Reason String of a refused PUBLISH, or empty
	failure   error     // why it could not be stored, nil if it was
	ackGroup  *ackGroup // nil if it waits for no member
}

// maximumPendingAcks bounds what one publisher has waiting for the store: its
// reader waits then.
const maximumPendingAcks = 4096

// push appends a. If it is ready, that happens only if others wait before it;
// ok reports whether it did.
func (q *ackQueue) push(a pendingAck) (ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if a.ready && q.closed {
		return true // it will be sent again, behind what was refused
	}
	if a.ready && a.ackGroup == nil && q.head == len(q.list) && !q.sending {
		return false
	}
	q.list, q.more = append(q.list, a), q.more+int(a.more)
	return true
}

func (q *ackQueue) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.list) - q.head + q.more
}

// isIdle reports whether the queue can be ignored: nothing waits in it, nothing is
// being sent, and no refusal ends the connection.
func (q *ackQueue) isIdle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.head == len(q.list) && !q.sending && !q.closed
}

// resolve answers the next n that are not ready, and the ready ones behind
// them. Commits are done in the order of their acknowledgements, on one
// goroutine. Hooks may see what is sent, so that no lock is held meanwhile.
//
// The reader of a link calls it too, for rides. Whoever finds another at work leaves
// the sending to that one. Each caller flushes.
func (q *ackQueue) resolve(n int, err error) {
	for taken, over := q.take(n, err); len(taken) > 0; taken, over = q.takeMore() {
		for i := range taken {
			if q.client.sendDeferredAck(&taken[i], over) {
				over = true
				q.close()
			}
		}
	}
	select {
	case q.room <- struct{}{}:
	default:
	}
}

// take makes the next n ready that are not, and returns those that may go, unless others are
// leaving. Until takeMore finds none, nothing overtakes them.
func (q *ackQueue) take(n int, err error) (taken []pendingAck, over bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.marked = max(q.marked, q.head); n > 0 && q.marked < len(q.list); q.marked++ {
		if a := &q.list[q.marked]; !a.ready {
			a.ready, a.failure = true, err
			n--
		}
	}
	if q.sending {
		return nil, q.closed
	}
	return q.takeLocked(), q.closed
}

// takeMore is for the caller that has sent what it was given.
func (q *ackQueue) takeMore() (taken []pendingAck, over bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.takeLocked(), q.closed
}

// takeLocked removes those that may go. q.mu is held.
func (q *ackQueue) takeLocked() []pendingAck {
	for q.taken = q.taken[:0]; q.head < len(q.list); q.head++ {
		a := &q.list[q.head]
		if !a.ready || !a.ackGroup.isComplete() {
			break
		}
		q.taken, q.more = a.ackGroup.appendOutcome(q.taken, *a), q.more-int(a.more)
		a.ackGroup = nil
	}
	q.sending = len(q.taken) > 0
	if q.head == len(q.list) {
		q.list, q.head, q.marked = q.list[:0], 0, 0
	} else if q.head > maximumPendingAcks {
		q.list = append(q.list[:0], q.list[q.head:]...)
		q.head, q.marked = 0, max(0, q.marked-q.head)
	}
	return q.taken
}

func (q *ackQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
}

// sendDeferredAck sends an acknowledgement that waited, unless the connection is over
// for it.
//
// One whose message was not stored is a refusal: a v5 client gets the Reason
// Code, a v3 client, which has no code for it, is disconnected, so that it sends
// the message again. So is a QoS 2 publisher when the outcome of the commit is
// unknown: its resend, with DUP, is matched against the store by packet
// identifier, and after a refusal that identifier could be reused for another
// message. Then ends is true, and later packets must not be acknowledged.
func (c *Client) sendDeferredAck(a *pendingAck, over bool) (ends bool) {
	reason := c.updateReceipt(a)
	if over {
		return false
	}
	if reason == nil {
		c.appendAcks(a.t, a.id, 1+int(a.more), a.code, a.reason)
		return false
	}
	if c.server.storeLost() != nil { // the server that goes on with the store gets the packet again
		c.server.spawn(func() { c.stop(errServerReplaced) })
		return true
	}
	c.server.stats.refuse(codeFor(reason))
	if c.server.limitedWarnings.allows() {
		c.server.log.Warn("not acknowledged, because it could not be stored",
			"client_id", c.clientID, "packet", a.t, "err", cmp.Or(a.failure, reason))
	}
	if c.version != packets.V5 || c.isLink() || a.t == packets.TypePubcomp || a.duplicate || a.t == packets.TypePubrec && unknownOutcome(a.failure) {
		c.server.spawn(func() { c.stop(reason) })
		return true
	}
	c.appendAck(a.t, a.id, codeFor(reason), c.reasonFor(reason))
	return false
}

// appendAck queues a PUBACK, PUBREC, PUBREL or PUBCOMP, which the next flush sends. The
// reason is a Reason String, or empty.
func (c *Client) appendAck(t packets.Type, id uint16, code packets.Code, reason string) {
	c.appendAcks(t, id, 1, code, reason)
}

// appendAcks is appendAck for n packet identifiers in a row.
func (c *Client) appendAcks(t packets.Type, id uint16, n int, code packets.Code, reason string) {
	if reason != "" || c.hooks().wantsSent() {
		for i := range uint16(n) {
			c.appendFullAck(t, id+i, code, reason)
		}
		return
	}
	o := &c.out
	o.mu.Lock()
	if !o.closed {
		buf := o.growLocked(8 * n)
		for i := range uint16(n) {
			buf = packets.AppendAck(buf, t, c.version, id+i, code)
		}
		c.server.stats.sent(c.shard, t, n, len(buf)-len(o.buf))
		o.setBufferLocked(buf)
	}
	o.mu.Unlock()
}

// appendFullAck is appendAck for an acknowledgement with a Reason String, or that hooks see.
func (c *Client) appendFullAck(t packets.Type, id uint16, code packets.Code, reason string) {
	pk := ackPacket(t, id, code)
	optionalProperties(pk).ReasonString = reason
	_ = c.appendPacket(pk) // a closed queue needs no acknowledgement
}

func ackPacket(t packets.Type, id uint16, code packets.Code) packets.Packet {
	switch t {
	case packets.TypePuback:
		return &packets.Puback{PacketID: id, Code: code}
	case packets.TypePubrec:
		return &packets.Pubrec{PacketID: id, Code: code}
	case packets.TypePubrel:
		return &packets.Pubrel{PacketID: id, Code: code}
	default:
		return &packets.Pubcomp{PacketID: id, Code: code}
	}
}
