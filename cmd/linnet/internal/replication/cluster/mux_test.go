package cluster

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// sharedPort returns a TCP port, and connections to it for clients. No test may send over yamux in fake time: all sessions
// share a pool of timers, and using a timer of another synctest bubble is a fatal error.
func sharedPort(t *testing.T) (*port, *multiplexer) {
	t.Helper()
	p := newPort(nil, nil)
	if err := p.listen(t.Context(), "127.0.0.1:0", "a", nil, admitAll, nil); err != nil {
		t.Fatal(err)
	}
	from := newPort(nil, nil)
	t.Cleanup(p.close)
	return p, &multiplexer{dial: from.dial}
}

// client returns both ends of the connection of one client.
func (s *multiplexer) client(t *testing.T, p *port) (there, here net.Conn) {
	t.Helper()
	there, err := s.open(t.Context(), p.listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	here, err = p.clients.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return there, here
}

func (p *port) connections() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.conns)
}

func mustPass(t *testing.T, from, to net.Conn, text string) {
	t.Helper()
	if _, err := io.WriteString(from, text); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, len(text))
	if _, err := io.ReadFull(to, got); err != nil || string(got) != text {
		t.Fatalf("got %q, %v", got, err)
	}
}

// Many clients share a connection, where one that reads nothing does not hold up the others, and
// the end of one is not that of the others.
func TestClientsShareAConnection(t *testing.T) {
	t.Parallel()
	p, s := sharedPort(t)
	silent, writer := s.client(t, p)
	if err := writer.SetWriteDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if n, err := writer.Write(make([]byte, 10<<20)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a client that reads nothing was sent %d bytes, %v", n, err)
	}
	for range 100 {
		there, here := s.client(t, p)
		mustPass(t, there, here, "hello")
		mustPass(t, here, there, "world")
		if err := there.(*muxStream).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		if _, err := here.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("after the end of a client its connection reads %v", err)
		}
		mustPass(t, here, there, "last words")
		_ = here.Close()
	}
	if n := p.connections(); n != 1 {
		t.Errorf("there are %d connections, want 1", n)
	}
	there, here := s.client(t, p)
	silent.(*muxStream).Abort()
	if _, err := here.Read(make([]byte, 1)); !errors.Is(err, errPeerGone) {
		t.Errorf("after the end of the machine the connection of a client reads %v", err)
	}
	_ = there.Close()
	there, here = s.client(t, p) // by the next connection
	mustPass(t, there, here, "again")
}

// Who waits for a connection is woken by a deadline, and by its end.
func TestSharedDeadlines(t *testing.T) {
	t.Parallel()
	p, s := sharedPort(t)
	for name, tt := range map[string]struct {
		end  func(net.Conn) error
		want error
	}{
		"a deadline": {func(c net.Conn) error { return c.SetReadDeadline(time.Now()) }, os.ErrDeadlineExceeded},
		"its end":    {net.Conn.Close, net.ErrClosed},
	} {
		_, here := s.client(t, p)
		read := make(chan error, 1)
		go func() {
			_, err := here.Read(make([]byte, 1))
			read <- err
		}()
		if err := tt.end(here); err != nil {
			t.Error(err)
		}
		if err := <-read; !errors.Is(err, tt.want) {
			t.Errorf("%s: reads %v, want %v", name, err, tt.want)
		}
	}
}
