package loadgen

import (
	"errors"
	"io"
	"net"
	"sync"
	"syscall"

	"github.com/linnetmq/linnet/internal/bare"
)

// socket is a TCP connection that avoids the final empty read, and whose
// calls bypass Go's scheduler.
type socket struct {
	*bare.Conn
	open *bare.Open

	writing sync.Mutex
	left    []byte // of what is being written
	err     error
	put     func(fd uintptr) bool
}

// lean returns a leaner connection for plain TCP, and any other as it is.
func lean(conn net.Conn) net.Conn {
	c := bare.Of(conn)
	if c == nil {
		return conn
	}
	open, err := c.Open()
	if err != nil || open.Raw.Control(func(fd uintptr) { bare.SayLeft(int(fd)) }) != nil {
		return conn // it is closed
	}
	s := &socket{Conn: c, open: open}
	s.put = s.putSome
	return s
}

// own makes the descriptor one that can be held. Nobody may read or write meanwhile.
func (s *socket) own() error {
	err := s.Strip(func(int) {}, func(int) error { return nil })
	if err == nil {
		s.open, err = s.Open()
	}
	return err
}

// Write writes all of b.
func (s *socket) Write(b []byte) (int, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.left, s.err = b, nil
	err := s.open.Raw.Write(s.put)
	n := len(b) - len(s.left)
	s.left = nil
	return n, errors.Join(err, s.err)
}

func (s *socket) putSome(fd uintptr) (done bool) {
	for len(s.left) > 0 {
		n, err := bare.Send(int(fd), s.left)
		switch {
		case errors.Is(err, syscall.EAGAIN):
			return false
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			s.err = err
			return true
		}
		s.left = s.left[n:]
	}
	return true
}

// each reads into the available space, and calls taken with the number of
// bytes read, until the connection ends or taken returns an error.
func (s *socket) each(room func() []byte, taken func(n int) error) (err error) {
	ready := func(fd uintptr) bool {
		for more := true; more; {
			var n int
			n, more, err = bare.Receive(int(fd), room())
			switch {
			case errors.Is(err, syscall.EAGAIN):
				err = nil
				return false
			case errors.Is(err, syscall.EINTR):
				more, err = true, nil
				continue
			case err == nil && n == 0:
				err = io.EOF
			}
			if err == nil {
				err = taken(n)
			}
			if err != nil {
				return true
			}
		}
		return false
	}
	if ended := s.Serve(s.open, ready); err == nil {
		err = ended
	}
	return err
}
