package testkit

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

// AcrossMembers, if it is set in the environment, has every server be a member, and the clients of
// atOtherMember connect to a second one. With the value strict, every server also gets mustCross.
const AcrossMembers = "LINNET_TEST_MEMBERS"

var atOtherMember = regexp.MustCompile(`^(pub|watcher)`)

// SecondMembers has, by the first member, a function that returns the second.
var SecondMembers sync.Map

func placeAcrossMembers() {
	prepare := mqtttest.Prepare
	mqtttest.Prepare = func(t testing.TB, o *mqtt.Options) {
		if prepare != nil {
			prepare(t, o)
		}
		if o.Members == nil {
			o.Members = &mqtt.MembersOptions{Name: "a"}
		}
		if os.Getenv(AcrossMembers) == "strict" && t.Name() != crossedEarlier {
			o.Hooks = append(slices.Clip(o.Hooks), &mustCross{t: t})
		}
	}
	mqtttest.Open = func(t testing.TB, s *mqtttest.Server, clientID string) net.Conn {
		if !atOtherMember.MatchString(clientID) {
			return s.Conn(t)
		}
		b := OfPublishers(t, s)
		return settledConn{b.Conn(t), s.Members(), b.Members()}
	}
}

// crossedEarlier is the test whose message has crossed before the restart of the server that sends it.
const crossedEarlier = "TestRetainedMessageOf31OutlivesTheServer"

// mustCross fails a test in which a member has sent messages to clients, and got none by its link.
type mustCross struct {
	t      testing.TB
	server *mqtt.Server
}

func (h *mustCross) Attach(s *mqtt.Server) { h.server = s }

func (h *mustCross) OnStopped() {
	m := h.server.Members()
	crossed := slices.ContainsFunc(m.Status(), func(st mqtt.MemberStatus) bool { return st.Received > 0 })
	if sent := h.server.Stats().MessagesSent; sent > 0 && !crossed {
		h.t.Errorf("member %s has sent %d messages, and none came from another member: see atOtherMember and ofPublishers", m.Name(), sent)
	}
}

// OfPublishers returns the server to which the publishers of s connect.
func OfPublishers(t testing.TB, s *mqtttest.Server) *mqtttest.Server {
	if os.Getenv(AcrossMembers) == "" {
		return s
	}
	other, _ := SecondMembers.LoadOrStore(s, sync.OnceValue(func() *mqtttest.Server { return addMember(t, s) }))
	return other.(func() *mqtttest.Server)()
}

// settledConn returns what it has read when no message is on the link. The tests take an answer to mean
// that the messages before it have reached their sessions, which among members takes a moment more.
type settledConn struct {
	net.Conn
	a, b *mqtt.Members
}

func (c settledConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	Settle(c.a, c.b)
	return n, err
}

// Settle waits until no message is on the link between two members.
func Settle(first, second *mqtt.Members) {
	for i := range 6000 {
		a, b := first.Status()[0], second.Status()[0]
		if !a.Linked || a.Received+b.Dropped >= b.Sent && b.Received+a.Dropped >= a.Sent {
			return
		}
		if runtime.Gosched(); i >= 1000 {
			Advance(time.Millisecond)
		}
	}
}

// addMember starts a member like a, without its hooks, and returns when they are in sync.
func addMember(t testing.TB, a *mqtttest.Server) *mqtttest.Server {
	var linked sync.WaitGroup
	t.Cleanup(linked.Wait)
	o := a.Options()
	o.Members = &mqtt.MembersOptions{Name: "b", Others: []string{a.Members().Name()}}
	if o.Store != nil {
		o.Store = NewDisk().Store(t.(*testing.T))
	}
	b := mqtttest.NewServerWith(t, &o)
	if err := a.Members().Add("b"); err != nil {
		t.Fatal(err)
	}
	accepted, dialed := net.Pipe()
	linked.Go(func() { a.Members().ServeAccepted(accepted, nil) })
	linked.Go(func() { b.Members().ServeDialed(a.Members().Name(), dialed) })
	<-b.Members().Ready()
	return b
}

// RunTestsOf runs the tests in some files again, in a process with another environment variable. There must be at
// least the given number of them.
func RunTestsOf(t *testing.T, files []string, least int, variables ...string) {
	t.Helper()
	var names []string
	for _, file := range files {
		src, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for function := range strings.SplitSeq(string(src), "\nfunc ") {
			name, _, _ := strings.Cut(function, "(")
			if strings.HasPrefix(name, "Test") {
				names = append(names, name)
			}
		}
	}
	if len(names) < least {
		t.Errorf("only %d tests were found", len(names))
	}
	t.Log(len(names), "tests")
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.timeout=10m", fmt.Sprint("-test.short=", testing.Short()), "-test.run=^("+strings.Join(names, "|")+")$")
	cmd.Env = append(os.Environ(), variables...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
