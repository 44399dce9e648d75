package socket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
)

// bareSocket is a socket without its net.Conn, and its peer.
func bareSocket(t *testing.T) (*socket, net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }() // it has served
	peer, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = peer.Close() }) // the test may have closed it
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	s := NewTransport(conn, buffer.Large).(*socket)
	t.Cleanup(func() { _ = s.Close() }) // the same
	strip(t, s)
	return s, peer
}

func strip(t *testing.T, s *socket) {
	t.Helper()
	poller, err := NewPoller()
	if err != nil {
		t.Fatal(err)
	}
	defer poller.Close()
	for range 2 { // again while it is bare
		if err := s.Park(poller, func(int32, bool) uint32 { return 1 }); err != nil || s.Opened() != nil {
			t.Fatalf("it is not parked: %v", err)
		}
	}
	s.poller.Store(nil) // this poller goes
}

// readOnce returns what the socket gives first.
func readOnce(s *socket) ([]byte, error) {
	enough := errors.New("enough")
	buf, err := s.Serve(nil, func(buf []byte, _ int) ([]byte, error) { return buf, enough })
	if errors.Is(err, enough) {
		err = nil
	}
	return buf, err
}

// eventually waits for what a connection has still to bring.
func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	late := time.After(10 * time.Second)
	for !is() {
		select {
		case <-tick.C:
		case <-late:
			t.Fatal("it did not happen: " + what)
		}
	}
}

func TestBareSocketReadsAndWrites(t *testing.T) {
	t.Parallel()
	s, peer := bareSocket(t)
	if s.RemoteAddr().String() != peer.LocalAddr().String() || s.LocalAddr().String() != peer.RemoteAddr().String() {
		t.Errorf("addresses %v and %v, want %v and %v", s.LocalAddr(), s.RemoteAddr(), peer.RemoteAddr(), peer.LocalAddr())
	}
	if buf, err := readOnce(s); buf != nil || !errors.Is(err, ErrWouldBlock) {
		t.Errorf("read %q, %v; want nothing, dry", buf, err)
	}
	if err := errors.Join(s.SetDeadline(time.Now()), s.SetDeadline(time.Time{})); err != nil || s.Opened() != nil {
		t.Errorf("deadlines that nobody waits for: %v", err)
	}
	if n, all, err := s.TryWrite([]byte("out")); n != 3 || !all || err != nil {
		t.Errorf("wrote %d, %v, %v", n, all, err)
	}
	got := make([]byte, 3)
	if _, err := io.ReadFull(peer, got); err != nil || string(got) != "out" {
		t.Errorf("the peer got %q, %v", got, err)
	}
	if _, err := peer.Write([]byte("in")); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the bytes to come", func() bool {
		buf, err := readOnce(s)
		return string(buf) == "in" && err == nil
	})
	if s.Opened() != nil {
		t.Error("it was opened, though nobody had to wait")
	}
	_ = peer.Close()
	eventually(t, "the end to come", func() bool {
		_, err := readOnce(s)
		return errors.Is(err, io.EOF)
	})
}

// What the kernel does not take at once is waited for, after which the socket
// can be bare again.
func TestBareSocketOpensToWait(t *testing.T) {
	t.Parallel()
	s, peer := bareSocket(t)
	if err := peer.(*net.TCPConn).SetReadBuffer(64 << 10); err != nil { // else the kernel may let it grow by all of b
		t.Fatal(err)
	}
	for range 3 {
		b := bytes.Repeat([]byte("x"), 16<<20)
		n, all, err := s.TryWrite(b)
		if n == 0 || all || err != nil {
			t.Fatalf("wrote %d of %d, %v, %v", n, len(b), all, err)
		}
		done := make(chan error, 1)
		go func() { done <- s.WriteAll(b[n:]) }()
		if m, err := io.CopyN(io.Discard, peer, int64(len(b))); err != nil {
			t.Fatalf("the peer got %d bytes, %v", m, err)
		}
		if err := <-done; err != nil || s.Opened() == nil {
			t.Fatalf("write: %v; open: %v", err, s.Opened() != nil)
		}
		strip(t, s)
	}
	if err := s.Unpark(); err != nil {
		t.Fatal(err)
	}
	if err := s.SetReadDeadline(time.Now()); err != nil {
		t.Fatal(err)
	}
	if _, err := readOnce(s); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("read after its deadline: %v", err)
	}
}

func TestClosedSocket(t *testing.T) {
	t.Parallel()
	for _, open := range []bool{false, true} {
		s, peer := bareSocket(t)
		if open {
			if err := s.Unpark(); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.CloseWrite(); err != nil {
			t.Errorf("close one side: %v", err)
		}
		if n, err := peer.Read(make([]byte, 1)); n > 0 || !errors.Is(err, io.EOF) {
			t.Errorf("the peer read %d bytes, %v", n, err)
		}
		if err := s.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
		_, readErr := readOnce(s)
		_, _, tryErr := s.TryWrite([]byte("x"))
		parkErr := s.Park(nil, func(int32, bool) uint32 { t.Error("a closed socket is parked"); return 0 })
		for name, err := range map[string]error{"read": readErr, "park": parkErr, "close": s.Close()} {
			if !errors.Is(err, net.ErrClosed) {
				t.Errorf("open %v: %s of a closed socket: %v", open, name, err)
			}
		}
		if tryErr == nil || !open && s.Unpark() == nil {
			t.Errorf("open %v: a closed socket is written to: %v", open, tryErr)
		}
	}
}
