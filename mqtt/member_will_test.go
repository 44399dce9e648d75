package mqtt_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// device is the CONNECT of x with the Will "offline". A delay and an expiry are in seconds.
func device(cleanStart bool, expiry, delay uint32) *packets.Connect {
	pk := withWill(durable("x"), "offline")
	pk.CleanStart, pk.Properties.SessionExpiryInterval = cleanStart, expiry
	pk.Will.QoS, pk.Will.Properties.WillDelayInterval = 1, delay
	return pk
}

func (m *mesh) dial(member string, pk *packets.Connect) *mqtttest.Client {
	m.t.Helper()
	return mqtttest.Dial(m.t, m.at(member), pk)
}

// stop shuts a member down gracefully.
func (m *mesh) stop(name string) {
	m.t.Helper()
	if err := m.at(name).Shutdown(m.t.Context()); err != nil {
		m.t.Fatal(err)
	}
	m.kill(name)
}

// watchWills returns three members, and a subscriber to the Wills at c.
func watchWills(t *testing.T) (*mesh, *mqtttest.Client) {
	t.Helper()
	m := newMesh(t, "a", "b", "c")
	w := m.clean("c", "watcher")
	w.Subscribe("will", 1)
	return m, w
}

// reconnectAfterMerge connects again if the broker has closed the connection to merge its session.
func (m *mesh) reconnectAfterMerge(c *mqtttest.Client, pk *packets.Connect) *mqtttest.Client {
	m.t.Helper()
	if pk.CleanStart {
		return c
	}
	c.ExpectDisconnect(packets.ErrSessionTakenOver)
	return m.dial("b", pk)
}

func TestClientThatReturnsAtAnotherMemberHasNoWillPublished(t *testing.T) {
	histories := map[string]func(m *mesh, pk *packets.Connect){
		"while its member is down": func(m *mesh, pk *packets.Connect) {
			c := m.dial("b", pk)
			m.start("a")
			advance(time.Second)
			m.reconnectAfterMerge(c, pk)
		},
		"when its member is back": func(m *mesh, pk *packets.Connect) {
			m.start("a")
			advance(5 * time.Second)
			m.dial("b", pk)
		},
		"and leaves while its member is down": func(m *mesh, pk *packets.Connect) {
			m.dial("b", pk).Disconnect(packets.CodeSuccess)
			m.start("a")
		},
		"and leaves when its member is back": func(m *mesh, pk *packets.Connect) {
			m.start("a")
			advance(5 * time.Second)
			m.dial("b", pk).Disconnect(packets.CodeSuccess)
		},
		"and leaves, and that member restarts": func(m *mesh, pk *packets.Connect) {
			m.dial("b", pk).Disconnect(packets.CodeSuccess)
			advance(time.Second)
			m.crash("b")
			m.start("a")
		},
		"and its member crashes again": func(m *mesh, pk *packets.Connect) {
			m.dial("b", pk).Disconnect(packets.CodeSuccess)
			m.start("a")
			advance(2 * time.Second)
			m.crash("a")
		},
	}
	for name, history := range histories {
		for kind, pk := range map[string]*packets.Connect{"clean": device(true, 0, 0), "durable": device(false, 3600, 0)} {
			for end, stop := range map[string]func(*mesh, string){"crash": (*mesh).kill, "shutdown": (*mesh).stop} {
				t.Run(fmt.Sprint(name, "/", kind, "/", end), func(t *testing.T) {
					inMesh(t, func(t *testing.T) {
						m, w := watchWills(t)
						m.dial("a", pk)
						advance(time.Second)
						stop(m, "a")
						advance(time.Second)
						history(m, pk)
						advance(2 * time.Minute)
						expectAcross(t, w)
					})
				})
			}
		}
	}
}

func TestWillIsPublishedUnlessItsOwnerReturns(t *testing.T) {
	owner, stranger := device(true, 0, 0), mqtttest.Login("x", "stranger", "")
	owner.Username = "owner"
	for name, meanwhile := range map[string]func(*mesh){
		"nobody comes":            func(m *mesh) { m.start("a") },
		"another user comes":      func(m *mesh) { m.dial("b", stranger); m.start("a") },
		"a member is unreachable": func(m *mesh) { m.kill("b"); m.start("a") },
		"its logins are refused": func(m *mesh) {
			m.start("a")
			if err := m.at("b").AddHook(refusesAll{packets.ErrNotAuthorized}, nil); err != nil {
				m.t.Fatal(err)
			}
			advance(time.Second)
			if ack := mqtttest.DialRefused(m.t, m.at("b"), owner).Connack; !ack.Code.Failed() {
				m.t.Fatalf("%+v", ack)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m, w := watchWills(t)
				m.dial("a", owner)
				advance(time.Second)
				m.kill("a")
				meanwhile(m)
				advance(55 * time.Second)
				expectAcross(t, w)
				advance(5 * time.Second)
				expectAcross(t, w, "offline")
			})
		})
	}
}

// The CONNECT comes in time, and is accepted only after the Will was due.
func TestPendingWillWaitsForAConnectAtAnotherMember(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m, w := watchWills(t)
		m.dial("a", device(true, 0, 0))
		advance(time.Second)
		m.crash("a")
		m.wire("a", "b").slow(400 * time.Millisecond)
		advance(59500 * time.Millisecond)
		m.dial("b", device(true, 0, 0))
		advance(time.Minute)
		expectAcross(t, w)
	})
}

// The Will became due while its member was down, by its delay or with its session.
func TestStartingMemberAsksBeforeItPublishesOverdueWills(t *testing.T) {
	for kind, pk := range map[string]*packets.Connect{"delay": device(false, 3600, 10), "expiry": device(false, 10, 3600)} {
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
				inMesh(t, func(t *testing.T) {
					m, w := watchWills(t)
					m.dial("a", pk).Close()
					advance(time.Second)
					m.kill("a")
					if tc.returns {
						m.dial("b", device(true, 0, 0))
					}
					if advance(time.Minute); tc.cut {
						m.wire("a", "b").cut()
					}
					if m.start("a"); tc.crash {
						advance(time.Second)
						m.crash("a")
					}
					if tc.returns {
						advance(2 * time.Minute)
						expectAcross(t, w)
						return
					}
					if tc.cut {
						advance(tc.after - 2*time.Second)
						expectAcross(t, w)
					}
					advance(1500 * time.Millisecond)
					if d := took(func() { w.Message() }); d > 0 {
						t.Errorf("the Will came %s late", d)
					}
					advance(2 * time.Minute)
					expectAcross(t, w)
				})
			})
		}
	}
}

func TestSessionSurvivesARestartWhileItsWillIsHeld(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m, w := watchWills(t)
		x := m.dial("a", device(false, 3600, 10))
		x.Subscribe("t", 1)
		x.Close()
		advance(time.Second)
		if err := m.at("a").Publish("t", []byte("queued"), false, 1); err != nil {
			t.Fatal(err)
		}
		m.kill("a")
		advance(time.Minute)
		m.wire("a", "b").cut()
		m.start("a")
		advance(time.Second)
		m.stop("a")
		m.start("a")
		if info, _ := m.at("a").Session("x"); info.Queued != 1 {
			t.Errorf("the session has %d messages, want 1", info.Queued)
		}
		advance(2 * time.Minute)
		expectAcross(t, w, "offline")
	})
}

func TestWillOfALaterConnectionDoesNotWaitForAnUnreachableMember(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m, w := watchWills(t)
		m.kill("b")
		m.crash("a")
		advance(5 * time.Second)
		m.dial("a", device(true, 0, 0)).Close()
		if d := took(func() { w.Message() }); d > time.Second {
			t.Errorf("the Will took %s", d)
		}
	})
}

func TestWillWaitsForAClientThatAMergeDisconnects(t *testing.T) {
	for kind, pk := range map[string]*packets.Connect{"durable": device(false, 3600, 0), "not durable": device(false, 0, 0)} {
		for name, again := range map[string]*packets.Connect{"it returns": pk, "with Clean Start": device(true, 0, 0), "it does not": nil} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				inMesh(t, func(t *testing.T) {
					m, w := watchWills(t)
					m.durable("a", "x").Disconnect(packets.CodeSuccess)
					m.kill("a")
					c := m.dial("b", pk)
					m.start("a")
					advance(time.Second)
					c.ExpectDisconnect(packets.ErrSessionTakenOver)
					advance(50 * time.Second)
					if expectAcross(t, w); again != nil {
						m.dial("c", again)
					}
					advance(2 * time.Minute)
					if again == nil {
						expectAcross(t, w, "offline")
					}
					expectAcross(t, w)
				})
			})
		}
	}
}

// The member has not noticed that the client has left, as after a suspension.
func TestStaleConnectionEndsWithoutItsWill(t *testing.T) {
	for kind, pk := range map[string]*packets.Connect{"clean": device(true, 0, 0), "durable": device(false, 3600, 0)} {
		t.Run(kind, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m, w := watchWills(t)
				stale := m.dial("a", pk)
				m.wire("a", "b").cut()
				advance(time.Second)
				c := m.dial("b", pk)
				m.wire("a", "b").mend()
				advance(time.Second)
				stale.ExpectDisconnect(packets.ErrSessionTakenOver)
				c = m.reconnectAfterMerge(c, pk)
				advance(2 * time.Minute)
				expectAcross(t, w)
				c.Close()
				expectAcross(t, w, "offline")
			})
		})
	}
}

func TestDiscardedSessionStaysDiscarded(t *testing.T) {
	discard := func(m *mesh) { m.clean("b", "x").Disconnect(packets.CodeSuccess) }
	renewAt := func(member string) func(*mesh) {
		return func(m *mesh) {
			discard(m)
			offline(m.t, m.at(member), durable("x"), "new", 1)
			publish(m.t, m.at(member), "new", "fresh", 1, false)
		}
	}
	for name, tc := range map[string]struct {
		meanwhile func(*mesh)
		want      []string
	}{
		"Clean Start":                  {meanwhile: discard},
		"and that member restarts":     {meanwhile: func(m *mesh) { discard(m); advance(time.Second); m.crash("b") }},
		"and a new session there":      {renewAt("b"), []string{"fresh"}},
		"and a new session at a third": {func(m *mesh) { renewAt("c")(m); m.wire("a", "b").slow(time.Second / 2) }, []string{"fresh"}},
		"no expiry in the CONNECT":     {meanwhile: func(m *mesh) { m.dial("b", device(false, 0, 0)).Disconnect(packets.CodeSuccess) }},
		"no expiry in the DISCONNECT": {meanwhile: func(m *mesh) {
			pk := new(packets.Disconnect)
			pk.Properties.Set(packets.PropSessionExpiryInterval)
			m.durable("b", "x").Send(pk)
		}},
		"by another user": {func(m *mesh) { m.dial("b", mqtttest.Login("x", "stranger", "")).Disconnect(packets.CodeSuccess) }, []string{"stale"}},
		"before the session was used again": {func(m *mesh) {
			discard(m)
			m.wire("a", "b").cut()
			m.start("a")
			advance(5 * time.Second)
			m.durable("a", "x").Close()
			advance(time.Second)
			m.kill("a")
			m.wire("a", "b").mend()
		}, []string{"stale"}},
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m, pk := newMesh(t, "a", "b", "c"), durable("x")
				if name == "by another user" {
					pk.Username = "owner"
				}
				offline(t, m.at("a"), pk, "old", 1)
				publish(t, m.at("c"), "old", "stale", 1, false)
				advance(time.Second)
				m.kill("a")
				advance(time.Second)
				tc.meanwhile(m)
				advance(time.Second)
				m.start("a")
				advance(5 * time.Second)
				m.crash("a")
				advance(5 * time.Second)
				c := m.dial("b", pk)
				expectPresent(t, c, tc.want != nil)
				expectAcross(t, c, tc.want...)
				m.expectNoConflicts(m.names...)
			})
		})
	}
}

func (m *mesh) expectNoConflicts(names ...string) {
	m.t.Helper()
	advance(time.Second)
	for _, name := range names {
		_ = m.at(name).Notebook("members/doubts").Range("", "", func(_ string, value []byte) bool {
			m.t.Errorf("%s still has %s", name, value)
			return false
		})
	}
}

// The member dies during a merge, and an empty one replaces it under its name.
func TestRemovedMemberLeavesNoMergeBehind(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b", "c")
		m.standIn().Close()
		m.clean("a", "y").Close()
		m.wire("a", "c").cut() // the merge waits for it
		m.wire("a", "b").mend()
		publish(t, m.at("a"), "new", "kept", 1, false)
		advance(time.Second)
		m.kill("b")
		m.clean("a", "z").Close()
		m.wire("a", "c").mend()
		members := m.at("a").Members()
		if err := members.Remove("b"); err != nil {
			t.Fatal(err)
		}
		m.expectNoConflicts("a")
		m.disks["b"] = newDisk()
		m.start("b")
		m.crash("a")
		advance(20 * time.Second)
		m.expectSessionAt("x", "a")
		expectAcross(t, m.durable("b", "x"), "kept")
	})
}

// The client moves from a to b, and on when b goes down too. a returns before b, whose Will is then that of an old connection.
func TestOnlyTheWillOfTheLatestConnectionApplies(t *testing.T) {
	pk := device(false, 3600, 0)
	for name, tc := range map[string]struct {
		history func(m *mesh)
		want    []string
	}{
		"it disconnects at c": {history: func(m *mesh) { m.dial("c", pk).Disconnect(packets.CodeSuccess); m.start("a") }},
		"it dies at c":        {func(m *mesh) { m.dial("c", pk).Close(); m.start("a") }, []string{"offline"}},
		"it does not return from the merge": {func(m *mesh) {
			c := m.dial("c", pk)
			m.start("a")
			advance(time.Second)
			c.ExpectDisconnect(packets.ErrSessionTakenOver)
		}, []string{"offline"}},
		"it disconnects at a": {history: func(m *mesh) {
			m.start("a")
			advance(4 * time.Second)
			m.dial("a", pk).Disconnect(packets.CodeSuccess)
		}},
		"it disconnects at c, and a restarts again": {history: func(m *mesh) {
			m.dial("c", pk).Disconnect(packets.CodeSuccess)
			m.start("a")
			advance(5 * time.Second)
			m.crash("a")
		}},
		"it does not return from the merge, and a restarts again": {func(m *mesh) {
			m.dial("c", pk)
			m.start("a")
			advance(5 * time.Second)
			m.crash("a")
		}, []string{"offline"}},
		"it has died with b": {func(m *mesh) { m.start("a") }, []string{"offline"}},
	} {
		for end, stop := range map[string]func(*mesh, string){"crash": (*mesh).kill, "shutdown": (*mesh).stop} {
			t.Run(name+"/"+end, func(t *testing.T) {
				inMesh(t, func(t *testing.T) {
					m, w := watchWills(t)
					m.dial("a", pk)
					advance(time.Second)
					stop(m, "a")
					advance(time.Second)
					m.dial("b", pk)
					advance(time.Second)
					stop(m, "b")
					advance(time.Second)
					tc.history(m)
					advance(5 * time.Second)
					m.wire("b", "c").slow(time.Second / 2) // b hears from a first
					m.start("b")
					advance(3 * time.Minute)
					expectAcross(t, w, tc.want...)
				})
			})
		}
	}
}

func TestConnectTimesEndWithTheirSessions(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		expectTimes := func(want int) {
			t.Helper()
			advance(time.Second)
			got := 0
			_ = m.at("a").Notebook("members/connects").Range("", "", func(string, []byte) bool { got++; return true })
			if got != want {
				t.Fatalf("%d times are stored, want %d", got, want)
			}
		}
		m.durable("a", "y").Close()
		c := m.dial("a", device(true, 0, 0))
		expectTimes(2)
		c.Disconnect(packets.CodeSuccess)
		expectTimes(1)
		m.crash("a")
		expectTimes(1)
		m.clean("a", "y")
		expectTimes(0)
	})
}

func TestReturnAtAnotherMemberExtendsTheDelay(t *testing.T) {
	for name, pk := range map[string]*packets.Connect{"clean": device(true, 0, 0), "resumed": device(false, 3600, 0), "replaced": device(true, 3600, 0)} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := newMesh(t, "a", "b")
				m.dial("a", pk)
				advance(time.Second)
				m.crash("a")
				advance(5 * time.Second)
				m.dial("b", pk)
				advance(time.Second)
				if n := mqtt.CountedReturns(m.at("a").Server); n != 1 {
					t.Errorf("counted %d returns, want 1", n)
				}
			})
		})
	}
}
