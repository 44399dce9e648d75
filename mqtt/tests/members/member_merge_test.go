package members

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// expectByTopic checks the payloads of each topic and their order, and that nothing else comes.
func expectByTopic(t *testing.T, c *mqtttest.Client, want map[string][]string) {
	t.Helper()
	n, got := 0, make(map[string][]string)
	for _, payloads := range want {
		n += len(payloads)
	}
	for _, pk := range testkit.Receive(c, n) {
		got[pk.Topic] = append(got[pk.Topic], string(pk.Payload))
		if pk.Topic == "new" && !slices.Equal(pk.Properties.SubscriptionIDs, []uint32{7}) {
			t.Fatalf("%+v", pk)
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %.300s, want %.300s", fmt.Sprint(got), fmt.Sprint(want))
	}
	testkit.ExpectAcross(t, c)
}

func TestProvisionalSessionIsMerged(t *testing.T) {
	for name, tc := range map[string]struct {
		messages  int
		inMemory  bool
		meanwhile func(*testkit.Mesh)
	}{
		"stored":                {messages: 600}, // more than are read at once
		"in memory":             {messages: 3, inMemory: true},
		"the stand-in restarts": {messages: 3, meanwhile: func(m *testkit.Mesh) { m.Crash("a") }},
		"the member restarts":   {messages: 3, meanwhile: func(m *testkit.Mesh) { m.Crash("b") }},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.PlanMesh(t, nil, "a", "b")
				if tc.inMemory {
					clear(m.Disks)
				}
				m.Start("a")
				m.Start("b")
				m.ProvisionalSession().Disconnect(packets.CodeSuccess)
				var added []string
				for i := range tc.messages {
					added = append(added, fmt.Sprint(i))
					testkit.Publish(t, m.At("a"), "new", added[i], 2, false)
				}
				testkit.Publish(t, m.At("a"), "old", "once", 2, false)
				testkit.Publish(t, m.At("b"), "new", "waits at b", 2, false)
				if tc.meanwhile != nil {
					tc.meanwhile(m)
				}
				m.Wire("a", "b").Slow(10 * time.Millisecond)
				m.Wire("a", "b").Restore()
				testkit.Advance(3 * time.Second)
				m.ExpectSessionAt("x", "b")
				if !tc.inMemory {
					m.Crash("b")
				}
				testkit.Publish(t, m.At("a"), "new", "afterwards", 2, false)
				expectByTopic(t, m.Durable("b", "x"), map[string][]string{"old": {"once"}, "new": append(added, "waits at b", "afterwards")})
				m.ExpectAccounted()
			})
		})
	}
}

// Whenever the trouble comes, and wherever a message is published during the merge, the client gets it.
func TestMergeLosesNothing(t *testing.T) {
	for name, trouble := range map[string]func(*testkit.Mesh){
		"none":              func(*testkit.Mesh) {},
		"the stand-in dies": func(m *testkit.Mesh) { m.Crash("a") },
		"the member dies":   func(m *testkit.Mesh) { m.Crash("b") },
		"a third is cut off": func(m *testkit.Mesh) {
			m.Wire("a", "c").Cut()
			time.AfterFunc(3*time.Second, m.Wire("a", "c").Restore)
		},
		"the client returns to the stand-in": func(m *testkit.Mesh) {
			m.Wire("a", "b").Cut()
			testkit.Advance(time.Millisecond)
			m.Durable("a", "x").Close()
			m.Wire("a", "b").Restore()
		},
	} {
		for _, at := range []int{4, 8, 12, 16} {
			t.Run(fmt.Sprint(name, at), func(t *testing.T) {
				testkit.InMesh(t, func(t *testing.T) { mergeInTrouble(t, at, trouble) })
			})
		}
	}
}

func mergeInTrouble(t *testing.T, at int, trouble func(*testkit.Mesh)) {
	m := testkit.NewMesh(t, "a", "b", "c")
	c, missing := m.ProvisionalSession(), make(map[string]bool)
	publishAt := func(name string, i int) {
		missing[fmt.Sprint(name, i)] = true
		testkit.Publish(t, m.At(name), "new", fmt.Sprint(name, i), 1, false)
	}
	publishAt("a", -1)
	mqtttest.Expect[*packets.Publish](c) // and not acknowledged
	c.Close()
	m.Wire("a", "c").Slow(150 * time.Millisecond)
	m.Wire("b", "c").Slow(600 * time.Millisecond)
	m.Wire("a", "b").Slow(20 * time.Millisecond)
	m.Wire("a", "b").Restore()
	for i := range 25 {
		for _, name := range m.Names {
			publishAt(name, i)
		}
		if testkit.Advance(100 * time.Millisecond); i == at {
			trouble(m)
		}
	}
	testkit.Advance(10 * time.Second)
	m.ExpectSessionAt("x", "b")
	for c = m.Durable("b", "x"); len(missing) > 0; {
		delete(missing, string(c.Message().Payload))
	}
}

func TestMergedMessagesComeBeforeNewOnes(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		m.ProvisionalSession().Close()
		const waiting = 12 // they take several round trips
		for i := range waiting {
			testkit.Publish(t, m.At("b"), "new", fmt.Sprint(i, strings.Repeat(" ", 900<<10)), 1, false)
		}
		m.Wire("a", "b").Slow(100 * time.Millisecond)
		m.Wire("a", "b").Restore()
		for range 40 {
			testkit.Advance(100 * time.Millisecond)
			testkit.Publish(t, m.At("b"), "new", "later", 1, false)
		}
		c := m.Durable("b", "x")
		for i := range waiting {
			if got := strings.TrimSpace(string(c.Message().Payload)); got != fmt.Sprint(i) {
				t.Fatalf("got %s, want %d", got, i)
			}
		}
	})
}

// The client gets all else meanwhile, and nothing twice that was published at the other two.
func TestMergeLosesNothingFromAnUnreachableThirdMember(t *testing.T) {
	for name, meanwhile := range map[string]func(*testkit.Mesh){
		"nothing happens":       func(*testkit.Mesh) {},
		"the stand-in restarts": func(m *testkit.Mesh) { m.Crash("a") },
		"the third restarts":    func(m *testkit.Mesh) { m.Crash("c") },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := mergeWithoutThird(t)
				c := m.Durable("b", "x")
				expectByTopic(t, c, map[string][]string{"new": {"at a"}})
				meanwhile(m)
				testkit.Advance(5 * time.Second)
				for _, name := range []string{"a", "b"} {
					testkit.Publish(t, m.At(name), "new", "later at "+name, 2, false)
					expectByTopic(t, c, map[string][]string{"new": {"later at " + name}})
				}
				m.Wire("a", "c").Restore()
				testkit.Advance(3 * time.Second)
				m.ExpectSessionAt("x", "b")
				expectByTopic(t, c, map[string][]string{"new": {"at c"}})
				m.ExpectAccounted()
			})
		})
	}
}

// mergeWithoutThird lets a merge go as far as it can while c has a message for it, and cannot reach the provisional session.
func mergeWithoutThird(t *testing.T) *testkit.Mesh {
	m := testkit.NewMesh(t, "a", "b", "c")
	m.ProvisionalSession().Close()
	m.Wire("a", "c").Cut()
	testkit.Publish(t, m.At("a"), "new", "at a", 2, false)
	testkit.Publish(t, m.At("c"), "new", "at c", 2, false)
	m.Wire("a", "b").Restore()
	testkit.Advance(time.Minute)
	return m
}

func TestMergeEndsWhenTheThirdMemberIsRemoved(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := mergeWithoutThird(t)
		m.ExpectSessionAt("x", "a", "b")
		if err := m.At("a").Members().Remove("c"); err != nil {
			t.Fatal(err)
		}
		testkit.Advance(time.Second)
		m.ExpectSessionAt("x", "b")
	})
}

// The client's member is down, and then so is that of its provisional session. The second provisional session is merged into the first,
// which is merged into the oldest session.
func TestMergeIntoASessionThatIsMergedItself(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b", "c")
		testkit.Offline(t, m.At("c"), testkit.Durable("x"), "c", 2)
		m.Wire("a", "c").Cut()
		m.Wire("b", "c").Cut()
		testkit.Offline(t, m.At("b"), testkit.Durable("x"), "b", 2)
		m.Wire("a", "b").Cut()
		testkit.Offline(t, m.At("a"), testkit.Durable("x"), "a", 2)
		for _, name := range m.Names {
			testkit.Publish(t, m.At(name), name, "kept", 2, false)
		}
		m.Wire("a", "b").Restore()
		testkit.Advance(time.Second) // a waits for c
		m.Wire("b", "c").Restore()
		testkit.Advance(2 * time.Second)
		m.Wire("a", "c").Restore()
		testkit.Advance(20 * time.Second)
		m.ExpectSessionAt("x", "c")
		testkit.Publish(t, m.At("c"), "a", "afterwards", 2, false)
		expectByTopic(t, m.Durable("c", "x"), map[string][]string{"a": {"kept", "afterwards"}, "b": {"kept"}, "c": {"kept"}})
	})
}

func leave(c *mqtttest.Client, filter string) *mqtttest.Client {
	c.Send(&packets.Unsubscribe{PacketID: 1, Filters: []string{filter}})
	mqtttest.Expect[*packets.Unsuback](c)
	return c
}

func TestMergeMovesWhatTheTargetHasSubscribedToLater(t *testing.T) {
	for name, meanwhile := range map[string]func(*testkit.Mesh){
		"nothing happens":       func(*testkit.Mesh) {},
		"the stand-in restarts": func(m *testkit.Mesh) { m.Crash("a") },
		"the member restarts":   func(m *testkit.Mesh) { m.Crash("b") }, // and cannot tell which filter is the older one
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b")
				c := m.ProvisionalSession()
				c.Subscribe("late", 2)
				c.Close()
				testkit.Publish(t, m.At("b"), "late", "waits at b", 2, false)
				testkit.Publish(t, m.At("a"), "old", "at a", 1, false)
				testkit.Advance(time.Second)
				testkit.Offline(t, m.At("b"), testkit.Durable("x"), "late", 2)
				testkit.Advance(time.Second)
				meanwhile(m)
				m.Wire("a", "b").Restore()
				testkit.Advance(3 * time.Second)
				m.ExpectSessionAt("x", "b")
				expectByTopic(t, m.Durable("b", "x"), map[string][]string{"late": {"waits at b"}, "old": {"at a"}})
			})
		})
	}
}

// The usual case: the member dies under its client, which subscribes to the same filter at the provisional session.
func TestMergeLeavesOutWhatTheTargetHas(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		m.Durable("b", "x").Subscribe("old", 2)
		testkit.Advance(time.Minute)
		m.Kill("b")
		testkit.Offline(t, m.At("a"), testkit.Durable("x"), "old", 2)
		testkit.Publish(t, m.At("a"), "old", "once", 2, false)
		testkit.Advance(time.Minute)
		m.Start("b")
		m.ExpectSessionAt("x", "b")
		expectByTopic(t, m.Durable("b", "x"), map[string][]string{"old": {"once"}})
	})
}

// The client is back at its member before that is linked, and subscribes again, as most do.
func TestMergeAfterTheClientHasSubscribedAgain(t *testing.T) {
	for name, meanwhile := range map[string]func(*testkit.Mesh){
		"nothing happens":           func(*testkit.Mesh) {},
		"the member restarts":       func(m *testkit.Mesh) { m.Crash("b") },
		"the member restarts twice": func(m *testkit.Mesh) { m.Crash("b"); testkit.Advance(time.Minute); m.Crash("b") },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b")
				m.ProvisionalSession().Disconnect(packets.CodeSuccess)
				testkit.Publish(t, m.At("a"), "old", "once", 2, false)
				meanwhile(m)
				for range 2 {
					testkit.Advance(time.Second)
					testkit.Offline(t, m.At("b"), testkit.Durable("x"), "old", 2)
				}
				m.Wire("a", "b").Restore()
				m.ExpectSessionAt("x", "b")
				expectByTopic(t, m.Durable("b", "x"), map[string][]string{"old": {"once"}})
			})
		})
	}
}

// The target's filter is older than the provisional session, but has not queued the message.
func TestMergeMovesWhatTheTargetHasMissed(t *testing.T) {
	for name, pause := range map[string]func(*mqtttest.Client){
		"QoS 0":       func(c *mqtttest.Client) { c.Subscribe("old", 0) },
		"UNSUBSCRIBE": func(c *mqtttest.Client) { leave(c, "old") },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b")
				m.ProvisionalSession().Close()
				testkit.Advance(time.Second)
				c := m.Durable("b", "x")
				pause(c)
				c.Close()
				testkit.Advance(time.Second)
				testkit.Publish(t, m.At("b"), "old", "missed", 2, false)
				testkit.Offline(t, m.At("b"), testkit.Durable("x"), "old", 2)
				m.Wire("a", "b").Restore()
				m.ExpectSessionAt("x", "b")
				expectByTopic(t, m.Durable("b", "x"), map[string][]string{"old": {"missed"}})
			})
		})
	}
}

// The message comes late from a third member, and matches a filter that the client keeps.
func TestMergeMovesWhatTheTargetUnsubscribesFrom(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b", "c")
		c := m.ProvisionalSession()
		c.Subscribe("+", 2)
		c.Disconnect(packets.CodeSuccess)
		m.Wire("b", "c").Cut()
		testkit.Publish(t, m.At("c"), "old", "waits at c", 2, false)
		m.Wire("a", "c").Slow(500 * time.Millisecond) // the merge waits for it
		m.Wire("a", "b").Restore()
		testkit.Advance(500 * time.Millisecond)
		c = leave(m.Durable("b", "x"), "old")
		testkit.Advance(10 * time.Second)
		m.ExpectSessionAt("x", "b")
		expectByTopic(t, c, map[string][]string{"old": {"waits at c"}})
	})
}

func TestClientConnectsToADrainingSession(t *testing.T) {
	for name, tc := range map[string]struct {
		before  func(*testkit.Mesh)
		present bool
		stays   string
		want    map[string][]string
	}{
		"it is handed on":       {func(*testkit.Mesh) {}, true, "b", map[string][]string{"new": {"at c"}}},
		"its member is away":    {func(m *testkit.Mesh) { m.Wire("a", "b").Cut() }, true, "b", map[string][]string{"new": {"at c"}}},
		"its session has ended": {before: func(m *testkit.Mesh) { m.Clean("b", "x").Disconnect(packets.CodeSuccess) }, stays: "a"},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := mergeWithoutThird(t)
				c := m.Durable("b", "x")
				expectByTopic(t, c, map[string][]string{"new": {"at a"}})
				c.Close()
				tc.before(m)
				testkit.Advance(time.Second)
				if c = m.Durable("a", "x"); c.Connack.SessionPresent != tc.present {
					t.Errorf("%+v", c.Connack)
				}
				c.Close()
				m.Wire("a", "b").Restore()
				m.Wire("a", "c").Restore()
				testkit.Advance(5 * time.Second)
				m.ExpectSessionAt("x", tc.stays)
				expectByTopic(t, m.Durable("a", "x"), tc.want)
			})
		})
	}
}

// A client without a username makes the provisional session, and then the owner of the older session resumes that.
func TestMergeIgnoresChangesByAnAnonymousClient(t *testing.T) {
	for name, clean := range map[string]bool{"UNSUBSCRIBE": false, "Clean Start": true} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b")
				owner, stranger := testkit.Durable("x"), testkit.Durable("x")
				owner.Username, stranger.CleanStart = "owner", clean
				testkit.Offline(t, m.At("b"), owner, "old", 1)
				testkit.Offline(t, m.At("b"), owner, "other", 1)
				m.Wire("a", "b").Cut()
				testkit.Advance(time.Second)
				leave(mqtttest.Dial(t, m.At("a"), stranger), "old").Close()
				leave(mqtttest.Dial(t, m.At("a"), owner), "other").Close()
				m.Wire("a", "b").Restore()
				m.ExpectSessionAt("x", "b")
				testkit.Publish(t, m.At("b"), "other", "unsubscribed by the owner", 1, false)
				testkit.Publish(t, m.At("b"), "old", "still subscribed", 1, false)
				testkit.ExpectAcross(t, mqtttest.Dial(t, m.At("b"), owner), "still subscribed")
			})
		})
	}
}

func TestUnsubscribeHoldsAfterAMerge(t *testing.T) {
	for name, tc := range map[string]struct {
		before, during func(m *testkit.Mesh, atStandIn *mqtttest.Client)
		want           []string
	}{
		"at the stand-in": {before: func(_ *testkit.Mesh, c *mqtttest.Client) { leave(c, "old") }, want: []string{"new"}},
		"and both restart": {before: func(m *testkit.Mesh, c *mqtttest.Client) {
			leave(c, "old")
			testkit.Advance(time.Second)
			m.Crash("a")
			m.Crash("b")
		}, want: []string{"new"}},
		"and it connects again": {before: func(m *testkit.Mesh, c *mqtttest.Client) {
			leave(c, "old").Close()
			m.Durable("a", "x")
		}, want: []string{"new"}},
		"and it subscribes again there": {before: func(_ *testkit.Mesh, c *mqtttest.Client) { leave(c, "old").Subscribe("old", 2) }, want: []string{"old", "new"}},
		"and it subscribes again at the heir": {before: func(m *testkit.Mesh, c *mqtttest.Client) {
			leave(c, "old").Close()
			testkit.Advance(time.Second)
			testkit.Offline(m.T, m.At("b"), testkit.Durable("x"), "old", 2)
		}, want: []string{"old", "new"}},
		"and it subscribes again at the heir, which restarts": {before: func(m *testkit.Mesh, c *mqtttest.Client) {
			leave(c, "old").Close()
			testkit.Advance(time.Second)
			testkit.Offline(m.T, m.At("b"), testkit.Durable("x"), "old", 2)
			testkit.Advance(time.Second)
			m.Crash("b")
		}, want: []string{"old", "new"}},
		"at the heir": {during: func(m *testkit.Mesh, _ *mqtttest.Client) { leave(m.Durable("b", "x"), "new").Close() }, want: []string{"old"}},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b", "c")
				c := m.ProvisionalSession()
				if tc.before != nil {
					tc.before(m, c)
				}
				m.Wire("a", "c").Cut() // the merge waits for it
				m.Wire("a", "b").Restore()
				if testkit.Advance(4 * time.Second); tc.during != nil {
					tc.during(m, c)
				}
				m.Wire("a", "c").Restore()
				testkit.Advance(time.Second)
				m.ExpectSessionAt("x", "b")
				for _, topic := range []string{"old", "new"} {
					testkit.Publish(t, m.At("b"), topic, topic, 1, false)
				}
				testkit.ExpectAcross(t, m.Durable("b", "x"), tc.want...)
			})
		})
	}
}

func TestMergeRespectsTheSubscriptionLimit(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) { o.Capabilities.MaximumSubscriptionsPerClient = 3 }, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("x"), "other", 1)
		m.ProvisionalSession().Subscribe("one too many", 1)
		m.Wire("a", "b").Restore()
		m.ExpectSessionAt("x", "b")
		for _, topic := range []string{"other", "old", "new", "one too many"} {
			testkit.Publish(t, m.At("b"), topic, topic, 1, false)
		}
		testkit.ExpectAcross(t, m.Durable("b", "x"), "other", "old", "new")
	})
}

func TestDurableSessionsOnBothSidesOfAPartitionAreMerged(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		m.Wire("a", "b").Cut()
		testkit.Advance(time.Second)
		for _, name := range m.Names {
			testkit.Offline(t, m.At(name), testkit.Durable("x"), name, 2)
			testkit.Publish(t, m.At(name), name, "kept", 2, false)
		}
		m.Wire("a", "b").Restore()
		m.ExpectSessionAt("x", "a")
		expectByTopic(t, m.Durable("b", "x"), map[string][]string{"a": {"kept"}, "b": {"kept"}})
	})
}

func TestSessionOfAnotherUserIsNotMerged(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		owner, stranger := testkit.Durable("x"), testkit.Durable("x")
		owner.Username, stranger.Username = "owner", "stranger"
		testkit.Offline(t, m.At("b"), owner, "old", 1)
		m.Wire("a", "b").Cut()
		testkit.Offline(t, m.At("a"), stranger, "secret", 1)
		testkit.Publish(t, m.At("a"), "secret", "x", 1, false)
		m.Wire("a", "b").Restore()
		m.ExpectSessionAt("x", "b")
		testkit.ExpectAcross(t, mqtttest.Dial(t, m.At("b"), owner))
	})
}

func TestMergeDisconnectsAClientWithoutAUserName(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		nameless, named := m.Durable("b", "x"), testkit.Durable("x")
		named.Username = "owner"
		m.Wire("a", "b").Cut()
		testkit.Offline(t, m.At("a"), named, "secret", 1)
		testkit.Publish(t, m.At("a"), "secret", "kept", 1, false)
		m.Wire("a", "b").Restore()
		m.ExpectSessionAt("x", "b")
		if pk := mqtttest.Expect[*packets.Disconnect](nameless); pk.Code != packets.ErrSessionTakenOver {
			t.Errorf("%+v", pk)
		}
		testkit.ExpectAcross(t, mqtttest.Dial(t, m.At("b"), named), "kept")
	})
}

// A member without a store numbers its sessions anew after a restart.
func TestMergeSparesALaterSessionOfAnotherUser(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.PlanMesh(t, nil, "a", "b", "c")
		clear(m.Disks)
		for _, name := range m.Names {
			m.Start(name)
		}
		testkit.Advance(time.Second)
		owner, stranger := testkit.Durable("x"), testkit.Durable("x")
		owner.Username, stranger.Username = "owner", "stranger"
		testkit.Offline(t, m.At("b"), owner, "old", 1)
		m.Wire("a", "b").Cut()
		testkit.Offline(t, m.At("a"), owner, "secret", 1)
		testkit.Publish(t, m.At("a"), "secret", "queued", 1, false)
		m.Wire("a", "c").Cut() // the merge waits for it
		m.Wire("a", "b").Restore()
		testkit.Advance(time.Second)
		m.Crash("b")
		testkit.Advance(time.Second)
		c := mqtttest.Dial(t, m.At("b"), stranger)
		m.Wire("a", "c").Restore()
		m.ExpectSessionAt("x", "b")
		testkit.Publish(t, m.At("b"), "secret", "later", 1, false)
		testkit.ExpectAcross(t, c)
	})
}

func TestMergeRenewsTheTargetSession(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		nameless, named := testkit.Durable("x"), testkit.Durable("x")
		nameless.Properties.SessionExpiryInterval, named.Username = 10, "owner"
		testkit.Offline(t, m.At("b"), nameless, "t", 1)
		m.Wire("a", "b").Cut()
		testkit.Offline(t, m.At("a"), named, "t", 1)
		testkit.Publish(t, m.At("a"), "t", "kept", 1, false)
		m.Wire("a", "b").Restore()
		testkit.Advance(20 * time.Second)
		if c := mqtttest.DialRefused(t, m.At("b"), nameless); c.Connack.Code != packets.ErrNotAuthorized {
			t.Errorf("%+v", c.Connack)
		}
		testkit.ExpectAcross(t, mqtttest.Dial(t, m.At("b"), named), "kept")
	})
}

func TestCleanStartOfAProvisionalSessionSurvivesARestart(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		m.ProvisionalSession().Close()
		anew := testkit.Durable("x")
		anew.CleanStart = true
		testkit.Offline(t, m.At("a"), anew, "t", 1)
		m.Crash("a")
		m.Wire("a", "b").Restore()
		m.ExpectSessionAt("x", "a")
		testkit.Advance(time.Second)
		_ = m.At("a").Notebook("members/doubts").Range("", "", func(_ string, value []byte) bool {
			t.Errorf("the store still has %s", value)
			return true
		})
	})
}

func TestMergedSubscriptionObeysTheACL(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.PlanMesh(t, nil, "a", "b")
		m.Start("a")
		m.Start("b", deniesDelivery("new"))
		m.ProvisionalSession().Close()
		testkit.Publish(t, m.At("a"), "new", "queued and denied", 1, false)
		c := m.Durable("b", "x")
		m.Wire("a", "b").Restore()
		m.ExpectSessionAt("x", "b")
		testkit.Publish(t, m.At("b"), "new", "denied", 1, false)
		testkit.Publish(t, m.At("b"), "old", "allowed", 1, false)
		testkit.ExpectAcross(t, c, "allowed")
		m.ExpectAccounted()
	})
}

// deniesDelivery keeps a topic from all subscribers.
type deniesDelivery string

func (d deniesDelivery) OnDeliveryCheck(*mqtt.Client, string) func(string) bool {
	return func(topic string) bool { return topic != string(d) }
}
