package members

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestRetainedIsAtAllMembersWithItsPuback(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(name string, o *mqtt.Options) {
			if name == "b" {
				o.WallClock = func() time.Time { return time.Now().Add(-time.Hour) }
			}
		}, "a", "b", "c")
		for _, name := range m.Names { // the later one wins, whatever the clocks say
			m.Clean(name, "pub-"+name).Publish("t", name, 1, true)
			m.ExpectRetained("t=" + name)
		}
		m.Crash("a")
		m.Crash("b")
		m.Clean("b", "again").Publish("t", "", 1, true)
		m.ExpectRetained("")
	})
}

func TestRetainedAtTwoMembersAtOnce(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		m.Wire("a", "b").Slow(100 * time.Millisecond)
		for _, name := range m.Names {
			testkit.Publish(t, m.At(name), "same-time", name, 1, true)
		}
		for _, name := range m.Names {
			testkit.Publish(t, m.At(name), "later", name, 1, true)
			testkit.Advance(time.Millisecond)
		}
		testkit.Advance(time.Second)
		if a := m.RetainedAt("a"); a != m.RetainedAt("b") || !strings.HasPrefix(a, "later=b same-time=") {
			t.Errorf("a has %q, b has %q", a, m.RetainedAt("b"))
		}
	})
}

// Messages of QoS 0 do not wait for a member: the comparison brings them.
func TestRetainedAfterALongPartition(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		a, b := m.At("a"), m.At("b")
		for _, topic := range []string{"both", "cleared", "expired", "same"} {
			testkit.Publish(t, a, topic, "old", 1, true)
		}
		testkit.Advance(time.Second)
		m.Wire("a", "b").Cut()
		testkit.Advance(time.Second)
		testkit.Publish(t, a, "both", "a", 0, true)
		testkit.Publish(t, a, "cleared", "", 0, true)
		expires := &packets.Publish{Topic: "expired", Payload: []byte("new"), Retain: true}
		expires.Properties.MessageExpiryInterval = 1
		if err := a.PublishPacket(expires); err != nil {
			t.Fatal(err)
		}
		testkit.Advance(time.Second)
		testkit.Publish(t, b, "both", "b", 0, true)
		testkit.Publish(t, b, "new", "b", 0, true)
		testkit.Advance(75 * time.Minute)
		m.Crash("a")
		m.Wire("a", "b").Restore()
		testkit.Advance(time.Second)
		m.ExpectRetained("both=b new=b same=old")
	})
}

func TestRetainedReachesTheThirdMemberWhenTheFirstDies(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b", "c")
		m.Wire("a", "c").Silence()
		testkit.Publish(t, m.At("a"), "t", "x", 0, true)
		m.Kill("a")
		testkit.Advance(6 * time.Second)
		if got := m.RetainedAt("c"); got != "t=x" {
			t.Errorf("got %q", got)
		}
	})
}

func TestRetainedCopyIsForwardedToAThirdMember(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b", "c")
		m.Wire("a", "b").Cut()
		m.Wire("a", "c").Cut()
		testkit.Advance(time.Minute)
		testkit.Publish(t, m.At("a"), "t", "x", 0, true) // which is not queued
		m.Wire("a", "b").Restore()
		testkit.Advance(6 * time.Second)
		m.ExpectRetained("t=x")
	})
}

func TestRetainedIsCopiedAfterItWasDroppedForALinkedMember(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) { o.Members.MaximumMessages = 2 }, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("x"), "large", 1)
		m.Wire("a", "b").Slow(100 * time.Millisecond)
		for i := range 20 { // more than the link takes at once
			if testkit.Publish(t, m.At("a"), "large", strings.Repeat(" ", 900<<10), 1, false); i == 15 {
				testkit.Publish(t, m.At("a"), "t", "x", 1, true)
			}
		}
		testkit.Advance(10 * time.Second)
		m.ExpectRetained("t=x")
		if st, links := m.Status("a", "b"), m.Wire("a", "b").Connections(); st.Dropped == 0 || links != 1 {
			t.Errorf("%d links: %+v", links, st)
		}
	})
}

func TestRetainedFromAMemberRunsTheReceiversHooks(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m, retained := testkit.PlanMesh(t, nil, "a", "b"), make(chan string, 1)
		m.Start("a")
		m.Start("b", testkit.FnRetain(func(_ *mqtt.Client, pk *packets.Publish, _ int64) { retained <- pk.Topic }),
			testkit.FnSelect(func(all *mqtt.Subscribers, _ *packets.Publish) *mqtt.Subscribers {
				delete(all.Subscriptions, "left out")
				return all
			}))
		chosen, leftOut := m.Clean("b", "chosen"), m.Clean("b", "left out")
		chosen.Subscribe("t", 1)
		leftOut.Subscribe("t", 1)
		testkit.Publish(t, m.At("a"), "t", "x", 1, true)
		testkit.ExpectAcross(t, chosen, "x")
		testkit.ExpectAcross(t, leftOut)
		if len(retained) != 1 {
			t.Error("OnRetainMessage was not called")
		}
	})
}

func TestNewMemberHasAllRetainedBeforeItServes(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.PlanMesh(t, nil, "a", "b")
		alone := m.Disks["a"].NewServer(t, testkit.QuietOptions())
		for i := range 2000 {
			testkit.Publish(t, alone, fmt.Sprintf("t/%04d", i), strings.Repeat("x", 500), 0, true)
		}
		last := &packets.Publish{Topic: "z", Payload: []byte("last"), Retain: true, QoS: 1}
		last.Properties.ContentType, last.Properties.MessageExpiryInterval = "text/plain", 100
		if err := alone.PublishPacket(last); err != nil {
			t.Fatal(err)
		}
		alone.Close()
		m.Wire("a", "b").Slow(900 * time.Millisecond) // the copy comes after the three seconds that an absent member gets
		m.Start("a")
		b := m.Start("b")
		sub := mqtttest.Dial(t, b, mqtttest.Connect(""))
		if n := b.Stats().Retained; n != 2001 {
			t.Errorf("%d retained messages", n)
		}
		sub.Subscribe("z", 2)
		pk := sub.Message()
		if p := pk.Properties; pk.QoS != 1 || p.ContentType != "text/plain" || p.MessageExpiryInterval == 0 || len(p.SubscriptionIDs) > 0 {
			t.Errorf("%+v", pk)
		}
	})
}

func TestMemberServesWhileTheOthersAreUnreachable(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.PlanMesh(t, nil, "a", "b")
		m.Start("a")
		if d := testkit.TimeOf(func() { m.Clean("a", "first").Subscribe("t", 1) }); d != 3*time.Second {
			t.Errorf("CONNECT and SUBSCRIBE took %s", d)
		}
	})
}
