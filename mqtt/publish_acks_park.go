package mqtt

// A connection parks without its reader even while acknowledgments are pending. Their queue stays in Client.acks, and
// belongs to whoever takes it from there: the next reader, or the completer once it is empty.

func newAckQueue(c *Client) *ackQueue {
	q, ok := c.server.ackQueues.Get().(*ackQueue)
	if !ok {
		q = &ackQueue{room: make(chan struct{}, 1)}
	}
	q.client = c
	return q
}

// parkAcks leaves the pending acknowledgments with the client.
func (in *inbound) parkAcks() {
	q := in.acks
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if in.acks = nil; !q.isIdleLocked() {
		in.client.acks.Store(q)
	}
}

// resumeAcks takes over the acknowledgments that parkAcks has left, if any are still pending.
func (in *inbound) resumeAcks() {
	if q := in.client.acks.Swap(nil); q != nil {
		in.acks = q
	}
}

// recycleIfParked frees the queue if it is empty and no reader has it. Only the completer calls it.
func (q *ackQueue) recycleIfParked() {
	c := q.client
	if c.acks.Load() != q {
		return
	}
	q.mu.Lock()
	unused := q.isIdleLocked() && c.acks.CompareAndSwap(q, nil)
	q.mu.Unlock()
	if unused {
		q.client, q.list, q.taken = nil, reusable(q.list), reusable(q.taken)
		c.server.ackQueues.Put(q)
	}
}
