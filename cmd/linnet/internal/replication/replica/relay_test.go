package replica

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/test/logbuffer"
)

// A machine that led, and was started again, gets clients of machines that do not know yet. They
// must not wait there while another machine leads.
func TestClientsOfAFormerLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var led atomic.Bool
		elected := make(chan struct{})
		d := newEndpoints(func() (bool, <-chan struct{}) { return led.Load(), elected })
		client, other := net.Pipe()
		defer client.Close()
		defer other.Close()
		began, entered := time.Now(), make(chan bool, 1)
		go func() { entered <- d.deliver("mqtt", client) }()
		synctest.Wait()
		select {
		case <-entered:
			t.Error("the client did not wait for an election")
		default:
		}
		led.Store(true)
		close(elected)
		if <-entered || time.Since(began) > 0 {
			t.Errorf("the client waited for %s", time.Since(began))
		}
	})
}

// Machines of two releases hand clients on to each other: what stands here is what they send.
func TestIntroductionFormat(t *testing.T) {
	t.Parallel()
	const sent = "\x00\x55" + `{"listener":"tls","network":"tcp","remote":"192.0.2.1:5000","local":"192.0.2.2:8883"}`
	for name, tt := range map[string]struct {
		bytes string
		want  error
	}{
		"as it is":               {sent, nil},
		"with a field more":      {"\x00\x5f" + `{"later":1,` + sent[3:], nil},
		"as a later release may": {"\x80\x01something new", errRelayHeader},
	} {
		client, node := net.Pipe()
		go func() { _, _ = client.Write([]byte(tt.bytes + "CONNECT")) }()
		listener, conn, err := ReadRelayHeader(node)
		if !errors.Is(err, tt.want) || err == nil && (listener != "tls" || conn.RemoteAddr().String() != "192.0.2.1:5000" || conn.LocalAddr().String() != "192.0.2.2:8883") {
			t.Errorf("%s: %s, %v, %v", name, listener, conn, err)
		}
		_, _ = client.Close(), node.Close()
	}
}

// A machine that led may be frozen. Its clients must notice when another one leads.
func TestClientsOfAFrozenLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var leader atomic.Value
		leader.Store("a:1")
		elected := make(chan struct{})
		r := &relay{ctx: t.Context(), leader: func() (string, <-chan struct{}) { return leader.Load().(string), elected }}
		client, here := net.Pipe()
		frozen, there := net.Pipe()
		defer client.Close()
		defer frozen.Close()
		go func() { _, _ = io.Copy(io.Discard, frozen) }()
		ended := make(chan error, 1)
		go func() { ended <- r.connect("mqtt", here, "a:1", there) }()
		synctest.Wait()
		select {
		case err := <-ended:
			t.Fatalf("the connection ends while the machine leads: %v", err)
		default:
		}
		leader.Store("b:1")
		close(elected)
		if _, err := client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("the client reads %v, want the end", err)
		}
		<-ended
	})
}

// Another machine may begin to lead while a client is being handed on. If the client reaches that
// machine it stays connected.
func TestLeaderChangesWhileDialling(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var leads atomic.Value
		leads.Store("a:1")
		never := make(chan struct{})
		client, here := net.Pipe()
		there, leader := net.Pipe()
		r := &relay{
			ctx:    t.Context(),
			leader: func() (string, <-chan struct{}) { return leads.Load().(string), never },
			dialLeader: func(context.Context) (string, net.Conn, error) {
				leads.Store("b:1")
				return "b:1", there, nil
			},
		}
		ended := make(chan error, 1)
		go func() { ended <- r.forward("mqtt", here) }()
		if _, _, err := ReadRelayHeader(leader); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // whoever would end the connection has done so
		go func() { _, _ = client.Write([]byte("CONNECT")) }()
		if text, err := io.ReadAll(io.LimitReader(leader, 7)); string(text) != "CONNECT" {
			t.Errorf("the leader reads %q, %v", text, err)
		}
		_, _ = client.Close(), leader.Close()
		<-ended
	})
}

// A machine that led may have no power, and answers nothing. Clients wait for it no longer than
// until another one leads.
func TestDialLeaderWithoutPower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const election = 3 * time.Second
		var leader atomic.Value
		leader.Store("a:1")
		elected := make(chan struct{})
		conn, other := net.Pipe()
		defer conn.Close()
		defer other.Close()
		r := &relay{
			ctx:    t.Context(),
			leader: func() (string, <-chan struct{}) { return leader.Load().(string), elected },
			dialLeader: func(ctx context.Context) (string, net.Conn, error) {
				if leader.Load() == "b:1" {
					return "b:1", conn, nil
				}
				<-ctx.Done()
				return "a:1", nil, ctx.Err()
			},
		}
		began := time.Now()
		time.AfterFunc(election, func() {
			leader.Store("b:1")
			close(elected)
		})
		if node, _, err := r.dial(); node != "b:1" || err != nil || time.Since(began) > election {
			t.Errorf("dial = %s, %v after %s", node, err, time.Since(began))
		}
	})
}

// No machine lets this one in whose certificate has ended. Clients need not wait for that, and the
// log says it once.
func TestClientsOfAMachineThatIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const reason = cluster.CertificateError("its certificate has expired")
		log := new(logbuffer.Buffer)
		r := &relay{
			ctx: t.Context(), leader: func() (string, <-chan struct{}) { return "a:1", nil },
			dialLeader: func(context.Context) (string, net.Conn, error) { return "a:1", nil, reason },
			log:        func() *slog.Logger { return slog.New(slog.NewTextHandler(log, nil)) },
		}
		began := time.Now()
		for range 2 {
			client, here := net.Pipe()
			if err := r.forward("mqtt", here); !errors.Is(err, reason) {
				t.Errorf("handOn = %v", err)
			}
			if _, err := client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
				t.Errorf("the client reads %v, want the end", err)
			}
		}
		if waited := time.Since(began); waited > 0 || strings.Count(log.String(), string(reason)) != 1 {
			t.Errorf("they waited for %s, and the log has\n%s", waited, log)
		}
	})
}

// abortable is a connection to the leader that can end as in a crash.
type abortable struct {
	net.Conn
	aborted atomic.Bool
}

func (c *abortable) Abort() { c.aborted.Store(true); _ = c.Close() }

// The leader is told whether a client has ended, or this machine, whose clients come back by others.
func TestLeaderHearsWhoEnded(t *testing.T) {
	t.Parallel()
	for name, node := range map[string]bool{"the client": false, "this machine": true} {
		synctest.Test(t, func(t *testing.T) {
			never := make(chan struct{})
			ctx, leave := context.WithCancel(t.Context())
			r := &relay{ctx: ctx, leader: func() (string, <-chan struct{}) { return "a:1", never }}
			client, here := net.Pipe()
			there, leader := net.Pipe()
			way, ended := &abortable{Conn: there}, make(chan error, 1)
			go func() { ended <- r.connect("mqtt", here, "a:1", way) }()
			if _, _, err := ReadRelayHeader(leader); err != nil {
				t.Fatal(err)
			}
			if node {
				leave()
			} else {
				_ = client.Close()
			}
			<-ended
			synctest.Wait()
			if way.aborted.Load() != node {
				t.Errorf("%s ended: aborted %t", name, !node)
			}
			leave()
			_, _ = client.Close(), leader.Close()
		})
	}
}

// A client whose connection the leader ends hears that at once, and may still send its last words.
func TestEndByTheLeader(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	conn := net.Conn(&relayedConn{Conn: accepted})
	half, ok := conn.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		t.Fatal("the leader cannot say that nothing more comes")
	}
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the client reads %v, want the end", err)
	}
	if _, err := client.Write([]byte("x")); err != nil {
		t.Error(err)
	}
	if n, err := conn.Read(make([]byte, 1)); n != 1 || err != nil {
		t.Errorf("the leader reads %d bytes, %v", n, err)
	}
}

// brokenConn is one whose Read fails.
type brokenConn struct {
	net.Conn
	err error
}

func (c brokenConn) Read([]byte) (int, error) { return 0, c.err }

func TestReadFromAMachineThatLeft(t *testing.T) {
	t.Parallel()
	for err, interrupted := range map[error]bool{
		io.EOF: false, net.ErrClosed: false, os.ErrDeadlineExceeded: false, syserr.ECONNRESET: true, syscall.ETIMEDOUT: true,
	} {
		_, got := (&relayedConn{Conn: brokenConn{err: err}}).Read(nil)
		if !errors.Is(got, err) || errors.Is(got, mqtt.ErrInterrupted) != interrupted {
			t.Errorf("%v reads as %v", err, got)
		}
	}
}

func TestRequestWaitsForTheResultOfTheOwnElection(t *testing.T) {
	t.Parallel()
	for decided, want := range map[time.Duration]bool{0: true, time.Second: true, time.Hour: false} {
		synctest.Test(t, func(t *testing.T) {
			election, cancel := context.WithTimeout(t.Context(), decided)
			defer cancel()
			began := time.Now()
			got := awaitOwnTerm(t.Context(), func() (bool, <-chan struct{}) { return election.Err() == nil, election.Done() })
			if got != want || time.Since(began) != min(decided, relayTimeout) {
				t.Errorf("decided after %v: got %v after %v", decided, got, time.Since(began))
			}
		})
	}
}

// A node that has become the leader no longer reloads or restarts as a follower.
func TestLeaderHandlesRequestsThatItHasRelayedItself(t *testing.T) {
	t.Parallel()
	operation := passBack(http.MethodPost, "/reload", func(context.Context) (bool, error) { return true, nil })
	for address, want := range map[string]bool{"leader:1": true, "follower:1": false, "": false} {
		r := &relay{ctx: t.Context(), address: address, leader: func() (string, <-chan struct{}) { return "leader:1", nil }}
		client, here := net.Pipe()
		there, leader := net.Pipe()
		ended := make(chan error, 1)
		go func() { ended <- r.connect("admin", here, "leader:1", there) }()
		_, conn, err := ReadRelayHeader(leader)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := operation(context.WithValue(t.Context(), http.LocalAddrContextKey, conn.LocalAddr())); got != want {
			t.Errorf("relayed by %q: handled by the leader: %t, %v", address, got, err)
		}
		_, _ = client.Close(), leader.Close()
		<-ended
	}
}
