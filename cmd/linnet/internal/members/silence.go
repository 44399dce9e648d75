package members

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
)

// silenceLimit is how old the last report of a member without a link may be for anybody to wait for it.
const silenceLimit = 3 * time.Second

// isSilent reports whether nothing comes from a member: no reports, and nothing on a link.
func (s *Set) isSilent(o *other) bool {
	return time.Since(o.known().heard) > silenceLimit && !s.links()[o.name].Linked
}

// untilSilent returns a context that ends when the member is next found silent, or ends.
func (o *other) untilSilent() context.Context {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.speaking == nil {
		o.speaking, o.giveUp = context.WithCancel(o.ctx)
	}
	return o.speaking
}

// mindSilence ends those contexts, until the member ends. It leaves the links alone while there is none.
func (s *Set) mindSilence(o *other) {
	for retry.Wait(o.ctx.Done(), redialPause) {
		o.mu.Lock()
		awaited := o.speaking != nil
		o.mu.Unlock()
		if awaited && s.isSilent(o) {
			o.mu.Lock()
			o.giveUp()
			o.speaking = nil
			o.mu.Unlock()
		}
	}
}

// drainTime is how long an interrupted connection waits for more input.
const drainTime = 100 * time.Millisecond

// interruptible is a connection from another member that can be ended without losing the input that has arrived.
// That input may hold a client's DISCONNECT.
type interruptible struct {
	net.Conn
	interrupted atomic.Bool
}

// interrupt makes Read return io.ErrUnexpectedEOF once no input is left.
func (c *interruptible) interrupt() {
	c.interrupted.Store(true)
	_ = c.SetReadDeadline(time.Now().Add(drainTime)) // it fails only if the connection has ended
}

// Read implements net.Conn.
func (c *interruptible) Read(p []byte) (int, error) {
	draining := c.interrupted.Load()
	if draining {
		c.interrupt() // the server may have changed the deadline
	}
	n, err := c.Conn.Read(p)
	if draining && errors.Is(err, os.ErrDeadlineExceeded) { // after any other timeout the server reads again
		return n, io.ErrUnexpectedEOF
	}
	return n, err
}

// CloseWrite closes the sending direction.
func (c *interruptible) CloseWrite() error { return closeWrite(c.Conn) }

func closeWrite(conn net.Conn) error {
	if half, ok := conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
