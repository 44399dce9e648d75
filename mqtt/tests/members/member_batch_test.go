package members

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func expectPubacks(t *testing.T, pub *mqtttest.Client, codes ...packets.Code) {
	t.Helper()
	for i, code := range codes {
		if ack := mqtttest.Expect[*packets.Puback](pub); int(ack.PacketID) != i+1 || ack.Code != code {
			t.Fatalf("PUBACK %d says %v, want %d to say %v", ack.PacketID, ack.Code, i+1, code)
		}
	}
}

func TestBatchesKeepTheOrderOfAllThatIsReadTogether(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		sub, pub := m.Durable("b", "sub"), m.Clean("a", "pub")
		sub.Subscribe("t", 1)
		sub.Subscribe("$share/g/shared", 1)
		testkit.Advance(time.Second)
		var batch []packets.Packet
		var want []string
		add := func(pk *packets.Publish) {
			if pk.Payload = fmt.Appendf(pk.Payload, "%d", len(batch)); pk.QoS > 0 {
				pk.PacketID = uint16(len(batch) + 1)
			}
			batch, want = append(batch, pk), append(want, string(pk.Payload))
		}
		for _, pk := range []*packets.Publish{
			{Topic: "t"},
			{Topic: "t", QoS: 1, Retain: true},
			{Topic: "shared", QoS: 1},
			{Topic: "t", QoS: 1, Payload: make([]byte, 9000)},
			{Topic: "t", QoS: 2},
		} {
			add(testkit.QoS1(0, "t", ""))
			add(testkit.QoS1(0, "t", ""))
			add(pk)
		}
		pub.Send(batch...)
		testkit.ExpectAcross(t, sub, want...)
		m.ExpectAccounted()
		if sent, received := m.Status("a", "b").Sent, m.Status("b", "a").Received; sent != int64(len(want)) || received != sent {
			t.Errorf("%d sent and %d received, want %d", sent, received, len(want))
		}
	})
}

func TestStoredBatchKeepsProperties(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		sub, pub := m.Durable("b", "sub"), m.Clean("a", "pub")
		sub.Subscribe("t", 1)
		user := []packets.UserProperty{{Key: "k", Value: strings.Repeat("v", 200)}}
		long, short, lasting := testkit.QoS1(1, "t", "long"), testkit.QoS1(2, "t", "short"), testkit.QoS1(3, "t", "")
		long.Properties = packets.Properties{MessageExpiryInterval: 100, User: user}
		short.Properties.MessageExpiryInterval = 5
		lasting.Properties.ContentType = "text"
		m.Wire("a", "b").Silence()
		pub.Send(long, short, lasting)
		expectPubacks(t, pub, 0, 0, 0)
		m.Crash("a")
		testkit.Advance(10 * time.Second)
		m.Wire("a", "b").Restore()
		testkit.Advance(4 * time.Second)
		pk := sub.Message()
		if left := pk.Properties.MessageExpiryInterval; string(pk.Payload) != "long" || !reflect.DeepEqual(pk.Properties.User, user) || left < 84 || left > 90 {
			t.Errorf("%+v", pk)
		}
		if pk = sub.Message(); len(pk.Payload) > 0 || pk.Properties.ContentType != "text" || pk.Properties.Has(packets.PropMessageExpiryInterval) {
			t.Errorf("%+v", pk)
		}
	})
}

func TestBatchIsStoredIfItsLinkClosesBeforeItIsSent(t *testing.T) {
	begin := func(t *testing.T) (m *testkit.Mesh, pub *mqtttest.Client, release func()) {
		m = testkit.NewMesh(t, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("sub"), "t", 1)
		pub, release = m.SendAndHold("a", testkit.QoS1(1, "t", "1"), testkit.QoS1(2, "t", "2"))
		m.Wire("a", "b").Cut()
		synctest.Wait()
		return m, pub, release
	}
	t.Run("stored", func(t *testing.T) {
		testkit.InMesh(t, func(t *testing.T) {
			m, pub, release := begin(t)
			resume := sync.OnceFunc(m.Disks["a"].Stop())
			defer resume()
			release()
			synctest.Wait()
			pub.Ping() // no PUBACK is before it
			resume()
			expectPubacks(t, pub, 0, 0)
			m.Crash("a")
			m.Wire("a", "b").Restore()
			testkit.ExpectAcross(t, m.Durable("b", "sub"), "1", "2")
			m.ExpectAccounted()
		})
	})
	t.Run("refused", func(t *testing.T) {
		testkit.InMesh(t, func(t *testing.T) {
			m, pub, release := begin(t)
			m.Disks["a"].FillUp()
			release()
			expectPubacks(t, pub, packets.ErrQuotaExceeded, packets.ErrQuotaExceeded)
		})
	})
}

// playMember links to a as its member b, which answers only what the test tells it to. So a SUBACK
// at a would take as long as the link lasts: subscribe before.
func playMember(t *testing.T, before ...func(*testkit.Mesh)) (*testkit.Mesh, *mqtttest.Client) {
	m := testkit.PlanMesh(t, func(_ string, o *mqtt.Options) { o.Members.HandOn = nil }, "a", "b")
	m.Start("a")
	for _, f := range before {
		f(m)
	}
	outer, inner, s := m.Pipe("a")
	m.Running.Go(func() { s.Members().ServeAccepted(inner, nil) })
	greeting := mqtttest.Connect(mqtt.MemberPrefix + "b")
	greeting.Properties.User = []packets.UserProperty{{Key: "linnet-members", Value: "1"}, {Key: "linnet-to", Value: "a"}}
	b := mqtttest.NewClient(t, outer, packets.V5)
	b.Send(greeting)
	mqtttest.Expect[*packets.Connack](b)
	for b.Receive().Type() != packets.TypePingreq { // what other goroutines of the link say may come first
		continue
	}
	b.Send(&packets.Publish{Topic: "$SYS/member/copied", Payload: []byte{1}},
		&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "t"}}, Properties: packets.Properties{SubscriptionIDs: []uint32{1}}},
		new(packets.Pingresp))
	testkit.Advance(time.Millisecond)
	return m, b
}

// With a full disk, the publisher's answers show which messages counted as answered by the member.
func TestBatchIsAcknowledgedInAnyOrder(t *testing.T) {
	for name, answered := range map[string][]int{
		"the first ones": {0, 1}, "the last one": {3}, "in order, then not": {0, 2}, "one twice": {0, 0}, "all backwards": {3, 2, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m, b := playMember(t)
				pub := m.Clean("a", "pub")
				m.Disks["a"].FillUp()
				pub.Send(testkit.QoS1(1, "t", "1"), testkit.QoS1(2, "t", "2"), testkit.QoS1(3, "t", "3"), testkit.QoS1(4, "t", "4"))
				var ids []uint16
				var want []packets.Code
				for len(ids) < 4 {
					if pk, ok := b.Receive().(*packets.Publish); ok && pk.QoS == 1 {
						ids, want = append(ids, pk.PacketID), append(want, packets.ErrQuotaExceeded)
					}
				}
				left := len(ids)
				for _, i := range answered {
					if b.Send(&packets.Puback{PacketID: ids[i]}); want[i].Failed() {
						want[i] = packets.CodeSuccess
						left--
					}
				}
				if st := m.Status("a", "b"); st.Unanswered != left || m.At("a").Stats().Deliveries.Unaccounted() != 0 {
					t.Errorf("%+v, %+v; want %d unanswered", st, m.At("a").Stats().Deliveries, left)
				}
				expectPubacks(t, pub, want...)
			})
		})
	}
}

func TestBatchesOfQoS0AreDroppedForAMemberThatDoesNotRead(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m, _ := playMember(t)
		pub, pk := m.Clean("a", "pub"), &packets.Publish{Topic: "t", Payload: make([]byte, 4000)}
		for range 1000 {
			pub.Send(pk, pk, pk)
		}
		if st := m.Status("a", "b"); st.Sent != 3000 || st.Dropped == 0 || m.At("a").Stats().Deliveries.Unaccounted() != 0 {
			t.Errorf("%+v, %+v", st, m.At("a").Stats().Deliveries)
		}
	})
}

// The message was routed to the provisional session alone, which must not end before it has come.
func TestMergeWaitsForAnUnsentBatch(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b", "c")
		_, release := m.HoldBatchForProvisional()
		m.Wire("a", "b").Restore()
		testkit.Advance(8 * time.Second)
		release()
		testkit.Advance(8 * time.Second)
		m.ExpectSessionAt("x", "b")
		expectByTopic(t, m.Durable("b", "x"), map[string][]string{"new": {"gathered"}})
	})
}

// Messages from a member share a transaction, which has the durability of the strictest.
func TestPubacksOfABatchWaitForTheMembersDisk(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(name string, o *mqtt.Options) {
			if name == "b" {
				o.TopicDurability = []mqtt.TopicDurability{{Filter: "t/os", Durability: mqtt.DurabilityOS}, {Filter: "t/none", Durability: mqtt.DurabilityNone}}
			}
		}, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("sub"), "t/+", 1)
		pub := m.Clean("a", "pub")
		testkit.Advance(time.Second)
		syncs, resume := m.Disks["b"].Syncs.Load(), sync.OnceFunc(m.Disks["b"].Stop())
		defer resume()
		pub.Send(testkit.QoS1(1, "t/os", "1"), testkit.QoS1(2, "t/fsync", "2"), testkit.QoS1(3, "t/none", "3"), &packets.Publish{Topic: "t/0"}, testkit.QoS1(4, "t/os", "4"))
		testkit.Advance(500 * time.Millisecond)
		pub.Ping() // no PUBACK is before it
		resume()
		if d := testkit.TimeOf(func() { expectPubacks(t, pub, 0, 0, 0, 0) }); d > 100*time.Millisecond || m.Disks["b"].Syncs.Load() == syncs {
			t.Errorf("the PUBACKs took %s, and %d syncs", d, m.Disks["b"].Syncs.Load()-syncs)
		}
		m.Crash("b")
		testkit.ExpectAcross(t, m.Durable("b", "sub"), "1", "2", "3", "4")
	})
}

// The first message that the member leaves unanswered has no slot in the window.
func TestDegradedCopiesBeginInABatch(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("sub"), "t", 1)
		live, pub := m.Clean("b", "live"), m.Clean("a", "pub")
		live.Subscribe("+", 1)
		testkit.Advance(time.Second)
		m.Disks["b"].FillUp()
		if m.At("b").Publish("shows/it", []byte("x"), true, 1) == nil {
			t.Fatal("a full disk took a retained message")
		}
		pub.Send(testkit.QoS1(1, "u", "1"), testkit.QoS1(2, "t", "2"), testkit.QoS1(3, "u", "3"))
		expectPubacks(t, pub, 0, 0, 0)
		testkit.ExpectAcross(t, live, "1", "2", "3")
		m.Disks["b"].Fail(nil)
		testkit.Advance(5 * time.Second)
		testkit.ExpectAcross(t, m.Durable("b", "sub"), "2")
		testkit.ExpectAcross(t, live)
		m.ExpectAccounted()
	})
}

// followingHook publishes a message behind each one that a client has published.
type followingHook struct{ server *mqtttest.Server }

func (h followingHook) OnPublished(c *mqtt.Client, pk *packets.Publish) {
	if pk.Topic == "t" {
		h.server.InjectPacket(c, &packets.Publish{Topic: "follows", Payload: fmt.Appendf(nil, "after %s", pk.Payload), QoS: pk.QoS})
	}
}

func TestWhatOnPublishedPublishesDoesNotOvertakeABatch(t *testing.T) {
	for qos := range byte(2) {
		t.Run(fmt.Sprint("QoS ", qos), func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b")
				if err := m.At("a").AddHook(followingHook{m.At("a")}, nil); err != nil {
					t.Fatal(err)
				}
				sub, pub := m.Clean("b", "sub"), m.Clean("a", "pub")
				sub.Subscribe("+", 1)
				testkit.Advance(time.Second)
				pub.Send(&packets.Publish{Topic: "t", Payload: []byte("1"), QoS: qos, PacketID: uint16(qos)},
					&packets.Publish{Topic: "t", Payload: []byte("2"), QoS: qos, PacketID: uint16(2 * qos)})
				testkit.ExpectAcross(t, sub, "1", "after 1", "2", "after 2")
				m.ExpectAccounted()
			})
		})
	}
}

// The link's reader sends the PUBACKs of long batches, and the completer those that have waited for the store.
func TestPubacksOfLongBatchesStayInOrder(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		testkit.Offline(t, m.At("a"), testkit.Durable("here"), "stored", 1)
		m.Clean("b", "sub").Subscribe("t", 0)
		pub := m.Clean("a", "pub")
		testkit.Advance(time.Second)
		resume := sync.OnceFunc(m.Disks["a"].Stop())
		defer resume()
		batch, _ := inTurn(128, append(slices.Repeat([]string{"t"}, 100), "stored")...)
		pub.Send(batch...)
		expectPubacks(t, pub, make([]packets.Code, 100)...)
		testkit.Advance(100 * time.Millisecond)
		pub.Ping() // no PUBACK is before it
		resume()
		for id := 101; id <= len(batch); id++ {
			if ack := mqtttest.Expect[*packets.Puback](pub); int(ack.PacketID) != id {
				t.Fatalf("PUBACK %d, want %d", ack.PacketID, id)
			}
		}
	})
}

// holdingPubacks holds up whoever sends a PUBACK until it is closed.
type holdingPubacks chan struct{}

func (h holdingPubacks) OnPacketSent(_ *mqtt.Client, pk packets.Packet, _ []byte) {
	if pk.Type() == packets.TypePuback {
		<-h
	}
}

func TestLinkDoesNotWaitForAHookThatSeesPubacks(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m, hook := testkit.NewMesh(t, "a", "b"), make(holdingPubacks)
		defer close(hook)
		if err := m.At("a").AddHook(hook, nil); err != nil {
			t.Fatal(err)
		}
		m.Clean("b", "sub").Subscribe("t", 0)
		back := m.Clean("a", "back")
		back.Subscribe("back", 0)
		testkit.Advance(time.Second)
		batch, _ := inTurn(64, "t")
		m.Clean("a", "pub").Send(batch...)
		synctest.Wait()
		m.Clean("b", "other").Publish("back", "1", 0, false)
		testkit.ExpectAcross(t, back, "1")
	})
}

// Whoever learns of a PUBACK may publish next, and must not overtake that message.
func TestPubackThatWaitsForNoMemberFollowsItsBatch(t *testing.T) {
	for name, batch := range map[string][]packets.Packet{
		"at once":                {testkit.QoS1(1, "here", ""), testkit.QoS1(2, "t", "1"), new(packets.Pingreq)},
		"behind one that waited": {testkit.QoS1(1, "stored", ""), testkit.QoS1(2, "t", "1")},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) {
					o.TopicDurability = []mqtt.TopicDurability{{Filter: "t", Durability: mqtt.DurabilityNone}}
				}, "a", "b")
				testkit.Offline(t, m.At("a"), testkit.Durable("offline"), "stored", 1)
				m.Clean("a", "here").Subscribe("here", 0)
				sub, next := m.Clean("b", "sub"), m.Clean("a", "next")
				sub.Subscribe("t", 1)
				testkit.Advance(time.Second)
				resume := sync.OnceFunc(m.Disks["a"].Stop())
				defer resume()
				pub, _ := m.SendAndHold("a", batch...)
				resume()
				if c, ok := m.At("a").Client("pub"); !ok || m.At("a").InjectPacket(c, new(packets.Pingreq)) != nil { // which flushes
					t.Fatal("the publisher is gone")
				}
				expectPubacks(t, pub, 0, 0)
				next.Publish("t", "2", 1, false)
				testkit.ExpectAcross(t, sub, "1", "2")
			})
		})
	}
}

// panickingStore has its next transaction made by fault, once.
type panickingStore struct {
	*storage.Store
	fault chan func(mqtt.StoreTx) mqtt.StoreTx // holds one
}

func (s panickingStore) Begin() mqtt.StoreTx {
	select {
	case fault := <-s.fault:
		return fault(s.Store.Begin())
	default:
		return s.Store.Begin()
	}
}

type panickingTx struct{ mqtt.StoreTx }

func (panickingTx) Enqueue(*mqtt.StoredBody, []mqtt.StoredReference) { panic("a store's fault") }

func TestMergeDoesNotWaitForABatchWhoseStoreHasPanicked(t *testing.T) {
	for name, fault := range map[string]func(mqtt.StoreTx) mqtt.StoreTx{
		"Begin":   func(mqtt.StoreTx) mqtt.StoreTx { panic("a store's fault") },
		"Enqueue": func(tx mqtt.StoreTx) mqtt.StoreTx { return panickingTx{tx} },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				store := panickingStore{testkit.NewDisk().Store(t).(*storage.Store), make(chan func(mqtt.StoreTx) mqtt.StoreTx, 1)}
				m := testkit.PlanMesh(t, func(_ string, o *mqtt.Options) { o.Store = store }, "a", "b", "c")
				delete(m.Disks, "c") // the others' disks replace that store
				for _, name := range m.Names {
					m.Start(name)
				}
				testkit.Advance(time.Second)
				pub, release := m.HoldBatchForProvisional()
				m.Wire("a", "c").Cut()
				synctest.Wait()
				store.fault <- fault
				release()
				pub.ReceiveUntilClosed()
				m.Wire("a", "c").Restore()
				m.Wire("a", "b").Restore()
				testkit.Advance(8 * time.Second)
				m.ExpectSessionAt("x", "b")
			})
		})
	}
}

// Readers of a history wait for the commit of each message that it keeps.
func TestHandlerReadsAHistoryMessageFromTheSameBatch(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(name string, o *mqtt.Options) {
			if name == "b" {
				o.MessageHistories = testkit.HistoryOptions(mqtt.MessageHistory{}).MessageHistories
			}
		}, "a", "b")
		m.Clean("b", "sub").Subscribe("s/1", 0)
		var kept atomic.Int32
		if _, err := m.At("b").SubscribeFunc("read", func(*packets.Publish) {
			m.At("b").ReadMessageHistory(t.Context(), mqtt.HistoryQuery{Filter: "s/#"}, func(*mqtt.HistoryMessage) bool { return kept.Add(1) > 0 })
		}); err != nil {
			t.Fatal(err)
		}
		testkit.Advance(time.Minute)
		m.Clean("a", "pub").Send(testkit.QoS1(1, "s/1", "1"), testkit.QoS1(2, "read", ""))
		if testkit.Advance(time.Second); kept.Load() != 1 {
			t.Errorf("%d messages were read", kept.Load())
		}
	})
}
