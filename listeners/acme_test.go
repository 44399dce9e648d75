package listeners_test

import (
	"crypto/tls"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/test/testcert"
)

// The handshake of an ACME challenge asks for no client certificate, so its connection must not reach the broker.
func TestACMEChallengeEndsWithHandshake(t *testing.T) {
	t.Parallel()
	l := listeners.NewTLS("l", "127.0.0.1:0", &listeners.Config{TLSConfig: &tls.Config{
		Certificates: []tls.Certificate{testcert.Local().TLS()}, NextProtos: []string{"mqtt", "acme-tls/1"},
	}})
	if err := l.Listen(nil); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer l.Close(t.Context())
	wg.Go(func() {
		l.Serve(func(conn net.Conn) error {
			io.WriteString(conn, "served")
			return conn.Close()
		})
	})
	for name, want := range map[string]string{"mqtt": "served", "acme-tls/1": ""} {
		conn, err := tls.Dial("tcp", l.Address(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{name}})
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := io.ReadAll(conn); string(got) != want {
			t.Errorf("%s: read %q, want %q", name, got, want)
		}
		conn.Close()
	}
}
