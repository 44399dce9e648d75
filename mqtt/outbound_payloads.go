package mqtt

import (
	"bytes"
	"sync"

	"github.com/linnetmq/linnet/internal/buffer"
)

// Large payloads are not copied into the queues of receivers. Those of Messages are
// immutable, so a queue refers to them until they are written. Others are lent: they are
// written from the publisher's read buffer, until it flushes. What the kernel does not
// take then is copied, once for all receivers if it is large.

const (
	// minimumBorrowed is the size at which lending a payload costs less than copying it. Copies
	// for many receivers do not fit into the processor's cache, and cost more.
	minimumBorrowed       = 8 << 10
	minimumBorrowedByMany = 512
	manyReceivers         = 100
	// minimumShared is the size at which receivers that read slowly share one copy.
	minimumShared = 16 << 10
)

// setBorrowThreshold sets the size at which the payload is lent, by the number of receivers.
func (pub *publication) setBorrowThreshold(receivers int) {
	switch {
	case !pub.inReadBuffer:
		pub.borrowThreshold = 0
	case receivers >= manyReceivers:
		pub.borrowThreshold = minimumBorrowedByMany
	default:
		pub.borrowThreshold = minimumBorrowed
	}
}

// mayBorrow reports whether n bytes of the publication, which may be nil, are to be lent.
func (pub *publication) mayBorrow(n int) bool {
	return pub != nil && pub.borrowThreshold > 0 && n >= pub.borrowThreshold
}

// copyOf returns a copy of what r has lent, the same one until the flush.
func (r *router) copyOf(b []byte) []byte {
	if copied, ok := r.copies[&b[0]]; ok && len(copied) == len(b) {
		return copied
	}
	if r.copies == nil {
		r.copies = make(map[*byte][]byte)
	}
	copied := bytes.Clone(b)
	r.copies[&b[0]] = copied
	return copied
}

// output is what is to be written: a buffer, and payloads to insert between its bytes.
type output struct {
	buf      []byte
	external *payloads // nil if there are none
}

// payloads are the payloads of a load, in order.
type payloads struct {
	owner   *router // of those that are lent, nil if none is
	list    []payload
	size    int      // bytes of all
	scratch [][]byte // for parts
}

var payloadsPool = sync.Pool{New: func() any { return new(payloads) }}

// payload is inserted at offset at in the buffer.
type payload struct {
	at       int
	b        []byte
	borrowed bool // b changes after the lender's flush
}

func (l *output) size() int {
	if l.external == nil {
		return len(l.buf)
	}
	return len(l.buf) + l.external.size
}

// put adds a payload behind buf, which becomes the buffer.
func (l *output) put(buf []byte, p payload) {
	if l.external == nil {
		l.external, _ = payloadsPool.Get().(*payloads) // the pool holds nothing else
	}
	p.at = len(buf)
	l.external.list = append(l.external.list, p)
	l.external.size += len(p.b)
}

// release gives back what the load has borrowed.
func (l *output) release() {
	buffer.GiveBack(l.buf)
	if l.external != nil {
		l.external.release()
	}
}

func (p *payloads) release() {
	clear(p.list)
	clear(p.scratch)
	*p = payloads{list: p.list[:0], scratch: p.scratch[:0]}
	payloadsPool.Put(p)
}

// copyBorrowed copies what is lent: large payloads to memory that all receivers share, if the
// caller r is the lender, and everything else into the buffer.
func (l *output) copyBorrowed(r *router) {
	p := l.external
	if p == nil || p.owner == nil {
		return
	}
	shares := func(item *payload) bool { return r == p.owner && len(item.b) >= minimumShared }
	size := len(l.buf)
	for i := range p.list {
		if item := &p.list[i]; item.borrowed && !shares(item) {
			size += len(item.b)
		}
	}
	whole, from, stay := buffer.Borrow(size), 0, p.list[:0]
	p.size = 0
	for _, item := range p.list {
		whole, from = append(whole, l.buf[from:item.at]...), item.at
		switch {
		case !item.borrowed:
		case shares(&item):
			item.b, item.borrowed = r.copyOf(item.b), false
		default:
			whole = append(whole, item.b...)
			continue
		}
		item.at = len(whole)
		stay = append(stay, item)
		p.size += len(item.b)
	}
	whole = append(whole, l.buf[from:]...)
	buffer.GiveBack(l.buf)
	clear(p.list[len(stay):])
	p.list, p.owner, l.buf = stay, nil, whole
	if len(stay) == 0 {
		p.release()
		l.external = nil
	}
}

// parts returns everything in order, without copying. The slice is valid until the next call.
func (l *output) parts() [][]byte {
	parts, from := l.external.scratch[:0], 0
	for _, item := range l.external.list {
		if item.at > from {
			parts = append(parts, l.buf[from:item.at])
		}
		parts, from = append(parts, item.b), item.at
	}
	if from < len(l.buf) {
		parts = append(parts, l.buf[from:])
	}
	l.external.scratch = parts
	return parts
}

// borrowLocked queues buf (the queue's content plus what was appended so far) followed by b,
// which r lends. It reports false, and does nothing, if b must be copied. o.mu is held.
func (c *Client) borrowLocked(r *router, buf, b []byte) bool {
	o := &c.out
	if o.external != nil && o.external.owner != nil && o.external.owner != r {
		return false
	}
	if len(b) < minimumShared { // it will be copied for this receiver alone if not written at once
		if _, able := c.transport.(partsWriter); !able || o.writing {
			return false
		}
	}
	o.putLocked(buf, payload{b: b, borrowed: true})
	o.external.owner, r.hasBorrowers = r, true
	return true
}

// putLocked queues buf (the queue's content plus what was appended) followed by a
// payload. o.mu is held.
func (o *outbound) putLocked(buf []byte, p payload) {
	o.setBufferLocked(buf)
	o.put(buf, p)
	o.countLocked(len(p.b))
}
