package migration

import (
	"testing"
	"testing/synctest"
	"time"
)

func list(all ...string) []string { return all }

// settle lets all merges finish.
func settle() {
	<-time.After(time.Minute)
	synctest.Wait()
}

func TestClaimFindsSessionAtPeer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b := newPair(t)
		link(t, a, b)
		if first, second := a.connect("c", false, "x"), b.connect("c", false); first != "" || second != "a" {
			t.Errorf("the session is at %q for the first CONNECT and at %q for the second", first, second)
		}
		if a.InConflict("c") || a.AssignsIDs() {
			t.Error("a conflict without an unreachable member")
		}
	})
}

func TestMemberReturns(t *testing.T) {
	t.Parallel()
	// The client has a session at b with the filter "old", and connects to a while the two are not linked.
	for name, c := range map[string]struct {
		cleanStart       bool
		meanwhile        func(a *member)
		filtersA, queueA []string
		filtersB, queueB []string
	}{
		"the provisional session is merged": {
			filtersB: list("old", "new"), queueB: list("old", "new", "new", "new"),
		},
		"the merge survives a restart": {
			meanwhile: func(a *member) { a.start("a", "b") },
			filtersB:  list("old", "new"), queueB: list("old", "new", "new", "new"),
		},
		"an UNSUBSCRIBE applies to the target": {
			meanwhile: func(a *member) {
				a.sessions["c"].filters = list("new")
				a.Unsubscribed("c", list("old"), nil)
			},
			filtersB: list("new"), queueB: list("old", "old", "new", "new", "new"),
		},
		"Clean Start discards the older session": {
			cleanStart: true, filtersA: list("old", "new"), queueA: list("old", "new", "new", "new"),
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				a, b := newPair(t)
				b.add("c", State{Expiry: 60, ConnectedAt: time.Now().UnixMicro()}, list("old"))
				a.connect("c", c.cleanStart, "old", "new")
				if !a.InConflict("c") || !a.AssignsIDs() {
					t.Fatal("the session is not provisional")
				}
				a.publish("c", "old", "new", "new", "new")
				b.publish("c", "old") // the same message, which the target gets by its own filter
				if c.meanwhile != nil {
					c.meanwhile(a)
				}
				link(t, a, b)
				settle()
				a.expect(t, "c", c.filtersA, c.queueA)
				b.expect(t, "c", c.filtersB, c.queueB)
				if a.AssignsIDs() || b.AssignsIDs() {
					t.Error("messages still get IDs")
				}
			})
		})
	}
}

func TestFirstNameWinsIfBothAreProvisional(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b := newPair(t)
		b.connect("c", false, "at-b")
		a.connect("c", false, "at-a")
		link(t, a, b)
		settle()
		a.expect(t, "c", list("at-a", "at-b"), nil)
		b.expect(t, "c", nil, nil)
	})
}

func TestLeaveMovesSessions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b := newPair(t)
		link(t, a, b)
		a.connect("c", false, "x")
		a.publish("c", "x", "x")
		a.Leave()
		settle()
		a.expect(t, "c", nil, nil)
		b.expect(t, "c", list("x"), list("x", "x"))
	})
}

func TestQuiescenceNeedsTwoCleanRounds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b := newPair(t)
		link(t, a, b)
		mergeStarted := b.LastBarrier()
		for round, want := range []bool{false, true} {
			b.CheckQuiescence()
			synctest.Wait()
			if got := b.Quiescent() > mergeStarted; got != want {
				t.Errorf("quiescent after round %d: %t", round+1, got)
			}
		}
	})
}

// Stores and members of release 0.3.0 use these names.
func TestJSONNames(t *testing.T) {
	t.Parallel()
	address := Address{"c", 1, "u"}
	for want, v := range map[string]any{
		`{"member":"b","client_id":"c","heir":{"client_id":"c","filters":["f"]},"merges":true,"bequest":3,"awaits":["d"],"clean":true}`: conflict{
			Member: "b", ClientID: "c", Target: &SessionInfo{ClientID: "c", Filters: list("f")}, Merges: true, TransferID: 3, Awaits: list("d"),
			pendingChanges: pendingChanges{Clean: true},
		},
		`{"client_id":"c","number":1,"owner":"u","had":"AQ==","bequest":3,"heard_at":4,"flows":[{"turn":5,"packet_id":6,"message":{"identity":7,"topic":"t"}}]}`: InflightState{
			Address: address, Acked: []byte{1}, TransferID: 3, LastPacketAt: 4, Flows: []*Flow{{5, 6, &FlowMessage{Key: 7, Topic: "t"}}},
		},
		`{"client_id":"c","number":1,"owner":"u","stamp":2,"echo":3,"echoed":4,"census":true,"stand_ins":true}`: TransferRecord{
			Address: address, MessageID: 2, Barrier: 3, BarrierAck: 4, Quiescence: true, HasProvisional: true, Payload: []byte("p"), Via: "d",
		},
	} {
		if got := string(encode(v)); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
