package wsdeflate

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"net"
	"sync"

	"github.com/klauspost/compress/flate"
)

const (
	// MaxFeed is the most that one call of Feed should get.
	MaxFeed = 4 << 10

	// trailer restores the flush marker (RFC 7692, 7.2.2), and adds an empty final block, so that a complete message ends
	// with io.EOF.
	trailer = flushMarker + "\x01\x00\x00\xff\xff"
)

// ErrTooLarge means that a message inflates to more than the limit.
var ErrTooLarge = errors.New("a compressed message exceeds the maximum packet size")

// Inflater decompresses the messages of one connection as their bytes arrive, and only as far as they are read. So neither
// the length of a message nor its compression ratio costs memory. One goroutine feeds and reads it, and any may close it.
type Inflater struct {
	limit int

	mu      sync.Mutex
	message *message // nil between messages
	err     error    // ends all reading
}

// NewInflater returns an Inflater for messages that hold at most a packet of the given size, and MaxMessage bytes of others.
// The caller must close it.
func NewInflater(maxPacketSize int) *Inflater { return &Inflater{limit: maxPacketSize + MaxMessage} }

// Feed copies the next bytes of a compressed message; last means that they end it. Read must have returned 0 since the
// previous call.
func (f *Inflater) Feed(b []byte, last bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err != nil {
		return
	}
	if f.message == nil {
		f.message = startMessage(f.limit)
	}
	m := f.message
	m.in = append(m.inBuffer[:0], b...)
	if m.complete = last; last {
		m.in = append(m.in, trailer...)
	}
}

// Read fills p, which must not be empty, with decompressed bytes. It returns 0 and no error if it has to be fed first.
func (f *Inflater) Read(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.message
	if m == nil {
		return 0, f.err
	}
	if len(m.out) == 0 {
		var more bool
		if m.out, more = m.next(); !more {
			f.endLocked(m.err)
			return 0, f.err
		}
	}
	n := copy(p, m.out)
	m.out = m.out[n:]
	return n, nil
}

// Close discards an unfinished message. Read then returns net.ErrClosed.
func (f *Inflater) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		f.endLocked(net.ErrClosed)
	}
}

func (f *Inflater) endLocked(err error) {
	if m := f.message; m != nil {
		m.stop()
		messages.Put(m)
	}
	f.message, f.err = nil, err
}

// message is the state of one message. Package flate cannot pause when its input runs out, so it runs in a coroutine, which
// has returned before Inflater.endLocked puts the message back into the pool.
type message struct {
	next  func() ([]byte, bool) // resumes the coroutine, which yields output, or nil if it needs input
	stop  func()
	yield func([]byte) bool
	err   error // why the coroutine has returned

	in, out  []byte // not consumed yet
	complete bool   // in ends with the trailer
	stopped  bool   // yield has returned false

	flate     decompressor
	inBuffer  [MaxFeed + len(trailer)]byte
	outBuffer [4 << 10]byte
}

type decompressor interface {
	io.Reader
	flate.Resetter
}

var messages = sync.Pool{New: func() any {
	m := new(message)
	m.flate, _ = flate.NewReader(m).(decompressor) // as its documentation promises
	return m
}}

func startMessage(limit int) *message {
	m, _ := messages.Get().(*message) // the pool holds no other type
	m.out, m.stopped = nil, false
	m.next, m.stop = iter.Pull(func(yield func([]byte) bool) {
		m.yield = yield
		m.err = m.inflate(limit)
	})
	return m
}

// inflate yields the message's bytes.
func (m *message) inflate(limit int) error {
	for {
		err := m.flate.Reset(m, nil)
		for err == nil {
			var n int
			n, err = m.flate.Read(m.outBuffer[:])
			if err != nil && !errors.Is(err, io.EOF) {
				break
			}
			if limit -= n; limit < 0 {
				return ErrTooLarge
			}
			if n > 0 && !m.pause(m.outBuffer[:n]) {
				return net.ErrClosed
			}
		}
		if !errors.Is(err, io.EOF) {
			return fmt.Errorf("a compressed message is malformed: %w", err)
		}
		// The final block may be the sender's, and more blocks may follow it (RFC 7692, 7.2.1).
		if !m.awaitInput() || (m.complete && len(m.in) <= len(trailer)) {
			return nil
		}
	}
}

// pause returns control to the Inflater, and reports whether to continue.
func (m *message) pause(out []byte) bool {
	m.stopped = m.stopped || !m.yield(out)
	return !m.stopped
}

// awaitInput reports whether there is input, once that is known.
func (m *message) awaitInput() bool {
	for len(m.in) == 0 {
		if m.complete || !m.pause(nil) {
			return false
		}
	}
	return true
}

// Read implements flate.Reader.
func (m *message) Read(p []byte) (int, error) {
	if !m.awaitInput() {
		return 0, io.ErrUnexpectedEOF
	}
	n := copy(p, m.in)
	m.in = m.in[n:]
	return n, nil
}

// ReadByte implements flate.Reader.
func (m *message) ReadByte() (byte, error) {
	if !m.awaitInput() {
		return 0, io.ErrUnexpectedEOF
	}
	b := m.in[0]
	m.in = m.in[1:]
	return b, nil
}
