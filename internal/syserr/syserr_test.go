package syserr_test

import (
	"errors"
	"net"
	"testing"

	"github.com/linnetmq/linnet/internal/syserr"
)

// The errors come from the system, so on Windows and under Wine this checks the numbers of Winsock.
func TestSocketErrors(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	expect := func(err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(err)
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	must(err)
	defer client.Close()
	server, err := listener.AcceptTCP()
	must(err)

	_, err = net.Listen("tcp", listener.Addr().String())
	expect(err, syserr.EADDRINUSE)
	_, err = net.Dial("tcp", client.LocalAddr().String())
	expect(err, syserr.ECONNREFUSED)
	must(errors.Join(server.SetLinger(0), server.Close()))
	_, err = client.Read(make([]byte, 1))
	expect(err, syserr.ECONNRESET)
}
