package memnet

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/internal/conninfo"
)

func listen(t *testing.T, n *Network, address string) net.Listener {
	t.Helper()
	l, err := n.Listen(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n Network
		l := listen(t, &n, "a:1")
		accepted := make(chan net.Conn, 1)
		go func() {
			c, _ := l.Accept()
			accepted <- c
		}()
		near, err := n.Dial(t.Context(), "a:1")
		if err != nil {
			t.Fatal(err)
		}
		far := <-accepted
		l.Close()
		if near.RemoteAddr() != l.Addr() || far.LocalAddr() != l.Addr() || near.LocalAddr() != far.RemoteAddr() {
			t.Errorf("%v to %v was accepted as %v to %v", near.LocalAddr(), near.RemoteAddr(), far.RemoteAddr(), far.LocalAddr())
		}
		if _, err := io.WriteString(near, "hello"); errors.Join(err, conninfo.CloseWrite(near)) != nil {
			t.Fatal("cannot write before the other end reads:", err)
		}
		if got, err := io.ReadAll(far); string(got) != "hello" || err != nil {
			t.Errorf("read %q, %v", got, err)
		}
		near.SetReadDeadline(time.Now().Add(time.Hour))
		if _, err := near.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("Read = %v, want the deadline", err)
		}
		near.Close()
		for _, want := range []error{nil, io.ErrClosedPipe} {
			if _, err := io.WriteString(far, "late"); !errors.Is(err, want) {
				t.Errorf("Write after the other end has closed = %v, want %v", err, want)
			}
		}
	})
}

func TestErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n Network
		expect := func(when string, want error) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := n.Dial(ctx, "a:1")
			if failed, ok := errors.AsType[*net.OpError](err); !ok || failed.Op != "dial" || !errors.Is(err, want) {
				t.Errorf("%s: Dial = %v, want %v", when, err, want)
			}
		}
		expect("without a listener", syscall.ECONNREFUSED)
		l := listen(t, &n, "a:1")
		if _, err := n.Listen(t.Context(), "a:1"); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("a second Listen = %v", err)
		}
		expect("without Accept", context.DeadlineExceeded)
		time.AfterFunc(time.Second, func() { l.Close() })
		expect("while the listener closes", syscall.ECONNREFUSED)
		if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Accept after Close = %v", err)
		}
		listen(t, &n, "a:1")
		l.Close()
		expect("after another Close of the former listener", context.DeadlineExceeded)
	})
}
