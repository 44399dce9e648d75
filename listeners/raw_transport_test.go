package listeners

import (
	"net"
	"testing"
)

// Hooks ask for the address when a client has gone.
func TestStrippedConnectionKeepsItsAddress(t *testing.T) {
	t.Parallel()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	want, j := conn.LocalAddr().String(), &rawTransport{Conn: conn}
	j.Strip()
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	if got := j.LocalAddr().String(); got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
