package members

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func queuesOf20(policy mqtt.QueuePolicy) func(string, *mqtt.Options) {
	return func(_ string, o *mqtt.Options) {
		o.Capabilities.QueuePolicy, o.Capabilities.MaximumDurableQueueMessages = policy, 20
	}
}

func TestAcknowledgedMessagesAreNotQueuedAgainInAMerge(t *testing.T) {
	for name, meanwhile := range map[string]func(*testkit.Mesh){
		"nothing happens":            func(*testkit.Mesh) {},
		"the third is linked sooner": func(m *testkit.Mesh) { m.Wire("a", "b").Cut(); time.AfterFunc(2*time.Second, m.Wire("a", "b").Restore) },
		"the link is slow":           func(m *testkit.Mesh) { m.Wire("a", "b").Slow(300 * time.Millisecond) },
		"the others restart":         func(m *testkit.Mesh) { m.Crash("a"); m.Crash("c") },
	} {
		for _, policy := range []mqtt.QueuePolicy{mqtt.DropNewest, mqtt.DropOldest} {
			t.Run(fmt.Sprint(name, "/", policy), func(t *testing.T) {
				testkit.InMesh(t, func(t *testing.T) {
					m := testkit.NewMeshWith(t, queuesOf20(policy), "a", "b", "c")
					m.Durable("b", "x").Subscribe("old", 1)
					testkit.Advance(time.Minute)
					m.Kill("b")
					before := m.PublishRow("c", "before", 5)
					c := m.Durable("a", "x")
					c.Subscribe("old", 1)
					m.KeepUp(c, "a", "c")
					c.Close()
					during := m.PublishRow("c", "during", 5)
					testkit.Advance(time.Second)
					meanwhile(m)
					m.Start("b")
					testkit.Advance(10 * time.Second)
					m.ExpectSessionAt("x", "b")
					after := m.PublishRow("c", "after", 10)
					if n := m.At("b").Stats().MessagesDropped; n != 0 {
						t.Errorf("%d messages were dropped", n)
					}
					testkit.ExpectOnly(t, m.Durable("b", "x"), slices.Concat(before, during, after)...)
					m.ExpectNoDedupSets()
					m.ExpectAccounted()
				})
			})
		}
	}
}

// The third member reaches both sessions, so the old one is full of duplicates before the merge begins.
func TestDuplicatesInTheOldSessionDisplaceNothing(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, queuesOf20(mqtt.DropNewest), "a", "b", "c")
		testkit.Offline(t, m.At("b"), testkit.Durable("x"), "old", 1)
		m.Wire("a", "b").Cut()
		before := m.PublishRow("c", "before", 5)
		testkit.Advance(time.Second)
		c := m.Durable("a", "x")
		c.Subscribe("old", 1)
		m.KeepUp(c, "c")
		c.Close()
		during := m.PublishRow("c", "during", 5)
		m.Wire("a", "b").Restore()
		testkit.Advance(5 * time.Second)
		m.Crash("b")
		testkit.Advance(time.Second)
		after := m.PublishRow("c", "after", 10)
		testkit.ExpectOnly(t, m.Durable("b", "x"), slices.Concat(before, during, after)...)
	})
}

func TestMergeOfTwoFullQueuesDropsNothing(t *testing.T) {
	for _, policy := range []mqtt.QueuePolicy{mqtt.DropNewest, mqtt.DropOldest} {
		t.Run(fmt.Sprint(policy), func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMeshWith(t, queuesOf20(policy), "a", "b")
				testkit.Offline(t, m.At("b"), testkit.Durable("x"), "other", 1)
				want := testkit.PublishMany(t, m.Clean("b", "pub"), "other", "first", 20, 1)
				m.Kill("b")
				testkit.Offline(t, m.At("a"), testkit.Durable("x"), "old", 1)
				want = append(want, m.PublishRow("a", "second", 20)...)
				m.Start("b")
				testkit.Advance(5 * time.Second)
				c := m.Durable("b", "x")
				testkit.ExpectOnly(t, c, want...)
				m.ExpectNoDedupSets()
				c.Close()
				testkit.Advance(time.Second) // b notices that the client has left
				m.PublishRow("a", "later", 25)
				testkit.Advance(time.Second) // the messages reach b
				if n := m.At("b").Stats().MessagesDropped; n != 5 {
					t.Errorf("after the merge, %d of 25 messages were dropped", n)
				}
			})
		})
	}
}

// Equal payloads are different messages.
func TestMergeSkipsOnlyAcknowledgedMessages(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("x"), "old", 1)
		m.Kill("b")
		testkit.Publish(t, m.At("a"), "old", "on", 1, false)
		c := m.Durable("a", "x")
		c.Subscribe("old", 1)
		for _, retain := range []bool{false, true} {
			testkit.Publish(t, m.At("a"), "old", "on", 1, retain)
			testkit.ExpectOnly(t, c, "on")
		}
		testkit.Publish(t, m.At("a"), "old", "on", 1, true)
		mqtttest.Expect[*packets.Publish](c) // and not acknowledged
		c.Close()
		m.Start("b")
		testkit.Advance(5 * time.Second)
		testkit.ExpectOnly(t, m.Durable("b", "x"), "on", "on")
	})
}

// PUBCOMP 0x92 answers a PUBREL that is repeated after a crash (MQTT 5.0, 3.7.2.1).
func TestPubcompForAnUnknownIdentifierIsNoLoss(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		s := testkit.NewServer(t)
		c := testkit.Dial(t, s, packets.V5, "x")
		c.Subscribe("t", 2)
		testkit.Publish(t, s, "t", "once", 2, false)
		id := mqtttest.Expect[*packets.Publish](c).PacketID
		c.Send(&packets.Pubrec{PacketID: id})
		mqtttest.Expect[*packets.Pubrel](c)
		c.Send(&packets.Pubcomp{PacketID: id, Code: packets.ErrPacketIDNotFound})
		c.Ping()
		if st := s.Stats(); st.MessagesDropped != 0 || st.Deliveries.Unaccounted() != 0 {
			t.Errorf("%d dropped, %+v", st.MessagesDropped, st.Deliveries)
		}
	})
}

// panickingLog panics at the first line with a message.
type panickingLog struct {
	slog.Handler
	message string
	done    *atomic.Bool
}

func (panickingLog) Enabled(context.Context, slog.Level) bool { return true }

func (h panickingLog) Handle(_ context.Context, r slog.Record) error {
	if r.Message == h.message && !h.done.Swap(true) {
		panic("a logger's fault")
	}
	return nil
}

func TestMembersLinkAgainAfterAPanic(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		var done atomic.Bool
		m := testkit.NewMeshWith(t, func(name string, o *mqtt.Options) {
			if name == "b" {
				o.Logger = slog.New(panickingLog{slog.DiscardHandler, "member linked", &done})
			}
		}, "a", "b")
		sub := m.Clean("b", "sub")
		sub.Subscribe("t", 1)
		testkit.Publish(t, m.At("a"), "t", "linked", 1, false)
		if testkit.ExpectAcross(t, sub, "linked"); !done.Load() {
			t.Error("nothing has panicked")
		}
	})
}
