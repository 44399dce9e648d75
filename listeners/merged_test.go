package listeners_test

import (
	"errors"
	"io"
	"net"
	"testing"

	"github.com/linnetmq/linnet/listeners"
)

// A listener serves what was accepted elsewhere for it beside its own connections, and closes
// both.
func TestRelayed(t *testing.T) {
	t.Parallel()
	relayed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := listeners.NewTCP("a", "127.0.0.1:0", &listeners.Config{Relayed: relayed})
	if err := l.Listen(nil); err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() {
		served <- l.Serve(func(conn net.Conn) error {
			_, err := conn.Write([]byte("hello"))
			return errors.Join(err, conn.Close())
		})
	}()
	for range 3 {
		for _, address := range []string{l.Address(), relayed.Addr().String()} {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(conn); err != nil || string(got) != "hello" {
				t.Errorf("%s: %q, %v", address, got, err)
			}
			conn.Close()
		}
	}
	if err := l.Close(t.Context()); err != nil {
		t.Error(err)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
	if _, err := relayed.Accept(); err == nil {
		t.Error("the relayed connections' listener is open")
	}
}
