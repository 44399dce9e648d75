package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/bare"
)

// hollow is a layer that takes all bytes and gives none, like a WebSocket that gets only pongs.
type hollow struct {
	net.Conn
	below io.ReadWriteCloser
}

func (h *hollow) NetConn() net.Conn               { return h.Conn }
func (h *hollow) Strip()                          { h.Conn = bare.Stripped(h.Conn) }
func (h *hollow) Divert(other io.ReadWriteCloser) { h.below = other }

func (h *hollow) Read(p []byte) (int, error) {
	for {
		if _, err := h.below.Read(p); err != nil {
			return 0, err
		}
	}
}

// A peer that never stops sending what the layers swallow does not keep its reader from
// being woken by a deadline.
func TestDeadlineEndsFruitlessReads(t *testing.T) {
	t.Parallel()
	const size = 2 << 10
	sent := make([]byte, (maxEmptyReads+4)*size)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	peer, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	layer := &hollow{Conn: conn}
	defer func() { layer.Close() }()
	if _, err := peer.Write(sent); err != nil {
		t.Fatal(err)
	}
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	arrived := func(fd uintptr) bool {
		n, _, _ := syscall.Recvfrom(int(fd), sent, syscall.MSG_PEEK)
		return n == len(sent)
	}
	if err := errors.Join(conn.SetReadDeadline(time.Now().Add(time.Minute)), raw.Read(arrived)); err != nil {
		t.Fatal(err)
	}

	transport := NewTransport(layer, size)
	if err := layer.SetReadDeadline(time.Now()); err != nil {
		t.Fatal(err)
	}
	if _, err := transport.Serve(nil, nil); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Serve ends with %v, want the deadline", err)
	}
	if more, _ := transport.Unread(); !more {
		t.Error("it has read until the socket was dry")
	}
}
