package mqtt_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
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

// acrossMembers, if it is set in the environment, has every server be a member, and the clients of
// atOtherMember connect to a second one. With the value strict, every server also gets mustCross.
const acrossMembers = "LINNET_TEST_MEMBERS"

var atOtherMember = regexp.MustCompile(`^(pub|watcher)`)

// secondMembers has, by the first member, a function that returns the second.
var secondMembers sync.Map

// clientsTotal counts the clients that a server knows, with those at its second member.
func clientsTotal(s *mqtttest.Server) int64 {
	n := s.Stats().ClientsTotal
	if other, ok := secondMembers.Load(s); ok {
		n += other.(func() *mqtttest.Server)().Stats().ClientsTotal
	}
	return n
}

func placeAcrossMembers() {
	prepare := mqtttest.Prepare
	mqtttest.Prepare = func(t testing.TB, o *mqtt.Options) {
		if prepare != nil {
			prepare(t, o)
		}
		if o.Members == nil {
			o.Members = &mqtt.MembersOptions{Name: "a"}
		}
		if os.Getenv(acrossMembers) == "strict" && t.Name() != crossedEarlier {
			o.Hooks = append(slices.Clip(o.Hooks), &mustCross{t: t})
		}
	}
	mqtttest.Open = func(t testing.TB, s *mqtttest.Server, clientID string) net.Conn {
		if !atOtherMember.MatchString(clientID) {
			return s.Conn(t)
		}
		b := ofPublishers(t, s)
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

// ofPublishers returns the server to which the publishers of s connect.
func ofPublishers(t testing.TB, s *mqtttest.Server) *mqtttest.Server {
	if os.Getenv(acrossMembers) == "" {
		return s
	}
	other, _ := secondMembers.LoadOrStore(s, sync.OnceValue(func() *mqtttest.Server { return addMember(t, s) }))
	return other.(func() *mqtttest.Server)()
}

// hookPublishers adds a hook to that server.
func hookPublishers(t *testing.T, s *mqtttest.Server, hook any) {
	t.Helper()
	if err := ofPublishers(t, s).AddHook(hook, nil); err != nil {
		t.Fatal(err)
	}
}

// settledConn returns what it has read when no message is on the link. The tests take an answer to mean
// that the messages before it have reached their sessions, which among members takes a moment more.
type settledConn struct {
	net.Conn
	a, b *mqtt.Members
}

func (c settledConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	settle(c.a, c.b)
	return n, err
}

// settle waits until no message is on the link between two members.
func settle(first, second *mqtt.Members) {
	for i := range 6000 {
		a, b := first.Status()[0], second.Status()[0]
		if !a.Linked || a.Received+b.Dropped >= b.Sent && b.Received+a.Dropped >= a.Sent {
			return
		}
		if runtime.Gosched(); i >= 1000 {
			advance(time.Millisecond)
		}
	}
}

// awaitArrival waits until s has what the program has published at ofPublishers.
func awaitArrival(t *testing.T, s *mqtttest.Server) {
	if other := ofPublishers(t, s); other != s {
		settle(s.Members(), other.Members())
	}
}

// publishAcross has the program publish at ofPublishers with QoS 1, and returns when s has the message. A hook may call it.
func publishAcross(t *testing.T, s *mqtttest.Server, topic, payload string) {
	t.Helper()
	if err := ofPublishers(t, s).Publish(topic, []byte(payload), false, 1); err != nil {
		t.Error(err)
	}
	awaitArrival(t, s)
}

// letMembersTell passes the fake time in which a member learns that a queue at another is full or has room,
// or that a shared subscription has ended there. One broker gets no such time.
func letMembersTell() {
	if os.Getenv(acrossMembers) != "" {
		advance(time.Second)
	}
}

// addMember starts a member like a, without its hooks, and returns when they are in sync.
func addMember(t testing.TB, a *mqtttest.Server) *mqtttest.Server {
	var linked sync.WaitGroup
	t.Cleanup(linked.Wait)
	o := a.Options()
	o.Members = &mqtt.MembersOptions{Name: "b", Others: []string{a.Members().Name()}}
	if o.Store != nil {
		o.Store = newDisk().store(t.(*testing.T))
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

// The tests of the specification run once more, in a process of their own: those of PUBLISH, and with
// LINNET_LONG=1 all. A message stays at its publisher's member only where a client is to get its own.
func TestSpecificationAcrossMembers(t *testing.T) {
	t.Parallel()
	files, least := []string{"publish_spec_test.go"}, 5
	if long {
		files, _ = filepath.Glob("*_spec_test.go")
		least = 180
	}
	runTestsOf(t, files, least, acrossMembers+"=strict")
}

// runTestsOf runs the tests in some files again, in a process with another environment variable. There must be at
// least the given number of them.
func runTestsOf(t *testing.T, files []string, least int, variables ...string) {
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
