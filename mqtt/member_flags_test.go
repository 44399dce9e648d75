package mqtt_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func queuesOf20(policy mqtt.QueuePolicy) func(string, *mqtt.Options) {
	return func(_ string, o *mqtt.Options) {
		o.Capabilities.QueuePolicy, o.Capabilities.MaximumDurableQueueMessages = policy, 20
	}
}

// publishRow publishes n messages to "old" at QoS 1, and returns their payloads.
func (m *mesh) publishRow(member, prefix string, n int) []string {
	m.t.Helper()
	pub := m.clean(member, "")
	defer pub.Close()
	return publishMany(m.t, pub, "old", prefix, n, 1)
}

// keepUp has a subscriber acknowledge 90 messages from the given members.
func (m *mesh) keepUp(c *mqtttest.Client, members ...string) {
	m.t.Helper()
	for i := range 9 {
		expectOnly(m.t, c, m.publishRow(members[i%len(members)], fmt.Sprint("had", i, "-"), 10)...)
	}
}

func TestAcknowledgedMessagesAreNotQueuedAgainInAMerge(t *testing.T) {
	for name, meanwhile := range map[string]func(*mesh){
		"nothing happens":            func(*mesh) {},
		"the third is linked sooner": func(m *mesh) { m.wire("a", "b").cut(); time.AfterFunc(2*time.Second, m.wire("a", "b").mend) },
		"the link is slow":           func(m *mesh) { m.wire("a", "b").slow(300 * time.Millisecond) },
		"the others restart":         func(m *mesh) { m.crash("a"); m.crash("c") },
	} {
		for _, policy := range []mqtt.QueuePolicy{mqtt.DropNewest, mqtt.DropOldest} {
			t.Run(fmt.Sprint(name, "/", policy), func(t *testing.T) {
				inMesh(t, func(t *testing.T) {
					m := newMeshWith(t, queuesOf20(policy), "a", "b", "c")
					m.durable("b", "x").Subscribe("old", 1)
					advance(time.Minute)
					m.kill("b")
					before := m.publishRow("c", "before", 5)
					c := m.durable("a", "x")
					c.Subscribe("old", 1)
					m.keepUp(c, "a", "c")
					c.Close()
					during := m.publishRow("c", "during", 5)
					advance(time.Second)
					meanwhile(m)
					m.start("b")
					advance(10 * time.Second)
					m.expectSessionAt("x", "b")
					after := m.publishRow("c", "after", 10)
					if n := m.at("b").Stats().MessagesDropped; n != 0 {
						t.Errorf("%d messages were dropped", n)
					}
					expectOnly(t, m.durable("b", "x"), slices.Concat(before, during, after)...)
					m.expectNoDedupSets()
					m.expectAccounted()
				})
			})
		}
	}
}

// The third member reaches both sessions, so the old one is full of duplicates before the merge begins.
func TestDuplicatesInTheOldSessionDisplaceNothing(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMeshWith(t, queuesOf20(mqtt.DropNewest), "a", "b", "c")
		offline(t, m.at("b"), durable("x"), "old", 1)
		m.wire("a", "b").cut()
		before := m.publishRow("c", "before", 5)
		advance(time.Second)
		c := m.durable("a", "x")
		c.Subscribe("old", 1)
		m.keepUp(c, "c")
		c.Close()
		during := m.publishRow("c", "during", 5)
		m.wire("a", "b").mend()
		advance(5 * time.Second)
		m.crash("b")
		advance(time.Second)
		after := m.publishRow("c", "after", 10)
		expectOnly(t, m.durable("b", "x"), slices.Concat(before, during, after)...)
	})
}

func TestMergeOfTwoFullQueuesDropsNothing(t *testing.T) {
	for _, policy := range []mqtt.QueuePolicy{mqtt.DropNewest, mqtt.DropOldest} {
		t.Run(fmt.Sprint(policy), func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := newMeshWith(t, queuesOf20(policy), "a", "b")
				offline(t, m.at("b"), durable("x"), "other", 1)
				want := publishMany(t, m.clean("b", "pub"), "other", "first", 20, 1)
				m.kill("b")
				offline(t, m.at("a"), durable("x"), "old", 1)
				want = append(want, m.publishRow("a", "second", 20)...)
				m.start("b")
				advance(5 * time.Second)
				c := m.durable("b", "x")
				expectOnly(t, c, want...)
				m.expectNoDedupSets()
				c.Close()
				advance(time.Second) // b notices that the client has left
				m.publishRow("a", "later", 25)
				advance(time.Second) // the messages reach b
				if n := m.at("b").Stats().MessagesDropped; n != 5 {
					t.Errorf("after the merge, %d of 25 messages were dropped", n)
				}
			})
		})
	}
}

// Equal payloads are different messages.
func TestMergeSkipsOnlyAcknowledgedMessages(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		offline(t, m.at("b"), durable("x"), "old", 1)
		m.kill("b")
		publish(t, m.at("a"), "old", "on", 1, false)
		c := m.durable("a", "x")
		c.Subscribe("old", 1)
		for _, retain := range []bool{false, true} {
			publish(t, m.at("a"), "old", "on", 1, retain)
			expectOnly(t, c, "on")
		}
		publish(t, m.at("a"), "old", "on", 1, true)
		mqtttest.Expect[*packets.Publish](c) // and not acknowledged
		c.Close()
		m.start("b")
		advance(5 * time.Second)
		expectOnly(t, m.durable("b", "x"), "on", "on")
	})
}

// PUBCOMP 0x92 answers a PUBREL that is repeated after a crash (MQTT 5.0, 3.7.2.1).
func TestPubcompForAnUnknownIdentifierIsNoLoss(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		s := newServer(t)
		c := dial(t, s, packets.V5, "x")
		c.Subscribe("t", 2)
		publish(t, s, "t", "once", 2, false)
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
	inMesh(t, func(t *testing.T) {
		var done atomic.Bool
		m := newMeshWith(t, func(name string, o *mqtt.Options) {
			if name == "b" {
				o.Logger = slog.New(panickingLog{slog.DiscardHandler, "member linked", &done})
			}
		}, "a", "b")
		sub := m.clean("b", "sub")
		sub.Subscribe("t", 1)
		publish(t, m.at("a"), "t", "linked", 1, false)
		if expectAcross(t, sub, "linked"); !done.Load() {
			t.Error("nothing has panicked")
		}
	})
}
