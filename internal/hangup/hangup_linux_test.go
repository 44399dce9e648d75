package hangup

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
)

func TestSeen(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	peer, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	layered := tls.Server(conn, nil)
	peer.Write([]byte("early"))
	if Detected(conn) || Detected(layered) {
		t.Error("a peer that has only written counts as gone")
	}
	peer.Close()
	io.Copy(io.Discard, conn) // until the end has come
	if !Detected(conn) || !Detected(layered) {
		t.Error("a peer that has closed counts as there")
	}
	if pipe, _ := net.Pipe(); Detected(pipe) {
		t.Error("a connection that cannot be asked counts as closed")
	}
}
