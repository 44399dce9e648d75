package mqtt_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// retainedAt returns a member's retained messages as "topic=payload topic=payload".
func (m *mesh) retainedAt(name string) string {
	m.t.Helper()
	var all []string
	stop, err := m.at(name).SubscribeFunc("#", func(pk *packets.Publish) {
		if pk.Retain {
			all = append(all, fmt.Sprintf("%s=%s", pk.Topic, pk.Payload))
		}
	})
	if err != nil {
		m.t.Fatal(err)
	}
	stop()
	return strings.Join(all, " ")
}

func (m *mesh) expectRetained(want string) {
	m.t.Helper()
	for _, name := range m.names {
		if got := m.retainedAt(name); got != want {
			m.t.Errorf("%s has %.200q, want %.200q", name, got, want)
		}
	}
}

func TestRetainedIsAtAllMembersWithItsPuback(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMeshWith(t, func(name string, o *mqtt.Options) {
			if name == "b" {
				o.WallClock = func() time.Time { return time.Now().Add(-time.Hour) }
			}
		}, "a", "b", "c")
		for _, name := range m.names { // the later one wins, whatever the clocks say
			m.clean(name, "pub-"+name).Publish("t", name, 1, true)
			m.expectRetained("t=" + name)
		}
		m.crash("a")
		m.crash("b")
		m.clean("b", "again").Publish("t", "", 1, true)
		m.expectRetained("")
	})
}

func TestRetainedAtTwoMembersAtOnce(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		m.wire("a", "b").slow(100 * time.Millisecond)
		for _, name := range m.names {
			publish(t, m.at(name), "same-time", name, 1, true)
		}
		for _, name := range m.names {
			publish(t, m.at(name), "later", name, 1, true)
			advance(time.Millisecond)
		}
		advance(time.Second)
		if a := m.retainedAt("a"); a != m.retainedAt("b") || !strings.HasPrefix(a, "later=b same-time=") {
			t.Errorf("a has %q, b has %q", a, m.retainedAt("b"))
		}
	})
}

// Messages of QoS 0 do not wait for a member: the comparison brings them.
func TestRetainedAfterALongPartition(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		a, b := m.at("a"), m.at("b")
		for _, topic := range []string{"both", "cleared", "expired", "same"} {
			publish(t, a, topic, "old", 1, true)
		}
		advance(time.Second)
		m.wire("a", "b").cut()
		advance(time.Second)
		publish(t, a, "both", "a", 0, true)
		publish(t, a, "cleared", "", 0, true)
		expires := &packets.Publish{Topic: "expired", Payload: []byte("new"), Retain: true}
		expires.Properties.MessageExpiryInterval = 1
		if err := a.PublishPacket(expires); err != nil {
			t.Fatal(err)
		}
		advance(time.Second)
		publish(t, b, "both", "b", 0, true)
		publish(t, b, "new", "b", 0, true)
		advance(75 * time.Minute)
		m.crash("a")
		m.wire("a", "b").mend()
		advance(time.Second)
		m.expectRetained("both=b new=b same=old")
	})
}

func TestRetainedReachesTheThirdMemberWhenTheFirstDies(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b", "c")
		m.wire("a", "c").silence()
		publish(t, m.at("a"), "t", "x", 0, true)
		m.kill("a")
		advance(6 * time.Second)
		if got := m.retainedAt("c"); got != "t=x" {
			t.Errorf("got %q", got)
		}
	})
}

func TestRetainedCopyIsForwardedToAThirdMember(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b", "c")
		m.wire("a", "b").cut()
		m.wire("a", "c").cut()
		advance(time.Minute)
		publish(t, m.at("a"), "t", "x", 0, true) // which is not queued
		m.wire("a", "b").mend()
		advance(6 * time.Second)
		m.expectRetained("t=x")
	})
}

func TestRetainedIsCopiedAfterItWasDroppedForALinkedMember(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMeshWith(t, func(_ string, o *mqtt.Options) { o.Members.MaximumMessages = 2 }, "a", "b")
		offline(t, m.at("b"), durable("x"), "large", 1)
		m.wire("a", "b").slow(100 * time.Millisecond)
		for i := range 20 { // more than the link takes at once
			if publish(t, m.at("a"), "large", strings.Repeat(" ", 900<<10), 1, false); i == 15 {
				publish(t, m.at("a"), "t", "x", 1, true)
			}
		}
		advance(10 * time.Second)
		m.expectRetained("t=x")
		if st, links := m.status("a", "b"), m.wire("a", "b").connections(); st.Dropped == 0 || links != 1 {
			t.Errorf("%d links: %+v", links, st)
		}
	})
}

func TestRetainedFromAMemberRunsTheReceiversHooks(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m, retained := planMesh(t, nil, "a", "b"), make(chan string, 1)
		m.start("a")
		m.start("b", fnRetain(func(_ *mqtt.Client, pk *packets.Publish, _ int64) { retained <- pk.Topic }),
			fnSelect(func(all *mqtt.Subscribers, _ *packets.Publish) *mqtt.Subscribers {
				delete(all.Subscriptions, "left out")
				return all
			}))
		chosen, leftOut := m.clean("b", "chosen"), m.clean("b", "left out")
		chosen.Subscribe("t", 1)
		leftOut.Subscribe("t", 1)
		publish(t, m.at("a"), "t", "x", 1, true)
		expectAcross(t, chosen, "x")
		expectAcross(t, leftOut)
		if len(retained) != 1 {
			t.Error("OnRetainMessage was not called")
		}
	})
}

func TestNewMemberHasAllRetainedBeforeItServes(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := planMesh(t, nil, "a", "b")
		alone := m.disks["a"].serve(t, quiet())
		for i := range 2000 {
			publish(t, alone, fmt.Sprintf("t/%04d", i), strings.Repeat("x", 500), 0, true)
		}
		last := &packets.Publish{Topic: "z", Payload: []byte("last"), Retain: true, QoS: 1}
		last.Properties.ContentType, last.Properties.MessageExpiryInterval = "text/plain", 100
		if err := alone.PublishPacket(last); err != nil {
			t.Fatal(err)
		}
		alone.Close()
		m.wire("a", "b").slow(900 * time.Millisecond) // the copy comes after the three seconds that an absent member gets
		m.start("a")
		b := m.start("b")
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
	inMesh(t, func(t *testing.T) {
		m := planMesh(t, nil, "a", "b")
		m.start("a")
		if d := took(func() { m.clean("a", "first").Subscribe("t", 1) }); d != 3*time.Second {
			t.Errorf("CONNECT and SUBSCRIBE took %s", d)
		}
	})
}
