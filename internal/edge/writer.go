package edge

import (
	"encoding/binary"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// Timing holds the intervals of a link. The zero value is for tests with fake time: it starts no periodic timer.
type Timing struct {
	// Heartbeat is the time between heartbeats, and Timeout how long the other end may be silent.
	Heartbeat, Timeout time.Duration
	// Pace is the shortest time between two writes of a link that many clients are using.
	Pace time.Duration
}

// DefaultTiming is the timing of a cluster. The timeout is shorter than the five seconds for which a takeover waits
// for the old connection, so that the clients of a frozen edge count as interrupted, and not as taken over.
var DefaultTiming = Timing{Heartbeat: 500 * time.Millisecond, Timeout: 4 * time.Second, Pace: 250 * time.Microsecond}

const (
	// maxBuffered limits the data that waits to be written. Beyond it, streams cannot send bulk data.
	maxBuffered = 32 << 20
	// A link is busy, and its writes are paced, while at least busyStreams streams send within busyInterval. With
	// fewer, a delay would collect little, and would slow down clients that wait for each answer.
	busyStreams  = 32
	busyInterval = 10 * time.Millisecond
)

// writer buffers the outgoing frames of a link, so that no sender blocks. Its goroutine writes them.
type writer struct {
	conn   net.Conn
	timing Timing
	wake   chan struct{} // capacity 1
	done   chan struct{} // closed when run has returned, and has closed the connection
	period atomic.Uint32 // counts heartbeats; a coarse clock

	mu       sync.Mutex    // also guards the sender of each stream
	chunks   [][]byte      // pooled buffers
	ready    int           // bytes in chunks
	buffered int           // bytes in chunks, in backlogs, and in the write in progress
	room     chan struct{} // closed when buffered is below the limit again; nil if nobody waits
	closed   bool
	corked   bool   // new frames do not wake the goroutine
	interval uint16 // counts busy intervals
	senders  int    // streams that have sent data or were closed in this one

	maxBuffered int
	turns       []*sender       // the streams whose backlogs can be sent, in order
	round       uint16          // counts writes
	credit      int64           // for the whole link; see memory.go
	history     *indexedHistory // nil unless the other end has one
}

// sender is the sending side of a stream. writer.mu guards it.
type sender struct {
	granted  chan struct{} // closed when there is credit again, or the stream is closed; nil if nobody waits
	backlog  *backlog      // nil if there is none
	layout   layout
	id       uint32
	credit   int32
	interval uint16 // writer.interval when it last sent data
	round    uint16 // writer.round at that time
	small    uint16 // how much it has sent ahead of the backlogs in that round
	closed   bool
}

func newWriter(conn net.Conn, t Timing) *writer {
	return &writer{conn: conn, timing: t, wake: make(chan struct{}, 1), done: make(chan struct{}), interval: 1, maxBuffered: maxBuffered, credit: math.MaxInt64 / 2}
}

// appendLocked buffers a frame. w.mu is held.
func (w *writer) appendLocked(id uint32, k kind, body []byte, more ...byte) {
	size, last := headerSize+len(body)+len(more), len(w.chunks)-1
	if last < 0 && !w.corked {
		wakeup.Signal(w.wake)
	}
	if last < 0 || cap(w.chunks[last])-len(w.chunks[last]) < size {
		w.chunks, last = append(w.chunks, buffer.Borrow(max(size, buffer.Large))), last+1
	}
	w.chunks[last] = appendFrame(w.chunks[last], id, k, body, more...)
	w.ready += size
	w.buffered += size
}

// cork collects the following frames for one write, until uncork is called.
func (w *writer) cork() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.corked = true
}

func (w *writer) uncork() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.corked = false; len(w.chunks) > 0 {
		wakeup.Signal(w.wake)
	}
}

// send buffers a control frame, unless the stream or the link is closed. Nothing follows kindClose.
func (w *writer) send(s *sender, k kind, body []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch q := s.backlog; {
	case w.closed || s.closed:
	case q != nil && q.sent < len(q.data) && (k == kindEnd || k == kindClose):
		q.last = append(q.last, frame{kind: k, body: append([]byte(nil), body...)})
		w.activateLocked(s)
	default:
		w.appendLocked(s.id, k, body)
	}
	if k == kindClose {
		s.closed = true
		w.senders++ // a leader that stops closes all streams at once
		release(&s.granted)
	}
}

// sendNumber is send for a credit or sync frame.
func (w *writer) sendNumber(s *sender, k kind, n uint32) {
	var body [4]byte
	binary.BigEndian.PutUint32(body[:], n)
	w.send(s, k, body[:])
}

// sendData buffers as much of b as the stream may send now. If that is not all, wait is closed when it is worth
// trying again. ok is false if the stream or the link is closed.
func (w *writer) sendData(s *sender, b []byte) (n int, wait <-chan struct{}, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed || s.closed {
		return 0, nil, false
	}
	if s.interval != w.interval {
		s.interval = w.interval
		w.senders++
	}
	if n = min(len(b), int(s.credit)); n > 0 && !w.queueLocked(s, b[:n]) {
		return 0, await(&w.room), true
	}
	if s.credit -= int32(n); n < len(b) {
		return n, await(&s.granted), true
	}
	return n, nil, true
}

// grant adds credit that the other end has granted.
func (w *writer) grant(s *sender, n uint32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s.credit = int32(min(int64(s.credit)+int64(n), maxWindow))
	release(&s.granted)
}

// close stops buffering. The goroutine writes what is left for at most the given time, and closes the connection.
func (w *writer) close(within time.Duration) {
	w.mu.Lock()
	again := w.closed
	w.closed = true
	w.mu.Unlock()
	if !again || within == 0 {
		_ = w.conn.SetWriteDeadline(time.Now().Add(within)) // fails only if the connection is already closed
	}
	wakeup.Signal(w.wake)
}

// run is the writer's goroutine. It returns after close, or when a write fails.
func (w *writer) run() {
	defer close(w.done)
	defer w.conn.Close()
	defer w.close(0)
	var heartbeat <-chan time.Time
	if w.timing.Heartbeat > 0 {
		ticker := time.NewTicker(w.timing.Heartbeat)
		defer ticker.Stop()
		heartbeat = ticker.C
	}
	var p pacer
	var chunks [][]byte
	for closed := false; !closed; {
		select {
		case <-w.wake:
			p.wait(w.timing.Pace)
		case <-heartbeat:
			w.period.Add(1)
			w.send(&sender{}, kindHeartbeat, nil)
		}
		chunks, closed = w.take(chunks, &p)
		if w.write(chunks) != nil {
			return
		}
	}
}

// take returns the buffered frames, and keeps spare for the next ones.
func (w *writer) take(spare [][]byte, p *pacer) (chunks [][]byte, closed bool) {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	p.wrote = now
	if since := now.Sub(p.began); since >= busyInterval {
		p.busy, p.began = w.senders >= busyStreams && since < 2*busyInterval, now
		w.interval, w.senders = w.interval+1, 0
	}
	p.behind = w.scheduleLocked()
	if p.behind {
		wakeup.Signal(w.wake)
	}
	chunks, w.chunks, w.ready = w.chunks, spare[:0], 0
	return chunks, w.closed
}

// write writes and releases the chunks.
func (w *writer) write(chunks [][]byte) error {
	for i, chunk := range chunks {
		if _, err := w.conn.Write(chunk); err != nil {
			return err
		}
		w.mu.Lock()
		if w.buffered -= len(chunk); w.buffered <= w.maxBuffered/2 {
			release(&w.room)
		}
		w.mu.Unlock()
		buffer.Release(chunk)
		chunks[i] = nil
	}
	return nil
}

// pacer delays the writes of a busy link, so that each carries the packets of many clients.
type pacer struct {
	busy   bool
	behind bool      // backlogs are waiting
	began  time.Time // the start of the busy interval
	wrote  time.Time // the start of the last write
}

func (p *pacer) wait(pace time.Duration) {
	if p.busy && !p.behind {
		time.Sleep(pace - time.Since(p.wrote)) //nolint:forbidigo // the delay is the purpose
	}
}

// await returns the channel that release will close, and creates it if there is none.
func await(c *chan struct{}) <-chan struct{} {
	if *c == nil {
		*c = make(chan struct{})
	}
	return *c
}

// release wakes those who wait on the result of await.
func release(c *chan struct{}) {
	if *c != nil {
		close(*c)
		*c = nil
	}
}
