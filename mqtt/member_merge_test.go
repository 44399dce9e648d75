package mqtt_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// standIn gives x a session at b with the filter "old", cuts b off from a, and connects x at a, where it
// subscribes to "old" and "new".
func (m *mesh) standIn() *mqtttest.Client {
	m.t.Helper()
	offline(m.t, m.at("b"), durable("x"), "old", 2)
	m.wire("a", "b").cut()
	advance(4 * time.Second)
	c := m.durable("a", "x")
	c.Subscribe("old", 2)
	c.SubscribeWith(packets.Properties{SubscriptionIDs: []uint32{7}}, packets.Subscription{Filter: "new", QoS: 2})
	return c
}

// expectByTopic checks the payloads of each topic and their order, and that nothing else comes.
func expectByTopic(t *testing.T, c *mqtttest.Client, want map[string][]string) {
	t.Helper()
	n, got := 0, make(map[string][]string)
	for _, payloads := range want {
		n += len(payloads)
	}
	for _, pk := range receive(c, n) {
		got[pk.Topic] = append(got[pk.Topic], string(pk.Payload))
		if pk.Topic == "new" && !slices.Equal(pk.Properties.SubscriptionIDs, []uint32{7}) {
			t.Fatalf("%+v", pk)
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %.300s, want %.300s", fmt.Sprint(got), fmt.Sprint(want))
	}
	expectAcross(t, c)
}

func TestProvisionalSessionIsMerged(t *testing.T) {
	for name, tc := range map[string]struct {
		messages  int
		inMemory  bool
		meanwhile func(*mesh)
	}{
		"stored":                {messages: 600}, // more than are read at once
		"in memory":             {messages: 3, inMemory: true},
		"the stand-in restarts": {messages: 3, meanwhile: func(m *mesh) { m.crash("a") }},
		"the member restarts":   {messages: 3, meanwhile: func(m *mesh) { m.crash("b") }},
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := planMesh(t, nil, "a", "b")
				if tc.inMemory {
					clear(m.disks)
				}
				m.start("a")
				m.start("b")
				m.standIn().Disconnect(packets.CodeSuccess)
				var added []string
				for i := range tc.messages {
					added = append(added, fmt.Sprint(i))
					publish(t, m.at("a"), "new", added[i], 2, false)
				}
				publish(t, m.at("a"), "old", "once", 2, false)
				publish(t, m.at("b"), "new", "waits at b", 2, false)
				if tc.meanwhile != nil {
					tc.meanwhile(m)
				}
				m.wire("a", "b").slow(10 * time.Millisecond)
				m.wire("a", "b").mend()
				advance(3 * time.Second)
				m.expectSessionAt("x", "b")
				if !tc.inMemory {
					m.crash("b")
				}
				publish(t, m.at("a"), "new", "afterwards", 2, false)
				expectByTopic(t, m.durable("b", "x"), map[string][]string{"old": {"once"}, "new": append(added, "waits at b", "afterwards")})
				m.expectAccounted()
			})
		})
	}
}

// Whenever the trouble comes, and wherever a message is published during the merge, the client gets it.
func TestMergeLosesNothing(t *testing.T) {
	for name, trouble := range map[string]func(*mesh){
		"none":              func(*mesh) {},
		"the stand-in dies": func(m *mesh) { m.crash("a") },
		"the member dies":   func(m *mesh) { m.crash("b") },
		"a third is cut off": func(m *mesh) {
			m.wire("a", "c").cut()
			time.AfterFunc(3*time.Second, m.wire("a", "c").mend)
		},
		"the client returns to the stand-in": func(m *mesh) {
			m.wire("a", "b").cut()
			advance(time.Millisecond)
			m.durable("a", "x").Close()
			m.wire("a", "b").mend()
		},
	} {
		for _, at := range []int{4, 8, 12, 16} {
			t.Run(fmt.Sprint(name, at), func(t *testing.T) {
				inMesh(t, func(t *testing.T) { mergeInTrouble(t, at, trouble) })
			})
		}
	}
}

func mergeInTrouble(t *testing.T, at int, trouble func(*mesh)) {
	m := newMesh(t, "a", "b", "c")
	c, missing := m.standIn(), make(map[string]bool)
	publishAt := func(name string, i int) {
		missing[fmt.Sprint(name, i)] = true
		publish(t, m.at(name), "new", fmt.Sprint(name, i), 1, false)
	}
	publishAt("a", -1)
	mqtttest.Expect[*packets.Publish](c) // and not acknowledged
	c.Close()
	m.wire("a", "c").slow(150 * time.Millisecond)
	m.wire("b", "c").slow(600 * time.Millisecond)
	m.wire("a", "b").slow(20 * time.Millisecond)
	m.wire("a", "b").mend()
	for i := range 25 {
		for _, name := range m.names {
			publishAt(name, i)
		}
		if advance(100 * time.Millisecond); i == at {
			trouble(m)
		}
	}
	advance(10 * time.Second)
	m.expectSessionAt("x", "b")
	for c = m.durable("b", "x"); len(missing) > 0; {
		delete(missing, string(c.Message().Payload))
	}
}

func TestMergedMessagesComeBeforeNewOnes(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		m.standIn().Close()
		const waiting = 12 // they take several round trips
		for i := range waiting {
			publish(t, m.at("b"), "new", fmt.Sprint(i, strings.Repeat(" ", 900<<10)), 1, false)
		}
		m.wire("a", "b").slow(100 * time.Millisecond)
		m.wire("a", "b").mend()
		for range 40 {
			advance(100 * time.Millisecond)
			publish(t, m.at("b"), "new", "later", 1, false)
		}
		c := m.durable("b", "x")
		for i := range waiting {
			if got := strings.TrimSpace(string(c.Message().Payload)); got != fmt.Sprint(i) {
				t.Fatalf("got %s, want %d", got, i)
			}
		}
	})
}

// The client gets all else meanwhile, and nothing twice that was published at the other two.
func TestMergeLosesNothingFromAnUnreachableThirdMember(t *testing.T) {
	for name, meanwhile := range map[string]func(*mesh){
		"nothing happens":       func(*mesh) {},
		"the stand-in restarts": func(m *mesh) { m.crash("a") },
		"the third restarts":    func(m *mesh) { m.crash("c") },
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := mergeWithoutThird(t)
				c := m.durable("b", "x")
				expectByTopic(t, c, map[string][]string{"new": {"at a"}})
				meanwhile(m)
				advance(5 * time.Second)
				for _, name := range []string{"a", "b"} {
					publish(t, m.at(name), "new", "later at "+name, 2, false)
					expectByTopic(t, c, map[string][]string{"new": {"later at " + name}})
				}
				m.wire("a", "c").mend()
				advance(3 * time.Second)
				m.expectSessionAt("x", "b")
				expectByTopic(t, c, map[string][]string{"new": {"at c"}})
				m.expectAccounted()
			})
		})
	}
}

// mergeWithoutThird lets a merge go as far as it can while c has a message for it, and cannot reach the provisional session.
func mergeWithoutThird(t *testing.T) *mesh {
	m := newMesh(t, "a", "b", "c")
	m.standIn().Close()
	m.wire("a", "c").cut()
	publish(t, m.at("a"), "new", "at a", 2, false)
	publish(t, m.at("c"), "new", "at c", 2, false)
	m.wire("a", "b").mend()
	advance(time.Minute)
	return m
}

func TestMergeEndsWhenTheThirdMemberIsRemoved(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := mergeWithoutThird(t)
		m.expectSessionAt("x", "a", "b")
		if err := m.at("a").Members().Remove("c"); err != nil {
			t.Fatal(err)
		}
		advance(time.Second)
		m.expectSessionAt("x", "b")
	})
}

// The client's member is down, and then so is that of its provisional session. The second provisional session is merged into the first,
// which is merged into the oldest session.
func TestMergeIntoASessionThatIsMergedItself(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b", "c")
		offline(t, m.at("c"), durable("x"), "c", 2)
		m.wire("a", "c").cut()
		m.wire("b", "c").cut()
		offline(t, m.at("b"), durable("x"), "b", 2)
		m.wire("a", "b").cut()
		offline(t, m.at("a"), durable("x"), "a", 2)
		for _, name := range m.names {
			publish(t, m.at(name), name, "kept", 2, false)
		}
		m.wire("a", "b").mend()
		advance(time.Second) // a waits for c
		m.wire("b", "c").mend()
		advance(2 * time.Second)
		m.wire("a", "c").mend()
		advance(20 * time.Second)
		m.expectSessionAt("x", "c")
		publish(t, m.at("c"), "a", "afterwards", 2, false)
		expectByTopic(t, m.durable("c", "x"), map[string][]string{"a": {"kept", "afterwards"}, "b": {"kept"}, "c": {"kept"}})
	})
}

func leave(c *mqtttest.Client, filter string) *mqtttest.Client {
	c.Send(&packets.Unsubscribe{PacketID: 1, Filters: []string{filter}})
	mqtttest.Expect[*packets.Unsuback](c)
	return c
}

func TestMergeMovesWhatTheTargetHasSubscribedToLater(t *testing.T) {
	for name, meanwhile := range map[string]func(*mesh){
		"nothing happens":       func(*mesh) {},
		"the stand-in restarts": func(m *mesh) { m.crash("a") },
		"the member restarts":   func(m *mesh) { m.crash("b") }, // and cannot tell which filter is the older one
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := newMesh(t, "a", "b")
				c := m.standIn()
				c.Subscribe("late", 2)
				c.Close()
				publish(t, m.at("b"), "late", "waits at b", 2, false)
				publish(t, m.at("a"), "old", "at a", 1, false)
				advance(time.Second)
				offline(t, m.at("b"), durable("x"), "late", 2)
				advance(time.Second)
				meanwhile(m)
				m.wire("a", "b").mend()
				advance(3 * time.Second)
				m.expectSessionAt("x", "b")
				expectByTopic(t, m.durable("b", "x"), map[string][]string{"late": {"waits at b"}, "old": {"at a"}})
			})
		})
	}
}

// The usual case: the member dies under its client, which subscribes to the same filter at the provisional session.
func TestMergeLeavesOutWhatTheTargetHas(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		m.durable("b", "x").Subscribe("old", 2)
		advance(time.Minute)
		m.kill("b")
		offline(t, m.at("a"), durable("x"), "old", 2)
		publish(t, m.at("a"), "old", "once", 2, false)
		advance(time.Minute)
		m.start("b")
		m.expectSessionAt("x", "b")
		expectByTopic(t, m.durable("b", "x"), map[string][]string{"old": {"once"}})
	})
}

// The client is back at its member before that is linked, and subscribes again, as most do.
func TestMergeAfterTheClientHasSubscribedAgain(t *testing.T) {
	for name, meanwhile := range map[string]func(*mesh){
		"nothing happens":           func(*mesh) {},
		"the member restarts":       func(m *mesh) { m.crash("b") },
		"the member restarts twice": func(m *mesh) { m.crash("b"); advance(time.Minute); m.crash("b") },
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := newMesh(t, "a", "b")
				m.standIn().Disconnect(packets.CodeSuccess)
				publish(t, m.at("a"), "old", "once", 2, false)
				meanwhile(m)
				for range 2 {
					advance(time.Second)
					offline(t, m.at("b"), durable("x"), "old", 2)
				}
				m.wire("a", "b").mend()
				m.expectSessionAt("x", "b")
				expectByTopic(t, m.durable("b", "x"), map[string][]string{"old": {"once"}})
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
			inMesh(t, func(t *testing.T) {
				m := newMesh(t, "a", "b")
				m.standIn().Close()
				advance(time.Second)
				c := m.durable("b", "x")
				pause(c)
				c.Close()
				advance(time.Second)
				publish(t, m.at("b"), "old", "missed", 2, false)
				offline(t, m.at("b"), durable("x"), "old", 2)
				m.wire("a", "b").mend()
				m.expectSessionAt("x", "b")
				expectByTopic(t, m.durable("b", "x"), map[string][]string{"old": {"missed"}})
			})
		})
	}
}

// The message comes late from a third member, and matches a filter that the client keeps.
func TestMergeMovesWhatTheTargetUnsubscribesFrom(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b", "c")
		c := m.standIn()
		c.Subscribe("+", 2)
		c.Disconnect(packets.CodeSuccess)
		m.wire("b", "c").cut()
		publish(t, m.at("c"), "old", "waits at c", 2, false)
		m.wire("a", "c").slow(500 * time.Millisecond) // the merge waits for it
		m.wire("a", "b").mend()
		advance(500 * time.Millisecond)
		c = leave(m.durable("b", "x"), "old")
		advance(10 * time.Second)
		m.expectSessionAt("x", "b")
		expectByTopic(t, c, map[string][]string{"old": {"waits at c"}})
	})
}

func TestClientConnectsToADrainingSession(t *testing.T) {
	for name, tc := range map[string]struct {
		before  func(*mesh)
		present bool
		stays   string
		want    map[string][]string
	}{
		"it is handed on":       {func(*mesh) {}, true, "b", map[string][]string{"new": {"at c"}}},
		"its member is away":    {func(m *mesh) { m.wire("a", "b").cut() }, true, "b", map[string][]string{"new": {"at c"}}},
		"its session has ended": {before: func(m *mesh) { m.clean("b", "x").Disconnect(packets.CodeSuccess) }, stays: "a"},
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := mergeWithoutThird(t)
				c := m.durable("b", "x")
				expectByTopic(t, c, map[string][]string{"new": {"at a"}})
				c.Close()
				tc.before(m)
				advance(time.Second)
				if c = m.durable("a", "x"); c.Connack.SessionPresent != tc.present {
					t.Errorf("%+v", c.Connack)
				}
				c.Close()
				m.wire("a", "b").mend()
				m.wire("a", "c").mend()
				advance(5 * time.Second)
				m.expectSessionAt("x", tc.stays)
				expectByTopic(t, m.durable("a", "x"), tc.want)
			})
		})
	}
}

// A client without a username makes the provisional session, and then the owner of the older session resumes that.
func TestMergeIgnoresChangesByAnAnonymousClient(t *testing.T) {
	for name, clean := range map[string]bool{"UNSUBSCRIBE": false, "Clean Start": true} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := newMesh(t, "a", "b")
				owner, stranger := durable("x"), durable("x")
				owner.Username, stranger.CleanStart = "owner", clean
				offline(t, m.at("b"), owner, "old", 1)
				offline(t, m.at("b"), owner, "other", 1)
				m.wire("a", "b").cut()
				advance(time.Second)
				leave(mqtttest.Dial(t, m.at("a"), stranger), "old").Close()
				leave(mqtttest.Dial(t, m.at("a"), owner), "other").Close()
				m.wire("a", "b").mend()
				m.expectSessionAt("x", "b")
				publish(t, m.at("b"), "other", "unsubscribed by the owner", 1, false)
				publish(t, m.at("b"), "old", "still subscribed", 1, false)
				expectAcross(t, mqtttest.Dial(t, m.at("b"), owner), "still subscribed")
			})
		})
	}
}

func TestUnsubscribeHoldsAfterAMerge(t *testing.T) {
	for name, tc := range map[string]struct {
		before, during func(m *mesh, atStandIn *mqtttest.Client)
		want           []string
	}{
		"at the stand-in": {before: func(_ *mesh, c *mqtttest.Client) { leave(c, "old") }, want: []string{"new"}},
		"and both restart": {before: func(m *mesh, c *mqtttest.Client) {
			leave(c, "old")
			advance(time.Second)
			m.crash("a")
			m.crash("b")
		}, want: []string{"new"}},
		"and it connects again": {before: func(m *mesh, c *mqtttest.Client) {
			leave(c, "old").Close()
			m.durable("a", "x")
		}, want: []string{"new"}},
		"and it subscribes again there": {before: func(_ *mesh, c *mqtttest.Client) { leave(c, "old").Subscribe("old", 2) }, want: []string{"old", "new"}},
		"and it subscribes again at the heir": {before: func(m *mesh, c *mqtttest.Client) {
			leave(c, "old").Close()
			advance(time.Second)
			offline(m.t, m.at("b"), durable("x"), "old", 2)
		}, want: []string{"old", "new"}},
		"and it subscribes again at the heir, which restarts": {before: func(m *mesh, c *mqtttest.Client) {
			leave(c, "old").Close()
			advance(time.Second)
			offline(m.t, m.at("b"), durable("x"), "old", 2)
			advance(time.Second)
			m.crash("b")
		}, want: []string{"old", "new"}},
		"at the heir": {during: func(m *mesh, _ *mqtttest.Client) { leave(m.durable("b", "x"), "new").Close() }, want: []string{"old"}},
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := newMesh(t, "a", "b", "c")
				c := m.standIn()
				if tc.before != nil {
					tc.before(m, c)
				}
				m.wire("a", "c").cut() // the merge waits for it
				m.wire("a", "b").mend()
				if advance(4 * time.Second); tc.during != nil {
					tc.during(m, c)
				}
				m.wire("a", "c").mend()
				advance(time.Second)
				m.expectSessionAt("x", "b")
				for _, topic := range []string{"old", "new"} {
					publish(t, m.at("b"), topic, topic, 1, false)
				}
				expectAcross(t, m.durable("b", "x"), tc.want...)
			})
		})
	}
}

func TestMergeRespectsTheSubscriptionLimit(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMeshWith(t, func(_ string, o *mqtt.Options) { o.Capabilities.MaximumSubscriptionsPerClient = 3 }, "a", "b")
		offline(t, m.at("b"), durable("x"), "other", 1)
		m.standIn().Subscribe("one too many", 1)
		m.wire("a", "b").mend()
		m.expectSessionAt("x", "b")
		for _, topic := range []string{"other", "old", "new", "one too many"} {
			publish(t, m.at("b"), topic, topic, 1, false)
		}
		expectAcross(t, m.durable("b", "x"), "other", "old", "new")
	})
}

func TestDurableSessionsOnBothSidesOfAPartitionAreMerged(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		m.wire("a", "b").cut()
		advance(time.Second)
		for _, name := range m.names {
			offline(t, m.at(name), durable("x"), name, 2)
			publish(t, m.at(name), name, "kept", 2, false)
		}
		m.wire("a", "b").mend()
		m.expectSessionAt("x", "a")
		expectByTopic(t, m.durable("b", "x"), map[string][]string{"a": {"kept"}, "b": {"kept"}})
	})
}

func TestSessionOfAnotherUserIsNotMerged(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		owner, stranger := durable("x"), durable("x")
		owner.Username, stranger.Username = "owner", "stranger"
		offline(t, m.at("b"), owner, "old", 1)
		m.wire("a", "b").cut()
		offline(t, m.at("a"), stranger, "secret", 1)
		publish(t, m.at("a"), "secret", "x", 1, false)
		m.wire("a", "b").mend()
		m.expectSessionAt("x", "b")
		expectAcross(t, mqtttest.Dial(t, m.at("b"), owner))
	})
}

func TestMergeDisconnectsAClientWithoutAUserName(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		nameless, named := m.durable("b", "x"), durable("x")
		named.Username = "owner"
		m.wire("a", "b").cut()
		offline(t, m.at("a"), named, "secret", 1)
		publish(t, m.at("a"), "secret", "kept", 1, false)
		m.wire("a", "b").mend()
		m.expectSessionAt("x", "b")
		if pk := mqtttest.Expect[*packets.Disconnect](nameless); pk.Code != packets.ErrSessionTakenOver {
			t.Errorf("%+v", pk)
		}
		expectAcross(t, mqtttest.Dial(t, m.at("b"), named), "kept")
	})
}

// A member without a store numbers its sessions anew after a restart.
func TestMergeSparesALaterSessionOfAnotherUser(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := planMesh(t, nil, "a", "b", "c")
		clear(m.disks)
		for _, name := range m.names {
			m.start(name)
		}
		advance(time.Second)
		owner, stranger := durable("x"), durable("x")
		owner.Username, stranger.Username = "owner", "stranger"
		offline(t, m.at("b"), owner, "old", 1)
		m.wire("a", "b").cut()
		offline(t, m.at("a"), owner, "secret", 1)
		publish(t, m.at("a"), "secret", "queued", 1, false)
		m.wire("a", "c").cut() // the merge waits for it
		m.wire("a", "b").mend()
		advance(time.Second)
		m.crash("b")
		advance(time.Second)
		c := mqtttest.Dial(t, m.at("b"), stranger)
		m.wire("a", "c").mend()
		m.expectSessionAt("x", "b")
		publish(t, m.at("b"), "secret", "later", 1, false)
		expectAcross(t, c)
	})
}

func TestMergeRenewsTheTargetSession(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		nameless, named := durable("x"), durable("x")
		nameless.Properties.SessionExpiryInterval, named.Username = 10, "owner"
		offline(t, m.at("b"), nameless, "t", 1)
		m.wire("a", "b").cut()
		offline(t, m.at("a"), named, "t", 1)
		publish(t, m.at("a"), "t", "kept", 1, false)
		m.wire("a", "b").mend()
		advance(20 * time.Second)
		if c := mqtttest.DialRefused(t, m.at("b"), nameless); c.Connack.Code != packets.ErrNotAuthorized {
			t.Errorf("%+v", c.Connack)
		}
		expectAcross(t, mqtttest.Dial(t, m.at("b"), named), "kept")
	})
}

func TestCleanStartOfAProvisionalSessionSurvivesARestart(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		m.standIn().Close()
		anew := durable("x")
		anew.CleanStart = true
		offline(t, m.at("a"), anew, "t", 1)
		m.crash("a")
		m.wire("a", "b").mend()
		m.expectSessionAt("x", "a")
		advance(time.Second)
		_ = m.at("a").Notebook("members/doubts").Range("", "", func(_ string, value []byte) bool {
			t.Errorf("the store still has %s", value)
			return true
		})
	})
}

func TestMergedSubscriptionObeysTheACL(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := planMesh(t, nil, "a", "b")
		m.start("a")
		m.start("b", deniesDelivery("new"))
		m.standIn().Close()
		publish(t, m.at("a"), "new", "queued and denied", 1, false)
		c := m.durable("b", "x")
		m.wire("a", "b").mend()
		m.expectSessionAt("x", "b")
		publish(t, m.at("b"), "new", "denied", 1, false)
		publish(t, m.at("b"), "old", "allowed", 1, false)
		expectAcross(t, c, "allowed")
		m.expectAccounted()
	})
}

// deniesDelivery keeps a topic from all subscribers.
type deniesDelivery string

func (d deniesDelivery) OnDeliveryCheck(*mqtt.Client, string) func(string) bool {
	return func(topic string) bool { return topic != string(d) }
}
