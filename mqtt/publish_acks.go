package mqtt

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/wakeup"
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
	a := pendingAck{t: pub.ackType(), id: pub.packetID}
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
			in.commitOrHold(pub)
			in.awaitRoom()
			return
		}
		in.commit(StoreLazy, nil, 0)
		if pub.sentQoS == 2 {
			sess.markReceivedStored(pub.packetID)
		}
	}
	in.acknowledge(a)
}

// ackType returns the type of the packet that acknowledges a QoS 1 or 2 PUBLISH.
func (pub *publication) ackType() packets.Type {
	if pub.sentQoS == 2 {
		return packets.TypePubrec // [MQTT-4.3.3-8]
	}
	return packets.TypePuback // [MQTT-4.3.2-4]
}

// refuse answers a rejected PUBLISH. An MQTT 5.0 publisher gets the Reason Code. An MQTT 3.x publisher gets
// an ordinary acknowledgement [MQTT311-3.3.5-2], unless the cause is temporary: a full or unreadable queue,
// or an unavailable authorization backend. It is then disconnected, so that it resends the message.
func (in *inbound) refuse(pub *publication, topic string, err error) error {
	c := in.client
	in.unroutedID = 0
	code := codeFor(err)
	isSilent := errors.Is(err, ErrRejectPacket) || errors.Is(err, ErrIgnorePacket)
	if sess := c.session.Load(); isSilent || pub.sentQoS == 0 || !sess.retries(code) {
		in.server.stats.drop(refusalReason(err), sess)
		in.server.stats.reports.addRefusal(sess, decidePublish, topic, err)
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
		if c.isCollector && a.reason != "" && errors.Is(err, ErrTenantLimit) {
			a.reason = ErrTenantLimit.Error() + ": " + a.reason
		}
	}
	in.acknowledge(a)
	return nil
}

// refusalReason returns the reason under which a rejected PUBLISH is counted.
func refusalReason(err error) DropReason {
	switch code := codeFor(err); {
	case isQuotaError(err):
		return DropTenantQuota
	case errors.Is(err, errNoRoomRetained):
		return DropNotRetained
	case errors.Is(err, errQueueClosed), errors.Is(err, errNoSpace):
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

// acknowledge answers a PUBLISH or PUBREL, in the order received [MQTT-4.6.0-2] [MQTT-4.6.0-3]. The
// acknowledgements for one batch are queued together.
func (in *inbound) acknowledge(a pendingAck) {
	c := in.client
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

// queueAcks moves the batched acknowledgements to the outbound buffer.
func (in *inbound) queueAcks() {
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

// errServerReplaced is the close reason for connections to a server that has lost its cluster lease.
var errServerReplaced = protocolErrorf(packets.ErrServerShuttingDown, "another server has taken over")

// checkLeaseOrStop reports whether the server still holds the cluster lease (Options.Lease), so that it may
// send acknowledgements that do not depend on the store. If not, it closes the connection, and the client
// resends to the active server.
func (in *inbound) checkLeaseOrStop() bool {
	err := in.server.options.checkLease()
	if err != nil {
		in.client.stop(err)
	}
	return err == nil
}

// deferAck queues an acknowledgement that waits for the next commit.
func (in *inbound) deferAck(a pendingAck) {
	in.queueAcks() // earlier acknowledgements go first
	if in.acks == nil {
		in.acks = newAckQueue(in.client)
	}
	in.acks.push(a)
}

// queueBehind queues an acknowledgement behind those that are waiting, and returns false if none is. A queued
// one can be sent without any further check, so the lease is checked here.
func (in *inbound) queueBehind(a pendingAck) bool {
	if in.acks == nil || in.acks.isIdle() {
		return false
	}
	a.ready = true
	return !in.checkLeaseOrStop() || in.acks.push(a)
}

// awaitRoom blocks the reader while too many acknowledgements are pending.
func (in *inbound) awaitRoom() {
	if in.acks == nil || in.acks.len() < maximumPendingAcks {
		return
	}
	for continues := true; continues && in.acks.len() >= maximumPendingAcks/2; {
		continues = in.pauseUntil(in.acks.room)
	}
}

// ackQueue holds one client's acknowledgements that wait for the store, and those queued behind
// them. They are sent in the order of the packets that they acknowledge [MQTT-4.6.0-2] [MQTT-4.6.0-3].
type ackQueue struct {
	client *Client
	room   chan struct{} // capacity 1; signals that there may be room again
	held   atomic.Bool   // its only entry waits for a commit in heldCommits, under whose lock this changes

	mu      sync.Mutex
	list    []pendingAck
	head    int
	marked  int  // the entries before this index are ready
	sending bool // a call to resolve is sending
	closed  bool // a failure is closing the connection, so nothing more is acknowledged

	taken []pendingAck // the entries that the sending call has taken
}

// pendingAck is a PUBACK, PUBREC or PUBCOMP.
type pendingAck struct {
	t         packets.Type
	ready     bool // it waits only for earlier entries
	duplicate bool // a PUBREC for a retransmission whose original may not be stored yet
	code      packets.Code
	id        uint16
	reason    string // the Reason String for a rejected PUBLISH, or empty
	failure   error  // the commit's error, nil on success
}

// maximumPendingAcks limits the acknowledgements of one publisher that wait for the store. At the limit, its
// reader blocks.
const maximumPendingAcks = 4096

// push appends a, and reports whether it did. A ready acknowledgement is appended only if something is ahead
// of it.
func (q *ackQueue) push(a pendingAck) (ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if a.ready && q.closed {
		return true // the client will resend the packet, after the one that failed
	}
	if a.ready && q.head == len(q.list) && !q.sending {
		return false
	}
	q.list = append(q.list, a)
	return true
}

func (q *ackQueue) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.list) - q.head
}

// isIdle reports whether the queue can be bypassed: it is empty, nothing is being sent, and no failure is
// closing the connection.
func (q *ackQueue) isIdle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.isIdleLocked()
}

func (q *ackQueue) isIdleLocked() bool { return q.head == len(q.list) && !q.sending && !q.closed }

// resolve marks the next n waiting acknowledgements as ready, with the commit's result, and sends all that
// can be sent. Commits complete in the order of their acknowledgements, on one goroutine. No lock is held
// while sending, since hooks may observe the packets.
// The caller must flush the client.
func (q *ackQueue) resolve(n int, err error) {
	for taken, over := q.take(n, err); len(taken) > 0; taken, over = q.takeMore() {
		for i := range taken {
			if q.client.sendDeferredAck(&taken[i], over) {
				over = true
				q.close()
			}
		}
	}
	wakeup.Signal(q.room)
}

// take marks the next n waiting entries as ready, and returns those that can be sent. Nothing can
// overtake them until takeMore returns none.
func (q *ackQueue) take(n int, err error) (taken []pendingAck, over bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.marked = max(q.marked, q.head); n > 0 && q.marked < len(q.list); q.marked++ {
		if a := &q.list[q.marked]; !a.ready {
			a.ready, a.failure = true, err
			n--
		}
	}
	return q.takeLocked(), q.closed
}

// takeMore returns the next entries to the caller that has sent the previous ones.
func (q *ackQueue) takeMore() (taken []pendingAck, over bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.takeLocked(), q.closed
}

// takeLocked removes the entries that can be sent. q.mu is held.
func (q *ackQueue) takeLocked() []pendingAck {
	for q.taken = q.taken[:0]; q.head < len(q.list) && q.list[q.head].ready; q.head++ {
		q.taken = append(q.taken, q.list[q.head])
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

// sendDeferredAck sends an acknowledgement whose commit has finished, unless an earlier failure is closing
// the connection (over).
//
// If the commit failed, an MQTT 5.0 client gets a Reason Code. An MQTT 3.x client, for which there is no such
// code, is disconnected so that it resends the message. So is a QoS 2 publisher if the outcome is unknown:
// its retransmission is matched against the store by packet identifier, and after a rejection it could reuse
// that identifier for another message. In those cases ends is true, and later packets must not be
// acknowledged.
func (c *Client) sendDeferredAck(a *pendingAck, over bool) (ends bool) {
	reason := c.updateReceipt(a)
	if over {
		return false
	}
	if reason == nil {
		if a.t == packets.TypePubcomp && c.Resumed() { // the last leader may have handled the PUBREL too
			a.code = packets.CodeSuccess
		}
		c.appendAck(a.t, a.id, a.code, a.reason)
		return false
	}
	if c.server.options.storeLost() != nil { // the client will resend to the server that takes over the store
		c.server.spawn(func() { c.stop(errServerReplaced) })
		return true
	}
	c.server.stats.refuse(codeFor(reason))
	if c.server.limitedWarnings.allows() {
		c.server.log.Warn("packet not acknowledged: cannot write to store",
			"client_id", c.clientID, "packet", a.t, "err", cmp.Or(a.failure, reason))
	}
	if c.version != packets.V5 || a.t == packets.TypePubcomp || a.duplicate || a.t == packets.TypePubrec && unknownOutcome(a.failure) {
		c.server.spawn(func() { c.stop(reason) })
		return true
	}
	c.appendAck(a.t, a.id, codeFor(reason), c.reasonFor(reason))
	return false
}

// appendAck queues a PUBACK, PUBREC, PUBREL or PUBCOMP, which the next flush sends. The
// reason is a Reason String, or empty.
func (c *Client) appendAck(t packets.Type, id uint16, code packets.Code, reason string) {
	if reason != "" || c.hooks().wantsSent() {
		c.appendFullAck(t, id, code, reason)
		return
	}
	o := &c.out
	o.mu.Lock()
	if !o.closed {
		buf := packets.AppendAck(o.growLocked(8), t, c.version, id, code)
		c.server.stats.sent(c.shard, t, len(buf)-len(o.buf))
		o.setBufferLocked(buf)
	}
	o.mu.Unlock()
}

// appendFullAck is the slow path for an acknowledgement that has a Reason String or that hooks observe.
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
