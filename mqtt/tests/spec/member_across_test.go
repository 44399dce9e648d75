package spec

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
)

// clientsTotal counts the clients that a server knows, with those at its second member.
func clientsTotal(s *mqtttest.Server) int64 {
	n := s.Stats().ClientsTotal
	if other, ok := testkit.SecondMembers.Load(s); ok {
		n += other.(func() *mqtttest.Server)().Stats().ClientsTotal
	}
	return n
}

// hookPublishers adds a hook to that server.
func hookPublishers(t *testing.T, s *mqtttest.Server, hook any) {
	t.Helper()
	if err := testkit.OfPublishers(t, s).AddHook(hook, nil); err != nil {
		t.Fatal(err)
	}
}

// awaitArrival waits until s has what the program has published at OfPublishers.
func awaitArrival(t *testing.T, s *mqtttest.Server) {
	if other := testkit.OfPublishers(t, s); other != s {
		testkit.Settle(s.Members(), other.Members())
	}
}

// publishAcross has the program publish at OfPublishers with QoS 1, and returns when s has the message. A hook may call it.
func publishAcross(t *testing.T, s *mqtttest.Server, topic, payload string) {
	t.Helper()
	if err := testkit.OfPublishers(t, s).Publish(topic, []byte(payload), false, 1); err != nil {
		t.Error(err)
	}
	awaitArrival(t, s)
}

// letMembersTell passes the fake time in which a member learns that a queue at another is full or has room,
// or that a shared subscription has ended there. One broker gets no such time.
func letMembersTell() {
	if os.Getenv(testkit.AcrossMembers) != "" {
		testkit.Advance(time.Second)
	}
}

// The tests of the specification run once more, in a process of their own: those of PUBLISH, and with
// LINNET_LONG=1 all. A message stays at its publisher's member only where a client is to get its own.
func TestSpecificationAcrossMembers(t *testing.T) {
	t.Parallel()
	files, least := []string{"publish_spec_test.go"}, 5
	if testkit.Long {
		files, _ = filepath.Glob("*_spec_test.go")
		least = 180
	}
	testkit.RunTestsOf(t, files, least, testkit.AcrossMembers+"=strict")
}
