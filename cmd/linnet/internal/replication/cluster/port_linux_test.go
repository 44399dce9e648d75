package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// A machine that ends does not wait for an answer of one that is gone. The test needs the kernel's backlog.
func TestCloseWhileDialing(t *testing.T) {
	t.Parallel()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if err := errors.Join(unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}), unix.Listen(fd, 0)); err != nil {
		t.Fatal(err)
	}
	name, err := unix.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	silent := fmt.Sprintf("127.0.0.1:%d", name.(*unix.SockaddrInet4).Port)
	p := newPort(nil, nil)
	if err := p.listen(context.Background(), "127.0.0.1:0", "a", nil, admitAll, nil); err != nil {
		t.Fatal(err)
	}
	results := make(chan error, 8)
	for range cap(results) { // the system takes one or two, nobody the others
		go func() {
			_, err := p.dial(context.Background(), silent, kindRaft)
			results <- err
		}()
	}
	<-results
	p.close()
	for range cap(results) - 1 {
		if err := <-results; err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, net.ErrClosed) {
			t.Error(err)
		}
	}
}
