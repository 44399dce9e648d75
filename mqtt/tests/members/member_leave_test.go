package members

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

func TestMemberLeavesWithAllSessions(t *testing.T) {
	for name, tc := range map[string]struct {
		sessions int
		trouble  func(*testkit.Mesh)
	}{
		"more than a batch": {300, func(*testkit.Mesh) {}},
		"it restarts":       {10, func(m *testkit.Mesh) { m.Crash("c"); testkit.Advance(time.Second); m.Leave("c") }},
		"another restarts":  {10, func(m *testkit.Mesh) { m.Crash("a") }},
		"a link is cut": {10, func(m *testkit.Mesh) {
			m.Wire("a", "c").Cut()
			testkit.Advance(20 * time.Second)
			m.Wire("a", "c").Restore()
		}},
	} {
		for at := range min(need.Size(2, 8), 300/tc.sessions) {
			t.Run(fmt.Sprint(name, at), func(t *testing.T) {
				testkit.InMesh(t, func(t *testing.T) {
					m := testkit.NewMesh(t, "a", "b", "c")
					connect := func(i int) *packets.Connect {
						pk := testkit.Durable(fmt.Sprint("x", i))
						pk.Username = "owner"
						return pk
					}
					for i := range tc.sessions {
						testkit.Offline(t, m.At("c"), connect(i), "t", 2)
					}
					testkit.Publish(t, m.At("a"), "t", "queued", 2, false)
					m.Wire("a", "c").Slow(50 * time.Millisecond)
					m.Leave("c")
					testkit.Advance(time.Duration(at) * 70 * time.Millisecond)
					testkit.Publish(t, m.At("b"), "t", "meanwhile", 2, false)
					tc.trouble(m)
					testkit.Advance(10 * time.Second)
					m.Remove("c")
					m.Crash("a")
					testkit.Advance(time.Second)
					testkit.Publish(t, m.At("b"), "t", "afterwards", 2, false)
					for i := range tc.sessions {
						c := mqtttest.Dial(t, m.At("b"), connect(i))
						got := make(map[string]bool)
						for _, pk := range testkit.Receive(c, 3) {
							got[string(pk.Payload)] = true
						}
						if c.Close(); len(got) != 3 {
							t.Fatalf("session %d has got %v", i, got)
						}
					}
					if ack := mqtttest.DialRefused(t, m.At("a"), testkit.Durable("x0")).Connack; ack.Code != packets.ErrNotAuthorized {
						t.Errorf("without the owner's name: %+v", ack)
					}
				})
			})
		}
	}
}

// The client comes back at once and subscribes again: what had waited still comes first.
func TestClientOfALeavingMemberResumesInOrder(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		one := testkit.Durable("x")
		one.Properties.ReceiveMaximum = 1
		c := mqtttest.Dial(t, m.At("b"), one)
		c.Subscribe("t", 2)
		testkit.Publish(t, m.At("a"), "t", "in flight", 2, false)
		testkit.Publish(t, m.At("a"), "t", "queued", 2, false)
		id := mqtttest.Expect[*packets.Publish](c).PacketID
		m.Wire("a", "b").Slow(50 * time.Millisecond)
		m.Leave("b")
		c.ExpectDisconnect(packets.ErrSessionTakenOver)
		if c = m.Durable("a", "x"); !c.Connack.SessionPresent {
			t.Fatalf("%+v", c.Connack)
		}
		if _, err := m.At("a").SubscribeClient("x", []packets.Subscription{{Filter: "t", QoS: 2}}, 0); err != nil {
			t.Fatal(err)
		}
		testkit.Publish(t, m.At("a"), "t", "new", 2, false)
		expectFlow(t, c, id, "in flight")
		testkit.ExpectOnly(t, c, "queued", "new")
		m.ExpectSessionAt("x", "a")
	})
}

func TestLeavingMemberAcceptsNoDurableSession(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b", "c")
		m.Wire("a", "c").Cut()
		testkit.Advance(time.Second)
		if err := m.At("c").Members().Leave(); !errors.Is(err, mqtt.ErrMemberAway) {
			t.Errorf("without a link: %v", err)
		}
		if leaving, _ := m.At("c").Members().Leaving(); leaving {
			t.Error("it leaves all the same")
		}
		m.Wire("a", "c").Restore()
		for i := range 6 {
			testkit.Offline(t, m.At("c"), testkit.Durable(fmt.Sprint("x", i)), "t", 1)
		}
		clean := m.Clean("c", "clean")
		m.Leave("b")
		m.Leave("c")
		testkit.Advance(5 * time.Second)
		for i := range 6 {
			m.ExpectSessionAt(fmt.Sprint("x", i), "a")
		}
		if ack := mqtttest.DialRefused(t, m.At("c"), testkit.Durable("new")).Connack; ack.Code != packets.ErrServerUnavailable {
			t.Errorf("%+v", ack)
		}
		if ack := m.Durable("c", "x0").Connack; !ack.SessionPresent {
			t.Errorf("%+v", ack)
		}
		clean.Ping()
	})
}

func TestSessionStaysWhileNoMemberCanStoreIt(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		c := m.Durable("b", "x")
		c.Subscribe("t", 1)
		resume := m.Disks["a"].Stop()
		m.Leave("b")
		testkit.Advance(10 * time.Second)
		if _, sessions := m.At("b").Members().Leaving(); sessions != 1 {
			t.Errorf("%d sessions", sessions)
		}
		c.Ping()
		resume()
		m.ExpectSessionAt("x", "a")
	})
}

func TestDelayedWillMovesWithItsSession(t *testing.T) {
	for name, returns := range map[string]bool{"the client returns": true, "it does not": false} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b")
				watcher, pk := m.Clean("a", "watcher"), testkit.Durable("x")
				watcher.Subscribe("will", 1)
				pk.WillFlag, pk.Will = true, packets.Will{Topic: "will", Payload: []byte("gone"), Properties: packets.Properties{WillDelayInterval: 90}}
				mqtttest.Dial(t, m.At("b"), pk)
				m.Leave("b")
				testkit.Advance(85 * time.Second)
				m.Remove("b")
				testkit.ExpectAcross(t, watcher)
				if returns {
					m.Durable("a", "x")
					testkit.Advance(time.Minute)
					testkit.ExpectAcross(t, watcher)
				} else {
					testkit.Advance(5 * time.Second)
					testkit.ExpectAcross(t, watcher, "gone")
				}
			})
		})
	}
}

// b's question reaches a before the target is made, and c after the resolution.
func TestClientFindsASessionThatIsMoving(t *testing.T) {
	for i := range 4 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m, id := testkit.NewMesh(t, "a", "b", "c"), fmt.Sprint("x", i)
				testkit.Offline(t, m.At("c"), testkit.Durable(id), "t", 1)
				testkit.Publish(t, m.At("a"), "t", "queued", 1, false)
				m.Wire("b", "c").Slow(20 * time.Millisecond)
				time.AfterFunc(time.Millisecond, func() { m.Leave("c") })
				c := m.Durable("b", id)
				testkit.Advance(time.Minute)
				var at []string
				for _, name := range m.Names {
					if _, ok := m.At(name).Session(id); ok {
						at = append(at, name)
					}
				}
				if !c.Connack.SessionPresent || len(at) != 1 {
					t.Errorf("Session Present %t, sessions at %v", c.Connack.SessionPresent, at)
				}
			})
		})
	}
}

// Each session's queue is far below members.queue, all together are above.
func TestLeavingWaitsForRoomInTheQueue(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) { o.Members.MaximumBytes = 1 << 20 }, "a", "b")
		for i := range 20 {
			testkit.Offline(t, m.At("b"), testkit.Durable(fmt.Sprint("x", i)), "t", 1)
		}
		for i := range 10 {
			testkit.Publish(t, m.At("b"), "t", fmt.Sprintf("%50000d", i), 1, false)
		}
		m.Wire("a", "b").Slow(5 * time.Millisecond)
		m.Leave("b")
		testkit.Advance(30 * time.Second)
		dropped := m.Status("b", "a").Dropped
		m.Remove("b")
		got := 0
		for i := range 20 {
			got += len(drain(m.Durable("a", fmt.Sprint("x", i)), nil))
		}
		if got != 200 {
			t.Errorf("got %d of 200, %d dropped", got, dropped)
		}
	})
}

// c leaves, then a too, and their link is away for a moment.
func TestEmptyTargetDoesNotLeave(t *testing.T) {
	for i := range 4 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m, id := testkit.NewMesh(t, "a", "b", "c"), fmt.Sprint("x", i)
				testkit.Offline(t, m.At("c"), testkit.Durable(id), "t", 1)
				testkit.Publish(t, m.At("c"), "t", "queued", 1, false)
				m.Wire("a", "c").Slow(50 * time.Millisecond)
				m.Leave("c")
				testkit.Advance(120 * time.Millisecond)
				m.Leave("a")
				testkit.Advance(10 * time.Millisecond)
				m.Wire("a", "c").Cut()
				testkit.Advance(2500 * time.Millisecond)
				m.Wire("a", "c").Restore()
				testkit.Advance(time.Minute)
				m.Remove("c")
				m.Remove("a")
				testkit.Publish(t, m.At("b"), "t", "afterwards", 1, false)
				c := m.Durable("b", id)
				if got := drain(c, nil); len(got) != 2 {
					t.Errorf("Session Present %t, got %q", c.Connack.SessionPresent, got)
				}
			})
		})
	}
}

// More were in flight before a restart than are read at once.
func TestLeavingMovesAllFlowsOfAnEarlierRun(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m, held := testkit.NewMesh(t, "a", "b"), map[uint16]bool{}
		c := m.Durable("b", "x")
		c.Subscribe("t", 2)
		for range 50 {
			testkit.Publish(t, m.At("b"), "t", "earlier", 2, false)
		}
		drain(c, held)
		for i := range 600 {
			testkit.Publish(t, m.At("b"), "t", fmt.Sprint(i), 2, false)
			held[mqtttest.Expect[*packets.Publish](c).PacketID] = true
		}
		testkit.Advance(10 * time.Second)
		m.Crash("b")
		testkit.Advance(5 * time.Second)
		m.Leave("b")
		testkit.Advance(10 * time.Second)
		for i := range 100 {
			testkit.Publish(t, m.At("a"), "t", fmt.Sprint("new", i), 2, false)
		}
		c = m.Durable("a", "x")
		if got := drain(c, held); len(got) != 100 || got[0] != "new0" {
			t.Errorf("want new0 to new99, got %d: %v", len(got), got)
		}
	})
}

func TestMovedSessionKeepsItsVersion(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("x"), "t", 1)
		before, _ := m.At("b").Session("x")
		m.Leave("b")
		testkit.Advance(5 * time.Second)
		if after, _ := m.At("a").Session("x"); after.Version != before.Version {
			t.Errorf("version %v, was %v", after.Version, before.Version)
		}
	})
}

func TestLeaveNeedsHandOn(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) { o.Members.HandOn = nil }, "a", "b")
		if m.At("b").Members().Leave() == nil {
			t.Error("it leaves")
		}
	})
}

func TestMemberIsCopyingUntilItHasTheHistory(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := keepingMesh(t, mqtt.MessageHistory{}, "a", "b")
		for i := range 30 { // they take several round trips
			m.PublishAndWait("a", "s/1", fmt.Sprintf("%150000d", i), 1)
		}
		m.Kill("b")
		m.Disks["b"] = testkit.NewDisk()
		m.Wire("a", "b").Slow(100 * time.Millisecond)
		for <-m.Start("b").Members().Ready(); m.At("b").Members().Copying(); {
			testkit.Advance(10 * time.Millisecond)
		}
		m.Kill("a")
		if got, _ := m.HistoryAt("b", mqtt.HistoryQuery{Filter: "s/1"}); len(got) != 30 {
			t.Errorf("b has %d of 30 kept messages", len(got))
		}
	})
}
