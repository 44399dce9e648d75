package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testcert"
	"github.com/linnetmq/linnet/test/testport"
)

// pipe is a connection whose writes do not wait for reads.
func pipe(t *testing.T) (near, far net.Conn) {
	t.Helper()
	m := listeners.NewMemory("pipe")
	if err := m.Listen(nil); err != nil {
		t.Fatal(err)
	}
	accepted := make(chan net.Conn, 1)
	served := make(chan error, 1)
	go func() { served <- m.Serve(func(conn net.Conn) error { accepted <- conn; return nil }) }()
	near, err := m.Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	far = <-accepted
	if err := errors.Join(m.Close(t.Context()), <-served); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close(); far.Close() })
	return near, far
}

func TestDialEveryScheme(t *testing.T) {
	t.Parallel()
	cert := testcert.Local()
	secure := &listeners.Config{TLSConfig: &tls.Config{Certificates: []tls.Certificate{cert.TLS()}}}
	socket := testport.Socket(t)
	for _, tt := range []struct {
		scheme string
		l      mqtt.Listener
	}{
		{"mqtt", listeners.NewTCP("mqtt", "127.0.0.1:0", nil)},
		{"mqtts", listeners.NewTLS("mqtts", "127.0.0.1:0", secure)},
		{"ws", listeners.NewWebsocket("ws", "127.0.0.1:0", nil)},
		{"wss", listeners.NewWebsocket("wss", "127.0.0.1:0", secure)},
		{"unix", listeners.NewUnixSock("unix", socket)},
	} {
		t.Run(tt.scheme, func(t *testing.T) {
			t.Parallel()
			if tt.scheme == "unix" {
				need.Unix(t, "socket paths in URLs")
			}
			s := mqtttest.NewServer(t)
			if err := s.AddListener(tt.l); err != nil {
				t.Fatal(err)
			}
			for _, v := range allVersions {
				onMessage, messages := inbox(1)
				o := client.Options{URL: tt.scheme + "://" + tt.l.Address(), Version: v, OnMessage: onMessage, TLS: &tls.Config{RootCAs: cert.Pool()}}
				c, err := client.Dial(t.Context(), o)
				if err != nil {
					t.Fatal(err)
				}
				subscribe(t, c, "a", 2)
				large := strings.Repeat("x", 300_000)
				if err := c.Publish(t.Context(), &packets.Publish{Topic: "a", Payload: []byte(large), QoS: 2}); err != nil {
					t.Fatal(err)
				}
				if pk := next(t, messages); string(pk.Payload) != large {
					t.Errorf("got %d bytes, want %d", len(pk.Payload), len(large))
				}
				disconnect(t, c)
			}
		})
	}
}

func TestDialErrorsSayWhy(t *testing.T) {
	t.Parallel()
	page := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(page.Close)
	cert := testcert.Authority("unknown").Issue(testcert.ForHosts("127.0.0.1"))
	s := mqtttest.NewServer(t)
	secure := listeners.NewTLS("mqtts", "127.0.0.1:0", &listeners.Config{TLSConfig: &tls.Config{Certificates: []tls.Certificate{cert.TLS()}}})
	if err := s.AddListener(secure); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ name, url, want string }{
		{"no listener", "unix://" + testport.Socket(t), "no such file"},
		{"no URL", "", "use mqtt://"},
		{"an HTTP server", "ws://" + page.Listener.Addr().String() + "/here", "HTTP 404 instead of a WebSocket upgrade at /here"},
		{"an unknown authority", "mqtts://" + secure.Address(), "unknown authority"},
		{"another name", strings.Replace("mqtts://"+secure.Address(), "127.0.0.1", "localhost", 1), "linnet certs --host localhost"},
		{"plain text to TLS", "mqtt://" + secure.Address(), "connect to " + secure.Address()},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if strings.HasPrefix(tt.url, "unix:") {
				need.Unix(t, "socket paths in URLs")
			}
			if strings.HasPrefix(tt.url, "mqtts:") {
				need.Linux(t, "the errors of Go's own certificate verifier")
			}
			_, err := client.Dial(t.Context(), client.Options{URL: tt.url})
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("error %v, want %q", err, tt.want)
			}
		})
	}
}

// TestDialTimeout connects to somebody who never answers.
func TestDialTimeout(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	o := client.Options{URL: "mqtt://" + ln.Addr().String(), Timeout: 50 * time.Millisecond}
	if _, err := client.Dial(t.Context(), o); err == nil || !strings.Contains(err.Error(), "no response within 50ms") {
		t.Errorf("error %v", err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := client.Dial(ended, o); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v, want that the context ended", err)
	}
}

// connects is a hook that passes CONNECT packets on.
type connects chan *packets.Connect

func (c connects) OnConnect(_ *mqtt.Client, pk *packets.Connect) error {
	c <- pk
	return nil
}

func TestURLCredentials(t *testing.T) {
	t.Parallel()
	s := mqtttest.NewServer(t)
	seen := make(chan *packets.Connect, 1)
	if err := s.AddHook(connects(seen), nil); err != nil {
		t.Fatal(err)
	}
	l := listeners.NewTCP("mqtt", "127.0.0.1:0", nil)
	if err := s.AddListener(l); err != nil {
		t.Fatal(err)
	}
	c, err := client.Dial(t.Context(), client.Options{URL: "mqtt://me:secret@" + l.Address()})
	if err != nil {
		t.Fatal(err)
	}
	disconnect(t, c)
	if pk := next(t, seen); pk.Username != "me" || string(pk.Password) != "secret" {
		t.Errorf("connected as %q with %q", pk.Username, pk.Password)
	}
}
