package edge

import (
	"math"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// While a link keeps up, data becomes frames at once. Otherwise it waits in its stream's backlog, and the streams take
// turns. Control frames, and streams that send little, go ahead of all backlogs, as sparse flows do in FQ-CoDel (RFC 8290).

const (
	// maxReady is how much bulk data may be ahead of a new frame.
	maxReady = 256 << 10
	// smallData is how much a stream may send ahead of the backlogs in each write of the link.
	smallData = 1 << 10
	// quantum is how much a stream sends in its turn.
	quantum = 2 * blockSize
)

// backlog is what a stream has yet to send. writer.mu guards it.
type backlog struct {
	data   []byte
	sent   int     // how much of data has become frames
	last   []frame // these end the stream, so they follow the data
	active bool    // it is in writer.turns; if not, it waits for the rest of a block
}

// queueLocked accepts data for which the stream has credit. It returns false if the link's buffer is full.
func (w *writer) queueLocked(s *sender, b []byte) bool {
	if s.round != w.round {
		s.round, s.small = w.round, 0
	}
	switch {
	case s.backlog == nil && int(s.small)+len(b) <= smallData:
		s.small += uint16(len(b))
		b = b[w.encodeLocked(s, b, len(b), false):]
	case w.buffered >= w.maxBuffered && len(w.turns) > 0:
		return false
	case s.backlog == nil && len(w.turns) == 0:
		b = b[w.encodeLocked(s, b, int(min(int64(maxReady-w.ready), w.credit)), false):]
	}
	if len(b) == 0 {
		return true
	}
	if s.backlog == nil {
		s.backlog = new(backlog)
	}
	q := s.backlog
	if q.sent > len(q.data)/2 {
		q.data, q.sent = q.data[:copy(q.data, q.data[q.sent:])], 0
	}
	q.data = appendData(q.data, b)
	w.buffered += len(b)
	w.activateLocked(s)
	return true
}

// appendData appends to a buffer that may be held for long, so it uses a pooled one only if little of that is wasted.
func appendData(to, b []byte) []byte {
	if size := len(to) + len(b); size <= buffer.Small || size >= buffer.Large/4 {
		to = buffer.Grow(to, len(b))
	}
	return append(to, b...)
}

func (w *writer) activateLocked(s *sender) {
	if !s.backlog.active {
		s.backlog.active, w.turns = true, append(w.turns, s)
		wakeup.Signal(w.wake)
	}
}

// scheduleLocked makes frames from the backlogs for one write, and reports whether more could be sent at once.
func (w *writer) scheduleLocked() (more bool) {
	w.round++
	for total := 0; len(w.turns) > 0 && (w.closed || total < maxReady && w.credit > 0); {
		s := w.turns[0]
		w.turns[0], w.turns = nil, w.turns[1:]
		q := s.backlog
		n := w.advanceLocked(s, quantum)
		total, q.active = total+n, false
		if q.sent == len(q.data) {
			buffer.Release(q.data)
			s.backlog = nil
		} else if n > 0 {
			w.activateLocked(s)
		}
	}
	if len(w.turns) == 0 {
		release(&w.room)
	}
	return len(w.turns) > 0 && w.credit > 0
}

// advanceLocked makes frames from about limit bytes of a stream's backlog, and returns how many it has used.
func (w *writer) advanceLocked(s *sender, limit int) int {
	q := s.backlog
	n := w.encodeLocked(s, q.data[q.sent:], limit, len(q.last) > 0)
	w.buffered -= n
	if q.sent += n; q.sent == len(q.data) {
		for _, f := range q.last {
			w.appendLocked(s.id, f.kind, f.body)
		}
		q.last = nil
	}
	return n
}

func (w *writer) hasBacklog(s *sender) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return s.backlog != nil
}

// flush makes the edge's next frame follow everything that the stream has sent so far.
func (w *writer) flush(s *sender) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.backlog != nil && !w.closed {
		w.advanceLocked(s, math.MaxInt)
	}
}

// encodeLocked makes frames from b until it has used at least limit bytes, and returns how many it has used. It stops
// before an incomplete block, unless final is set.
func (w *writer) encodeLocked(s *sender, b []byte, limit int, final bool) (used int) {
	for used < min(len(b), limit) {
		part := b[used:min(used+maxData, len(b))]
		n, isBlock := len(part), false
		if w.history != nil {
			n, isBlock = s.layout.next(part)
		}
		if n == 0 && !final {
			break
		}
		if n == 0 {
			n = len(part)
		}
		if used += n; isBlock {
			w.appendBlockLocked(s.id, part[:n])
		} else {
			w.appendLocked(s.id, kindData, part[:n])
		}
	}
	w.credit -= int64(used)
	return used
}
