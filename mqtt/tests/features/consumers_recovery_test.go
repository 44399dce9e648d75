package features

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

func TestASuspectWithoutOtherKeysStaysUntilItIsSkipped(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic}, func(t *testing.T, sc *testkit.GroupScenario) {
		all := sc.Fill("t/a", 3)
		sc.CrashWorkers(20)
		sc.ExpectLetters("")
		m := sc.Info().MostFailed
		if m.Attempts != 20 || m.Topic != "t/a" || !errors.Is(sc.Group.SkipFailing(99), mqtt.ErrNotFailing) {
			t.Errorf("%+v", m)
		}
		if err := sc.Group.SkipFailing(m.ID); err != nil {
			t.Fatal(err)
		}
		sc.ExpectLetters("skipped it after 20 attempts", all[0])
		testkit.ExpectMessages(t, sc.Worker("next", 10, 1), all[1:]...)
		if info := sc.Info(); info.Failing != 0 {
			t.Errorf("%+v", info)
		}
	})
}

// A shell loop around "mosquitto_sub -C 1" fails at each message that follows a success.
func TestWorkersThatExitAfterOneMessageCauseNoDeadLetters(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *testkit.GroupScenario) {
		for range sc.Fill("t/a", 30) {
			c := sc.SubscribeClean("w", testkit.GroupFilter)
			c.Send(&packets.Puback{PacketID: mqtttest.Expect[*packets.Publish](c).PacketID})
			synctest.Wait()
			c.Close()
		}
		if info := sc.Info(); info.Completed != 30 {
			t.Errorf("%+v", info)
		}
	})
}

// The worker is back at once, so no timer helps. The other messages of the first batches must not look like an outage.
func TestAPoisonMessageCostsFewQuickCrashes(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, testkit.QuietOptions(), mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic}, func(_ *testing.T, sc *testkit.GroupScenario) {
		b := testkit.NewBackEnd(sc, 0)
		b.Style, b.Workers, b.Window, b.BadKeys, b.RoundTime = testkit.Crashes, b.Workers[:1], 50, 1, 10*time.Millisecond
		b.Publish(1, true)
		b.Publish(500, false)
		for failures := 0; len(b.Pending()) > 0; {
			b.Round()
			if b.Workers[0].Line == nil {
				failures++
			}
			if failures > 7 {
				b.Fault("%d readings are left", len(b.Pending()))
			}
		}
	})
}

func TestAGroupReadsAheadWithinTheMemoryBudget(t *testing.T) {
	t.Parallel()
	const budget = 2 << 20
	testkit.WithGroup(t, &mqtt.Options{MemoryBudget: budget}, mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic}, func(t *testing.T, sc *testkit.GroupScenario) {
		sc.Worker("busy", 1, 1)
		sc.Worker("idle", 1, 1)
		testkit.Advance(time.Second)
		testkit.PublishMany(t, sc.ConnectClean("pub"), "t/hot", string(make([]byte, 8<<10)), 800, 1)
		testkit.Advance(time.Second)
		if held := sc.Stats().HeldBytes; held > budget {
			t.Errorf("%d bytes are held", held)
		}
	})
}

func TestAKeyWithALargeBacklogHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic}, func(t *testing.T, sc *testkit.GroupScenario) {
		testkit.PublishMany(t, sc.ConnectClean("pub"), "t/hot", "m", 10_100, 1)
		want := sc.Fill("t/other", 1)
		sc.Worker("busy", 1, 1)
		testkit.ExpectMessages(t, sc.Worker("idle", 1, 1), want...)
	})
}

// The suspect's key fills all that the group reads ahead, so the messages to compare it with are beyond that limit.
func TestAPoisonMessageBeforeALargeBacklogIsDeadLettered(t *testing.T) {
	t.Parallel()
	o := mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic, AckTimeout: 3 * time.Second, MaximumBytes: 200_000}
	testkit.WithGroup(t, testkit.QuietOptions(), o, func(_ *testing.T, sc *testkit.GroupScenario) {
		b := testkit.NewBackEnd(sc, 0)
		b.Style, b.BadKeys = testkit.Crashes, 1
		b.Publish(1, true)
		for range 800 {
			b.PublishReading(&testkit.Reading{Topic: b.Readings[0].Topic})
		}
		for range 120 {
			b.Publish(1, false)
			b.Round()
		}
		if !b.Readings[0].Done || len(b.Pending()) > 1 {
			b.Fault("%d readings are held up", len(b.Pending()))
		}
	})
}

// withOneWorker runs a back end whose only worker has a large window.
func withOneWorker(t *testing.T, style testkit.WorkerStyle, f func(*testkit.BackEnd)) {
	t.Helper()
	for _, order := range []mqtt.ConsumerOrder{mqtt.Unordered, mqtt.OrderByTopic} {
		t.Run(fmt.Sprint(style, " ", order), func(t *testing.T) {
			o := mqtt.ConsumerGroupOptions{Order: order, AckTimeout: 3 * time.Second}
			testkit.WithGroup(t, testkit.QuietOptions(), o, func(_ *testing.T, sc *testkit.GroupScenario) {
				b := testkit.NewBackEnd(sc, 0)
				b.Style, b.Workers, b.Window, b.BadKeys, b.Summary = style, b.Workers[:1], 50, 1, "one worker"
				f(b)
			})
		})
	}
}

// No further message arrives, so the backlog must provide the evidence.
func TestAPoisonMessageInAFiniteBacklogIsDeadLettered(t *testing.T) {
	t.Parallel()
	for _, style := range []testkit.WorkerStyle{testkit.Crashes, testkit.Hangs, testkit.Batches} {
		withOneWorker(t, style, func(b *testkit.BackEnd) {
			b.Publish(30, false)
			b.Publish(1, true)
			b.Publish(300, false)
			for range testkit.SearchRounds {
				b.Round()
				if b.Workers[0].Line == nil {
					testkit.Advance(10 * time.Second) // a slow restart
				}
			}
			if left := len(b.Pending()); left > 0 {
				b.Fault("%d readings are left", left)
			}
		})
	}
}

func TestABatchingWorkerKeepsUpWithOccasionalPoisonMessages(t *testing.T) {
	t.Parallel()
	withOneWorker(t, testkit.Batches, func(b *testkit.BackEnd) {
		for i := range 150 {
			b.Publish(5, false)
			if i%30 == 0 {
				b.PublishReading(&testkit.Reading{Topic: fmt.Sprint("t/", i/30), Round: b.Now, Malformed: true})
			}
			b.Round()
			if left := b.Pending(); len(left) > 0 && b.Now-left[0].Round > 30 {
				b.Fault("the search for one poison message lasts until the next")
			}
		}
	})
}

func TestCleanWorkersGetNewPacketIdentifiers(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *testkit.GroupScenario) {
		sc.Fill("t/a", 1)
		previous := mqtttest.Expect[*packets.Publish](sc.SubscribeClean("first", testkit.GroupFilter)).PacketID
		for range 5 {
			sc.MustPublish("t/a", "syncs the reservation", 1)
			sc.Crash(sc.GroupDeclaration)
			id := mqtttest.Expect[*packets.Publish](sc.SubscribeClean("next", testkit.GroupFilter)).PacketID
			const identifiers = 1<<16 - 8192
			if distance := (int(id) - int(previous) + identifiers) % identifiers; distance != 4096 {
				t.Fatalf("identifier %d follows %d", id, previous)
			}
			previous = id
		}
	})
}

func TestARejectionAtQoS2KeepsItsReasonThroughACrash(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(_ *testing.T, sc *testkit.GroupScenario) {
		sc.Refusal = testkit.ErrDisk
		c := sc.Worker("w", 10, 2)
		sc.MustPublish("t/a", "bad", 2)
		rejection := &packets.Pubrec{PacketID: mqtttest.Expect[*packets.Publish](c).PacketID, Code: packets.ErrPayloadFormatInvalid}
		rejection.Properties.ReasonString = "not in °C"
		c.Send(rejection)
		testkit.Advance(time.Second)
		sc.MustPublish("t/a", "syncs the move", 1)
		crashed := sc.Server
		sc.Crash(sc.GroupDeclaration)
		crashed.Close() // or it would store the dead letter too
		sc.LettersMu.Lock()
		sc.Refusal = nil
		sc.LettersMu.Unlock()
		sc.Worker("next", 10, 1)
		testkit.Advance(2 * time.Second)
		sc.ExpectLetters("not in °C", "bad")
	})
}

func TestUpgradeQoSProtectsABacklog(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic}, func(t *testing.T, sc *testkit.GroupScenario) {
		expectRisk := func(want bool) {
			t.Helper()
			if got := sc.Info().QoS0AtRisk; got != want {
				t.Errorf("at risk: %t", got)
			}
		}
		sc.MustPublish("t/a", "a", 1)
		expectRisk(false)
		sc.MustPublish("t/a", "b", 0)
		sc.MustPublish("t/a", "c", 1)
		expectRisk(true)
		sc.Crash(sc.GroupDeclaration)
		expectRisk(true)
		sc.GroupDeclaration.Options.UpgradeQoS = true
		if err := sc.Group.SetOptions(sc.GroupDeclaration.Options); err != nil {
			t.Fatal(err)
		}
		expectRisk(false)
		sc.CrashWorkers(3)
		testkit.ExpectMessages(t, sc.Worker("next", 10, 1), "a", "b", "c")
		sc.ExpectAccounted()
	})
}

func TestAChangedFilterKeepsTheBacklog(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"at run time", "at a restart", "before a crash"} {
		t.Run(how, func(t *testing.T) {
			testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic, KeepQueue: true}, func(t *testing.T, sc *testkit.GroupScenario) {
				old := sc.SubscribeClean("old", testkit.GroupFilter)
				kept, unmatched := sc.Fill("t/a", 3), sc.Fill("t/b", 1)
				sc.GroupDeclaration.Options.Filter = "+/a"
				if how != "at a restart" {
					if err := sc.Group.SetOptions(sc.GroupDeclaration.Options); err != nil {
						t.Fatal(err)
					}
					if got := sc.Info().OtherFilters; !slices.Equal(got, []string{testkit.GroupFilter}) {
						t.Errorf("other filters: %q", got)
					}
				}
				old.Close()
				if how != "at run time" {
					sc.Crash(sc.GroupDeclaration)
				}
				sc.Fill("t/missed", 1)
				kept = append(kept, sc.Fill("new/a", 1)...)
				if _, err := sc.AddConsumerGroup("g", sc.GroupDeclaration.Options); !errors.Is(err, mqtt.ErrConsumerGroupExists) {
					t.Errorf("adding it twice: %v", err)
				}
				testkit.ExpectMessages(t, sc.SubscribeClean("new", "$share/g/+/a"), kept...)
				sc.ExpectLetters("filter has changed", unmatched...)
				if info := sc.Info(); info.Messages != 0 {
					t.Errorf("%+v", info)
				}
			})
		})
	}
}

func TestReplayIntoAConsumerGroup(t *testing.T) {
	t.Parallel()
	server := &mqtt.Options{MessageHistories: []mqtt.MessageHistory{{Name: "h", Filters: []string{"t/#", "other"}}}}
	testkit.WithGroup(t, server, mqtt.ConsumerGroupOptions{MaximumBytes: 1000, QueuePolicy: mqtt.DropOldest}, func(t *testing.T, sc *testkit.GroupScenario) {
		w, start := sc.Worker("w", 10, 1), time.Now()
		for i := range 8 {
			testkit.Advance(time.Minute)
			sc.MustPublish("t/a", fmt.Sprint(i), 0)
			sc.MustPublish("other", "not for the group", 1)
			mqtttest.Expect[*packets.Publish](w)
		}
		testkit.Advance(time.Second) // the last deletion is written
		sc.MustEndSession("w")
		sc.Offline("bystander", "t/#", 1)
		o := mqtt.ReplayOptions{From: start.Add(2 * time.Minute), To: start.Add(8 * time.Minute), DryRun: true}
		replay := func(messages int, full bool) (next time.Time) {
			t.Helper()
			got, err := sc.Group.Replay(t.Context(), o)
			if err != nil || got.Messages != messages || got.Full != full || !got.Oldest.Equal(o.From) {
				t.Fatalf("%+v, %v", got, err)
			}
			return got.Next
		}
		replay(6, false)
		o.DryRun = false
		o.From = replay(4, true)
		sc.ExpectAccounted()
		sc.MustPublish("t/a", "live", 1)
		sc.Crash(sc.GroupDeclaration)
		w = sc.Worker("w", 10, 1)
		testkit.ExpectMessages(t, w, "1", "2", "3", "4", "live")
		synctest.Wait()
		o.Limit = 1
		o.From = replay(1, false)
		testkit.ExpectMessages(t, w, "5")
		if next := replay(1, false); !next.IsZero() {
			t.Errorf("it continues at %v", next)
		}
		at := []packets.UserProperty{{Key: mqtt.HistoryTimeProperty, Value: o.From.Format(mqtt.HistoryTimeLayout)}}
		if pk := mqtttest.Expect[*packets.Publish](w); pk.QoS != 1 || !slices.Equal(pk.Properties.User, at) {
			t.Errorf("got %+v", pk)
		}
		sc.Expect("bystander", "live")

		sc.Fail(testkit.ErrDisk)
		if got, err := sc.Group.Replay(t.Context(), o); err == nil || got.Messages != 0 {
			t.Errorf("with a failing disk: %+v, %v", got, err)
		}
		sc.Fail(nil)
		sc.SetMessageHistories([]mqtt.MessageHistory{{Name: "h", Filters: []string{"t/+"}}})
		if _, err := sc.Group.Replay(t.Context(), o); !errors.Is(err, mqtt.ErrNoCoveringHistory) {
			t.Errorf("with a narrower history: %v", err)
		}
	})
}
