package mqtt

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/packets"
)

// Deferral lets the program behind a [Collector] leave a message in the queue, and receive later ones as if it had
// acknowledged it. Nothing is written: the message keeps its position, counts against the limits, can be listed, purged or
// dropped, and has no outcome yet. A Deferral belongs to one connection. The next one receives the whole queue again, in order.
//
// Its methods may be called from any goroutine, and have no effect once the connection has ended.
type Deferral struct {
	client *Client

	// Guarded by session.mu.
	entries       []deferred // by position
	holes         int        // entries that have left
	bytes         int64
	borrowedBytes int64
	isFull        bool
	isResuming    bool // a goroutine is about to fill the window
}

// deferred is a delivery that has left the window without being completed.
type deferred struct {
	seq        uint64
	delivery   *delivery // nil while it is in the store only
	size       uint32    // 0 once it has left
	isBorrowed bool
}

// Deferral returns a Deferral for the connection from the last call to Connect. Call it once, after the CONNACK.
func (c *Collector) Deferral() *Deferral {
	d := &Deferral{client: c.latest.Load()}
	d.update(func(*session) { c.deferral.Store(d) })
	return d
}

// Position returns the position in the queue of the message that is in flight with a packet identifier, or 0.
func (d *Deferral) Position(packetID uint16) (position uint64) {
	d.update(func(s *session) {
		if sent := s.window.find(packetID); sent != nil {
			position = sent.seq
		}
	})
	return position
}

// Defer takes the place of a PUBACK, and returns the message's position, or 0 if it is not in flight.
func (d *Deferral) Defer(packetID uint16) (position uint64) {
	d.update(func(s *session) {
		if sent := s.window.find(packetID); sent != nil {
			position = sent.seq
			d.add(s, sent)
			d.resume(s)
		}
	})
	return position
}

// SetFull stops or resumes the delivery of further messages.
func (d *Deferral) SetFull(full bool) {
	d.update(func(s *session) {
		d.isFull = full
		d.resume(s)
	})
}

// DeferralUsage describes the deferred messages.
type DeferralUsage struct {
	IsCurrent     bool // false once the connection has ended
	Messages      int
	First, Last   uint64 // their positions are within these
	BorrowedBytes int64
}

// Usage describes the deferred messages.
func (d *Deferral) Usage() (u DeferralUsage) {
	d.update(func(*session) {
		if u.IsCurrent = true; d.len() > 0 {
			u = DeferralUsage{true, d.len(), d.entries[0].seq, d.entries[len(d.entries)-1].seq, d.borrowedBytes}
		}
	})
	return u
}

// Peek returns a deferred message, or nil if it has left the queue or is still being stored. The caller must not change its payload.
func (d *Deferral) Peek(position uint64) (*packets.Publish, error) {
	found, _, err := d.read(position)
	if found == nil {
		return nil, err
	}
	return found.packet(d.client.server.clock.Now()), nil
}

// Borrow is like Peek, but waits for the store, and drops an expired message. The message then counts as in flight, until
// Return or Complete.
func (d *Deferral) Borrow(ctx context.Context, position uint64) (pk *packets.Publish, err error) {
	found, isPending, err := d.read(position)
	for isPending && err == nil {
		if _, err = d.client.session.Load().beginScan(ctx); err == nil {
			found, isPending, err = d.read(position)
		}
	}
	if err != nil {
		return nil, err
	}
	d.update(func(s *session) {
		switch e, now := d.find(position), s.server.clock.Now(); {
		case e == nil:
		case found == nil: // its commit has failed
			d.remove(s, e)
			s.collector.countDropped(DropNotStored)
			s.server.stats.undelivered(DropNotStored, 1, s)
		case found.msg.expires != 0 && found.msg.expired(now):
			d.drop(s, e, found, DropExpired)
		default:
			e.delivery, pk = found, found.packet(now)
			d.setBorrowed(e, true)
		}
	})
	return pk, nil
}

// Return ends a Borrow, and leaves the message deferred.
func (d *Deferral) Return(position uint64) {
	d.update(func(s *session) {
		if e := d.find(position); e != nil && e.isBorrowed {
			s.scheduleExpiry(e.delivery)
			if d.setBorrowed(e, false); s.backlog != nil {
				e.delivery = nil
			}
		}
	})
}

// Complete removes a borrowed message from the queue, as a PUBACK with this Reason Code does.
func (d *Deferral) Complete(position uint64, code packets.Code) {
	d.update(func(s *session) {
		switch e := d.find(position); {
		case e == nil || !e.isBorrowed:
		case code.Failed():
			d.drop(s, e, e.delivery, DropRefused)
			s.countRefusal(code)
		default:
			gone := e.delivery
			d.remove(s, e)
			s.recordAccepted(gone, code)
			s.deleteStored(gone)
			s.tally.completed++
		}
	})
}

// read returns a copy of a deferred delivery, or nil. The caller must hold no lock.
func (d *Deferral) read(seq uint64) (found *delivery, isPending bool, err error) {
	var stored *session
	d.update(func(s *session) {
		switch e := d.find(seq); {
		case e == nil:
		case e.delivery != nil:
			found = new(*e.delivery)
		case !s.backlog.commitDone(seq):
			isPending = true
		case !s.backlog.isExcluded(seq):
			stored = s
		}
	})
	if stored == nil {
		return found, isPending, nil
	}
	err = stored.server.options.Store.Queue(stored.backlog.sessionID, seq, seq+1, func(sd *StoredDelivery) bool {
		found = new(stored.restoreDelivery(sd))
		return false
	})
	if err != nil {
		return nil, false, fmt.Errorf("read the queue of %q: %w", stored.clientID, err)
	}
	return found, false, nil
}

// session.mu is held for the rest of this file.

// deferral returns the Deferral of the session's connection, or nil.
func (s *session) deferral() *Deferral {
	if s.collector == nil {
		return nil
	}
	if d := s.collector.deferral.Load(); d != nil && d.client == s.client {
		return d
	}
	return nil
}

// len returns the number of deferred messages; d may be nil.
func (d *Deferral) len() int {
	if d == nil {
		return 0
	}
	return len(d.entries) - d.holes
}

// size returns their size; d may be nil.
func (d *Deferral) size() int64 {
	if d == nil {
		return 0
	}
	return d.bytes
}

// stopsSending reports whether SetFull is in effect; d may be nil.
func (d *Deferral) stopsSending() bool { return d != nil && d.isFull }

func (d *Deferral) search(seq uint64) (int, bool) {
	return slices.BinarySearchFunc(d.entries, seq, func(e deferred, seq uint64) int { return cmp.Compare(e.seq, seq) })
}

// find returns an entry, which is valid until the next change, or nil; d may be nil.
func (d *Deferral) find(seq uint64) *deferred {
	if d.len() == 0 {
		return nil
	}
	if i, found := d.search(seq); found && d.entries[i].size > 0 {
		return &d.entries[i]
	}
	return nil
}

// add moves a delivery out of the window.
func (d *Deferral) add(s *session, sent *delivery) {
	gone := *sent
	s.window.remove(sent)
	if s.countInflight(-1, gone.msg); gone.state != unsent {
		s.returnSendQuota(1)
	}
	e := deferred{seq: gone.seq, size: uint32(gone.msg.size())}
	if s.backlog == nil {
		e.delivery = new(gone)
	}
	i, _ := d.search(e.seq)
	d.entries = slices.Insert(d.entries, i, e)
	d.count(s, 1, &e)
	s.scheduleExpiry(&gone)
}

// remove forgets an entry. The caller disposes of its delivery.
func (d *Deferral) remove(s *session, e *deferred) {
	d.setBorrowed(e, false)
	d.count(s, -1, e)
	*e = deferred{seq: e.seq}
	for d.holes++; len(d.entries) > 0 && d.entries[0].size == 0; d.holes-- {
		d.entries = d.entries[1:]
	}
	if d.holes >= len(d.entries)/2 {
		d.entries = append([]deferred(nil), slices.DeleteFunc(d.entries, func(e deferred) bool { return e.size == 0 })...)
		d.holes = 0
	}
}

func (d *Deferral) drop(s *session, e *deferred, gone *delivery, reason DropReason) {
	d.remove(s, e)
	s.discardUncounted(*gone, reason)
	s.deleteStored(gone)
}

// count counts an entry that is added (1) or removed (-1), in the server's statistics as a queued message.
func (d *Deferral) count(s *session, n int64, e *deferred) {
	if d.bytes += n * int64(e.size); s.backlog == nil {
		s.countQueued(n, *e.delivery)
	} else {
		s.server.stats.spilled.Add(n)
	}
}

func (d *Deferral) setBorrowed(e *deferred, is bool) {
	if e.isBorrowed {
		d.borrowedBytes -= int64(e.size)
	}
	if e.isBorrowed = is; is {
		d.borrowedBytes += int64(e.size)
	}
}

// resume fills the window on another goroutine, since the caller may hold locks that the connection's reader needs.
func (d *Deferral) resume(s *session) {
	d.isResuming = d.isResuming || s.server.spawn(func() {
		d.update(func(*session) { d.isResuming = false })
		s.sendWaiting()
	})
}

// oldestIdle returns the first entry that is not borrowed, or nil; d may be nil.
func (d *Deferral) oldestIdle() *deferred {
	if d.len() == 0 {
		return nil
	}
	if i := slices.IndexFunc(d.entries, func(e deferred) bool { return e.size > 0 && !e.isBorrowed }); i >= 0 {
		return &d.entries[i]
	}
	return nil
}

// unstoredDeferred returns the deferred deliveries of a session without a backlog, in order.
func (s *session) unstoredDeferred() (list []queueEntry) {
	if d := s.deferral(); d != nil && s.backlog == nil {
		for _, e := range d.entries {
			if e.size > 0 {
				list = append(list, queueEntry{delivery: *e.delivery, maybeSent: true, inFlight: e.isBorrowed})
				if !e.isBorrowed {
					list[len(list)-1].state = unused
				}
			}
		}
	}
	return list
}

// removeDeferred forgets a delivery that the caller disposes of, and reports whether it was deferred.
func (s *session) removeDeferred(seq uint64) bool {
	d := s.deferral()
	e := d.find(seq)
	if e != nil {
		d.remove(s, e)
	}
	return e != nil
}

// makeRoomAmongDeferred applies the limits of a session without a backlog, also to a message that would be sent at once.
func (s *session) makeRoomAmongDeferred(size int64, limits queueLimits) bool {
	for d := s.deferral(); !limits.allow(s.queued(), s.queuedBytes(), size); {
		if limits.policy != DropOldest {
			return limits.admitted
		}
		e := d.oldestIdle()
		if e == nil {
			break
		}
		d.drop(s, e, e.delivery, DropQueueFull)
	}
	return true
}

// endDeferral is called before the session loses its connection. It returns the deferred deliveries to the front of the
// queue, together with those in flight, which would otherwise overtake them.
func (s *session) endDeferral() {
	d := s.deferral()
	if d == nil {
		return
	}
	defer s.collector.deferral.CompareAndSwap(d, nil)
	if d.len() == 0 {
		return
	}
	for _, sent := range s.window.ordered() {
		d.add(s, sent)
	}
	s.resend = nil
	if b := s.backlog; b != nil {
		s.spill()
		b.rewind(d.entries[0].seq)
		b.addSpilledBytes(d.bytes)
		b.spilled, b.expires = b.spilled+d.len(), 1 // as after a restart, some may have expired
		if b.line != nil {
			b.line.passing = nil // they are spilled now
		}
	} else {
		var all queue
		for _, e := range s.unstoredDeferred() {
			e.state = unused
			all.append(e.delivery)
		}
		for s.queue.len > 0 {
			all.append(s.queue.pop())
		}
		s.queue = all
	}
	d.entries, d.holes, d.bytes, d.borrowedBytes = nil, 0, 0, 0
}
