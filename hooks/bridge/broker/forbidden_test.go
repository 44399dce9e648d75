package broker_test

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/internal/blame"
	"github.com/linnetmq/linnet/packets"
)

// withRefusals runs a test on a site whose topics out/a and out/b have worked. The remote broker then answers Not Authorized
// for the messages that the argument of forbid selects.
func withRefusals(t *testing.T, test func(s *site, forbid func(func(*packets.Publish) bool), expect func(waiting, deadLetters int))) {
	t.Parallel()
	withSite(t, broker.Options{Version: packets.V5, Inflight: 200, RestartCap: 20 * time.Second}, func(t *testing.T, s *site, _ *node) {
		s.send("out/a", "first", 1)
		s.send("out/b", "first", 1)
		wait(time.Second)
		var selects atomic.Pointer[func(*packets.Publish) bool]
		var refused sync.Map
		s.watch(func(pk packets.Packet, _ bool) bool {
			switch pk := pk.(type) {
			case *packets.Publish:
				refused.Store(pk.PacketID, selects.Load() != nil && (*selects.Load())(pk))
			case *packets.Puback:
				if is, _ := refused.Load(pk.PacketID); is == true {
					pk.Code = packets.ErrNotAuthorized
				}
			}
			return true
		})
		test(s, func(f func(*packets.Publish) bool) { selects.Store(&f) }, func(waiting, deadLetters int) {
			t.Helper()
			if st := s.bridge.Status(); st.Waiting != waiting || st.Refused != deadLetters {
				t.Fatalf("want %d queued and %d dead letters: %+v", waiting, deadLetters, st)
			}
		})
	})
}

func isTopicA(pk *packets.Publish) bool { return pk.Topic == "out/a" }

func TestForbiddenTopicWaitsAcrossRestarts(t *testing.T) {
	withRefusals(t, func(s *site, forbid func(func(*packets.Publish) bool), expect func(int, int)) {
		forbid(isTopicA)
		s.send("out/a", "1", 1)
		s.send("out/b", "1", 1)
		wait(time.Minute)
		expect(1, 0)
		for _, restart := range []func(){s.reload, func() { s.restart(false) }, func() { s.restart(true) }} {
			restart()
			s.settle()
			expect(1, 0)
		}
		forbid(func(*packets.Publish) bool { return false })
		wait(time.Minute)
		expect(0, 0)
	})
}

func TestForbiddenTopicDoesNotBlockOthersForever(t *testing.T) {
	withRefusals(t, func(s *site, forbid func(func(*packets.Publish) bool), expect func(int, int)) {
		forbid(isTopicA)
		for i := range 150 {
			s.send("out/a", strconv.Itoa(i), 1)
		}
		wait(blame.RepairTime - time.Minute)
		expect(150, 0)
		wait(2 * time.Minute)
		expect(150, 0) // nothing shows that other topics work
		s.send("out/b", "1", 1)
		wait(2 * time.Minute)
		expect(0, 150)
	})
}

func TestAllTopicsForbiddenIsAnOutage(t *testing.T) {
	withRefusals(t, func(s *site, forbid func(func(*packets.Publish) bool), expect func(int, int)) {
		forbid(func(*packets.Publish) bool { return true })
		s.send("out/a", "1", 1)
		s.send("out/b", "1", 1)
		wait(2 * blame.RepairTime)
		expect(2, 0)
		forbid(func(*packets.Publish) bool { return false })
		wait(time.Minute)
		expect(0, 0)
	})
}

func TestForbiddenContentIsTheMessagesFault(t *testing.T) {
	withRefusals(t, func(s *site, forbid func(func(*packets.Publish) bool), expect func(int, int)) {
		forbid(func(pk *packets.Publish) bool { return string(pk.Payload) == "bad" })
		s.send("out/a", "bad", 1)
		s.send("out/a", "good", 1)
		wait(time.Minute)
		expect(0, 1)
	})
}
