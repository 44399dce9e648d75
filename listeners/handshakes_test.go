package listeners

import (
	"crypto/tls"
	"net"
	"net/netip"
	"testing"
	"time"
)

// awaitHandshakes waits until the figures of a listener are as wanted.
func awaitHandshakes(t *testing.T, l *TCP, want HandshakeStats) {
	t.Helper()
	for begin := time.Now(); l.Handshakes() != want; <-time.After(time.Millisecond) {
		if time.Since(begin) > time.Minute {
			t.Fatalf("handshakes %+v, want %+v", l.Handshakes(), want)
		}
	}
}

// A handshake whose time has run out while it waited for its turn gets it anew.
func TestWaitingHandshakeDoesNotTimeOut(t *testing.T) {
	t.Parallel()
	l := NewTLS("tls", "127.0.0.1:0", &Config{TLSConfig: serverConfig(), ConcurrentHandshakes: 1, HandshakeTimeout: time.Hour})
	book := newLogBook()
	start(t, l, book.logger(), echo)
	queue := l.steps.handshakes.queue
	queue.TryTake()
	dialed := make(chan error, 1)
	go func() {
		conn, err := tls.Dial("tcp", l.Address(), clientConfig())
		if err == nil {
			defer conn.Close()
		}
		dialed <- err
	}()
	awaitHandshakes(t, l, HandshakeStats{Waiting: 1})
	l.mu.Lock()
	for conn := range l.pending {
		conn.SetDeadline(time.Now())
	}
	l.mu.Unlock()
	<-time.After(slowSlotWait)
	queue.Leave()
	if err := <-dialed; err != nil {
		t.Fatal(err)
	}
	book.wait(t, "connection burst")
	awaitHandshakes(t, l, HandshakeStats{Full: 1})

	queue.Take(netip.Prefix{}, nil) // and Close ends those that wait
	go func() {
		_, err := tls.Dial("tcp", l.Address(), clientConfig())
		dialed <- err
	}()
	awaitHandshakes(t, l, HandshakeStats{Full: 1, Waiting: 1})
	l.Close(t.Context())
	if <-dialed == nil {
		t.Error("a client got in after Close")
	}
}

// deaf is a client that sends its ClientHello, and then nothing.
type deaf struct {
	net.Conn
	answered chan<- struct{}
}

func (c deaf) Read(p []byte) (int, error) {
	c.Conn.Read(p)
	close(c.answered)
	return 0, net.ErrClosed
}

// Neither a client that stops after its ClientHello nor a callback that blocks keeps the turn.
func TestStuckHandshakeKeepsNoSlot(t *testing.T) {
	t.Parallel()
	server, stuck, free := serverConfig(), make(chan struct{}), make(chan struct{})
	server.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if hello.ServerName == "stuck" {
			close(stuck)
			<-free
		}
		return nil, nil
	}
	l := NewTLS("tls", "127.0.0.1:0", &Config{TLSConfig: server, ConcurrentHandshakes: 1, HandshakeTimeout: time.Hour})
	start(t, l, nil, echo)
	defer close(free)
	go tls.Client(dialTCP(t, l.Address()), &tls.Config{ServerName: "stuck"}).Handshake()
	<-stuck
	answered := make(chan struct{})
	go tls.Client(deaf{dialTCP(t, l.Address()), answered}, &tls.Config{ServerName: "deaf"}).Handshake()
	<-answered

	client := clientConfig()
	client.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	for range 2 {
		conn, err := tls.Dial("tcp", l.Address(), client)
		if err != nil {
			t.Fatal(err)
		}
		mustWrite(t, conn, []byte("in"))
		mustRead(t, conn, "in")
		conn.Close()
	}
	awaitHandshakes(t, l, HandshakeStats{Full: 1, Resumed: 1})
}
