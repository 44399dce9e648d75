package quic

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/datagram"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testcert"
	"github.com/linnetmq/linnet/test/udptest"
)

var (
	local         = testcert.Local() // made outside of fake time
	brokerAddress = datagram.Path{Remote: netip.MustParseAddrPort("192.0.2.1:14567")}
)

func serverTLS() *tls.Config { return &tls.Config{Certificates: []tls.Certificate{local.TLS()}} }
func clientTLS() *tls.Config { return &tls.Config{RootCAs: local.Pool(), ServerName: "localhost"} }

// world is a broker with a listener on a network in memory, in fake time.
type world struct {
	*mqtttest.Server
	t        *testing.T
	network  udptest.Network
	listener *Listener
	socket   *udptest.Socket
	client   *quic.Config // nil means the defaults of quic-go, among them an idle timeout of 30 seconds
}

func inWorld(t *testing.T, o Options, hooks func() []any, f func(t *testing.T, w *world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var added []any
		if hooks != nil {
			added = hooks()
		}
		w := &world{t: t, Server: mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1}, added...)}
		if o.TLSConfig == nil {
			o.TLSConfig = serverTLS()
		}
		w.listen(o)
		f(t, w)
	})
}

func (w *world) listen(o Options) {
	l, socket := New("quic", "", o), w.network.Open(brokerAddress.String())
	w.listener, w.socket = l, socket
	var wg sync.WaitGroup
	wg.Go(func() { l.serve(socket, func(c net.Conn) error { return w.EstablishConnection("quic", c) }) })
	w.t.Cleanup(func() {
		socket.Close()
		wg.Wait()
	})
}

func (w *world) handshake(from *udptest.Socket, config *tls.Config) (*quic.Conn, error) {
	transport := &quic.Transport{Conn: buffered{from}}
	w.t.Cleanup(func() { transport.Close() })
	return transport.Dial(w.t.Context(), brokerAddress, withALPN(config), w.client)
}

func (w *world) connect(from *udptest.Socket, config *tls.Config, pk *packets.Connect) (*mqtttest.Client, *quic.Conn) {
	w.t.Helper()
	qc, err := w.handshake(from, config)
	if err != nil {
		w.t.Fatal(err)
	}
	stream, err := qc.OpenStream()
	if err != nil {
		w.t.Fatal(err)
	}
	c := mqtttest.NewClient(w.t, newConn(qc, stream), pk.Version)
	c.Send(pk)
	if c.Connack = mqtttest.Expect[*packets.Connack](c); c.Connack.Code.Failed() {
		w.t.Fatalf("refused: %v", c.Connack.Code)
	}
	return c, qc
}

// move changes a client's address, and has it talk until the broker has checked the new way.
func move(c *mqtttest.Client, socket *udptest.Socket, to string) {
	<-time.After(10 * time.Second)
	socket.Move(to)
	c.Send(&packets.Publish{Topic: "moved"})
	<-time.After(100 * time.Millisecond)
	c.Send(&packets.Publish{Topic: "moved"})
	<-time.After(100 * time.Millisecond)
}

func TestConnectionGoesOnAtAnotherAddress(t *testing.T) {
	inWorld(t, Options{}, nil, func(t *testing.T, w *world) {
		socket := w.network.Open("198.51.100.1:1000")
		c, _ := w.connect(socket, clientTLS(), mqtttest.Connect("car"))
		c.Subscribe("a", 1)
		for i := range 12 {
			address := fmt.Sprintf("198.51.100.%d:%d", 1+i/2, 2000+i)
			move(c, socket, address)
			c.Publish("a", address, 1, false)
			if got := c.Message(); string(got.Payload) != address {
				t.Fatalf("got %q, want %q", got.Payload, address)
			}
			if cl, _ := w.Client("car"); cl.RemoteAddr() != address {
				t.Fatalf("the client is said to be at %s, want %s", cl.RemoteAddr(), address)
			}
		}
	})
}

func TestBansAndLimitsFollow(t *testing.T) {
	hooks := func() []any {
		bans := new(limits.Bans)
		bans.Add(limits.Ban{Network: "203.0.113.0/24"})
		h, _ := limits.New(limits.Options{ConnectionsPerAddress: 1, Bans: bans})
		return []any{h}
	}
	inWorld(t, Options{}, hooks, func(t *testing.T, w *world) {
		first, second := w.network.Open("198.51.100.1:1"), w.network.Open("198.51.100.1:2")
		a, _ := w.connect(first, clientTLS(), mqtttest.Connect("a"))
		move(a, first, "198.51.100.2:1")
		a.Ping()
		b, _ := w.connect(second, clientTLS(), mqtttest.Connect("b")) // the place is free again
		move(b, second, "198.51.100.2:2")
		b.ExpectDisconnect(packets.ErrQuotaExceeded)
		move(a, first, "203.0.113.9:1")
		a.ExpectDisconnect(packets.ErrAdministrativeAction)
		w.connect(w.network.Open("198.51.100.2:3"), clientTLS(), mqtttest.Connect("c"))
	})
}

func TestKeepAliveDecides(t *testing.T) {
	inWorld(t, Options{}, nil, func(t *testing.T, w *world) {
		watcher := mqtttest.Dial(t, w.Server, mqtttest.Connect("watcher"))
		watcher.Subscribe("will", 0)
		pk := mqtttest.Connect("sleeper")
		pk.KeepAlive, pk.WillFlag, pk.Will = 600, true, packets.Will{Topic: "will"}
		c, _ := w.connect(w.network.Open("198.51.100.1:1"), clientTLS(), pk)
		<-time.After(800 * time.Second)
		c.Ping()
		start := time.Now()
		c.ExpectDisconnectWithin(packets.ErrKeepAliveTimeout, time.Hour)
		watcher.Message()
		if after := time.Since(start).Round(time.Second); after != 900*time.Second {
			t.Errorf("the connection ended after %v, want 15 minutes", after)
		}
	})
}

// A client that vanishes is disconnected at its idle timeout, even without a Keep Alive.
func TestIdleTimeoutEndsTheClient(t *testing.T) {
	inWorld(t, Options{}, nil, func(t *testing.T, w *world) {
		watcher := mqtttest.Dial(t, w.Server, mqtttest.Connect("watcher"))
		watcher.Subscribe("will", 0)
		pk := mqtttest.Connect("lost")
		pk.KeepAlive, pk.WillFlag, pk.Will = 0, true, packets.Will{Topic: "will"}
		socket := w.network.Open("198.51.100.1:1")
		w.connect(socket, clientTLS(), pk)
		<-time.After(time.Second)
		socket.Close()
		<-time.After(46 * time.Second) // a ping after 15 seconds, and 30 without a reply
		watcher.Message()
		if n := w.Stats().ClientsConnected; n != 1 {
			t.Errorf("%d clients are connected, want only the watcher", n)
		}
	})
}

// The manual states these limits. If the last case survives, quic-go has lifted its minimum.
func TestShortIdleTimeouts(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		timeout, ownPings time.Duration
		survives          bool
	}{{5 * time.Second, 0, true}, {2600 * time.Millisecond, 0, true}, {2 * time.Second, time.Second, true}, {2 * time.Second, 0, false}} {
		t.Run(fmt.Sprint(tt.timeout, " ", tt.ownPings), func(t *testing.T) {
			inWorld(t, Options{}, nil, func(t *testing.T, w *world) {
				w.client = &quic.Config{MaxIdleTimeout: tt.timeout, KeepAlivePeriod: tt.ownPings}
				pk := mqtttest.Connect("a")
				pk.KeepAlive = 600
				_, qc := w.connect(w.network.Open("198.51.100.1:1"), clientTLS(), pk)
				<-time.After(time.Minute)
				if err := context.Cause(qc.Context()); (err == nil) != tt.survives {
					t.Errorf("after a minute of silence the connection has the error %v", err)
				}
			})
		})
	}
}

func TestOneStreamAndNoEarlyData(t *testing.T) {
	inWorld(t, Options{}, nil, func(t *testing.T, w *world) {
		config := clientTLS()
		config.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		_, qc := w.connect(w.network.Open("198.51.100.1:1"), config, mqtttest.Connect("a"))
		if _, err := qc.OpenStream(); err == nil {
			t.Error("a second stream is allowed")
		}
		if _, err := qc.OpenUniStream(); err == nil {
			t.Error("a stream in one direction is allowed")
		}
		transport := &quic.Transport{Conn: buffered{w.network.Open("198.51.100.1:2")}}
		defer transport.Close()
		again, err := transport.DialEarly(t.Context(), brokerAddress, withALPN(config), nil)
		if err != nil {
			t.Fatal(err)
		}
		<-again.HandshakeComplete()
		if state := again.ConnectionState(); !state.TLS.DidResume || state.Used0RTT {
			t.Errorf("resumed: %v, with 0-RTT: %v; want it resumed without", state.TLS.DidResume, state.Used0RTT)
		}
	})
}

func TestClientCertificates(t *testing.T) {
	inner := serverTLS()
	inner.ClientAuth, inner.ClientCAs = tls.RequireAndVerifyClientCert, local.Pool()
	reloading := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return inner, nil }}
	inWorld(t, Options{TLSConfig: reloading}, nil, func(t *testing.T, w *world) {
		config := clientTLS()
		config.Certificates = []tls.Certificate{local.TLS()}
		w.connect(w.network.Open("198.51.100.1:1"), config, mqtttest.Connect("a"))
		if cl, _ := w.Client("a"); !local.Equal(conninfo.Certificate(cl.Conn())) {
			t.Error("hooks do not see the certificate")
		}
		if qc, err := w.handshake(w.network.Open("198.51.100.1:2"), clientTLS()); err == nil {
			<-qc.Context().Done()
		}
		if synctest.Wait(); w.listener.Refused() != 1 {
			t.Errorf("%d were refused, want the one without a certificate", w.listener.Refused())
		}
	})
}

func TestPendingConnectionsAreLimited(t *testing.T) {
	inWorld(t, Options{ArrivingPerAddress: 2}, nil, func(t *testing.T, w *world) {
		var last *quic.Conn
		for i := range maxUnvalidated + 3 {
			qc, err := w.handshake(w.network.Open(fmt.Sprint("198.51.100.1:", 1+i)), clientTLS())
			if refused := i == maxUnvalidated+2; refused != (err != nil) {
				t.Fatalf("connection %d without a stream: %v", i+1, err)
			}
			if err == nil {
				last = qc
			}
		}
		w.connect(w.network.Open("198.51.100.2:1"), clientTLS(), mqtttest.Connect("other"))
		<-last.Context().Done()
		synctest.Wait()
		w.connect(w.network.Open("198.51.100.1:999"), clientTLS(), mqtttest.Connect("later"))
	})
}

// deaf is a socket that counts bytes, and whose client never hears an answer.
type deaf struct {
	net.PacketConn
	sent, received *int
}

func (d deaf) WriteTo(p []byte, to net.Addr) (int, error) {
	*d.sent += len(p)
	return d.PacketConn.WriteTo(p, to)
}

func (d deaf) ReadFrom(p []byte) (int, net.Addr, error) {
	for {
		n, _, err := d.PacketConn.ReadFrom(p)
		if *d.received += n; err != nil {
			return 0, nil, err
		}
	}
}

func TestUnprovenAddressIsNotFlooded(t *testing.T) {
	long := local.TLS()
	for range 100 {
		long.Certificate = append(long.Certificate, local.Raw)
	}
	inWorld(t, Options{TLSConfig: &tls.Config{Certificates: []tls.Certificate{long}}}, nil, func(t *testing.T, w *world) {
		var sent, received int
		transport := &quic.Transport{Conn: buffered{deaf{w.network.Open("198.51.100.1:1"), &sent, &received}}}
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		transport.Dial(ctx, brokerAddress, withALPN(clientTLS()), nil)
		<-time.After(time.Minute)
		transport.Close()
		const packet = 1200 // quic-go finishes the one with which it reaches the limit
		if received == 0 || received > 3*sent+packet {
			t.Errorf("%d bytes were answered with %d", sent, received)
		}
	})
}

func TestClientsLearnOfACrash(t *testing.T) {
	o := Options{TLSConfig: serverTLS(), Secret: []byte("secret")}
	inWorld(t, o, nil, func(t *testing.T, w *world) {
		c, qc := w.connect(w.network.Open("198.51.100.1:1"), clientTLS(), mqtttest.Connect("a"))
		synctest.Wait()
		w.socket.Close()
		w.listen(o)
		c.Send(&packets.Pingreq{})
		<-qc.Context().Done()
		if _, ok := errors.AsType[*quic.StatelessResetError](context.Cause(qc.Context())); !ok {
			t.Errorf("the connection ended with %v", context.Cause(qc.Context()))
		}
	})
}

// The rest uses real sockets.

func dialReal(t *testing.T, address string) net.Conn {
	t.Helper()
	conn, err := Dial(t.Context(), address, nil, clientTLS())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(time.Minute))
	return conn
}

func TestEchoGoesOnAfterClose(t *testing.T) {
	t.Parallel()
	l := New("x", "127.0.0.1:0", Options{TLSConfig: serverTLS(), HandshakeTimeout: time.Minute})
	if err := l.Listen(nil); err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() {
		served <- l.Serve(func(c net.Conn) error {
			io.Copy(c, c)
			return c.Close()
		})
	}()
	conn := dialReal(t, l.Address())
	for _, size := range []int{1, 1200, 65536, 300_000} {
		sent := bytes.Repeat([]byte{byte(size), 1, 2, 3, 5}, size/5+1)[:size]
		go conn.Write(sent)
		got := make([]byte, size)
		if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, sent) {
			t.Fatalf("%d bytes came back changed, err %v", size, err)
		}
		l.Close(t.Context())
	}
	conn.Close()
	if err := <-served; err != nil {
		t.Error(err)
	}
}

// relayed is a listener whose connections come from a channel.
type relayed struct {
	net.Listener
	conns chan net.Conn
}

func (r relayed) Accept() (net.Conn, error) {
	if c, open := <-r.conns; open {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (r relayed) Close() error {
	close(r.conns)
	return nil
}

func TestThroughAnotherMachine(t *testing.T) {
	t.Parallel()
	ended := make(chan error, 1)
	s := mqtttest.NewServer(t, &mqtt.HookFuncs{OnClose: func(_ *mqtt.Client, err error) { ended <- err }})
	tunnels := relayed{conns: make(chan net.Conn)}
	if err := s.AddListener(New("quic", "127.0.0.1:0", Options{TLSConfig: serverTLS(), HandshakeTimeout: time.Minute, Relayed: tunnels})); err != nil {
		t.Fatal(err)
	}
	follower := datagram.NewForwarder("quic", "127.0.0.1:0")
	if err := follower.Listen(nil); err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	defer serving.Wait() // a last datagram may open a tunnel, and the server closes tunnels.conns
	defer follower.Close(t.Context())
	serving.Go(func() {
		follower.Serve(func(c net.Conn) error {
			tunnels.conns <- c
			return nil
		})
	})
	conn := dialReal(t, follower.Address())
	s.Via(func() (net.Conn, error) { return conn, nil })
	c := mqtttest.Dial(t, s, mqtttest.Connect("far"))
	c.Subscribe("a", 1)
	c.Publish("a", strings.Repeat("x", 100_000), 1, false)
	c.Message()
	cl, _ := s.Client("far")
	if r := cl.Remote(); !r.Local || int(r.Port()) != conn.LocalAddr().(*net.UDPAddr).Port {
		t.Errorf("the client is said to be at %+v, and is at %v", r, conn.LocalAddr())
	}
	follower.Close(t.Context())
	if err := <-ended; !errors.Is(err, mqtt.ErrInterrupted) {
		t.Errorf("the connection ended with %v, which would not hold back its Will", err)
	}
}

func TestListenErrors(t *testing.T) {
	t.Parallel()
	first := New("a", "127.0.0.1:0", Options{TLSConfig: serverTLS()})
	if err := first.Listen(nil); err != nil {
		t.Fatal(err)
	}
	defer first.Close(t.Context())
	if err := New("b", first.Address(), first.options).Listen(nil); !errors.Is(err, syserr.EADDRINUSE) || !strings.Contains(err.Error(), "choose another") {
		t.Errorf("an address that is taken: %v", err)
	}
	if err := New("b", "127.0.0.1:0", Options{}).Listen(nil); err == nil || !strings.Contains(err.Error(), "TLSConfig") {
		t.Errorf("without a certificate: %v", err)
	}
}
