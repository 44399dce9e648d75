// Package mqtttest helps test programs that use package mqtt, or MQTT in
// general, against a real broker in the same process: NewServer starts one on
// an in-memory listener, Dial connects a small client that sends and receives
// individual control packets. Both work inside testing/synctest, where an hour
// of Keep Alive passes in a moment.
package mqtttest

import (
	"context"
	"net"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
)

// Server is a broker that serves an in-memory listener until its test ends.
type Server struct {
	*mqtt.Server
	memory *listeners.Memory
	via    *func() (net.Conn, error) // a pointer, so that a Server stays comparable

	mu  sync.Mutex
	tcp *listeners.TCP // nil until URL
}

// Prepare, if set by a TestMain, modifies the options of every server before it is created, for example to
// run all tests with a store.
var Prepare func(t testing.TB, opts *mqtt.Options)

// Open, if a TestMain sets it, opens the connections of Dial and DialRefused, for instance to
// run all tests through another node of a cluster.
var Open func(t testing.TB, s *Server, clientID string) net.Conn

// NewServer starts a broker with default options and the given hooks. Access that they
// leave undecided is allowed, and a false from OnConnectAuthenticate or OnACLCheck
// decides nothing: test such hooks with NewBareServer. Refusals by
// [mqtt.HookFuncs.OnLogin] apply here, too.
func NewServer(t testing.TB, hooks ...any) *Server {
	t.Helper()
	return NewServerWith(t, nil, hooks...)
}

// NewServerWith is NewServer with options.
func NewServerWith(t testing.TB, opts *mqtt.Options, hooks ...any) *Server {
	t.Helper()
	return NewBareServer(t, opts, append(hooks, new(auth.AllowHook))...)
}

// NewBareServer is NewServerWith where the given hooks alone decide about
// access: what they leave undecided is refused.
func NewBareServer(t testing.TB, opts *mqtt.Options, hooks ...any) *Server {
	t.Helper()
	if Prepare != nil {
		var prepared mqtt.Options
		if opts != nil {
			prepared = *opts
		}
		Prepare(t, &prepared)
		opts = &prepared
	}
	s := &Server{Server: mqtt.New(opts), memory: listeners.NewMemory("memory")}
	for _, hook := range hooks {
		if err := s.AddHook(hook, nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.AddListener(s.memory); err != nil {
		t.Fatal(err)
	}
	if err := s.Serve(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Errorf("close the server: %v", err)
		}
	})
	return s
}

// URL returns the address of a TCP port for clients of other libraries, such as
// "tcp://127.0.0.1:41234". The first call opens it. It is not for testing/synctest.
func (s *Server) URL(t testing.TB) string {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tcp == nil {
		l := listeners.NewTCP("mqtttest", "127.0.0.1:0", nil)
		if err := s.AddListener(l); err != nil {
			t.Fatal(err)
		}
		s.tcp = l
	}
	return "tcp://" + s.tcp.Address()
}

// Via makes Conn and Dial use dial for all further connections, for example to reach another listener.
func (s *Server) Via(dial func() (net.Conn, error)) { s.via = &dial }

// Conn opens a connection to the server without sending any MQTT.
func (s *Server) Conn(t testing.TB) net.Conn {
	t.Helper()
	dial := func() (net.Conn, error) { return s.memory.Dial(context.Background()) }
	if s.via != nil {
		dial = *s.via
	}
	conn, err := dial()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() }) // closed already by most tests
	return conn
}
