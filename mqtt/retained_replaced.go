package mqtt

import "slices"

// A download shows the retained messages as they were at its SUBSCRIBE. If one is replaced before its turn, the download holds
// the old value, and the new one waits behind it in the line.
//
// Once the line has passed a download, an old value could follow a new one. So the download releases what it holds, and
// leaves out the replaced topics from then on. It also does so when the connection ends, so that offline sessions hold nothing.
// A restart drops an old value that is in a stored queue; see sendRetainedDurable. At QoS 2 it sends the PUBREL as soon as it has
// read the value, because some clients deliver a message only then.

// replacedValues has the old values that one download holds. Its session uses it under session.mu and a read lock of
// retained.mu, and publishers under the write lock.
type replacedValues struct {
	newest  uint64 // as in retainedCursor
	passed  string // the download needs no topic up to this one
	ignored string // the ClientID whose messages the subscription does not get, or ""
	values  topicTree
	bytes   *int64 // the total for all downloads of the session
}

// holdReplacedFor makes a new download hold replaced values. s.mu and a read lock of retained.mu are held.
func (s *session) holdReplacedFor(cur *retainedCursor) {
	if s.online.Load() == nil || !s.belongsToClient() {
		return
	}
	cur.replaced = &replacedValues{newest: cur.newest, bytes: new(int64)}
	if cur.sub.noLocal {
		cur.replaced.ignored = s.clientID
	}
	for _, earlier := range slices.Backward(s.cursors) {
		if earlier.replaced != nil {
			cur.replaced.bytes = earlier.replaced.bytes
			break
		}
	}
	s.server.retained.downloads.Put(cur.filter, cur.replaced, cur.replaced)
}

// handToDownloads gives a value that next has replaced to the downloads that still need it. A session holds at most as much
// as its outbound buffer may. old may be nil, and r.mu is held.
func (r *retained) handToDownloads(old *retainedMessage, next *Message) {
	if old == nil || r.downloads.Len() == 0 {
		return
	}
	limit := int64(r.server.memory.pendingLimit())
	var room [8]*replacedValues
	for _, d := range r.downloads.Match(next.Topic, room[:0]) {
		isNeeded := old.seq.Load() <= d.newest && topicLess(d.passed, next.Topic)
		getsNext := d.ignored == "" || d.ignored != next.Origin
		if isNeeded && getsNext && *d.bytes < limit {
			d.values.put(old)
			*d.bytes += old.size()
		}
	}
}

// replacedValue returns the old value that the cursor holds for a topic, or nil.
func (cur *retainedCursor) replacedValue(r *retained, topic string) *retainedMessage {
	if cur.replaced == nil {
		return nil
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	return cur.replaced.values.get(topic)
}

// pass drops the values up to a topic. d may be nil. A read lock of retained.mu is held.
func (d *replacedValues) pass(topic string) {
	if d == nil {
		return
	}
	for d.passed = topic; d.values.len > 0 && !topicLess(topic, d.values.root.first().message.Topic); {
		d.dropFirst()
	}
}

func (d *replacedValues) dropFirst() {
	*d.bytes -= d.values.delete(d.values.root.first().message.Topic).size()
}

// releaseReplaced makes the cursor leave out replaced values from now on. session.mu is held.
func (cur *retainedCursor) releaseReplaced() {
	d := cur.replaced
	if d == nil {
		return
	}
	r := &cur.sub.session.server.retained
	r.mu.RLock()
	defer r.mu.RUnlock()
	r.downloads.Delete(cur.filter, d)
	for cur.replaced = nil; d.values.len > 0; {
		d.dropFirst()
	}
}

func (q cursorQueue) releaseReplaced() {
	for _, cur := range q {
		cur.releaseReplaced()
	}
}
