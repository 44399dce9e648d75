package edge

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/socket"
)

// A goroutine for every frame would cost the leader several times as much as the message in it. So the link's reader
// lets the broker handle the input of parked streams directly. That runs hooks, which may be slow or block, and three
// rules keep them from delaying other clients:
//
//   - A reader that is blocked for socket.StallTime is left to that client, and a new one continues (stallGuard).
//   - A stream whose input took longer than slowTime twice within watchedFrames frames gets a goroutine for its next
//     divertedFrames frames. Once is not enough, since the reader may just have been preempted.
//   - If more than about one frame in nine is that slow, all frames get goroutines for divertTime.
const (
	slowTime       = 250 * time.Microsecond
	watchedFrames  = 4
	divertedFrames = 16
	divertTime     = 100 * time.Millisecond

	slowPenalty = 8 // added to the score for a slow frame; a fast one subtracts 1
	maxScore    = 4 * slowPenalty
)

// stallGuard replaces a reader that is blocked, and tracks slow frames.
type stallGuard struct {
	socket.StallGuard
	began  time.Time
	stalls atomic.Uint64

	// Owned by the owner of the link.
	rest        []byte // the input after the frame of this turn
	score       int
	divertUntil time.Duration // see clock
}

// replaceReader continues with a new reader after a stall.
func (l *Downlink) replaceReader() {
	g := &l.guard
	g.stalls.Add(1)
	g.recordSlow(g.clock())
	l.startReader(g.rest)
}

// clock returns the age of the link, which costs half as much as time.Now.
func (g *stallGuard) clock() time.Duration { return time.Since(g.began) }

func (g *stallGuard) recordSlow(now time.Duration) {
	if g.score = min(g.score+slowPenalty, maxScore); g.score == maxScore {
		g.divertUntil = now + divertTime
	}
}

// reader is one goroutine that reads a Downlink. It implements socket.LinkReader.
type reader struct {
	link     *Downlink
	frames   frameReader
	now      time.Duration // after the last read or frame; see clock
	turn     uint64
	replaced bool
}

// startReader starts a reader that handles rest before it reads.
func (l *Downlink) startReader(rest []byte) {
	r := &reader{link: l, frames: newFrameReader(l.w.conn, l.options.Timing.Timeout, rest)}
	go r.run() //arch:ok Close waits for the last reader; the broker waits for one that is blocked in its hook
}

// Begin implements socket.LinkReader.
func (r *reader) Begin() {
	g := &r.link.guard
	g.rest = r.frames.rest
	r.turn = g.Begin(socket.Now())
}

// End implements socket.LinkReader.
func (r *reader) End() (current bool) {
	r.replaced = !r.link.guard.End(r.turn)
	return !r.replaced
}

// Batch implements socket.LinkReader.
func (r *reader) Batch() *socket.ReadBatch { return &r.link.batch }

func (r *reader) run() {
	for {
		err := r.handleFrames()
		if r.replaced {
			return
		}
		if r.link.batch != nil {
			r.link.batch.Flush()
		}
		r.link.idle.trim(r.link.w.period.Load())
		if err == nil {
			err = r.frames.fill()
		}
		if err != nil {
			r.link.end(r, err)
			return
		}
	}
}

// handleFrames handles the frames that have been read, as long as r is the link's reader.
func (r *reader) handleFrames() error {
	for r.now = r.link.guard.clock(); !r.replaced; {
		f, ok := r.frames.next()
		if !ok {
			return nil
		}
		began := r.now
		if err := r.handle(&f); err != nil {
			return err
		}
		if r.now == began { // deliver has not timed the frame, and the next stream must not be charged for it
			r.now = r.link.guard.clock()
		}
	}
	return nil
}

func (r *reader) handle(f *frame) error {
	l := r.link
	switch {
	case f.kind == kindOpen:
		return l.open(f)
	case f.kind == kindHeartbeat:
		l.sendSettings()
	case f.kind == kindFreed:
		l.w.grantLink(f.number())
	case f.kind == kindLimits && len(l.streams) == 0:
		l.w.setLimits(f)
	}
	if uint64(f.stream) >= uint64(len(l.streams)) || l.streams[f.stream] == nil {
		return nil
	}
	switch s := l.streams[f.stream]; f.kind {
	case kindData:
		return r.deliver(s, f.body)
	case kindCredit:
		l.w.grant(&s.out, f.number())
	case kindEnd:
		s.push(r, nil, endError(f.body))
	case kindClose:
		l.streams[f.stream] = nil
		s.push(r, nil, io.EOF)
	case kindSync:
		s.recordSync(f.number())
	case kindMatch:
		s.recordMatch(f.body)
	case kindMoved:
		s.move(string(f.body))
	default: // a frame for the whole link, or of a later release
	}
	return nil
}

// deliver has the consumer handle b directly if it can, and otherwise leaves b to the stream's goroutine.
func (r *reader) deliver(s *Stream, b []byte) error {
	g := &r.link.guard
	consumer, ok := s.receive(len(b))
	if !ok {
		return fmt.Errorf("%w: stream %d has exceeded its credit", errProtocol, s.out.id)
	}
	if consumer == nil || len(b) == 0 {
		return nil // it is closed
	}
	r.link.idle.touch(s, r.link.w.period.Load())
	if s.diverted > 0 || r.now < g.divertUntil || !consumer.Consume(r, b) {
		s.diverted = max(s.diverted-1, 0)
		s.push(r, b, nil)
		return nil
	}
	s.consumed(len(b))
	if r.replaced {
		return nil
	}
	began := r.now
	if r.now = g.clock(); r.now-began > slowTime {
		if s.watched > 0 {
			s.diverted = divertedFrames
		}
		s.watched = watchedFrames
		g.recordSlow(r.now)
	} else {
		s.watched, g.score = max(s.watched-1, 0), max(g.score-1, 0)
	}
	return nil
}

const (
	// idlePeriods is how many heartbeats after its last input a stream is trimmed, at the earliest.
	idlePeriods = 10
	// maxTrims limits the streams that are checked after one read.
	maxTrims = 4096
)

// idleQueue finds the streams that have become idle, without scanning those that already were.
type idleQueue struct{ entries []idleEntry }

type idleEntry struct {
	stream *Stream
	period uint32 // when it was added
}

// touch records that a stream has had input.
func (q *idleQueue) touch(s *Stream, period uint32) {
	if s.active = s.queued; !s.queued {
		s.queued = true
		q.entries = append(q.entries, idleEntry{s, period})
	}
}

// trim trims the streams that have had no input since they were added.
func (q *idleQueue) trim(period uint32) {
	for range maxTrims {
		if len(q.entries) == 0 || period-q.entries[0].period < idlePeriods {
			return
		}
		s := q.entries[0].stream
		q.entries[0], q.entries = idleEntry{}, q.entries[1:]
		if len(q.entries) == 0 {
			q.entries = nil
		}
		if s.queued = false; s.active {
			q.touch(s, period)
		} else if consumer, _ := s.receive(0); consumer != nil {
			consumer.Trim()
		}
	}
}
