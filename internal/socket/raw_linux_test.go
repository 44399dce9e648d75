package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
)

// A client of a Unix socket can attach file descriptors to what it sends.
func TestAttachedDescriptorsAreNotKept(t *testing.T) {
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Close(pair[1]) }() // it has served
	file := os.NewFile(uintptr(pair[0]), "socket")
	conn, err := net.FileConn(file)
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Close() }() // the same
	err = syscall.Sendmsg(pair[1], []byte("x"), syscall.UnixRights(int(w.Fd())), nil, 0)
	if err := errors.Join(err, w.Close(), r.SetReadDeadline(time.Now().Add(10*time.Second))); err != nil {
		t.Fatal(err)
	}
	if got, err := NewTransport(conn, buffer.Large).(*rawTransport).read(nil); err != nil || string(got) != "x" {
		t.Fatalf("read %q, %v", got, err)
	}
	if _, err := r.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the attached end of the pipe is still open: %v", err)
	}
}
