package members

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

func TestQoS2ReceivedInAProvisionalSessionIsNotRedelivered(t *testing.T) {
	for name, tc := range map[string]struct {
		messages      int
		retain        bool
		before, after func(*testkit.Mesh)
	}{
		"nothing happens":        {messages: 3},
		"more than one part":     {messages: 1100},
		"retained":               {messages: 3, retain: true},
		"the stand-in restarts":  {messages: 3, before: func(m *testkit.Mesh) { m.Crash("a") }},
		"the third restarts":     {messages: 3, before: func(m *testkit.Mesh) { m.Crash("c") }},
		"the heir restarts":      {messages: 3, after: func(m *testkit.Mesh) { m.Crash("b") }},
		"the client stays away":  {messages: 3, after: func(*testkit.Mesh) { testkit.Advance(need.Size(time.Minute, 10*time.Minute)) }},
		"the third comes late":   {messages: 3, before: func(m *testkit.Mesh) { m.Wire("b", "c").Cut() }, after: func(m *testkit.Mesh) { time.AfterFunc(time.Minute, m.Wire("b", "c").Restore) }},
		"the client has left it": {messages: 3, before: func(m *testkit.Mesh) { m.Durable("a", "x").Disconnect(packets.CodeSuccess) }},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b", "c")
				c := m.FailOver()
				for i := range tc.messages {
					testkit.Publish(t, m.At([]string{"a", "c"}[i%2]), "old", "the same", 2, tc.retain)
					c.Message()
				}
				if testkit.Advance(time.Second); tc.before != nil {
					tc.before(m)
				}
				m.Start("b")
				if testkit.Advance(5 * time.Second); tc.after != nil {
					tc.after(m)
				}
				c = m.Durable("b", "x")
				testkit.ExpectOnly(t, c, "gap")
				testkit.Advance(time.Minute)
				testkit.Publish(t, m.At("c"), "old", "the same", 2, tc.retain)
				testkit.ExpectOnly(t, c, "the same")
				m.ExpectNoDedupSets()
				m.ExpectAccounted()
			})
		})
	}
}

// The in-flight state is on its way when the client connects. b is linked a round trip before c, which dials.
func TestClientWaitsForTheInflightState(t *testing.T) {
	for name, wait := range map[string]func(*testkit.Mesh, *mqtttest.Client){
		"after the ruling": func(_ *testkit.Mesh, c *mqtttest.Client) { c.ExpectDisconnect(packets.ErrSessionTakenOver) },
		"before the doubt": func(m *testkit.Mesh, c *mqtttest.Client) {
			for c.Close(); !m.Status("b", "c").Linked; {
				testkit.Advance(10 * time.Millisecond)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b", "c")
				testkit.Offline(t, m.At("b"), testkit.Durable("x"), "old", 2)
				m.Wire("b", "c").Cut()
				testkit.Advance(time.Second)
				c := m.Durable("c", "x")
				c.Subscribe("old", 2)
				testkit.Publish(t, m.At("a"), "old", "at the stand-in", 2, false)
				testkit.ExpectOnly(t, c, "at the stand-in")
				m.Wire("b", "c").Slow(200 * time.Millisecond)
				m.Wire("b", "c").Restore()
				wait(m, c)
				if d := testkit.TimeOf(func() { c = m.Durable("b", "x") }); d > time.Second {
					t.Errorf("the CONNACK took %s", d)
				}
				testkit.ExpectOnly(t, c)
			})
		})
	}
}

func TestMergeWithoutAStoreSendsQoS2Once(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.PlanMesh(t, nil, "a", "b")
		clear(m.Disks)
		m.Start("a")
		m.Start("b")
		c := m.ProvisionalSession()
		testkit.Publish(t, m.At("a"), "old", "had", 2, false)
		testkit.ExpectOnly(t, c, "had")
		testkit.Publish(t, m.At("a"), "old", "in flight", 2, false)
		id := mqtttest.Expect[*packets.Publish](c).PacketID
		m.Wire("a", "b").Restore()
		m.ExpectSessionAt("x", "b")
		c = m.Durable("b", "x")
		expectFlow(t, c, id, "in flight")
		testkit.ExpectOnly(t, c)
		m.ExpectAccounted()
	})
}

// expectFlow finishes the flow of a message that is sent again.
func expectFlow(t *testing.T, c *mqtttest.Client, id uint16, payload string) {
	t.Helper()
	if pk := mqtttest.Expect[*packets.Publish](c); pk.PacketID != id || !pk.Dup || string(pk.Payload) != payload {
		t.Fatalf("got %d %q, DUP %t; want %d %q again", pk.PacketID, pk.Payload, pk.Dup, id, payload)
	}
	c.Send(&packets.Pubrec{PacketID: id})
	expectRelease(t, c, id)
}

func expectRelease(t *testing.T, c *mqtttest.Client, id uint16) {
	t.Helper()
	if got := mqtttest.Expect[*packets.Pubrel](c).PacketID; got != id {
		t.Fatalf("got PUBREL %d, want %d", got, id)
	}
	c.Send(&packets.Pubcomp{PacketID: id})
}

// They go first: the client would swallow a message of the target that has the packet identifier of one.
func TestTargetFinishesTheFlowsOfAProvisionalSession(t *testing.T) {
	for name, tc := range map[string]struct{ before, after func(*testkit.Mesh) }{
		"nothing happens":       {},
		"the stand-in restarts": {before: func(m *testkit.Mesh) { m.Crash("a") }},
		"the heir restarts":     {after: func(m *testkit.Mesh) { m.Crash("b") }},
		"the client drops":      {after: func(m *testkit.Mesh) { m.Durable("b", "x").Close() }},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b")
				c := m.FailOver()
				testkit.Publish(t, m.At("a"), "old", "received", 2, false)
				c.Send(&packets.Pubrec{PacketID: mqtttest.Expect[*packets.Publish](c).PacketID})
				first := mqtttest.Expect[*packets.Pubrel](c).PacketID
				if first < 1000 {
					t.Errorf("the stand-in begins with %d, like the heir", first)
				}
				testkit.Publish(t, m.At("a"), "old", "sent", 2, false)
				mqtttest.Expect[*packets.Publish](c)
				if testkit.Advance(10 * time.Second); tc.before != nil {
					tc.before(m)
				}
				m.Start("b")
				if testkit.Advance(5 * time.Second); tc.after != nil {
					tc.after(m)
				}
				one := testkit.Durable("x")
				one.Properties.ReceiveMaximum = 1
				c = mqtttest.Dial(t, m.At("b"), one)
				expectRelease(t, c, first)
				expectFlow(t, c, first+1, "sent")
				testkit.ExpectOnly(t, c, "gap")
				m.ExpectNoDedupSets()
				m.ExpectAccounted()
			})
		})
	}
}

func TestFlowObeysTheTargetsACL(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		c := m.FailOver()
		testkit.Publish(t, m.At("a"), "old", "denied", 2, false)
		id := mqtttest.Expect[*packets.Publish](c).PacketID
		m.Start("b", deniesDelivery("old"))
		m.ExpectSessionAt("x", "b")
		c = m.Durable("b", "x")
		expectRelease(t, c, id)
		testkit.ExpectOnly(t, c)
	})
}

func qos2(id uint16, payload string, dup bool) *packets.Publish {
	return &packets.Publish{Topic: "out", Payload: []byte(payload), QoS: 2, PacketID: id, Dup: dup}
}

// The client has forgotten its flow at the target, and has one at the provisional session.
func TestTargetKnowsWhatTheClientHasPublished(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		testkit.Offline(t, m.At("a"), testkit.Durable("sub"), "out", 2)
		send := func(c *mqtttest.Client, pk *packets.Publish) {
			c.Send(pk)
			mqtttest.Expect[*packets.Pubrec](c)
			testkit.Advance(10 * time.Second)
		}
		send(m.Durable("b", "x"), qos2(1, "at the heir", false))
		m.Kill("b")
		send(m.Durable("a", "x"), qos2(2, "at the stand-in", false))
		m.Start("b")
		m.ExpectSessionAt("x", "b")
		m.Crash("b")
		c := m.Durable("b", "x")
		send(c, qos2(2, "at the stand-in", true))
		send(c, qos2(1, "with the first identifier again", false))
		testkit.ExpectOnly(t, m.Durable("a", "sub"), "at the heir", "at the stand-in", "with the first identifier again")
	})
}

// The target has not noticed that its client has left, and keeps sending to that connection.
func TestTargetWithAConnectionThatItsClientHasLeft(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b", "c")
		left := m.Durable("b", "x")
		left.Subscribe("old", 2)
		m.Wire("a", "b").Cut()
		testkit.Advance(4 * time.Second)
		c := m.Durable("a", "x")
		c.Subscribe("old", 2)
		testkit.Publish(t, m.At("c"), "old", "to both", 2, false)
		id := mqtttest.Expect[*packets.Publish](left).PacketID
		testkit.ExpectOnly(t, c, "to both")
		m.Wire("a", "b").Restore()
		left.ExpectDisconnect(packets.ErrSessionTakenOver)
		c = m.Durable("b", "x")
		expectRelease(t, c, id)
		testkit.ExpectOnly(t, c)
	})
}

// The client was back at the target before the in-flight state: the flows that it has are the target's.
func TestInflightStateSparesTheFlowsOfALaterConnection(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("sub"), "out", 2)
		m.ProvisionalSession().Close()
		testkit.Advance(time.Second)
		c := m.Durable("b", "x")
		for _, dup := range []bool{false, true} {
			c.Send(qos2(1, "once", dup))
			mqtttest.Expect[*packets.Pubrec](c)
			m.Wire("a", "b").Restore()
			m.ExpectSessionAt("x", "b")
		}
		testkit.ExpectOnly(t, m.Durable("b", "sub"), "once")
	})
}

// From when the target has the filter until the provisional session ends, both get what it matches.
func TestMergeSendsQoS2OfANewFilterOnce(t *testing.T) {
	for name, trouble := range map[string]func(*testkit.Mesh){
		"none":              func(*testkit.Mesh) {},
		"the stand-in dies": func(m *testkit.Mesh) { m.Crash("a") },
		"the member dies":   func(m *testkit.Mesh) { m.Crash("b") },
	} {
		for _, at := range []int{4, 12, 20, 28} {
			t.Run(fmt.Sprint(name, at), func(t *testing.T) {
				testkit.InMesh(t, func(t *testing.T) {
					m := testkit.NewMesh(t, "a", "b", "c")
					m.ProvisionalSession().Disconnect(packets.CodeSuccess)
					m.Wire("a", "c").Slow(300 * time.Millisecond)
					m.Wire("a", "b").Slow(20 * time.Millisecond)
					m.Wire("a", "b").Restore()
					const rounds = 35
					for i := range rounds {
						for _, name := range m.Names {
							testkit.Publish(t, m.At(name), "new", fmt.Sprint(name, i), 2, false)
						}
						if testkit.Advance(100 * time.Millisecond); i == at {
							trouble(m)
						}
					}
					testkit.Advance(10 * time.Second)
					c, got := m.Durable("b", "x"), make(map[string]bool)
					for _, pk := range testkit.Receive(c, rounds*len(m.Names)) {
						got[string(pk.Payload)] = true
					}
					if testkit.ExpectOnly(t, c); len(got) != rounds*len(m.Names) {
						t.Errorf("got %d of %d", len(got), rounds*len(m.Names))
					}
				})
			})
		}
	}
}

// A session gets these twice with one broker, too.
func TestDedupSetSuppressesOnlyMergeDuplicates(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		c := m.ProvisionalSession()
		c.Subscribe("$share/g/new", 2)
		testkit.Publish(t, m.At("a"), "new", "by both subscriptions", 2, true)
		testkit.ExpectOnly(t, c, "by both subscriptions", "by both subscriptions")
		c.Subscribe("new", 2)
		testkit.ExpectOnly(t, c, "by both subscriptions")
		c.Disconnect(packets.CodeSuccess)
		testkit.Publish(t, m.At("a"), "new", "moved", 2, false)
		m.Wire("a", "b").Restore()
		m.ExpectSessionAt("x", "b")
		testkit.ExpectOnly(t, m.Durable("b", "x"), "moved", "moved")
	})
}

func TestMessagesAnotherUserGotInAProvisionalSessionAreRedelivered(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		owner := testkit.Durable("x")
		owner.Username = "owner"
		testkit.Offline(t, m.At("b"), owner, "old", 2)
		m.Wire("a", "b").Cut()
		testkit.Advance(time.Second)
		stranger := m.Durable("a", "x")
		stranger.Subscribe("old", 2)
		testkit.Publish(t, m.At("a"), "old", "for the owner", 2, false)
		testkit.ExpectOnly(t, stranger, "for the owner")
		mqtttest.Dial(t, m.At("a"), owner).Close()
		m.Wire("a", "b").Restore()
		m.ExpectSessionAt("x", "b")
		testkit.ExpectOnly(t, mqtttest.Dial(t, m.At("b"), owner), "for the owner")
	})
}

func TestDedupSetOfANewClientIsDeleted(t *testing.T) {
	for name, meanwhile := range map[string]func(*testkit.Mesh){
		"the member has no session": func(m *testkit.Mesh) { m.Start("b") },
		"the session has ended": func(m *testkit.Mesh) {
			m.Clean("a", "x").Close()
			m.Crash("a")
			m.Start("b")
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b")
				m.Kill("b")
				c := m.Durable("a", "x")
				c.Subscribe("t", 2)
				testkit.Publish(t, m.At("a"), "t", "noted", 2, false)
				testkit.ExpectOnly(t, c, "noted")
				if head, _ := m.At("a").Notebook("members/ledgers").Get("\x00\x00\x00\x00\x00\x00\x00\x02" + string(make([]byte, 9))); head == nil {
					t.Error("there is no ledger")
				}
				meanwhile(m)
				m.ExpectNoDedupSets()
			})
		})
	}
}

func TestRefuseWhileAway(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) { o.Members.RefuseWhileAway = true }, "a", "b")
		testkit.Offline(t, m.At("a"), testkit.Durable("here"), "t", 2)
		m.Wire("a", "b").Silence()
		anew, resumes := testkit.Durable("x"), testkit.Durable("x")
		anew.CleanStart, resumes.Properties.SessionExpiryInterval = true, 0
		for _, pk := range []*packets.Connect{testkit.Durable("x"), anew, resumes} {
			if ack := mqtttest.DialRefused(t, m.At("a"), pk).Connack; ack.Code != packets.ErrServerUnavailable {
				t.Errorf("%+v", ack)
			}
		}
		m.Clean("a", "without a durable session")
		m.Durable("a", "here")
		m.At("a").Members().SetRefuseWhileAway(false)
		m.Durable("a", "x")
	})
}

// drain is a client that takes no message twice: held are the packet identifiers that wait for PUBREL. It returns what
// its application gets.
func drain(c *mqtttest.Client, held map[uint16]bool) (got []string) {
	for busy := true; busy; {
		testkit.Advance(50 * time.Millisecond)
		c.Send(&packets.Pingreq{})
		busy = false
		for more := true; more; {
			switch pk := c.Receive().(type) {
			case *packets.Pingresp:
				more = false
			case *packets.Publish:
				if busy = true; pk.QoS == 1 {
					got = append(got, string(pk.Payload))
					c.Send(&packets.Puback{PacketID: pk.PacketID})
					continue
				}
				if !held[pk.PacketID] {
					got = append(got, string(pk.Payload))
				}
				held[pk.PacketID] = true
				c.Send(&packets.Pubrec{PacketID: pk.PacketID})
			case *packets.Pubrel:
				busy = true
				delete(held, pk.PacketID)
				c.Send(&packets.Pubcomp{PacketID: pk.PacketID})
			}
		}
	}
	return got
}

// The provisional session has restarted, and its first in-flight state is lost with the link.
func TestSecondInflightStateHasTheFlowsOfAnEarlierRun(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m, held := testkit.NewMesh(t, "a", "b"), map[uint16]bool{}
		c := m.FailOver()
		testkit.Publish(t, m.At("a"), "old", "sent", 2, false)
		held[mqtttest.Expect[*packets.Publish](c).PacketID] = true
		testkit.Advance(10 * time.Second)
		m.Crash("a")
		m.Wire("a", "b").Slow(100 * time.Millisecond)
		m.Start("b")
		for !m.Status("a", "b").Linked {
			testkit.Advance(10 * time.Millisecond)
		}
		testkit.Advance(250 * time.Millisecond)
		m.Wire("a", "b").Cut()
		testkit.Advance(time.Second)
		m.Wire("a", "b").Restore()
		testkit.Advance(10 * time.Second)
		m.ExpectSessionAt("x", "b")
		if got := drain(m.Durable("b", "x"), held); !slices.Equal(got, []string{"gap"}) {
			t.Errorf("got %q", got)
		}
	})
}

// The client is back at the target before the in-flight state. The identifier would swallow a message some day.
func TestInflightStateFreesTheIdentifiersOfAnEarlierConnection(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		c := m.ProvisionalSession()
		testkit.Publish(t, m.At("a"), "new", "received", 2, false)
		c.Send(&packets.Pubrec{PacketID: mqtttest.Expect[*packets.Publish](c).PacketID})
		id := mqtttest.Expect[*packets.Pubrel](c).PacketID
		c.Close()
		testkit.Advance(time.Second)
		c = m.Durable("b", "x")
		m.Wire("a", "b").Restore()
		expectRelease(t, c, id)
		testkit.ExpectOnly(t, c)
	})
}

// The target notices late that its client has left, so it cannot tell where that was last.
func TestPacketIDsOfBothMergedSessionsAreFreed(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("sub"), "out", 2)
		left := m.Durable("b", "x")
		left.Send(qos2(1, "at the heir", false))
		mqtttest.Expect[*packets.Pubrec](left)
		m.Wire("a", "b").Cut()
		testkit.Advance(time.Second)
		c := m.Durable("a", "x")
		c.Subscribe("t", 2)
		testkit.Publish(t, m.At("a"), "t", "in flight", 2, false)
		id := mqtttest.Expect[*packets.Publish](c).PacketID
		testkit.Advance(time.Second)
		left.Close()
		m.Wire("a", "b").Restore()
		m.ExpectSessionAt("x", "b")
		c = m.Durable("b", "x")
		expectRelease(t, c, id)
		testkit.ExpectOnly(t, c, "in flight")
		c.Send(qos2(1, "with that identifier again", false))
		testkit.ExpectOnly(t, m.Durable("b", "sub"), "at the heir", "with that identifier again")
	})
}
