package broker_test

import (
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/broker"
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

func TestForbiddenTopicDoesNotDelayOthers(t *testing.T) {
	withRefusals(t, func(s *site, forbid func(func(*packets.Publish) bool), expect func(int, int)) {
		forbid(isTopicA)
		for i := range 40 {
			s.send("out/a", strconv.Itoa(i), 1)
			s.send("out/b", strconv.Itoa(i), 1)
			wait(time.Second)
			expect(i+1, 0)
		}
		wait(20 * time.Minute)
		expect(40, 0)
		if st := s.bridge.Status(); !strings.Contains(st.LastError, `"out/a"`) {
			t.Errorf("the topic is not named: %+v", st)
		}
		var arrived atomic.Int64
		forbid(func(pk *packets.Publish) bool {
			if want := strconv.FormatInt(arrived.Add(1)-1, 10); string(pk.Payload) != want {
				t.Errorf("got %s, want %s", pk.Payload, want)
			}
			return false
		})
		wait(time.Minute)
		expect(0, 0)
		if st := s.bridge.Status(); !st.Connected {
			t.Errorf("after the repair: %+v", st)
		}
	})
}

// A broker does not answer QoS 0, so such a message does not show that its topic works.
func TestQoS0MessageIsNoProof(t *testing.T) {
	withRefusals(t, func(s *site, forbid func(func(*packets.Publish) bool), expect func(int, int)) {
		forbid(isTopicA)
		s.bridge.Pause() // so that both are in flight
		s.send("out/a", "1", 1)
		s.send("out/a", "2", 0)
		s.bridge.Resume()
		wait(time.Minute)
		queued := s.bridge.Status().Waiting // the second may have been written before the refusal
		s.send("out/a", "3", 0)
		wait(time.Minute)
		expect(max(queued, 1)+1, 0)
		forbid(func(*packets.Publish) bool { return false })
		wait(time.Minute)
		expect(0, 0)
	})
}

func TestForbiddenTopicDoesNotFillTheWindow(t *testing.T) {
	withRefusals(t, func(s *site, forbid func(func(*packets.Publish) bool), _ func(int, int)) {
		const messages = 2500
		forbid(isTopicA)
		s.send("out/a", "1", 1)
		s.send("out/b", "1", 1)
		for range messages - 1 {
			s.send("out/a", "1", 1)
		}
		s.send("out/b", "2", 1)
		wait(5 * time.Second)
		if st := s.bridge.Status(); st.Waiting != messages || st.Deferred != messages || st.Refused != 0 {
			t.Errorf("%+v", st)
		}
	})
}

func TestAllTopicsForbiddenIsAnOutage(t *testing.T) {
	withRefusals(t, func(s *site, forbid func(func(*packets.Publish) bool), expect func(int, int)) {
		forbid(func(*packets.Publish) bool { return true })
		s.send("out/a", "1", 1)
		s.send("out/b", "1", 1)
		s.send("out/new", "1", 1)
		wait(20 * time.Minute)
		expect(3, 0)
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
