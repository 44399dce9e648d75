package mqtt

import "math"

// queue is a session's in-memory FIFO of deliveries, limited by count and bytes. It knows nothing of locks,
// clocks or clients.
//
// It is a ring buffer addressed by increasing positions. Removing a delivery from the middle leaves a hole,
// so that making room in a full queue needs no scan.
type queue struct {
	ring      []delivery // indexed by position modulo its length, a power of two
	first     uint64     // position of the oldest delivery
	next      uint64     // position of the next delivery
	qos0From  uint64     // there is no QoS 0 delivery before this position
	bytes     int64
	qos0Bytes int64 // the part of bytes that is QoS 0
	len       int   // number of deliveries, not counting holes
	qos0      int   // how many of them are QoS 0
	expiries  *expiries
}

// noMessageLimit is queueLimits.messages for a queue that is limited only by its size.
const noMessageLimit = math.MaxInt32

type queueLimits struct {
	messages int
	bytes    int64
	policy   QueuePolicy
	admitted bool // add the message even if no room can be made
}

// allow reports whether a message of size bytes fits into a queue with the given contents. A message larger
// than the byte limit fits only into an empty queue.
func (l queueLimits) allow(messages int, bytes, size int64) bool {
	return messages < l.messages && (bytes+size <= l.bytes || messages == 0)
}

// push appends d, making room if needed: it evicts expired messages first, then QoS 0 messages, then applies
// the policy. dropped is called for each delivery removed. ok is false if d itself was dropped.
func (q *queue) push(d delivery, limits queueLimits, now instant, dropped func(delivery, DropReason)) (ok bool) {
	fits := func() bool { return limits.allow(q.len, q.bytes, d.msg.size()) }
	if !fits() {
		q.dropExpired(now, dropped)
	}
	for !fits() && q.qos0 > 0 {
		dropped(q.takeQoS0(), DropQueueFull)
	}
	if !fits() && d.qos > 0 && limits.policy == DropOldest {
		for q.len > 0 && !fits() {
			dropped(q.pop(), DropQueueFull)
		}
	}
	if !fits() && !limits.admitted {
		dropped(d, DropQueueFull)
		return false
	}
	q.append(d)
	return true
}

func (q *queue) append(d delivery) {
	if q.next-q.first == uint64(len(q.ring)) {
		q.makeSpace()
	}
	d.receivedAt = ^d.arrivalTime()
	*q.at(q.next) = d
	if q.expiries != nil {
		q.trackExpiry(q.next, &d)
	}
	q.next++
	q.len++
	q.bytes += d.msg.size()
	if d.qos == 0 {
		q.qos0++
		q.qos0Bytes += d.msg.size()
	}
}

func (q *queue) at(pos uint64) *delivery { return &q.ring[pos&uint64(len(q.ring)-1)] }

// makeSpace compacts a full ring if it has many holes, and otherwise doubles it.
func (q *queue) makeSpace() {
	if holes := len(q.ring) - q.len; holes*4 > len(q.ring) {
		q.closeHoles()
		return
	}
	grown := queue{ring: make([]delivery, max(4, 2*len(q.ring)))}
	for p := q.first; p < q.next; p++ {
		*grown.at(p) = *q.at(p)
	}
	q.ring = grown.ring
}

func (q *queue) closeHoles() {
	keep, bare := q.first, q.first
	for p := q.first; p < q.next; p++ {
		d := *q.at(p)
		*q.at(p) = delivery{}
		if d.msg == nil {
			continue
		}
		*q.at(keep) = d
		keep++
		if p < q.qos0From {
			bare = keep
		}
	}
	q.next, q.qos0From, q.expiries = keep, bare, nil
}

// peek returns the oldest delivery, nil if there is none.
func (q *queue) peek() *delivery {
	if q.len == 0 {
		return nil
	}
	return q.at(q.first)
}

// pop removes the oldest delivery.
func (q *queue) pop() delivery { return q.take(q.first) }

// take removes the delivery at a position. It keeps first pointing at a delivery, never at a hole.
func (q *queue) take(pos uint64) delivery {
	d := *q.at(pos)
	*q.at(pos) = delivery{}
	q.len--
	q.bytes -= d.msg.size()
	if d.qos == 0 {
		q.qos0--
		q.qos0Bytes -= d.msg.size()
	}
	for q.first < q.next && q.at(q.first).msg == nil {
		q.first++
	}
	if q.len == 0 {
		q.expiries = nil
		if len(q.ring) > 64 {
			q.ring = nil
		}
	}
	return d
}

// takeQoS0 removes the oldest QoS 0 delivery, which must exist.
func (q *queue) takeQoS0() delivery {
	q.qos0From = max(q.qos0From, q.first)
	for q.at(q.qos0From).msg == nil || q.at(q.qos0From).qos != 0 {
		q.qos0From++
	}
	return q.take(q.qos0From)
}

// dropWhere removes every delivery that drop selects.
func (q *queue) dropWhere(drop func(*delivery) bool, dropped func(delivery)) {
	for p := q.first; p < q.next && q.len > 0; p++ {
		if d := q.at(p); d.msg != nil && drop(d) {
			dropped(q.take(p))
		}
	}
}

// expiries is a min-heap for finding the expired deliveries of a full queue. It is built when a queue first
// becomes full, since most never do. Entries for deliveries that left the queue otherwise stay in the heap
// until they expire, or until they are the majority and the heap is discarded.
type expiries struct{ heap []queuedExpiry }

type queuedExpiry struct {
	at  instant
	pos uint64 // position in the queue
}

// dropExpired removes the deliveries that have expired, the earliest first.
func (q *queue) dropExpired(now instant, dropped func(delivery, DropReason)) {
	if q.expiries == nil {
		q.expiries = new(expiries)
		for p := q.first; p < q.next; p++ {
			if d := q.at(p); d.msg != nil && d.msg.expires != 0 {
				q.expiries.push(queuedExpiry{d.msg.expires, p})
			}
		}
	}
	for q.expiries != nil && len(q.expiries.heap) > 0 && q.expiries.heap[0].at <= now {
		if p := q.expiries.pop().pos; p >= q.first && q.at(p).msg != nil {
			dropped(q.take(p), DropExpired)
		}
	}
}

// trackExpiry adds a new delivery to the heap.
func (q *queue) trackExpiry(pos uint64, d *delivery) {
	if d.msg.expires == 0 {
		return
	}
	if len(q.expiries.heap) > 2*q.len+64 {
		q.expiries = nil
		return
	}
	q.expiries.push(queuedExpiry{d.msg.expires, pos})
}

func (h *expiries) push(e queuedExpiry) {
	h.heap = append(h.heap, e)
	i := len(h.heap) - 1
	for i > 0 {
		parent := (i - 1) / 2
		if h.heap[parent].at <= e.at {
			break
		}
		h.heap[i] = h.heap[parent]
		i = parent
	}
	h.heap[i] = e
}

// pop removes the earliest.
func (h *expiries) pop() queuedExpiry {
	top, last := h.heap[0], h.heap[len(h.heap)-1]
	h.heap = h.heap[:len(h.heap)-1]
	n := len(h.heap)
	if n == 0 {
		return top
	}
	i := 0
	for {
		child := 2*i + 1
		if child+1 < n && h.heap[child+1].at < h.heap[child].at {
			child++
		}
		if child >= n || h.heap[child].at >= last.at {
			break
		}
		h.heap[i] = h.heap[child]
		i = child
	}
	h.heap[i] = last
	return top
}
