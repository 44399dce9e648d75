package edge

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/wakeup"
)

// The windows of all streams add up to far more than an edge may hold. With a memory budget, the link as a whole has a
// window too, as in HTTP/2, and bulk data beyond it stays at the leader. Small frames ignore that window.
// So if clients that do not read are using most of it, the edge disconnects them.

// stalledPeriods is for how many heartbeats a client must have read nothing to be disconnected for that.
const stalledPeriods = 10

var errNotReading = errors.New("the client is not reading from its connection, and its node has reached limits.memory_budget")

// memory counts the data that an edge holds for the clients of a link.
type memory struct {
	window int64        // 0 without a budget
	held   atomic.Int64 // received, and not yet written or discarded
	freed  atomic.Int64 // not yet reported to the leader
	grown  atomic.Int64 // by how much the streams' windows exceed initialWindow

	checked uint32 // the period of the last search for stalled clients; owned by the link's reader
}

// announceLimits divides the budget, which is 0 for none, and tells the leader. What is left covers unused buffer space.
func (l *Uplink) announceLimits(budget int64) {
	if l.history.size = maxHistory; budget > 0 {
		l.memory.window = min(budget/2, math.MaxUint32)
		l.history.size, l.w.maxBuffered = int(min(budget/8, maxHistory)), int(min(budget/8, maxBuffered))
	}
	l.w.send(&sender{}, kindLimits, binary.BigEndian.AppendUint64(nil, uint64(l.history.size)<<32|uint64(l.memory.window)))
}

// setLimits applies the edge's kindLimits.
func (w *writer) setLimits(f *frame) {
	if len(f.body) < 8 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if size := min(f.number(), maxHistory); size >= blockSize {
		w.history = newIndexedHistory(int(size))
	}
	if window := binary.BigEndian.Uint32(f.body[4:]); window > 0 {
		w.credit = int64(window)
	}
}

// grantLink applies the edge's kindFreed.
func (w *writer) grantLink(n uint32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.credit += int64(n)
	wakeup.Signal(w.wake)
}

// Held returns how many bytes from the leader are waiting for clients to read them.
func (l *Uplink) Held() int64 { return l.memory.held.Load() }

// mayGrow reports whether a stream's window may grow. Credit cannot be taken back from a client that stops reading.
func (m *memory) mayGrow() bool { return m.window == 0 || m.grown.Load() < m.window/4 }

// recordFreed counts data that has been written or discarded.
func (l *Uplink) recordFreed(n int) {
	m := &l.memory
	if m.held.Add(-int64(n)); m.window > 0 && m.freed.Add(int64(n)) >= m.window/8 {
		l.w.sendNumber(&sender{}, kindFreed, uint32(m.freed.Swap(0)))
	}
}

// enforceBudget disconnects the stalled clients that hold the most, until the others have room.
func (l *Uplink) enforceBudget() {
	m, period := &l.memory, l.w.period.Load()
	excess := m.held.Load() - m.window*3/4
	if m.window == 0 || excess <= 0 || period == m.checked {
		return
	}
	m.checked = period
	timeout := uint32(stalledPeriods)
	if excess > m.window*3/4 { // the budget is used up
		timeout = 1
	}
	type holder struct {
		client *client
		bytes  int32
	}
	var stalled []holder
	for _, c := range l.snapshot() {
		if n := c.stalledBytes(timeout); n > 0 {
			stalled = append(stalled, holder{c, n})
		}
	}
	slices.SortFunc(stalled, func(a, b holder) int { return cmp.Compare(b.bytes, a.bytes) })
	n := 0
	for ; n < len(stalled) && excess > 0; n++ {
		stalled[n].client.abortWrite(errNotReading)
		excess -= int64(stalled[n].bytes)
	}
	if n > 0 && l.options.OnOverBudget != nil {
		l.options.OnOverBudget(n)
	}
}

// stalledBytes returns how much waits for a client that has read nothing for a number of periods, and otherwise 0.
func (c *client) stalledBytes(periods uint32) int32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.writing || c.broken || c.link.w.period.Load()-c.progressAt < periods {
		return 0
	}
	return c.in.held
}

// abortWrite discards the client's data, and has the leader close the stream.
func (c *client) abortWrite(reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failLocked(reason); c.writing {
		_ = c.conn.SetWriteDeadline(time.Now()) // an error means the connection is already closed
	}
}
