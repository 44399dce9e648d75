package edge

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/pause"
)

// Version identifies the frames of this release. Nodes agree on it before they start a link.
const Version = 1

// A frame is a stream number (4 bytes), a kind (1), the length of the body (3), and the body. Numbers are
// big-endian. Frames of an unknown kind are ignored.
type frame struct {
	stream uint32
	kind   kind
	body   []byte
}

type kind byte

const (
	kindHeartbeat kind = 0 // both ways; no body
	kindOpen      kind = 1 // to the leader; the body is an opening, as JSON
	kindData      kind = 2 // both ways
	kindCredit    kind = 3 // both ways; that many more bytes may be sent on the stream
	kindEnd       kind = 4 // to the leader: no more data follows; an endReason, and the text of an error
	kindClose     kind = 5 // both ways: the last frame of the stream; from the leader, a closeMode and the reason for a refusal
	kindSync      kind = 6 // both ways: a request with a sequence number, and its answer
	kindMoved     kind = 7 // to the leader; the client's new address
	kindMatch     kind = 8 // both ways: a request to compare a password, and its answer; see passwords.go

	kindLimits   kind = 9  // to the leader, as the first frame: the size of the history, and the link's window or 0
	kindFreed    kind = 10 // to the leader; that many more bytes may be sent on the link
	kindBlock    kind = 11 // to the edge: an offset, and data that is also stored there in the history
	kindRepeat   kind = 12 // to the edge: the offset and size of data in the history
	kindSettings kind = 13 // to the edge, as the first frame and after each change; see DownlinkOptions.Settings

	kindTicket kind = 14 // to the edge: the connection may be resumed, or has been; see stream_keep.go
	kindPause  kind = 15 // to the edge: the leader is stopping, so leave further input to the next one

	kindStored kind = 16 // to the edge: the count of resume.Stream.ReportStored
)

// endReason says why a client's input has ended.
type endReason byte

const (
	endEOF      endReason = 0
	endReset    endReason = 1
	endFailed   endReason = 2
	endShutdown endReason = 3 // the edge is shutting down or was unresponsive, and the client is expected to reconnect
)

// closeMode says how the edge closes a client's connection, once it has written the remaining data.
type closeMode byte

const (
	closeNow     closeMode = 0
	closeLinger  closeMode = 1 // see socket.Linger
	closeRefused closeMode = 2 // the leader has not accepted the stream
	closeKeep    closeMode = 3 // the leader is stopping, and the connection may be resumed on the next one
)

const (
	headerSize = 8
	// minRead is the size of a frameReader's first read.
	minRead = 16 << 10
	// maxData limits the body of a data frame, and maxBody that of any frame.
	maxData = 32 << 10
	maxBody = buffer.Burst/2 - headerSize
)

// errProtocol ends a link whose other end has sent something that no release sends.
var errProtocol = errors.New("the other node has violated the link protocol")

// appendFrame appends a frame whose body is body followed by more.
func appendFrame(b []byte, stream uint32, k kind, body []byte, more ...byte) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(stream)<<32|uint64(k)<<24|uint64(len(body)+len(more)))
	return append(append(b, body...), more...)
}

// cutFrame returns the first frame of b and what follows it. ok is false if the frame is incomplete.
func cutFrame(b []byte) (f frame, rest []byte, ok bool) {
	if len(b) < headerSize {
		return f, b, false
	}
	header := binary.BigEndian.Uint64(b)
	end := headerSize + int(header&0xffffff)
	if end > len(b) {
		return f, b, false
	}
	return frame{uint32(header >> 32), kind(header >> 24), b[headerSize:end]}, b[end:], true
}

// number returns the first number in the body, or 0 if it is too short.
func (f *frame) number() uint32 {
	if len(f.body) < 4 {
		return 0
	}
	return binary.BigEndian.Uint32(f.body)
}

// frameReader reads the frames of a link, many at a time.
type frameReader struct {
	conn    net.Conn
	timeout time.Duration // 0: none
	buf     []byte
	rest    []byte    // the part of buf that has not been handled
	full    bool      // the last read has filled buf
	renewed time.Time // when the read deadline was last set
}

// newFrameReader returns a reader that starts with a copy of rest. Its buffer grows on demand, because an overloaded
// leader replaces its readers often.
func newFrameReader(conn net.Conn, timeout time.Duration, rest []byte) frameReader {
	buf := append(make([]byte, 0, len(rest)+minRead), rest...)
	return frameReader{conn: conn, timeout: timeout, buf: buf, rest: buf}
}

// next returns the next frame that has been read completely. Its body is valid until fill is called.
func (r *frameReader) next() (f frame, ok bool) {
	f, r.rest, ok = cutFrame(r.rest)
	return f, ok
}

// fill waits for more input.
func (r *frameReader) fill() error {
	if len(r.rest) > headerSize+maxBody {
		return fmt.Errorf("%w: a frame is too large", errProtocol)
	}
	if now := time.Now(); r.timeout > 0 && now.Sub(r.renewed) > r.timeout/16 {
		r.renewed = now
		if err := r.conn.SetReadDeadline(now.Add(r.timeout)); err != nil {
			return err
		}
	}
	if r.full && cap(r.buf) < buffer.Burst {
		r.buf = make([]byte, 0, min(4*cap(r.buf), buffer.Burst))
	}
	r.buf = append(r.buf[:0], r.rest...)
	n, err := r.conn.Read(r.buf[len(r.buf):cap(r.buf)])
	if n == 0 && errors.Is(err, os.ErrDeadlineExceeded) && pause.Grace(r.renewed.Add(r.timeout)) > 0 {
		_ = r.conn.SetReadDeadline(time.Now().Add(r.timeout / 8)) // only briefly, see DefaultTiming; the read reports any error
		n, err = r.conn.Read(r.buf[len(r.buf):cap(r.buf)])
	}
	r.rest, r.full = r.buf[:len(r.buf)+n], len(r.buf)+n == cap(r.buf)
	if n > 0 {
		return nil // the next read reports any error
	}
	return err
}

// A stream starts with a small window in each direction, which doubles while the client uses it up quickly. It shrinks
// when the client is slow, so that its messages wait at the leader, where the queue limits apply.
const (
	initialWindow = 32 << 10
	maxWindow     = 1 << 20
)

// window is the receiving side of a stream's flow control.
type window struct {
	size     int32  // the sender's credit, plus held, plus consumed
	held     int32  // received, and not yet consumed
	consumed int32  // consumed, and not yet granted again
	period   uint32 // writer.period at the last grant
}

// receive counts new data, and reports whether it is within the sender's credit.
func (w *window) receive(n int) bool {
	w.held += int32(n)
	return w.held+w.consumed <= w.size
}

// consume counts data that has been passed on, and returns how much credit to grant now, which is mostly none.
func (w *window) consume(n int, period uint32, mayGrow bool) (grant uint32) {
	w.held -= int32(n)
	if w.consumed += int32(n); w.consumed < w.size/2 {
		return 0
	}
	grant = uint32(w.consumed)
	if period == w.period && mayGrow {
		more := min(w.size, maxWindow-w.size)
		grant, w.size = grant+uint32(more), w.size+more
	}
	for took := period - w.period; took > 1 && w.size > initialWindow && grant >= uint32(w.size/2); took /= 2 {
		grant -= w.shrink(w.size / 2)
	}
	w.consumed, w.period = 0, period
	return grant
}

// consumeSlowly is like consume for a slow client. It grants most of the credit at once, and shrinks the window by the rest.
func (w *window) consumeSlowly(n int) (grant uint32) {
	w.held -= int32(n)
	grant, w.consumed = uint32(w.consumed)+uint32(n), 0
	return grant - w.shrink(int32(grant/4))
}

// shrink reduces the size by up to n, and returns by how much.
func (w *window) shrink(n int32) uint32 {
	n = min(n, w.size-initialWindow)
	w.size -= n
	return uint32(n)
}
