package members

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
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestMembersGetEachMessageOnce(t *testing.T) {
	for _, store := range []bool{false, true} {
		for qos := range byte(3) {
			t.Run(fmt.Sprintf("store %v, QoS %d", store, qos), func(t *testing.T) {
				testkit.InMesh(t, func(t *testing.T) {
					m := testkit.PlanMesh(t, nil, "a", "b", "c")
					if !store {
						clear(m.Disks)
					}
					var subs []*mqtttest.Client
					for _, name := range m.Names {
						m.Start(name)
					}
					for _, name := range m.Names {
						sub := m.Durable(name, "sub-"+name)
						sub.Subscribe("t/#", 2)
						sub.Subscribe("t/+", 2)
						subs = append(subs, sub)
					}
					for _, name := range m.Names {
						m.Clean(name, "pub-"+name).Publish("t/1", name, qos, false)
						for _, sub := range subs {
							if pk := sub.Message(); string(pk.Payload) != name || pk.QoS != qos || len(pk.Properties.SubscriptionIDs) > 0 {
								t.Errorf("got %+v from %s", pk, name)
							}
							testkit.ExpectAcross(t, sub)
						}
					}
					m.ExpectAccounted()
					if st := m.At("a").Stats(); st.MessagesReceived != 1 || st.MessagesSent != 3 {
						t.Errorf("%d messages from clients and %d to clients, want 1 and 3", st.MessagesReceived, st.MessagesSent)
					}
				})
			})
		}
	}
}

func TestHooksAndCollectorsRunOnlyAtThePublishersMember(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.PlanMesh(t, nil, "a", "b")
		var seen, chosen atomic.Int32
		a := m.Start("a", testkit.FnQosPublish(func(*mqtt.Client, *packets.Publish, time.Time, int) { seen.Add(1) })) // a link is no client
		b := m.Start("b", testkit.FnPublished(func(*mqtt.Client, *packets.Publish) { seen.Add(1) }),
			testkit.FnRead(func(c *mqtt.Client, pk packets.Packet) (packets.Packet, error) {
				if c.ID() != "sub" {
					seen.Add(1)
				}
				return pk, nil
			}))
		choose := func(*packets.Publish, *mqtt.Collected) [][]byte { chosen.Add(1); return nil }
		if _, err := b.AddCollector("linnet:test", mqtt.CollectorOptions{Filters: []string{"#"}, Choose: choose}); err != nil {
			t.Fatal(err)
		}
		sub := m.Clean("b", "sub")
		sub.Subscribe("t", 1)
		sub.Subscribe("$SYS/own", 1)
		testkit.Advance(time.Second)
		for _, topic := range []string{"$SYS/own", "nobody", "t"} {
			testkit.Publish(t, a, topic, topic, 1, false)
		}
		testkit.ExpectAcross(t, sub, "t")
		if st := m.Status("a", "b"); seen.Load()+chosen.Load() != 0 || st.Sent != 1 || st.Filters != 1 {
			t.Errorf("hooks saw %d, the collector %d; %+v", seen.Load(), chosen.Load(), st)
		}
		if n := b.Stats().ClientsConnected; n != 1 {
			t.Errorf("%d clients are connected, want 1", n)
		}
	})
}

func TestMessagesCannotCloseALink(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(name string, o *mqtt.Options) {
			if name == "b" {
				o.Capabilities.MaximumPacketSize, o.Capabilities.RetainAvailable = 200, mqtt.Unavailable
				o.Capabilities.MaximumPayloadSize, o.Capabilities.ReceiveMaximum, o.MemoryBudget = 10, 1, 1<<20
			}
		}, "a", "b")
		sub, pub, large := m.Clean("b", "sub"), m.Clean("a", "pub"), strings.Repeat("x", 9<<20)
		sub.Subscribe("t", 1)
		pub.Publish("t", large, 1, false)
		testkit.ExpectAcross(t, sub, large)
		pub.Publish("t", "retained", 1, true)
		m.Wire("a", "b").Slow(50 * time.Millisecond)
		pub.Publish("t", "1", 2, false)
		pub.Publish("t", "2", 2, false)
		testkit.ExpectAcross(t, sub, "retained", "1", "2")
		if n := m.Wire("a", "b").Connections(); n != 1 {
			t.Errorf("%d links", n)
		}
	})
}

func TestMembersForgetFiltersLate(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		expect := func(want int) {
			t.Helper()
			if got := m.Status("a", "b").Filters; got != want {
				t.Errorf("%d filters, want %d", got, want)
			}
		}
		one, two := m.Clean("b", "one"), m.Clean("b", "two")
		one.Subscribe("both", 0)
		one.Subscribe("again", 0)
		one.Subscribe("once", 0)
		two.Subscribe("both", 0)
		one.Close()
		testkit.Advance(20 * time.Second)
		two.Subscribe("again", 0)
		expect(3)
		testkit.Advance(11 * time.Second)
		expect(2)
		m.Durable("b", "stays").Subscribe("stays", 0)
		m.Crash("b")
		testkit.Advance(time.Second)
		expect(1)
	})
}

func TestSubackWaitsForMembers(t *testing.T) {
	for name, trouble := range map[string]func(*testkit.Wire){
		"slow":      func(w *testkit.Wire) { w.Slow(100 * time.Millisecond) },
		"very slow": func(w *testkit.Wire) { w.Slow(2500 * time.Millisecond) },
		"cut":       (*testkit.Wire).Cut,
		"silent":    (*testkit.Wire).Silence,
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b")
				first, second, pub := m.Clean("b", "first"), m.Clean("b", "second"), m.Clean("a", "pub")
				trouble(m.Wire("a", "b"))
				first.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "$other/+", QoS: 1}}})
				synctest.Wait() // the second finds the filter told, but not confirmed
				if d := testkit.TimeOf(func() { second.Subscribe("$other/+", 1) }); d > 3*time.Second {
					t.Errorf("the SUBACK took %s", d)
				}
				if d := testkit.TimeOf(func() { pub.Publish("$other/x", "after", 1, false) }); d > 1500*time.Millisecond {
					t.Errorf("the PUBACK took %s", d)
				}
				testkit.Advance(8 * time.Second)
				m.Wire("a", "b").Restore()
				m.Wire("a", "b").Slow(0)
				if got := string(second.Message().Payload); got != "after" {
					t.Errorf("got %q", got)
				}
			})
		})
	}
}

func TestSubackDoesNotWaitForAMemberLongGone(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		m.Kill("a")
		testkit.Advance(3 * time.Second)
		if d := testkit.TimeOf(func() { m.Clean("b", "sub").Subscribe("t", 1) }); d != 0 {
			t.Errorf("CONNECT and SUBSCRIBE took %s", d)
		}
	})
}

func TestTakeoverDoesNotWaitForASuback(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		old := m.Durable("b", "sub")
		m.Wire("a", "b").Silence()
		old.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "t"}}})
		synctest.Wait()
		if d := testkit.TimeOf(func() { m.Durable("b", "sub") }); d > 1500*time.Millisecond {
			t.Errorf("the CONNECT took %s", d)
		}
		old.ExpectDisconnect(packets.ErrSessionTakenOver)
	})
}

func TestReplacedServerDoesNotKeepItsFiltersKnown(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		var replaced atomic.Bool
		m := testkit.NewMeshWith(t, func(name string, o *mqtt.Options) {
			o.Lease = func() bool { return name != "b" || !replaced.Load() }
		}, "a", "b")
		replaced.Store(true)
		testkit.Advance(2 * time.Second)
		if st := m.Status("a", "b"); st.Known {
			t.Errorf("%+v", st)
		}
	})
}

func TestSilentLinkClosesAndReconnects(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		m.Wire("a", "b").Slow(10 * time.Millisecond)
		testkit.Advance(time.Minute)
		if st := m.Status("a", "b"); !st.Linked || !st.Known || st.RoundTrip != 20*time.Millisecond || m.Wire("a", "b").Connections() != 1 {
			t.Errorf("%+v", st)
		}
		m.Wire("a", "b").Silence()
		testkit.Advance(3600 * time.Millisecond)
		if st := m.Status("a", "b"); st.Linked || st.Known || !strings.Contains(fmt.Sprint(st.Err), "no data received") {
			t.Errorf("%+v", st)
		}
		m.Wire("a", "b").Restore()
		testkit.Advance(4 * time.Second)
		if st := m.Status("a", "b"); !st.Linked || !st.Known || st.Err != nil {
			t.Errorf("%+v", st)
		}
	})
}

func TestPubackWaitsForTheMembersDisk(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("sub"), "t", 1)
		pub, syncs := m.Clean("a", "pub"), m.Disks["a"].Syncs.Load()
		resume := m.Disks["b"].Stop()
		pub.Send(testkit.QoS1(1, "t", "1"), testkit.QoS1(2, "nobody", "2"))
		testkit.Advance(900 * time.Millisecond)
		pub.Ping() // no PUBACK is before it
		resume()
		for id := range uint16(2) {
			if ack := mqtttest.Expect[*packets.Puback](pub); ack.PacketID != id+1 {
				t.Errorf("%+v", ack)
			}
		}
		if n := m.Disks["a"].Syncs.Load() - syncs; n != 0 {
			t.Errorf("the publisher's member has synced %d times", n)
		}
		m.Crash("b")
		testkit.ExpectAcross(t, m.Durable("b", "sub"), "1")
		m.ExpectAccounted()
	})
}

func TestListenersDurabilityHoldsAtAnotherMember(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) {
			o.Durability, o.ListenerDurability = mqtt.DurabilityNone, map[string]mqtt.Durability{"memory": mqtt.DurabilityFsync}
		}, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("sub"), "t", 1)
		pub := m.Clean("a", "pub")
		resume := sync.OnceFunc(m.Disks["b"].Stop())
		defer resume()
		pub.Send(testkit.QoS1(1, "t", "1"))
		testkit.Advance(900 * time.Millisecond)
		pub.Ping() // no PUBACK is before it
		resume()
		mqtttest.Expect[*packets.Puback](pub)
		m.Crash("b")
		testkit.ExpectAcross(t, m.Durable("b", "sub"), "1")
	})
}

func TestMessagesAMemberDoesNotAcknowledgeAreStored(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("sub"), "t", 1)
		pub, resume := m.Clean("a", "pub"), m.Disks["b"].Stop()
		if d := testkit.TimeOf(func() { pub.Publish("t", "1", 1, false); pub.Publish("t", "2", 1, false) }); d > 1500*time.Millisecond {
			t.Errorf("the PUBACKs took %s", d)
		}
		testkit.Advance(4 * time.Second)
		if st := m.Status("a", "b"); !st.Linked || !st.Stalled || st.Unanswered != 2 {
			t.Errorf("%+v", st)
		}
		m.Kill("a")
		m.Disks["b"].Fail(testkit.ErrDisk)
		resume()
		m.Kill("b")
		m.Disks["b"].Fail(nil)
		m.Start("a")
		m.Start("b")
		testkit.ExpectAcross(t, m.Durable("b", "sub"), "1", "2")
	})
}

func TestPublisherIsRefusedIfNeitherMemberHasItsMessage(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("sub"), "t", 1)
		pub := m.Clean("a", "pub")
		m.Wire("a", "b").Silence()
		m.Disks["a"].FillUp()
		pub.Send(testkit.QoS1(1, "t", "x"))
		if ack := mqtttest.Expect[*packets.Puback](pub); ack.Code != packets.ErrQuotaExceeded {
			t.Errorf("%+v", ack)
		}
	})
}

// Messages that are read together wait together, but each has an answer of its own.
func TestMessageThatAMemberHasIsNotRefusedWithOthers(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b", "c")
		testkit.Offline(t, m.At("b"), testkit.Durable("near"), "b", 1)
		testkit.Offline(t, m.At("c"), testkit.Durable("far"), "c", 1)
		pub := m.Clean("a", "pub")
		m.Wire("a", "c").Silence()
		m.Disks["a"].FillUp()
		var batch []packets.Packet
		var want []packets.Code
		for i := range uint16(100) {
			topic, code := "b", packets.CodeSuccess
			if i%3 == 1 {
				topic, code = "c", packets.ErrQuotaExceeded
			}
			batch, want = append(batch, testkit.QoS1(i+1, topic, "x")), append(want, code)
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
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		sub, pub := m.Durable("b", "sub"), m.Clean("a", "pub")
		sub.Subscribe("t", 1)
		m.Wire("a", "b").Silence()
		pub.Send(testkit.QoS1(1, "t", "1"), &packets.Publish{Topic: "t", Payload: []byte("2"), QoS: 2, PacketID: 2})
		m.Crash("a")
		m.Wire("a", "b").Restore()
		testkit.ExpectAcross(t, sub, "1", "2")
	})
}

// Messages that pass through use the memory of those before them again, but not of those that are unanswered.
func TestPassThroughMessagesKeepTheirPayloads(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		sub, pub := m.Clean("b", "sub"), m.Clean("a", "pub")
		sub.Subscribe("other", 1)
		pub.Publish("t", "before the subscription", 1, false)
		sub.Subscribe("t", 1)
		pub.Publish("t", "answered", 1, false)
		pub.Publish("t", "too", 1, false)
		testkit.ExpectAcross(t, sub, "answered", "too")
		m.Wire("a", "b").Silence()
		pub.Send(testkit.QoS1(1, "t", "1"), testkit.QoS1(2, "t", "22"), testkit.QoS1(3, "t", "3"))
		testkit.Advance(4 * time.Second)
		m.Wire("a", "b").Restore()
		testkit.ExpectAcross(t, sub, "1", "22", "3")
	})
}

// The memory of messages that pass through is used again while the first of them still wait for their answers.
func TestManyPassThroughMessagesKeepTheirPayloads(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		sub, pub := m.Clean("b", "sub"), m.Clean("a", "pub")
		sub.Subscribe("t", 1)
		var want []string
		send := func(n int) {
			for range n {
				want = append(want, fmt.Sprintf("%0*d", 1+len(want)*7%4000, len(want)))
				pub.Send(testkit.QoS1(uint16(len(want)), "t", want[len(want)-1]))
			}
			synctest.Wait()
		}
		send(200)
		m.Wire("a", "b").Silence()
		send(200)
		testkit.Advance(time.Millisecond)
		want = append(want, "stored") // and so are those that pass through
		testkit.Publish(t, m.At("a"), "t", "stored", 2, false)
		send(200)
		testkit.Advance(4 * time.Second)
		m.Wire("a", "b").Restore()
		testkit.ExpectAcross(t, sub, want...)
	})
}

func TestWillIsStoredForAMember(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		sub, connect := m.Clean("b", "sub"), mqtttest.Connect("dies")
		sub.Subscribe("will", 1)
		connect.Will = packets.Will{Topic: "will", Payload: []byte("gone"), QoS: 1}
		dies := mqtttest.Dial(t, m.At("a"), connect)
		m.Wire("a", "b").Silence()
		dies.Close()
		testkit.Advance(500 * time.Millisecond)
		m.Crash("a")
		m.Wire("a", "b").Restore()
		testkit.ExpectAcross(t, sub, "gone")
	})
}

// A member without a store uses its packet identifiers again after a restart.
func TestQoS2AfterAMemberHasLostEverything(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.PlanMesh(t, nil, "a", "b")
		delete(m.Disks, "a")
		m.Start("a")
		m.Start("b")
		sub, w := m.Clean("b", "sub"), m.Wire("a", "b")
		sub.Subscribe("t", 1)
		w.Slow(100 * time.Millisecond)
		testkit.Publish(t, m.At("a"), "t", "before", 2, false)
		testkit.Advance(150 * time.Millisecond)
		w.Cut()
		m.Crash("a")
		w.Restore()
		testkit.Advance(2 * time.Second)
		testkit.Publish(t, m.At("a"), "t", "after", 2, false)
		w.Cut() // so it arrives with DUP
		w.Restore()
		testkit.ExpectAcross(t, sub, "before", "after")
	})
}

func TestFullDiskOfAMemberLosesNothing(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("sub"), "t", 1)
		live, pub := m.Clean("b", "live"), m.Clean("a", "pub")
		live.Subscribe("live", 0)
		m.Disks["b"].FillUp()
		for i, qos := range []byte{1, 2, 1} {
			pub.Publish("t", fmt.Sprint(i), qos, false)
		}
		testkit.Advance(time.Minute)
		pub.Publish("live", "goes on", 0, false)
		testkit.ExpectAcross(t, live, "goes on")
		if st := m.Status("a", "b"); !st.Stalled || st.Dropped != 0 || m.Wire("a", "b").Connections() > 2 {
			t.Errorf("%d links; %+v", m.Wire("a", "b").Connections(), st)
		}
		m.Disks["b"].Fail(nil)
		testkit.Advance(5 * time.Second)
		testkit.ExpectAcross(t, m.Durable("b", "sub"), "0", "1", "2")
		m.ExpectAccounted()
	})
}

func TestQueueForAMemberIsBounded(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) {
			o.Members.MaximumMessages, o.Capabilities.MaximumQueuedMessages = 3, 3
		}, "a", "b")
		testkit.Offline(t, m.At("a"), testkit.Durable("own"), "own", 1)
		sub, pub := m.Clean("b", "sub"), m.Clean("a", "pub")
		sub.Subscribe("t", 1)
		testkit.Offline(t, m.At("b"), testkit.Durable("other"), "own", 0)
		m.Wire("a", "b").Cut()
		synctest.Wait()
		for _, topic := range []string{"t", "t", "own", "own", "t"} {
			pub.Publish(topic, fmt.Sprint(m.Status("a", "b").Sent), 1, false)
		}
		if st := m.Status("a", "b"); st.Waiting != 3 || st.Dropped != 2 || st.WaitingBytes == 0 {
			t.Errorf("%+v", st)
		}
		m.Wire("a", "b").Restore()
		testkit.ExpectAcross(t, sub, "4")
		testkit.ExpectAcross(t, m.Durable("a", "own"), "2", "3") // its queue has not suffered
	})
}

func TestMembersAreAddedAndRemoved(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(name string, o *mqtt.Options) {
			if name == "a" {
				o.Members.Others = nil
			}
		}, "a", "b")
		a := m.At("a")
		if err := m.Status("b", "a").Err; !strings.Contains(fmt.Sprint(err), "b is not a member according to a") {
			t.Errorf("b says %v", err)
		}
		sub := m.Clean("b", "sub")
		sub.Subscribe("t", 1)
		if err := errors.Join(a.Members().Add("b"), a.Members().Add("b"), a.Publish("t", []byte("x"), false, 1)); err != nil {
			t.Fatal(err)
		}
		testkit.ExpectAcross(t, sub, "x")
		if a.DeleteSession(mqtt.MemberPrefix+"b") == nil || a.Members().Add("a") == nil || a.Members().Add("no name") == nil {
			t.Error("no error")
		}
		if err := a.Members().Remove("b"); err != nil {
			t.Fatal(err)
		}
		testkit.Publish(t, a, "t", "y", 1, false)
		testkit.ExpectAcross(t, sub)
		if _, ok := a.Session(mqtt.MemberPrefix + "b"); ok || len(a.Members().Status()) != 0 || !errors.Is(a.Members().Remove("b"), mqtt.ErrNoMember) {
			t.Error("the member is still there")
		}
	})
}

func TestFormerMemberServesAlone(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b", "c")
		m.Durable("b", "worker").Subscribe("$share/g/t", 1)
		m.Kill("b")
		m.Clean("a", "pub").Publish("t", "kept", 1, true)
		testkit.Advance(time.Second)
		m.Kill("a")
		alone := m.Disks["a"].NewServer(t, testkit.QuietOptions())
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
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.PlanMesh(t, nil, "a", "b")
		clear(m.Disks)
		a := m.Start("a")
		m.Start("b")
		sub, connect := m.Clean("b", "sub"), mqtttest.Connect("dies")
		sub.Subscribe("will", 1)
		connect.Will = packets.Will{Topic: "will", Payload: []byte("gone"), QoS: 1}
		mqtttest.Dial(t, a, connect)
		if err := a.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		testkit.ExpectAcross(t, sub, "gone")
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
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.PlanMesh(t, nil, "a", "b", "c")
				a := m.Start("a")
				ours, theirs := net.Pipe()
				m.Running.Go(func() { ours.Write(sent); ours.Read(make([]byte, 1000)) })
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
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		m.Wire("a", "b").Slow(1200 * time.Millisecond)
		testkit.Advance(10 * time.Second)
		if st := m.Status("a", "b"); !st.Linked || st.Known {
			t.Errorf("%+v", st)
		}
	})
}

// Filters that take several round trips are not known after the first.
func TestPingrespFollowsAllFilters(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		w, sub := m.Wire("a", "b"), m.Clean("b", "sub")
		w.Cut()
		testkit.Advance(3 * time.Second)
		for i := range 40 {
			sub.Subscribe(fmt.Sprint(i, "/", strings.Repeat("x", 30_000)), 0)
		}
		w.Slow(100 * time.Millisecond)
		w.Restore()
		for !m.Status("a", "b").Known {
			testkit.Advance(10 * time.Millisecond)
		}
		if n := m.Status("a", "b").Filters; n != 40 {
			t.Errorf("%d filters are known", n)
		}
	})
}
