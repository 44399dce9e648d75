package members

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// keepingMesh has members that keep s/# within the bounds of h.
func keepingMesh(t *testing.T, h mqtt.MessageHistory, names ...string) *testkit.Mesh {
	t.Helper()
	return testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) { o.MessageHistories = testkit.HistoryOptions(h).MessageHistories }, names...)
}

func TestReturningMemberHasTheHistoryInTimeOrder(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := keepingMesh(t, mqtt.MessageHistory{}, "a", "b", "c")
		m.PublishAndWait("c", "s/1", "1", 1)
		testkit.Advance(time.Minute) // c is not new any more
		m.Kill("c")
		testkit.Advance(time.Minute)
		m.PublishAndWait("a", "s/1", "2", 1)
		m.PublishAndWait("b", "s/1", "3", 2)
		m.PublishAndWait("a", "s/2", "4", 0)
		m.PublishAndWait("b", "s/1", "5", 0)
		m.PublishAndWait("a", "s/1", "6", 1)
		testkit.Advance(time.Minute)
		m.Wire("a", "c").Slow(300 * time.Millisecond)
		m.Start("c")
		all, last := m.Durable("c", "all"), m.Clean("c", "last")
		testkit.SubscribeSince(all, packets.V311, "s/#", "1h", 1)
		testkit.SubscribeSince(last, packets.V311, "s/#", "1", 0)
		testkit.Advance(5 * time.Second)
		m.PublishAndWait("b", "s/1", "7", 1)
		testkit.ExpectAcross(t, all, "1", "2", "3", "4", "5", "6", "7")
		testkit.ExpectAcross(t, last, "4", "6", "7")
		m.ExpectHistory(mqtt.HistoryQuery{Filter: "#"}, "1", "2", "3", "4", "5", "6", "7")
		if n := m.At("c").MessageHistories()[0].Messages; n != 7 {
			t.Errorf("it stores %d messages", n)
		}
	})
}

func TestNewMemberFetchesTheHistory(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := keepingMesh(t, mqtt.MessageHistory{MaximumMessages: 20}, "a", "b", "c")
		var want []string
		for i := range 18 { // which are several pages
			want = append(want, fmt.Sprint(i))
			m.PublishAndWait(m.Names[i%3], "s/1", want[i]+strings.Repeat(" ", 150_000), byte(i/3%3))
		}
		m.Kill("b")
		m.Kill("c")
		m.Disks["c"] = testkit.NewDisk()
		m.Start("c")
		for _, payload := range []string{"x", "y", "z"} {
			want = append(want, payload)
			m.PublishAndWait("c", "s/1", payload, 1)
		}
		testkit.Advance(time.Minute)
		if got, _ := m.HistoryAt("c", mqtt.HistoryQuery{Filter: "s/1"}); !slices.Equal(got, want[1:]) {
			t.Fatalf("while b is away: %q, want %q", got, want[1:])
		}
		m.Start("b")
		testkit.Advance(time.Minute)
		m.Crash("c")
		testkit.Advance(time.Minute)
		m.ExpectHistory(mqtt.HistoryQuery{Filter: "s/1"}, want[1:]...)
		m.ExpectHistory(mqtt.HistoryQuery{Filter: "s/1", Last: 4}, "17", "x", "y", "z")
	})
}

func TestReadersDoNotWaitLongForAMemberThatHangs(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := keepingMesh(t, mqtt.MessageHistory{}, "a", "b")
		m.PublishAndWait("b", "s/1", "1", 1)
		m.Wire("a", "b").Cut()
		testkit.Advance(time.Minute)
		m.PublishAndWait("a", "s/1", "2", 0)
		release := m.Disks["a"].HoldReads()
		for m.Wire("a", "b").Restore(); !m.Status("b", "a").Linked; {
			testkit.Advance(100 * time.Millisecond)
		}
		began, sub := time.Now(), m.Clean("b", "sub")
		testkit.SubscribeSince(sub, packets.V311, "s/#", "1h", 1)
		got, _ := m.HistoryAt("b", mqtt.HistoryQuery{Filter: "#"})
		testkit.ExpectAcross(t, sub, "1")
		if took := time.Since(began); took < time.Second || took > 4*time.Second || !slices.Equal(got, []string{"1"}) {
			t.Errorf("%q after %v", got, took)
		}
		release()
		testkit.Advance(time.Second)
		m.ExpectHistory(mqtt.HistoryQuery{Filter: "#"}, "1", "2")
	})
}

// A reader waits for all of a fetch that makes progress, however long it is.
func TestInterruptedFetchResumes(t *testing.T) {
	need.FullRun(t)
	testkit.InMesh(t, func(t *testing.T) {
		const pages, trip = 16, time.Second
		m := keepingMesh(t, mqtt.MessageHistory{}, "a", "b", "c")
		var want []string
		for i := range pages {
			want = append(want, fmt.Sprint(i))
			m.PublishAndWait(m.Names[i%2], "s/1", want[i]+strings.Repeat(" ", 1<<20), 1)
		}
		testkit.Advance(time.Minute)
		m.Kill("b") // whose messages a has to give, too
		m.Kill("c")
		m.Disks["c"] = testkit.NewDisk()
		m.Wire("a", "c").Slow(trip / 2)
		for m.Start("c"); m.At("c").MessageHistories()[0].Messages < pages-5; {
			testkit.Advance(trip / 10)
		}
		for m.Crash("c"); !m.Status("c", "a").Linked; {
			testkit.Advance(trip / 10)
		}
		began := time.Now()
		got, _ := m.HistoryAt("c", mqtt.HistoryQuery{Filter: "#"})
		if took := time.Since(began); took > pages*trip/2 || !slices.Equal(got, want) {
			t.Errorf("%q after %v", got, took)
		}
	})
}

func TestLateMessagesAreRemovedAtTheirAge(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := keepingMesh(t, mqtt.MessageHistory{MaximumAge: 6 * time.Minute}, "a", "b")
		m.Wire("a", "b").Cut()
		testkit.Advance(5 * time.Second)
		m.PublishAndWait("a", "s/1", "queued", 1)
		testkit.Advance(time.Minute)
		m.PublishAndWait("a", "s/1", "fetched", 0)
		testkit.Advance(3 * time.Minute)
		m.PublishAndWait("b", "s/1", "before", 1)
		m.Wire("a", "b").Restore()
		testkit.Advance(30 * time.Second)
		m.PublishAndWait("b", "s/1", "after", 1)
		m.ExpectHistory(mqtt.HistoryQuery{Filter: "#"}, "queued", "fetched", "before", "after")
		for _, want := range []int64{4, 4, 3, 2} {
			m.Crash("b")
			if n := m.At("b").MessageHistories()[0].Messages; n != want {
				t.Fatalf("b stores %d messages, want %d", n, want)
			}
			testkit.Advance(time.Minute)
		}
		m.ExpectHistory(mqtt.HistoryQuery{Filter: "#"}, "before", "after")
	})
}

func TestLateMessagesAreTheFirstToMakeRoom(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := keepingMesh(t, mqtt.MessageHistory{MaximumBytes: 16 << 10}, "a", "b")
		m.Wire("a", "b").Cut()
		testkit.Advance(time.Minute)
		var all []string
		for _, name := range m.Names {
			for range 50 {
				all = append(all, fmt.Sprint(len(all)))
				m.PublishAndWait(name, "s/1", all[len(all)-1]+strings.Repeat(" ", 200), 0)
			}
			testkit.Advance(2 * time.Minute)
		}
		m.Wire("a", "b").Restore()
		testkit.Advance(time.Minute)
		m.Crash("b")
		got, _ := m.HistoryAt("b", mqtt.HistoryQuery{Filter: "#"})
		if len(got) <= 50 || len(got) == len(all) || !slices.Equal(got, all[len(all)-len(got):]) {
			t.Errorf("b has %q, want the latest that fit", got)
		}
	})
}

func TestHistoryGetsWhatTheQueueForAMemberHasDropped(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := keepingMesh(t, mqtt.MessageHistory{}, "a", "b")
		m.At("a").Members().SetQueue(2, 0)
		m.Wire("a", "b").Cut()
		want := []string{"1", "2", "3", "4", "5"}
		for _, payload := range want {
			m.PublishAndWait("a", "s/1", payload, 1)
		}
		m.Wire("a", "b").Restore()
		testkit.Advance(5 * time.Second)
		m.ExpectHistory(mqtt.HistoryQuery{Filter: "#"}, want...)

		m.Disks["b"].FillUp()
		m.PublishAndWait("a", "s/1", "not stored", 0)
		testkit.Advance(time.Minute)
		m.ExpectHistory(mqtt.HistoryQuery{Filter: "#", To: time.Now().Add(-62 * time.Second)}, want...) // nobody waits
		m.Disks["b"].Fail(nil)
		testkit.Advance(time.Minute)
		m.ExpectHistory(mqtt.HistoryQuery{Filter: "#"}, append(want, "not stored")...)
	})
}

func TestMessagesOfMembersAtTheSameTimeAreAllRead(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) {
			o.MessageHistories = testkit.HistoryOptions(mqtt.MessageHistory{}).MessageHistories
			o.Capabilities.MaximumDurableQueueMessages = 2 // so that a replay queues one at a time
		}, "a", "b")
		m.Wire("a", "b").Slow(time.Millisecond)
		testkit.Publish(t, m.At("a"), "s/1", "a", 1, false)
		testkit.Publish(t, m.At("b"), "s/1", "b", 1, false)
		testkit.Advance(time.Second)
		m.ExpectHistory(mqtt.HistoryQuery{Filter: "#"}, "a", "b")
		sub := m.Durable("b", "sub")
		testkit.SubscribeSince(sub, packets.V311, "s/#", "1h", 1)
		testkit.ExpectAcross(t, sub, "a", "b")
	})
}

func TestHistoryOfSysIsNotFetched(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) {
			o.MessageHistories = []mqtt.MessageHistory{{Name: "figures", Filters: []string{"$SYS/load"}}}
		}, "a", "b")
		m.PublishAndWait("b", "$SYS/load", "b", 1)
		m.Kill("b")
		m.PublishAndWait("a", "$SYS/load", "a", 0)
		m.Start("b")
		testkit.Advance(time.Minute)
		for _, name := range m.Names {
			if got, _ := m.HistoryAt(name, mqtt.HistoryQuery{Filter: "$SYS/load"}); !slices.Equal(got, []string{name}) {
				t.Errorf("%s has %q, want only its own", name, got)
			}
		}
	})
}

func TestHistoryIsDeletedAtAllMembers(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := keepingMesh(t, mqtt.MessageHistory{}, "a", "b", "c")
		for _, name := range m.Names {
			m.PublishAndWait(name, "s/ann", "gone", 1)
			m.PublishAndWait(name, "s/bob", name, 1)
		}
		m.Kill("c")
		n, err := m.At("a").DeleteMessageHistory(t.Context(), "s/ann")
		if n != 3 || !errors.Is(err, mqtt.ErrMemberAway) || !strings.Contains(err.Error(), "c still has") {
			t.Fatalf("while c is away: %d, %v", n, err)
		}
		m.Start("c")
		testkit.Advance(time.Second)
		if _, err := m.At("b").DeleteMessageHistory(t.Context(), "s/ann"); err != nil {
			t.Fatal(err)
		}
		m.Crash("a")
		testkit.Advance(time.Minute)
		m.ExpectHistory(mqtt.HistoryQuery{Filter: "#"}, "a", "b", "c")
	})
}

// A member that has missed a message asks for it again within a round. Deleting begins at each moment of that round.
func TestFetchDoesNotBringBackWhatIsDeleted(t *testing.T) {
	const trip = time.Second
	for wait := time.Duration(0); wait < 13*time.Second; wait += trip * 3 / 4 {
		t.Run(wait.String(), func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := keepingMesh(t, mqtt.MessageHistory{}, "a", "b")
				m.Wire("a", "b").Slow(trip / 2)
				m.Disks["b"].FillUp()
				m.PublishAndWait("a", "s/ann", "missed", 0)
				testkit.Advance(trip)
				m.Disks["b"].Fail(nil)
				testkit.Advance(wait)
				if _, err := m.At("b").DeleteMessageHistory(t.Context(), "s/ann"); err != nil {
					t.Fatal(err)
				}
				testkit.Advance(time.Minute)
				m.ExpectHistory(mqtt.HistoryQuery{Filter: "#"})
			})
		})
	}
}

func TestDeletingFailsWhileTwoOtherMembersHaveNoLink(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := keepingMesh(t, mqtt.MessageHistory{}, "a", "b", "c")
		m.Wire("a", "c").Cut()
		m.PublishAndWait("a", "s/ann", "waits for c", 1)
		if _, err := m.At("b").DeleteMessageHistory(t.Context(), "s/ann"); !errors.Is(err, mqtt.ErrMemberAway) {
			t.Errorf("without a link between a and c: %v", err)
		}
		m.Wire("a", "c").Restore()
		testkit.Advance(5 * time.Second)
		if got, _ := m.HistoryAt("c", mqtt.HistoryQuery{Filter: "#"}); len(got) != 1 {
			t.Fatalf("c has %q, want the message that was queued for it", got)
		}
		if _, err := m.At("b").DeleteMessageHistory(t.Context(), "s/ann"); err != nil {
			t.Fatal(err)
		}
		m.ExpectHistory(mqtt.HistoryQuery{Filter: "#"})
	})
}

// A plain list against publishing at three members, of which one at a time is killed, loses its disk or its links.
func TestHistoryOfMembersAgainstAList(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				m := keepingMesh(t, mqtt.MessageHistory{MaximumAge: 20 * time.Minute}, "a", "b", "c")
				var all []string
				say := func(members []string) {
					for range random.IntN(12) {
						all = append(all, fmt.Sprint(len(all)))
						m.PublishAndWait(members[random.IntN(len(members))], fmt.Sprint("s/", len(all)%2), all[len(all)-1], byte(random.IntN(3)))
					}
				}
				for range 6 {
					say(m.Names)
					m.TroubleOne(random, say)
					testkit.Advance(time.Duration(5+random.IntN(20)) * time.Second)
					m.ExpectHistory(mqtt.HistoryQuery{Filter: "#"}, all...)
					m.ExpectHistory(mqtt.HistoryQuery{Filter: "s/+", Last: 2}, all[max(0, len(all)-4):]...)
				}
			})
		})
	}
}

func TestEachMemberHasTheHistoryOfAll(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := keepingMesh(t, mqtt.MessageHistory{}, "a", "b")
		worker := m.Clean("b", "worker")
		worker.Subscribe("$share/g/s/job", 1)
		testkit.Advance(time.Second)
		say := func(member, topic, payload string, qos byte, retain bool) {
			testkit.Publish(t, m.At(member), topic, payload, qos, retain)
			testkit.Advance(time.Second)
		}
		say("a", "s/1", "1", 0, false)
		say("b", "s/2", "2", 2, false)
		say("a", "s/job", "3", 1, true)
		m.Kill("b")
		testkit.Advance(10 * time.Second)
		say("a", "s/1", "4", 1, false)
		say("a", "$delayed/30/s/1", "5", 1, false)
		m.Start("b")
		testkit.Advance(10 * time.Second)
		for _, name := range m.Names {
			sub := m.Clean(name, "sub-"+name)
			testkit.SubscribeSince(sub, packets.V311, "s/#", "1h", 1)
			testkit.ExpectAcross(t, sub, "1", "2", "3", "4")
			defer testkit.ExpectAcross(t, sub, "5")
		}
		testkit.Advance(30 * time.Second)
	})
}

func TestDelayedMessageThatIsDueAtARestartReachesOtherMembers(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		sub := m.Clean("b", "sub")
		sub.Subscribe("t", 0)
		testkit.Publish(t, m.At("a"), "$delayed/5/t", "due", 0, false)
		testkit.Advance(time.Second)
		m.Kill("a")
		testkit.Advance(10 * time.Second)
		m.Start("a")
		testkit.ExpectAcross(t, sub, "due")
	})
}

func TestExclusiveSubscriptionGetsMessagesOfOtherMembers(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		sub := m.Clean("b", "sub")
		sub.Subscribe("$exclusive/t", 1)
		testkit.Advance(time.Second)
		testkit.Publish(t, m.At("a"), "t", "across", 1, false)
		testkit.ExpectAcross(t, sub, "across")
	})
}
