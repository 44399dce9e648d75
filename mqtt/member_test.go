package mqtt_test

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// expectAcross is expectMessages for messages that may still be on a link.
func expectAcross(t *testing.T, c *mqtttest.Client, payloads ...string) {
	t.Helper()
	for _, want := range payloads {
		if got := string(c.Message().Payload); got != want {
			t.Fatalf("got %.40q, want %.40q", got, want)
		}
	}
	advance(time.Second)
	c.Ping()
}

// took returns how long f takes.
func took(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

func qos1(id uint16, topic, payload string) *packets.Publish {
	return &packets.Publish{Topic: topic, Payload: []byte(payload), QoS: 1, PacketID: id}
}

func TestMembersGetEachMessageOnce(t *testing.T) {
	for _, store := range []bool{false, true} {
		for qos := range byte(3) {
			t.Run(fmt.Sprintf("store %v, QoS %d", store, qos), func(t *testing.T) {
				inMesh(t, func(t *testing.T) {
					m := planMesh(t, nil, "a", "b", "c")
					if !store {
						clear(m.disks)
					}
					var subs []*mqtttest.Client
					for _, name := range m.names {
						m.start(name)
					}
					for _, name := range m.names {
						sub := m.durable(name, "sub-"+name)
						sub.Subscribe("t/#", 2)
						sub.Subscribe("t/+", 2)
						subs = append(subs, sub)
					}
					for _, name := range m.names {
						m.clean(name, "pub-"+name).Publish("t/1", name, qos, false)
						for _, sub := range subs {
							if pk := sub.Message(); string(pk.Payload) != name || pk.QoS != qos || len(pk.Properties.SubscriptionIDs) > 0 {
								t.Errorf("got %+v from %s", pk, name)
							}
							expectAcross(t, sub)
						}
					}
					m.expectAccounted()
					if st := m.at("a").Stats(); st.MessagesReceived != 1 || st.MessagesSent != 3 {
						t.Errorf("%d messages from clients and %d to clients, want 1 and 3", st.MessagesReceived, st.MessagesSent)
					}
				})
			})
		}
	}
}

func TestHooksAndCollectorsRunOnlyAtThePublishersMember(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := planMesh(t, nil, "a", "b")
		var seen, chosen atomic.Int32
		a := m.start("a", fnQosPublish(func(*mqtt.Client, *packets.Publish, time.Time, int) { seen.Add(1) })) // a link is no client
		b := m.start("b", fnPublished(func(*mqtt.Client, *packets.Publish) { seen.Add(1) }),
			fnRead(func(c *mqtt.Client, pk packets.Packet) (packets.Packet, error) {
				if c.ID() != "sub" {
					seen.Add(1)
				}
				return pk, nil
			}))
		choose := func(*packets.Publish, *mqtt.Collected) [][]byte { chosen.Add(1); return nil }
		if _, err := b.AddCollector("linnet:test", mqtt.CollectorOptions{Filters: []string{"#"}, Choose: choose}); err != nil {
			t.Fatal(err)
		}
		sub := m.clean("b", "sub")
		sub.Subscribe("t", 1)
		sub.Subscribe("$SYS/own", 1)
		advance(time.Second)
		for _, topic := range []string{"$SYS/own", "nobody", "t"} {
			publish(t, a, topic, topic, 1, false)
		}
		expectAcross(t, sub, "t")
		if st := m.status("a", "b"); seen.Load()+chosen.Load() != 0 || st.Sent != 1 || st.Filters != 1 {
			t.Errorf("hooks saw %d, the collector %d; %+v", seen.Load(), chosen.Load(), st)
		}
		if n := b.Stats().ClientsConnected; n != 1 {
			t.Errorf("%d clients are connected, want 1", n)
		}
	})
}

func TestMessagesCannotCloseALink(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMeshWith(t, func(name string, o *mqtt.Options) {
			if name == "b" {
				o.Capabilities.MaximumPacketSize, o.Capabilities.RetainAvailable = 200, mqtt.Unavailable
				o.Capabilities.MaximumPayloadSize, o.Capabilities.ReceiveMaximum, o.MemoryBudget = 10, 1, 1<<20
			}
		}, "a", "b")
		sub, pub, large := m.clean("b", "sub"), m.clean("a", "pub"), strings.Repeat("x", 9<<20)
		sub.Subscribe("t", 1)
		pub.Publish("t", large, 1, false)
		expectAcross(t, sub, large)
		pub.Publish("t", "retained", 1, true)
		m.wire("a", "b").slow(50 * time.Millisecond)
		pub.Publish("t", "1", 2, false)
		pub.Publish("t", "2", 2, false)
		expectAcross(t, sub, "retained", "1", "2")
		if n := m.wire("a", "b").connections(); n != 1 {
			t.Errorf("%d links", n)
		}
	})
}

func TestMembersForgetFiltersLate(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		expect := func(want int) {
			t.Helper()
			if got := m.status("a", "b").Filters; got != want {
				t.Errorf("%d filters, want %d", got, want)
			}
		}
		one, two := m.clean("b", "one"), m.clean("b", "two")
		one.Subscribe("both", 0)
		one.Subscribe("again", 0)
		one.Subscribe("once", 0)
		two.Subscribe("both", 0)
		one.Close()
		advance(20 * time.Second)
		two.Subscribe("again", 0)
		expect(3)
		advance(11 * time.Second)
		expect(2)
		m.durable("b", "stays").Subscribe("stays", 0)
		m.crash("b")
		advance(time.Second)
		expect(1)
	})
}

func TestSubackWaitsForMembers(t *testing.T) {
	for name, trouble := range map[string]func(*wire){
		"slow":      func(w *wire) { w.slow(100 * time.Millisecond) },
		"very slow": func(w *wire) { w.slow(2500 * time.Millisecond) },
		"cut":       (*wire).cut,
		"silent":    (*wire).silence,
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := newMesh(t, "a", "b")
				first, second, pub := m.clean("b", "first"), m.clean("b", "second"), m.clean("a", "pub")
				trouble(m.wire("a", "b"))
				first.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "$other/+", QoS: 1}}})
				synctest.Wait() // the second finds the filter told, but not confirmed
				if d := took(func() { second.Subscribe("$other/+", 1) }); d > 3*time.Second {
					t.Errorf("the SUBACK took %s", d)
				}
				if d := took(func() { pub.Publish("$other/x", "after", 1, false) }); d > 1500*time.Millisecond {
					t.Errorf("the PUBACK took %s", d)
				}
				advance(8 * time.Second)
				m.wire("a", "b").mend()
				m.wire("a", "b").slow(0)
				if got := string(second.Message().Payload); got != "after" {
					t.Errorf("got %q", got)
				}
			})
		})
	}
}

func TestSubackDoesNotWaitForAMemberLongGone(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		m.kill("a")
		advance(3 * time.Second)
		if d := took(func() { m.clean("b", "sub").Subscribe("t", 1) }); d != 0 {
			t.Errorf("CONNECT and SUBSCRIBE took %s", d)
		}
	})
}

func TestTakeoverDoesNotWaitForASuback(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		old := m.durable("b", "sub")
		m.wire("a", "b").silence()
		old.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "t"}}})
		synctest.Wait()
		if d := took(func() { m.durable("b", "sub") }); d > 1500*time.Millisecond {
			t.Errorf("the CONNECT took %s", d)
		}
		old.ExpectDisconnect(packets.ErrSessionTakenOver)
	})
}

func TestReplacedServerDoesNotKeepItsFiltersKnown(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		var replaced atomic.Bool
		m := newMeshWith(t, func(name string, o *mqtt.Options) {
			o.Lease = func() bool { return name != "b" || !replaced.Load() }
		}, "a", "b")
		replaced.Store(true)
		advance(2 * time.Second)
		if st := m.status("a", "b"); st.Known {
			t.Errorf("%+v", st)
		}
	})
}

func TestSilentLinkClosesAndReconnects(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		m.wire("a", "b").slow(10 * time.Millisecond)
		advance(time.Minute)
		if st := m.status("a", "b"); !st.Linked || !st.Known || st.RoundTrip != 20*time.Millisecond || m.wire("a", "b").connections() != 1 {
			t.Errorf("%+v", st)
		}
		m.wire("a", "b").silence()
		advance(3600 * time.Millisecond)
		if st := m.status("a", "b"); st.Linked || st.Known || !strings.Contains(fmt.Sprint(st.Err), "no data received") {
			t.Errorf("%+v", st)
		}
		m.wire("a", "b").mend()
		advance(4 * time.Second)
		if st := m.status("a", "b"); !st.Linked || !st.Known || st.Err != nil {
			t.Errorf("%+v", st)
		}
	})
}

func TestPubackWaitsForTheMembersDisk(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		offline(t, m.at("b"), durable("sub"), "t", 1)
		pub, syncs := m.clean("a", "pub"), m.disks["a"].syncs.Load()
		resume := m.disks["b"].stop()
		pub.Send(qos1(1, "t", "1"), qos1(2, "nobody", "2"))
		advance(900 * time.Millisecond)
		pub.Ping() // no PUBACK is before it
		resume()
		for id := range uint16(2) {
			if ack := mqtttest.Expect[*packets.Puback](pub); ack.PacketID != id+1 {
				t.Errorf("%+v", ack)
			}
		}
		if n := m.disks["a"].syncs.Load() - syncs; n != 0 {
			t.Errorf("the publisher's member has synced %d times", n)
		}
		m.crash("b")
		expectAcross(t, m.durable("b", "sub"), "1")
		m.expectAccounted()
	})
}

func TestListenersDurabilityHoldsAtAnotherMember(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMeshWith(t, func(_ string, o *mqtt.Options) {
			o.Durability, o.ListenerDurability = mqtt.DurabilityNone, map[string]mqtt.Durability{"memory": mqtt.DurabilityFsync}
		}, "a", "b")
		offline(t, m.at("b"), durable("sub"), "t", 1)
		pub := m.clean("a", "pub")
		resume := sync.OnceFunc(m.disks["b"].stop())
		defer resume()
		pub.Send(qos1(1, "t", "1"))
		advance(900 * time.Millisecond)
		pub.Ping() // no PUBACK is before it
		resume()
		mqtttest.Expect[*packets.Puback](pub)
		m.crash("b")
		expectAcross(t, m.durable("b", "sub"), "1")
	})
}

func TestMessagesAMemberDoesNotAcknowledgeAreStored(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		offline(t, m.at("b"), durable("sub"), "t", 1)
		pub, resume := m.clean("a", "pub"), m.disks["b"].stop()
		if d := took(func() { pub.Publish("t", "1", 1, false); pub.Publish("t", "2", 1, false) }); d > 1500*time.Millisecond {
			t.Errorf("the PUBACKs took %s", d)
		}
		advance(4 * time.Second)
		if st := m.status("a", "b"); !st.Linked || !st.Stalled || st.Unanswered != 2 {
			t.Errorf("%+v", st)
		}
		m.kill("a")
		m.disks["b"].fail(errDisk)
		resume()
		m.kill("b")
		m.disks["b"].fail(nil)
		m.start("a")
		m.start("b")
		expectAcross(t, m.durable("b", "sub"), "1", "2")
	})
}

func TestPublisherIsRefusedIfNeitherMemberHasItsMessage(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		offline(t, m.at("b"), durable("sub"), "t", 1)
		pub := m.clean("a", "pub")
		m.wire("a", "b").silence()
		m.disks["a"].fillUp()
		pub.Send(qos1(1, "t", "x"))
		if ack := mqtttest.Expect[*packets.Puback](pub); ack.Code != packets.ErrQuotaExceeded {
			t.Errorf("%+v", ack)
		}
	})
}

// Messages that are read together wait together, but each has an answer of its own.
func TestMessageThatAMemberHasIsNotRefusedWithOthers(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b", "c")
		offline(t, m.at("b"), durable("near"), "b", 1)
		offline(t, m.at("c"), durable("far"), "c", 1)
		pub := m.clean("a", "pub")
		m.wire("a", "c").silence()
		m.disks["a"].fillUp()
		var batch []packets.Packet
		var want []packets.Code
		for i := range uint16(100) {
			topic, code := "b", packets.CodeSuccess
			if i%3 == 1 {
				topic, code = "c", packets.ErrQuotaExceeded
			}
			batch, want = append(batch, qos1(i+1, topic, "x")), append(want, code)
		}
		pub.Send(batch...)
		for _, code := range want {
			if ack := mqtttest.Expect[*packets.Puback](pub); ack.Code != code {
				t.Fatalf("PUBACK %d says %v, want %v", ack.PacketID, ack.Code, code)
			}
		}
	})
}

// A message that is stored must not overtake an earlier one that rode and was lost with its member.
func TestOrderSurvivesTheDeathOfThePublishersMember(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		sub, pub := m.durable("b", "sub"), m.clean("a", "pub")
		sub.Subscribe("t", 1)
		m.wire("a", "b").silence()
		pub.Send(qos1(1, "t", "1"), &packets.Publish{Topic: "t", Payload: []byte("2"), QoS: 2, PacketID: 2})
		m.crash("a")
		m.wire("a", "b").mend()
		expectAcross(t, sub, "1", "2")
	})
}

// Messages that pass through use the memory of those before them again, but not of those that are unanswered.
func TestPassThroughMessagesKeepTheirPayloads(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		sub, pub := m.clean("b", "sub"), m.clean("a", "pub")
		sub.Subscribe("other", 1)
		pub.Publish("t", "before the subscription", 1, false)
		sub.Subscribe("t", 1)
		pub.Publish("t", "answered", 1, false)
		pub.Publish("t", "too", 1, false)
		expectAcross(t, sub, "answered", "too")
		m.wire("a", "b").silence()
		pub.Send(qos1(1, "t", "1"), qos1(2, "t", "22"), qos1(3, "t", "3"))
		advance(4 * time.Second)
		m.wire("a", "b").mend()
		expectAcross(t, sub, "1", "22", "3")
	})
}

// The memory of messages that pass through is used again while the first of them still wait for their answers.
func TestManyPassThroughMessagesKeepTheirPayloads(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		sub, pub := m.clean("b", "sub"), m.clean("a", "pub")
		sub.Subscribe("t", 1)
		var want []string
		send := func(n int) {
			for range n {
				want = append(want, fmt.Sprintf("%0*d", 1+len(want)*7%4000, len(want)))
				pub.Send(qos1(uint16(len(want)), "t", want[len(want)-1]))
			}
			synctest.Wait()
		}
		send(200)
		m.wire("a", "b").silence()
		send(200)
		advance(time.Millisecond)
		want = append(want, "stored") // and so are those that pass through
		publish(t, m.at("a"), "t", "stored", 2, false)
		send(200)
		advance(4 * time.Second)
		m.wire("a", "b").mend()
		expectAcross(t, sub, want...)
	})
}

func TestWillIsStoredForAMember(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		sub, connect := m.clean("b", "sub"), mqtttest.Connect("dies")
		sub.Subscribe("will", 1)
		connect.Will = packets.Will{Topic: "will", Payload: []byte("gone"), QoS: 1}
		dies := mqtttest.Dial(t, m.at("a"), connect)
		m.wire("a", "b").silence()
		dies.Close()
		advance(500 * time.Millisecond)
		m.crash("a")
		m.wire("a", "b").mend()
		expectAcross(t, sub, "gone")
	})
}

// A member without a store uses its packet identifiers again after a restart.
func TestQoS2AfterAMemberHasLostEverything(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := planMesh(t, nil, "a", "b")
		delete(m.disks, "a")
		m.start("a")
		m.start("b")
		sub, w := m.clean("b", "sub"), m.wire("a", "b")
		sub.Subscribe("t", 1)
		w.slow(100 * time.Millisecond)
		publish(t, m.at("a"), "t", "before", 2, false)
		advance(150 * time.Millisecond)
		w.cut()
		m.crash("a")
		w.mend()
		advance(2 * time.Second)
		publish(t, m.at("a"), "t", "after", 2, false)
		w.cut() // so it arrives with DUP
		w.mend()
		expectAcross(t, sub, "before", "after")
	})
}

func TestFullDiskOfAMemberLosesNothing(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		offline(t, m.at("b"), durable("sub"), "t", 1)
		live, pub := m.clean("b", "live"), m.clean("a", "pub")
		live.Subscribe("live", 0)
		m.disks["b"].fillUp()
		for i, qos := range []byte{1, 2, 1} {
			pub.Publish("t", fmt.Sprint(i), qos, false)
		}
		advance(time.Minute)
		pub.Publish("live", "goes on", 0, false)
		expectAcross(t, live, "goes on")
		if st := m.status("a", "b"); !st.Stalled || st.Dropped != 0 || m.wire("a", "b").connections() > 2 {
			t.Errorf("%d links; %+v", m.wire("a", "b").connections(), st)
		}
		m.disks["b"].fail(nil)
		advance(5 * time.Second)
		expectAcross(t, m.durable("b", "sub"), "0", "1", "2")
		m.expectAccounted()
	})
}

func TestQueueForAMemberIsBounded(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMeshWith(t, func(_ string, o *mqtt.Options) {
			o.Members.MaximumMessages, o.Capabilities.MaximumQueuedMessages = 3, 3
		}, "a", "b")
		offline(t, m.at("a"), durable("own"), "own", 1)
		sub, pub := m.clean("b", "sub"), m.clean("a", "pub")
		sub.Subscribe("t", 1)
		offline(t, m.at("b"), durable("other"), "own", 0)
		m.wire("a", "b").cut()
		synctest.Wait()
		for _, topic := range []string{"t", "t", "own", "own", "t"} {
			pub.Publish(topic, fmt.Sprint(m.status("a", "b").Sent), 1, false)
		}
		if st := m.status("a", "b"); st.Waiting != 3 || st.Dropped != 2 || st.WaitingBytes == 0 {
			t.Errorf("%+v", st)
		}
		m.wire("a", "b").mend()
		expectAcross(t, sub, "4")
		expectAcross(t, m.durable("a", "own"), "2", "3") // its queue has not suffered
	})
}

func TestMembersAreAddedAndRemoved(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMeshWith(t, func(name string, o *mqtt.Options) {
			if name == "a" {
				o.Members.Others = nil
			}
		}, "a", "b")
		a := m.at("a")
		if err := m.status("b", "a").Err; !strings.Contains(fmt.Sprint(err), "b is not a member according to a") {
			t.Errorf("b says %v", err)
		}
		sub := m.clean("b", "sub")
		sub.Subscribe("t", 1)
		if err := errors.Join(a.Members().Add("b"), a.Members().Add("b"), a.Publish("t", []byte("x"), false, 1)); err != nil {
			t.Fatal(err)
		}
		expectAcross(t, sub, "x")
		if a.DeleteSession(mqtt.MemberPrefix+"b") == nil || a.Members().Add("a") == nil || a.Members().Add("no name") == nil {
			t.Error("no error")
		}
		if err := a.Members().Remove("b"); err != nil {
			t.Fatal(err)
		}
		publish(t, a, "t", "y", 1, false)
		expectAcross(t, sub)
		if _, ok := a.Session(mqtt.MemberPrefix + "b"); ok || len(a.Members().Status()) != 0 || !errors.Is(a.Members().Remove("b"), mqtt.ErrNoMember) {
			t.Error("the member is still there")
		}
	})
}

func TestFormerMemberServesAlone(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b", "c")
		m.durable("b", "worker").Subscribe("$share/g/t", 1)
		m.kill("b")
		m.clean("a", "pub").Publish("t", "kept", 1, true)
		advance(time.Second)
		m.kill("a")
		alone := m.disks["a"].serve(t, quiet())
		_, waits := alone.Session(mqtt.MemberPrefix + "b")
		if _, empty := alone.Session(mqtt.MemberPrefix + "c"); !waits || empty || alone.Stats().Subscriptions != 0 {
			t.Errorf("sessions of b: %v, of c: %v; %d subscriptions", waits, empty, alone.Stats().Subscriptions)
		}
		sub := mqtttest.Dial(t, alone, mqtttest.Connect("sub"))
		sub.Subscribe("t", 1)
		if pk := sub.Message(); string(pk.Payload) != "kept" || len(pk.Properties.SubscriptionIDs) > 0 {
			t.Errorf("%+v", pk)
		}
	})
}

func TestShutdownHandsOverWills(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := planMesh(t, nil, "a", "b")
		clear(m.disks)
		a := m.start("a")
		m.start("b")
		sub, connect := m.clean("b", "sub"), mqtttest.Connect("dies")
		sub.Subscribe("will", 1)
		connect.Will = packets.Will{Topic: "will", Payload: []byte("gone"), QoS: 1}
		mqtttest.Dial(t, a, connect)
		if err := a.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		expectAcross(t, sub, "gone")
	})
}

func TestLinkIsRefused(t *testing.T) {
	greeting := func(clientID, version, to string) []byte {
		pk := mqtttest.Connect(clientID)
		pk.Properties.User = []packets.UserProperty{{Key: "linnet-members", Value: version}, {Key: "linnet-to", Value: to}}
		b, _ := pk.Append(nil, packets.V5)
		return b
	}
	for want, sent := range map[string][]byte{
		"not for clients":                  greeting("sensor", "1", "a"),
		"requires link protocol version 1": greeting(mqtt.MemberPrefix+"b", "2", "a"),
		"instead of the intended member":   greeting(mqtt.MemberPrefix+"b", "1", "c"),
		"d is not a member":                greeting(mqtt.MemberPrefix+"d", "1", "a"),
		"the certificate is another's":     greeting(mqtt.MemberPrefix+"c", "1", "a"),
		"did not send a member handshake":  []byte("GET / HTTP/1.1\r\n\r\n"),
		"handshake failed":                 {0x10},
	} {
		t.Run(want, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := planMesh(t, nil, "a", "b", "c")
				a := m.start("a")
				ours, theirs := net.Pipe()
				m.running.Go(func() { ours.Write(sent); ours.Read(make([]byte, 1000)) })
				err := a.Members().ServeAccepted(theirs, func(name string) error {
					if name == "c" {
						return errors.New("the certificate is another's")
					}
					return nil
				})
				if !strings.Contains(err.Error(), want) {
					t.Errorf("got %v", err)
				}
				if c := mqtttest.DialRefused(t, a, mqtttest.Connect(mqtt.MemberPrefix+"b")); !c.Connack.Code.Failed() {
					t.Error("a client came in as a member")
				}
			})
		})
	}
}

// A PINGRESP that has taken longer than a lease says nothing of the filters that there are now.
func TestLeaseCountsFromThePingreq(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		m.wire("a", "b").slow(1200 * time.Millisecond)
		advance(10 * time.Second)
		if st := m.status("a", "b"); !st.Linked || st.Known {
			t.Errorf("%+v", st)
		}
	})
}

// Filters that take several round trips are not known after the first.
func TestPingrespFollowsAllFilters(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		w, sub := m.wire("a", "b"), m.clean("b", "sub")
		w.cut()
		advance(3 * time.Second)
		for i := range 40 {
			sub.Subscribe(fmt.Sprint(i, "/", strings.Repeat("x", 30_000)), 0)
		}
		w.slow(100 * time.Millisecond)
		w.mend()
		for !m.status("a", "b").Known {
			advance(10 * time.Millisecond)
		}
		if n := m.status("a", "b").Filters; n != 40 {
			t.Errorf("%d filters are known", n)
		}
	})
}
