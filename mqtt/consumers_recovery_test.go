package mqtt_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// subscribeClean connects a worker with a clean session.
func (sc *groupScenario) subscribeClean(clientID, filter string) *mqtttest.Client {
	sc.t.Helper()
	c := sc.connectClean(clientID)
	synctest.Wait() // see join
	c.Subscribe(filter, 1)
	synctest.Wait()
	return c
}

func (sc *groupScenario) crashWorkers(n int) {
	for range n {
		sc.subscribeClean("w", groupFilter).Close()
		synctest.Wait()
	}
}

func TestASuspectWithoutOtherKeysStaysUntilItIsSkipped(t *testing.T) {
	t.Parallel()
	withGroup(t, nil, mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic}, func(t *testing.T, sc *groupScenario) {
		all := sc.fill("t/a", 3)
		sc.crashWorkers(20)
		sc.expectLetters("")
		m := sc.info().MostFailed
		if m.Attempts != 20 || m.Topic != "t/a" || !errors.Is(sc.group.SkipFailing(99), mqtt.ErrNotFailing) {
			t.Errorf("%+v", m)
		}
		if err := sc.group.SkipFailing(m.ID); err != nil {
			t.Fatal(err)
		}
		sc.expectLetters("skipped it after 20 attempts", all[0])
		expectMessages(t, sc.worker("next", 10, 1), all[1:]...)
		if info := sc.info(); info.Failing != 0 {
			t.Errorf("%+v", info)
		}
	})
}

// A shell loop around "mosquitto_sub -C 1" fails at each message that follows a success.
func TestWorkersThatExitAfterOneMessageCauseNoDeadLetters(t *testing.T) {
	t.Parallel()
	withGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *groupScenario) {
		for range sc.fill("t/a", 30) {
			c := sc.subscribeClean("w", groupFilter)
			c.Send(&packets.Puback{PacketID: mqtttest.Expect[*packets.Publish](c).PacketID})
			synctest.Wait()
			c.Close()
		}
		if info := sc.info(); info.Completed != 30 {
			t.Errorf("%+v", info)
		}
	})
}

// The worker is back at once, so no timer helps. The other messages of the first batches must not look like an outage.
func TestAPoisonMessageCostsFewQuickCrashes(t *testing.T) {
	t.Parallel()
	withGroup(t, quiet(), mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic}, func(_ *testing.T, sc *groupScenario) {
		b := newBackEnd(sc, 0)
		b.style, b.workers, b.window, b.badKeys, b.roundTime = crashes, b.workers[:1], 50, 1, 10*time.Millisecond
		b.publish(1, true)
		b.publish(500, false)
		for failures := 0; len(b.pending()) > 0; {
			b.round()
			if b.workers[0].line == nil {
				failures++
			}
			if failures > 7 {
				b.fault("%d readings are left", len(b.pending()))
			}
		}
	})
}

func TestAGroupReadsAheadWithinTheMemoryBudget(t *testing.T) {
	t.Parallel()
	const budget = 2 << 20
	withGroup(t, &mqtt.Options{MemoryBudget: budget}, mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic}, func(t *testing.T, sc *groupScenario) {
		sc.worker("busy", 1, 1)
		sc.worker("idle", 1, 1)
		advance(time.Second)
		publishMany(t, sc.connectClean("pub"), "t/hot", string(make([]byte, 8<<10)), 800, 1)
		advance(time.Second)
		if held := sc.Stats().HeldBytes; held > budget {
			t.Errorf("%d bytes are held", held)
		}
	})
}

func TestAKeyWithALargeBacklogHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	withGroup(t, nil, mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic}, func(t *testing.T, sc *groupScenario) {
		publishMany(t, sc.connectClean("pub"), "t/hot", "m", 10_100, 1)
		want := sc.fill("t/other", 1)
		sc.worker("busy", 1, 1)
		expectMessages(t, sc.worker("idle", 1, 1), want...)
	})
}

// The suspect's key fills all that the group reads ahead, so the messages to compare it with are beyond that limit.
func TestAPoisonMessageBeforeALargeBacklogIsDeadLettered(t *testing.T) {
	t.Parallel()
	o := mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic, AckTimeout: 3 * time.Second, MaximumBytes: 200_000}
	withGroup(t, quiet(), o, func(_ *testing.T, sc *groupScenario) {
		b := newBackEnd(sc, 0)
		b.style, b.badKeys = crashes, 1
		b.publish(1, true)
		for range 800 {
			b.publishReading(&reading{topic: b.readings[0].topic})
		}
		for range 120 {
			b.publish(1, false)
			b.round()
		}
		if !b.readings[0].done || len(b.pending()) > 1 {
			b.fault("%d readings are held up", len(b.pending()))
		}
	})
}

// withOneWorker runs a back end whose only worker has a large window.
func withOneWorker(t *testing.T, style workerStyle, f func(*backEnd)) {
	t.Helper()
	for _, order := range []mqtt.ConsumerOrder{mqtt.Unordered, mqtt.OrderByTopic} {
		t.Run(fmt.Sprint(style, " ", order), func(t *testing.T) {
			o := mqtt.ConsumerGroupOptions{Order: order, AckTimeout: 3 * time.Second}
			withGroup(t, quiet(), o, func(_ *testing.T, sc *groupScenario) {
				b := newBackEnd(sc, 0)
				b.style, b.workers, b.window, b.badKeys, b.summary = style, b.workers[:1], 50, 1, "one worker"
				f(b)
			})
		})
	}
}

// No further message arrives, so the backlog must provide the evidence.
func TestAPoisonMessageInAFiniteBacklogIsDeadLettered(t *testing.T) {
	t.Parallel()
	for _, style := range []workerStyle{crashes, hangs, batches} {
		withOneWorker(t, style, func(b *backEnd) {
			b.publish(30, false)
			b.publish(1, true)
			b.publish(300, false)
			for range searchRounds {
				b.round()
				if b.workers[0].line == nil {
					advance(10 * time.Second) // a slow restart
				}
			}
			if left := len(b.pending()); left > 0 {
				b.fault("%d readings are left", left)
			}
		})
	}
}

func TestABatchingWorkerKeepsUpWithOccasionalPoisonMessages(t *testing.T) {
	t.Parallel()
	withOneWorker(t, batches, func(b *backEnd) {
		for i := range 150 {
			b.publish(5, false)
			if i%30 == 0 {
				b.publishReading(&reading{topic: fmt.Sprint("t/", i/30), round: b.now, malformed: true})
			}
			b.round()
			if left := b.pending(); len(left) > 0 && b.now-left[0].round > 30 {
				b.fault("the search for one poison message lasts until the next")
			}
		}
	})
}

func TestCleanWorkersGetNewPacketIdentifiers(t *testing.T) {
	t.Parallel()
	withGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *groupScenario) {
		sc.fill("t/a", 1)
		previous := mqtttest.Expect[*packets.Publish](sc.subscribeClean("first", groupFilter)).PacketID
		for range 5 {
			sc.publish("t/a", "syncs the reservation", 1)
			sc.crash(sc.declaration)
			id := mqtttest.Expect[*packets.Publish](sc.subscribeClean("next", groupFilter)).PacketID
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
	withGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(_ *testing.T, sc *groupScenario) {
		sc.refusal = errDisk
		c := sc.worker("w", 10, 2)
		sc.publish("t/a", "bad", 2)
		rejection := &packets.Pubrec{PacketID: mqtttest.Expect[*packets.Publish](c).PacketID, Code: packets.ErrPayloadFormatInvalid}
		rejection.Properties.ReasonString = "not in °C"
		c.Send(rejection)
		advance(time.Second)
		sc.publish("t/a", "syncs the move", 1)
		crashed := sc.Server
		sc.crash(sc.declaration)
		crashed.Close() // or it would store the dead letter too
		sc.lettersMu.Lock()
		sc.refusal = nil
		sc.lettersMu.Unlock()
		sc.worker("next", 10, 1)
		advance(2 * time.Second)
		sc.expectLetters("not in °C", "bad")
	})
}

func TestUpgradeQoSProtectsABacklog(t *testing.T) {
	t.Parallel()
	withGroup(t, nil, mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic}, func(t *testing.T, sc *groupScenario) {
		expectRisk := func(want bool) {
			t.Helper()
			if got := sc.info().QoS0AtRisk; got != want {
				t.Errorf("at risk: %t", got)
			}
		}
		sc.publish("t/a", "a", 1)
		expectRisk(false)
		sc.publish("t/a", "b", 0)
		sc.publish("t/a", "c", 1)
		expectRisk(true)
		sc.crash(sc.declaration)
		expectRisk(true)
		sc.declaration.options.UpgradeQoS = true
		if err := sc.group.SetOptions(sc.declaration.options); err != nil {
			t.Fatal(err)
		}
		expectRisk(false)
		sc.crashWorkers(3)
		expectMessages(t, sc.worker("next", 10, 1), "a", "b", "c")
		sc.expectAccounted()
	})
}

func TestAChangedFilterKeepsTheBacklog(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"at run time", "at a restart", "before a crash"} {
		t.Run(how, func(t *testing.T) {
			withGroup(t, nil, mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic, KeepQueue: true}, func(t *testing.T, sc *groupScenario) {
				old := sc.subscribeClean("old", groupFilter)
				kept, unmatched := sc.fill("t/a", 3), sc.fill("t/b", 1)
				sc.declaration.options.Filter = "+/a"
				if how != "at a restart" {
					if err := sc.group.SetOptions(sc.declaration.options); err != nil {
						t.Fatal(err)
					}
					if got := sc.info().OtherFilters; !slices.Equal(got, []string{groupFilter}) {
						t.Errorf("other filters: %q", got)
					}
				}
				old.Close()
				if how != "at run time" {
					sc.crash(sc.declaration)
				}
				sc.fill("t/missed", 1)
				kept = append(kept, sc.fill("new/a", 1)...)
				if _, err := sc.AddConsumerGroup("g", sc.declaration.options); !errors.Is(err, mqtt.ErrConsumerGroupExists) {
					t.Errorf("adding it twice: %v", err)
				}
				expectMessages(t, sc.subscribeClean("new", "$share/g/+/a"), kept...)
				sc.expectLetters("filter has changed", unmatched...)
				if info := sc.info(); info.Messages != 0 {
					t.Errorf("%+v", info)
				}
			})
		})
	}
}

func TestReplayIntoAConsumerGroup(t *testing.T) {
	t.Parallel()
	server := &mqtt.Options{MessageHistories: []mqtt.MessageHistory{{Name: "h", Filters: []string{"t/#", "other"}}}}
	withGroup(t, server, mqtt.ConsumerGroupOptions{MaximumBytes: 1000, QueuePolicy: mqtt.DropOldest}, func(t *testing.T, sc *groupScenario) {
		w, start := sc.worker("w", 10, 1), time.Now()
		for i := range 8 {
			advance(time.Minute)
			sc.publish("t/a", fmt.Sprint(i), 0)
			sc.publish("other", "not for the group", 1)
			mqtttest.Expect[*packets.Publish](w)
		}
		advance(time.Second) // the last deletion is written
		sc.endSession("w")
		sc.offline("bystander", "t/#", 1)
		o := mqtt.ReplayOptions{From: start.Add(2 * time.Minute), To: start.Add(8 * time.Minute), DryRun: true}
		replay := func(messages int, full bool) (next time.Time) {
			t.Helper()
			got, err := sc.group.Replay(t.Context(), o)
			if err != nil || got.Messages != messages || got.Full != full || !got.Oldest.Equal(o.From) {
				t.Fatalf("%+v, %v", got, err)
			}
			return got.Next
		}
		replay(6, false)
		o.DryRun = false
		o.From = replay(4, true)
		sc.expectAccounted()
		sc.publish("t/a", "live", 1)
		sc.crash(sc.declaration)
		w = sc.worker("w", 10, 1)
		expectMessages(t, w, "1", "2", "3", "4", "live")
		synctest.Wait()
		o.Limit = 1
		o.From = replay(1, false)
		expectMessages(t, w, "5")
		if next := replay(1, false); !next.IsZero() {
			t.Errorf("it continues at %v", next)
		}
		at := []packets.UserProperty{{Key: mqtt.HistoryTimeProperty, Value: o.From.Format(mqtt.HistoryTimeLayout)}}
		if pk := mqtttest.Expect[*packets.Publish](w); pk.QoS != 1 || !slices.Equal(pk.Properties.User, at) {
			t.Errorf("got %+v", pk)
		}
		sc.expect("bystander", "live")

		sc.fail(errDisk)
		if got, err := sc.group.Replay(t.Context(), o); err == nil || got.Messages != 0 {
			t.Errorf("with a failing disk: %+v, %v", got, err)
		}
		sc.fail(nil)
		sc.SetMessageHistories([]mqtt.MessageHistory{{Name: "h", Filters: []string{"t/+"}}})
		if _, err := sc.group.Replay(t.Context(), o); !errors.Is(err, mqtt.ErrNoCoveringHistory) {
			t.Errorf("with a narrower history: %v", err)
		}
	})
}
