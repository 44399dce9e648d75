package mqtt_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// watchWills returns three members, and a subscriber to the Wills at c.
func watchWills(t *testing.T) (*testkit.Mesh, *mqtttest.Client) {
	t.Helper()
	m := testkit.NewMesh(t, "a", "b", "c")
	w := m.Clean("c", "watcher")
	w.Subscribe("will", 1)
	return m, w
}

func TestClientThatReturnsAtAnotherMemberHasNoWillPublished(t *testing.T) {
	histories := map[string]func(m *testkit.Mesh, pk *packets.Connect){
		"while its member is down": func(m *testkit.Mesh, pk *packets.Connect) {
			c := m.Dial("b", pk)
			m.Start("a")
			testkit.Advance(time.Second)
			m.ReconnectAfterMerge(c, pk)
		},
		"when its member is back": func(m *testkit.Mesh, pk *packets.Connect) {
			m.Start("a")
			testkit.Advance(5 * time.Second)
			m.Dial("b", pk)
		},
		"and leaves while its member is down": func(m *testkit.Mesh, pk *packets.Connect) {
			m.Dial("b", pk).Disconnect(packets.CodeSuccess)
			m.Start("a")
		},
		"and leaves when its member is back": func(m *testkit.Mesh, pk *packets.Connect) {
			m.Start("a")
			testkit.Advance(5 * time.Second)
			m.Dial("b", pk).Disconnect(packets.CodeSuccess)
		},
		"and leaves, and that member restarts": func(m *testkit.Mesh, pk *packets.Connect) {
			m.Dial("b", pk).Disconnect(packets.CodeSuccess)
			testkit.Advance(time.Second)
			m.Crash("b")
			m.Start("a")
		},
		"and its member crashes again": func(m *testkit.Mesh, pk *packets.Connect) {
			m.Dial("b", pk).Disconnect(packets.CodeSuccess)
			m.Start("a")
			testkit.Advance(2 * time.Second)
			m.Crash("a")
		},
	}
	for name, history := range histories {
		for kind, pk := range map[string]*packets.Connect{"clean": testkit.DeviceWithWill(true, 0, 0), "durable": testkit.DeviceWithWill(false, 3600, 0)} {
			for end, stop := range map[string]func(*testkit.Mesh, string){"crash": (*testkit.Mesh).Kill, "shutdown": (*testkit.Mesh).Stop} {
				t.Run(fmt.Sprint(name, "/", kind, "/", end), func(t *testing.T) {
					testkit.InMesh(t, func(t *testing.T) {
						m, w := watchWills(t)
						m.Dial("a", pk)
						testkit.Advance(time.Second)
						stop(m, "a")
						testkit.Advance(time.Second)
						history(m, pk)
						testkit.Advance(2 * time.Minute)
						testkit.ExpectAcross(t, w)
					})
				})
			}
		}
	}
}

func TestWillIsPublishedUnlessItsOwnerReturns(t *testing.T) {
	owner, stranger := testkit.DeviceWithWill(true, 0, 0), mqtttest.Login("x", "stranger", "")
	owner.Username = "owner"
	for name, meanwhile := range map[string]func(*testkit.Mesh){
		"nobody comes":            func(m *testkit.Mesh) { m.Start("a") },
		"another user comes":      func(m *testkit.Mesh) { m.Dial("b", stranger); m.Start("a") },
		"a member is unreachable": func(m *testkit.Mesh) { m.Kill("b"); m.Start("a") },
		"its logins are refused": func(m *testkit.Mesh) {
			m.Start("a")
			if err := m.At("b").AddHook(testkit.RefusesAll{Err: packets.ErrNotAuthorized}, nil); err != nil {
				m.T.Fatal(err)
			}
			testkit.Advance(time.Second)
			if ack := mqtttest.DialRefused(m.T, m.At("b"), owner).Connack; !ack.Code.Failed() {
				m.T.Fatalf("%+v", ack)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m, w := watchWills(t)
				m.Dial("a", owner)
				testkit.Advance(time.Second)
				m.Kill("a")
				meanwhile(m)
				testkit.Advance(55 * time.Second)
				testkit.ExpectAcross(t, w)
				testkit.Advance(5 * time.Second)
				testkit.ExpectAcross(t, w, "offline")
			})
		})
	}
}

// The CONNECT comes in time, and is accepted only after the Will was due.
func TestPendingWillWaitsForAConnectAtAnotherMember(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m, w := watchWills(t)
		m.Dial("a", testkit.DeviceWithWill(true, 0, 0))
		testkit.Advance(time.Second)
		m.Crash("a")
		m.Wire("a", "b").Slow(400 * time.Millisecond)
		testkit.Advance(59500 * time.Millisecond)
		m.Dial("b", testkit.DeviceWithWill(true, 0, 0))
		testkit.Advance(time.Minute)
		testkit.ExpectAcross(t, w)
	})
}

// The Will became due while its member was down, by its delay or with its session.
func TestStartingMemberAsksBeforeItPublishesOverdueWills(t *testing.T) {
	for kind, pk := range map[string]*packets.Connect{"delay": testkit.DeviceWithWill(false, 3600, 10), "expiry": testkit.DeviceWithWill(false, 10, 3600)} {
		for name, tc := range map[string]struct {
			returns, cut, crash bool
			after               time.Duration
		}{
			"it has returned":           {returns: true},
			"it has not":                {after: time.Second},
			"a member does not answer":  {cut: true, after: time.Minute},
			"and there is a second one": {cut: true, crash: true, after: time.Minute},
		} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				testkit.InMesh(t, func(t *testing.T) {
					m, w := watchWills(t)
					m.Dial("a", pk).Close()
					testkit.Advance(time.Second)
					m.Kill("a")
					if tc.returns {
						m.Dial("b", testkit.DeviceWithWill(true, 0, 0))
					}
					if testkit.Advance(time.Minute); tc.cut {
						m.Wire("a", "b").Cut()
					}
					if m.Start("a"); tc.crash {
						testkit.Advance(time.Second)
						m.Crash("a")
					}
					if tc.returns {
						testkit.Advance(2 * time.Minute)
						testkit.ExpectAcross(t, w)
						return
					}
					if tc.cut {
						testkit.Advance(tc.after - 2*time.Second)
						testkit.ExpectAcross(t, w)
					}
					testkit.Advance(1500 * time.Millisecond)
					if d := testkit.TimeOf(func() { w.Message() }); d > 0 {
						t.Errorf("the Will came %s late", d)
					}
					testkit.Advance(2 * time.Minute)
					testkit.ExpectAcross(t, w)
				})
			})
		}
	}
}

func TestSessionSurvivesARestartWhileItsWillIsHeld(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m, w := watchWills(t)
		x := m.Dial("a", testkit.DeviceWithWill(false, 3600, 10))
		x.Subscribe("t", 1)
		x.Close()
		testkit.Advance(time.Second)
		if err := m.At("a").Publish("t", []byte("queued"), false, 1); err != nil {
			t.Fatal(err)
		}
		m.Kill("a")
		testkit.Advance(time.Minute)
		m.Wire("a", "b").Cut()
		m.Start("a")
		testkit.Advance(time.Second)
		m.Stop("a")
		m.Start("a")
		if info, _ := m.At("a").Session("x"); info.Queued != 1 {
			t.Errorf("the session has %d messages, want 1", info.Queued)
		}
		testkit.Advance(2 * time.Minute)
		testkit.ExpectAcross(t, w, "offline")
	})
}

func TestWillOfALaterConnectionDoesNotWaitForAnUnreachableMember(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m, w := watchWills(t)
		m.Kill("b")
		m.Crash("a")
		testkit.Advance(5 * time.Second)
		m.Dial("a", testkit.DeviceWithWill(true, 0, 0)).Close()
		if d := testkit.TimeOf(func() { w.Message() }); d > time.Second {
			t.Errorf("the Will took %s", d)
		}
	})
}

func TestWillWaitsForAClientThatAMergeDisconnects(t *testing.T) {
	for kind, pk := range map[string]*packets.Connect{"durable": testkit.DeviceWithWill(false, 3600, 0), "not durable": testkit.DeviceWithWill(false, 0, 0)} {
		for name, again := range map[string]*packets.Connect{"it returns": pk, "with Clean Start": testkit.DeviceWithWill(true, 0, 0), "it does not": nil} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				testkit.InMesh(t, func(t *testing.T) {
					m, w := watchWills(t)
					m.Durable("a", "x").Disconnect(packets.CodeSuccess)
					m.Kill("a")
					c := m.Dial("b", pk)
					m.Start("a")
					testkit.Advance(time.Second)
					c.ExpectDisconnect(packets.ErrSessionTakenOver)
					testkit.Advance(50 * time.Second)
					if testkit.ExpectAcross(t, w); again != nil {
						m.Dial("c", again)
					}
					testkit.Advance(2 * time.Minute)
					if again == nil {
						testkit.ExpectAcross(t, w, "offline")
					}
					testkit.ExpectAcross(t, w)
				})
			})
		}
	}
}

// The member has not noticed that the client has left, as after a suspension.
func TestStaleConnectionEndsWithoutItsWill(t *testing.T) {
	for kind, pk := range map[string]*packets.Connect{"clean": testkit.DeviceWithWill(true, 0, 0), "durable": testkit.DeviceWithWill(false, 3600, 0)} {
		t.Run(kind, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m, w := watchWills(t)
				stale := m.Dial("a", pk)
				m.Wire("a", "b").Cut()
				testkit.Advance(time.Second)
				c := m.Dial("b", pk)
				m.Wire("a", "b").Restore()
				testkit.Advance(time.Second)
				stale.ExpectDisconnect(packets.ErrSessionTakenOver)
				c = m.ReconnectAfterMerge(c, pk)
				testkit.Advance(2 * time.Minute)
				testkit.ExpectAcross(t, w)
				c.Close()
				testkit.ExpectAcross(t, w, "offline")
			})
		})
	}
}

func TestDiscardedSessionStaysDiscarded(t *testing.T) {
	discard := func(m *testkit.Mesh) { m.Clean("b", "x").Disconnect(packets.CodeSuccess) }
	renewAt := func(member string) func(*testkit.Mesh) {
		return func(m *testkit.Mesh) {
			discard(m)
			testkit.Offline(m.T, m.At(member), testkit.Durable("x"), "new", 1)
			testkit.Publish(m.T, m.At(member), "new", "fresh", 1, false)
		}
	}
	for name, tc := range map[string]struct {
		meanwhile func(*testkit.Mesh)
		want      []string
	}{
		"Clean Start":                  {meanwhile: discard},
		"and that member restarts":     {meanwhile: func(m *testkit.Mesh) { discard(m); testkit.Advance(time.Second); m.Crash("b") }},
		"and a new session there":      {renewAt("b"), []string{"fresh"}},
		"and a new session at a third": {func(m *testkit.Mesh) { renewAt("c")(m); m.Wire("a", "b").Slow(time.Second / 2) }, []string{"fresh"}},
		"no expiry in the CONNECT": {meanwhile: func(m *testkit.Mesh) {
			m.Dial("b", testkit.DeviceWithWill(false, 0, 0)).Disconnect(packets.CodeSuccess)
		}},
		"no expiry in the DISCONNECT": {meanwhile: func(m *testkit.Mesh) {
			pk := new(packets.Disconnect)
			pk.Properties.Set(packets.PropSessionExpiryInterval)
			m.Durable("b", "x").Send(pk)
		}},
		"by another user": {func(m *testkit.Mesh) {
			m.Dial("b", mqtttest.Login("x", "stranger", "")).Disconnect(packets.CodeSuccess)
		}, []string{"stale"}},
		"before the session was used again": {func(m *testkit.Mesh) {
			discard(m)
			m.Wire("a", "b").Cut()
			m.Start("a")
			testkit.Advance(5 * time.Second)
			m.Durable("a", "x").Close()
			testkit.Advance(time.Second)
			m.Kill("a")
			m.Wire("a", "b").Restore()
		}, []string{"stale"}},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m, pk := testkit.NewMesh(t, "a", "b", "c"), testkit.Durable("x")
				if name == "by another user" {
					pk.Username = "owner"
				}
				testkit.Offline(t, m.At("a"), pk, "old", 1)
				testkit.Publish(t, m.At("c"), "old", "stale", 1, false)
				testkit.Advance(time.Second)
				m.Kill("a")
				testkit.Advance(time.Second)
				tc.meanwhile(m)
				testkit.Advance(time.Second)
				m.Start("a")
				testkit.Advance(5 * time.Second)
				m.Crash("a")
				testkit.Advance(5 * time.Second)
				c := m.Dial("b", pk)
				testkit.ExpectPresent(t, c, tc.want != nil)
				testkit.ExpectAcross(t, c, tc.want...)
				m.ExpectNoConflicts(m.Names...)
			})
		})
	}
}

// The member dies during a merge, and an empty one replaces it under its name.
func TestRemovedMemberLeavesNoMergeBehind(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b", "c")
		m.ProvisionalSession().Close()
		m.Clean("a", "y").Close()
		m.Wire("a", "c").Cut() // the merge waits for it
		m.Wire("a", "b").Restore()
		testkit.Publish(t, m.At("a"), "new", "kept", 1, false)
		testkit.Advance(time.Second)
		m.Kill("b")
		m.Clean("a", "z").Close()
		m.Wire("a", "c").Restore()
		members := m.At("a").Members()
		if err := members.Remove("b"); err != nil {
			t.Fatal(err)
		}
		m.ExpectNoConflicts("a")
		m.Disks["b"] = testkit.NewDisk()
		m.Start("b")
		m.Crash("a")
		testkit.Advance(20 * time.Second)
		m.ExpectSessionAt("x", "a")
		testkit.ExpectAcross(t, m.Durable("b", "x"), "kept")
	})
}

// The client moves from a to b, and on when b goes down too. a returns before b, whose Will is then that of an old connection.
func TestOnlyTheWillOfTheLatestConnectionApplies(t *testing.T) {
	pk := testkit.DeviceWithWill(false, 3600, 0)
	for name, tc := range map[string]struct {
		history func(m *testkit.Mesh)
		want    []string
	}{
		"it disconnects at c": {history: func(m *testkit.Mesh) { m.Dial("c", pk).Disconnect(packets.CodeSuccess); m.Start("a") }},
		"it dies at c":        {func(m *testkit.Mesh) { m.Dial("c", pk).Close(); m.Start("a") }, []string{"offline"}},
		"it does not return from the merge": {func(m *testkit.Mesh) {
			c := m.Dial("c", pk)
			m.Start("a")
			testkit.Advance(time.Second)
			c.ExpectDisconnect(packets.ErrSessionTakenOver)
		}, []string{"offline"}},
		"it disconnects at a": {history: func(m *testkit.Mesh) {
			m.Start("a")
			testkit.Advance(4 * time.Second)
			m.Dial("a", pk).Disconnect(packets.CodeSuccess)
		}},
		"it disconnects at c, and a restarts again": {history: func(m *testkit.Mesh) {
			m.Dial("c", pk).Disconnect(packets.CodeSuccess)
			m.Start("a")
			testkit.Advance(5 * time.Second)
			m.Crash("a")
		}},
		"it does not return from the merge, and a restarts again": {func(m *testkit.Mesh) {
			m.Dial("c", pk)
			m.Start("a")
			testkit.Advance(5 * time.Second)
			m.Crash("a")
		}, []string{"offline"}},
		"it has died with b": {func(m *testkit.Mesh) { m.Start("a") }, []string{"offline"}},
	} {
		for end, stop := range map[string]func(*testkit.Mesh, string){"crash": (*testkit.Mesh).Kill, "shutdown": (*testkit.Mesh).Stop} {
			t.Run(name+"/"+end, func(t *testing.T) {
				testkit.InMesh(t, func(t *testing.T) {
					m, w := watchWills(t)
					m.Dial("a", pk)
					testkit.Advance(time.Second)
					stop(m, "a")
					testkit.Advance(time.Second)
					m.Dial("b", pk)
					testkit.Advance(time.Second)
					stop(m, "b")
					testkit.Advance(time.Second)
					tc.history(m)
					testkit.Advance(5 * time.Second)
					m.Wire("b", "c").Slow(time.Second / 2) // b hears from a first
					m.Start("b")
					testkit.Advance(3 * time.Minute)
					testkit.ExpectAcross(t, w, tc.want...)
				})
			})
		}
	}
}

func TestConnectTimesEndWithTheirSessions(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		expectTimes := func(want int) {
			t.Helper()
			testkit.Advance(time.Second)
			got := 0
			_ = m.At("a").Notebook("members/connects").Range("", "", func(string, []byte) bool { got++; return true })
			if got != want {
				t.Fatalf("%d times are stored, want %d", got, want)
			}
		}
		m.Durable("a", "y").Close()
		c := m.Dial("a", testkit.DeviceWithWill(true, 0, 0))
		expectTimes(2)
		c.Disconnect(packets.CodeSuccess)
		expectTimes(1)
		m.Crash("a")
		expectTimes(1)
		m.Clean("a", "y")
		expectTimes(0)
	})
}

func TestReturnAtAnotherMemberExtendsTheDelay(t *testing.T) {
	for name, pk := range map[string]*packets.Connect{"clean": testkit.DeviceWithWill(true, 0, 0), "resumed": testkit.DeviceWithWill(false, 3600, 0), "replaced": testkit.DeviceWithWill(true, 3600, 0)} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b")
				m.Dial("a", pk)
				testkit.Advance(time.Second)
				m.Crash("a")
				testkit.Advance(5 * time.Second)
				m.Dial("b", pk)
				testkit.Advance(time.Second)
				if n := mqtt.CountedReturns(m.At("a").Server); n != 1 {
					t.Errorf("counted %d returns, want 1", n)
				}
			})
		})
	}
}
