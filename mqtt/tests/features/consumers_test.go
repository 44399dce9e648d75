package features

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestConsumerGroupKeepsMessagesWithoutWorkers(t *testing.T) {
	t.Parallel()
	small := &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 5, MaximumQueuedMessages: 10, MaximumDurableQueueAge: time.Second}}
	testkit.WithGroup(t, small, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *testkit.GroupScenario) {
		sc.Offline("shares the stored body", "t/#", 1)
		sc.Offline("device", "own", 1)
		want := sc.Fill("t/a", 1200)
		own := sc.Fill("own", 3)
		sc.Expect("device", own...) // the group's backlog does not count against the sessions' total
		testkit.Advance(time.Minute)
		sc.Crash(sc.GroupDeclaration)
		if info := sc.Info(); info.Messages != 1200 || info.Bytes < 1200*128 || info.OldestAge != time.Minute {
			t.Errorf("after a crash: %+v", info)
		}
		c := sc.ConnectClean("new")
		sc.Join(c, 1)
		testkit.ExpectMessages(t, c, want...)
		testkit.Advance(2 * time.Second)
		if info := sc.Info(); info.Messages != 0 || info.Completed != 1200 || len(info.Workers) != 1 || info.Workers[0].Completed != 1200 || info.OldestAge != 0 {
			t.Errorf("after the drain: %+v", info)
		}
		sc.ExpectAccounted()
	})
}

func TestLateAcknowledgmentAfterARestartRemovesNoOtherMessage(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *testkit.GroupScenario) {
		w := sc.Worker("w", 2, 1)
		w.Subscribe("own", 1)
		all := sc.Fill("t/a", 2)
		w.Send(&packets.Puback{PacketID: mqtttest.Expect[*packets.Publish](w).PacketID})
		late := mqtttest.Expect[*packets.Publish](w)
		w.Ping()
		synctest.Wait() // another goroutine may be applying the PUBACK
		sc.MustPublish("t/a", "syncs the acknowledgment", 1)
		sc.Crash(sc.GroupDeclaration)
		w = sc.ConnectLimited("w", 2)
		mqtttest.Expect[*packets.Publish](w)
		mqtttest.Expect[*packets.Publish](w)
		w.Send(&packets.Puback{PacketID: late.PacketID})
		w.Ping()
		sc.MustEndSession("w")
		testkit.ExpectMessages(t, sc.Worker("next", 2, 1), all[1], "syncs the acknowledgment")
	})
}

// The late PUBACK is for a message beyond the first reservation, which had to be extended while the store was full.
func TestLateAcknowledgmentAfterDrainingAFullStore(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *testkit.GroupScenario) {
		const reserved = 4096
		sc.Offline("w", testkit.GroupFilter, 1)
		all := testkit.PublishMany(t, sc.ConnectClean("pub"), "t/a", "m", reserved+2, 1)
		sc.Fail(kv.ErrNoSpace)
		w := sc.ConnectLimited("w", 100)
		testkit.ReceiveMessages(t, w, reserved)
		late := mqtttest.Expect[*packets.Publish](w)
		mqtttest.Expect[*packets.Publish](w)
		w.Send(&packets.Puback{PacketID: late.PacketID})
		testkit.Advance(time.Second)
		sc.Fail(nil)
		sc.Crash(sc.GroupDeclaration)
		w = sc.ConnectDurable("w")
		mqtttest.Expect[*packets.Publish](w)
		w.Send(&packets.Puback{PacketID: late.PacketID})
		w.Ping()
		sc.MustEndSession("w")
		next := sc.ConnectClean("next")
		sc.Join(next, 1)
		testkit.ExpectMessages(t, next, all[reserved+1])
		testkit.Advance(time.Second)
		const firstSession = "\x00\x00\x00\x00\x00\x00\x00\x01"
		_ = sc.Notebook("$workers").Range(firstSession, "", func(string, []byte) bool {
			t.Error("the reservation has outlived its session")
			return false
		})
	})
}

func TestConsumerGroupSharesItsBacklogAtOnce(t *testing.T) {
	t.Parallel()
	for _, order := range []mqtt.ConsumerOrder{mqtt.Unordered, mqtt.OrderByTopic} {
		testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{Order: order}, func(t *testing.T, sc *testkit.GroupScenario) {
			workers := []*mqtttest.Client{sc.Worker("first", 20, 1)}
			for i := range 1000 {
				sc.MustPublish(fmt.Sprint("t/", i%4), "m", 1)
			}
			workers = append(workers, sc.Worker("second", 20, 1))
			for sc.Info().Messages > 0 { // both work at the same speed
				for i, w := range sc.Info().Workers {
					if w.Inflight > 0 {
						workers[i].Send(&packets.Puback{PacketID: mqtttest.Expect[*packets.Publish](workers[i]).PacketID})
					}
				}
			}
			if second := sc.Info().Workers[1]; second.Completed < 400 {
				t.Errorf("order %v: the new worker got %d of 1000", order, second.Completed)
			}
		})
	}
}

func TestConsumerGroupDisconnectsAStalledWorker(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic, AckTimeout: 10 * time.Second}, func(t *testing.T, sc *testkit.GroupScenario) {
		stuck := sc.Worker("stuck", 3, 1)
		want := sc.Fill("t/a", 5)
		healthy := sc.Worker("healthy", 3, 1)
		first := mqtttest.Expect[*packets.Publish](stuck)
		mqtttest.Expect[*packets.Publish](stuck)
		mqtttest.Expect[*packets.Publish](stuck)
		testkit.Advance(9 * time.Second)
		stuck.Send(&packets.Puback{PacketID: first.PacketID}) // slow, but it makes progress
		mqtttest.Expect[*packets.Publish](stuck)
		testkit.Advance(9 * time.Second)
		healthy.Ping()
		stuck.ExpectDisconnectWithin(packets.ErrAdministrativeAction, 4*time.Second)
		testkit.ExpectMessages(t, healthy, want[1:]...)
		if info := sc.Info(); info.Timeouts != 1 || info.Redelivered != 3 {
			t.Errorf("%+v", info)
		}
	})
}

func TestConsumerGroupDeadLettersOnlyThePoisonMessage(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic}, func(t *testing.T, sc *testkit.GroupScenario) {
		want := sc.Fill("t/a", 10)
		var done []string
		for deaths := 0; len(done) < 9; deaths++ {
			sc.MustPublish("t/other", "shows that the worker is healthy", 1)
			if deaths > 5 {
				t.Fatalf("%d workers have died", deaths)
			}
			c := sc.Worker(fmt.Sprint("w", deaths), 10, 1)
			for len(done) < 9 {
				pk := mqtttest.Expect[*packets.Publish](c)
				if string(pk.Payload) == want[3] {
					break
				}
				if pk.Topic == "t/a" {
					done = append(done, string(pk.Payload))
				}
				c.Send(&packets.Puback{PacketID: pk.PacketID})
			}
			synctest.Wait()
			c.Close()
		}
		sc.ExpectLetters("5 times", want[3])
		if !slices.Equal(done, slices.Delete(want, 3, 4)) {
			t.Errorf("processed %q", done)
		}
	})
}

func TestConsumerGroupSurvivesWorkersThatAlwaysCrash(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *testkit.GroupScenario) {
		sc.Fill("t/a", 50)
		for range 100 {
			c := sc.ConnectClean("w")
			sc.Join(c, 1)
			c.Close()
			synctest.Wait()
		}
		if info := sc.Info(); info.DeadLettered > 0 || info.Messages != 50 {
			t.Errorf("%+v", info)
		}
	})
}

// [MQTT-4.8.2-6]
func TestConsumerGroupKeepsARejectedMessageUntilItIsADeadLetter(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *testkit.GroupScenario) {
		sc.Refusal = testkit.ErrDisk
		c := sc.Worker("w", 10, 1)
		sc.MustPublish("t/a", "bad", 1)
		rejection := &packets.Puback{PacketID: mqtttest.Expect[*packets.Publish](c).PacketID, Code: packets.ErrPayloadFormatInvalid}
		rejection.Properties.ReasonString = "not JSON"
		c.Send(rejection)
		testkit.Advance(5 * time.Second)
		c.Ping()
		if info := sc.Info(); info.Messages != 1 || info.PendingDeadLetters != 1 || !errors.Is(info.DeadLetterErr, testkit.ErrDisk) {
			t.Errorf("%+v", info)
		}
		sc.LettersMu.Lock()
		sc.Refusal = nil
		sc.LettersMu.Unlock()
		testkit.Advance(2 * time.Second)
		sc.ExpectLetters("0x99", "bad")
		sc.ExpectLetters("not JSON", "bad")
		if info := sc.Info(); info.Messages != 0 || info.Dropped["refused"] != 1 {
			t.Errorf("%+v", info)
		}
		if err := sc.Group.Requeue(sc.Letters[0]); err != nil {
			t.Fatal(err)
		}
		testkit.ExpectMessages(t, c, "bad")
		if sc.Group.Requeue(mqtt.DeadLetter{Packet: &packets.Publish{Topic: "other"}}) == nil {
			t.Error("a message outside the filter was queued")
		}
		sc.ExpectAccounted()
	})
}

func TestConsumerGroupDeadLettersWhatFitsNoWorker(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic}, func(t *testing.T, sc *testkit.GroupScenario) {
		pk := testkit.CleanConnect(packets.V5, "small")
		pk.Properties.MaximumPacketSize = 200
		c, large := mqtttest.Dial(t, sc.Server, pk), strings.Repeat("x", 200)
		sc.Join(c, 1)
		sc.MustPublish("t/a", large, 1)
		sc.MustPublish("t/a", "small", 1)
		testkit.ExpectMessages(t, c, "small")
		sc.ExpectLetters("Maximum Packet Size", large)
	})
}

// [MQTT-4.8.2-4] [MQTT-4.8.2-5]
func TestConsumerGroupAtQoS2(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *testkit.GroupScenario) {
		first := sc.Worker("first", 1, 2)
		sc.MustPublish("t/a", "bound", 2)
		sc.MustPublish("t/a", "free", 2)
		sent := mqtttest.Expect[*packets.Publish](first)
		sc.Crash(sc.GroupDeclaration)
		other := sc.ConnectClean("other")
		if granted := sc.Join(other, 2); granted != packets.CodeGrantedQoS1 {
			t.Errorf("a session that is not stored was granted %v", granted)
		}
		testkit.ExpectMessages(t, other, "free")
		first = sc.ConnectDurable("first")
		testkit.IsPublish(t, mqtttest.Expect[*packets.Publish](first), "bound", sent.PacketID, true)
		sc.MustEndSession("first")
		sc.ExpectLetters("QoS 2", "bound")
		other.Ping()
	})
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{Order: mqtt.OrderByClient}, func(t *testing.T, sc *testkit.GroupScenario) {
		if granted := sc.Join(sc.ConnectDurable("w"), 2); granted != packets.CodeGrantedQoS1 {
			t.Errorf("an ordered group granted %v", granted)
		}
	})
}

func TestConsumerGroupDeadLettersWhatItsQoS2WorkerMayNoLongerGet(t *testing.T) {
	t.Parallel()
	for _, denied := range []bool{false, true} {
		acl, payload := new(testkit.WorkerACL), strings.Repeat("x", 200)
		testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *testkit.GroupScenario) {
			w := sc.Worker("w0", 1, 2)
			sc.MustPublish("t/0", payload, 2)
			sent, pk := mqtttest.Expect[*packets.Publish](w), testkit.DurableConnect(packets.V5, "w0")
			if acl.On.Store(denied); denied {
				sc.Crash(acl, sc.GroupDeclaration)
			} else {
				pk.Properties.MaximumPacketSize = 200
			}
			w = mqtttest.Dial(t, sc.Server, pk)
			if id := mqtttest.Expect[*packets.Pubrel](w).PacketID; id != sent.PacketID {
				t.Errorf("PUBREL %d, want %d", id, sent.PacketID)
			}
			w.Send(&packets.Pubcomp{PacketID: sent.PacketID})
			sc.ExpectLetters("no longer allows", payload)
			sc.ExpectAccounted()
		}, acl)
	}
}

func TestConsumerGroupHasNoWorkersAtQoS0(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *testkit.GroupScenario) {
		sc.Group.Remove()
		earlier := sc.Worker("earlier", 10, 0)
		if err := sc.Attach(sc.Server.Server); err != nil {
			t.Fatal(err)
		}
		want, later := sc.Fill("t/a", 3), sc.ConnectDurable("later")
		later.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: testkit.GroupFilter}}})
		if ack := mqtttest.Expect[*packets.Suback](later); !ack.Codes[0].Failed() || !strings.Contains(ack.Properties.ReasonString, "subscribe at QoS 1") {
			t.Errorf("got %+v", ack)
		}
		if info := sc.Info(); info.Messages != 3 || len(info.Workers) != 0 {
			t.Errorf("%+v", info)
		}
		sc.Join(earlier, 1)
		testkit.ExpectMessages(t, earlier, want...)
	})
}

func TestConsumerGroupLimits(t *testing.T) {
	t.Parallel()
	const size = 128 + int64(len("t/a")+len("t/a 0"))
	for policy, want := range map[mqtt.QueuePolicy][]string{
		mqtt.DropNewest: {"t/a 0", "t/a 1"}, mqtt.DropOldest: {"t/a 1", "t/a 2"}, mqtt.RejectPublish: {"t/a 0", "t/a 1"},
	} {
		strict := &mqtt.Options{Capabilities: mqtt.Capabilities{QueuePolicy: mqtt.RejectPublish}}
		testkit.WithGroup(t, strict, mqtt.ConsumerGroupOptions{MaximumBytes: 2 * size, QueuePolicy: policy}, func(t *testing.T, sc *testkit.GroupScenario) {
			sc.Fill("t/a", 2)
			synctest.Wait()
			rejected := sc.Publish("t/a", []byte("t/a 2"), false, 1) != nil
			if info := sc.Info(); rejected != (policy == mqtt.RejectPublish) || rejected == (info.Dropped["queue_full"] == 1) || info.Bytes != 2*size {
				t.Errorf("policy %d: rejected %t, %+v", policy, rejected, info)
			}
			testkit.ExpectMessages(t, sc.Worker("w", 10, 1), want...)
		})
	}
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{MaximumAge: time.Minute}, func(t *testing.T, sc *testkit.GroupScenario) {
		sc.Fill("t/old", 1500)
		testkit.Advance(30 * time.Second)
		want := sc.Fill("t/new", 1)
		sc.Crash(sc.GroupDeclaration)
		testkit.Advance(33 * time.Second)
		if info := sc.Info(); info.Messages != 1 || info.Dropped["expired"] != 1500 {
			t.Errorf("%+v", info)
		}
		testkit.ExpectMessages(t, sc.Worker("w", 10, 1), want...)
	})
}

func TestConsumerGroupKeepsWhatNoWorkerMayReceive(t *testing.T) {
	t.Parallel()
	acl := new(testkit.WorkerACL)
	acl.On.Store(true)
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *testkit.GroupScenario) {
		denied, allowed := sc.Fill("t/0", 600), sc.Fill("t/1", 1)
		c := sc.Worker("w0", 10, 1)
		testkit.ExpectMessages(t, c, allowed...)
		if info := sc.Info(); info.Denied != 600 || info.Messages != 600 {
			t.Errorf("%+v", info)
		}
		acl.On.Store(false)
		sc.RecheckAccess()
		testkit.ExpectMessages(t, c, denied...)
	}, acl)
}

func TestDeclaringAGroupInUseLosesNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := &testkit.GroupScenario{Scenario: testkit.NewScenario(t, packets.V5), GroupDeclaration: &testkit.GroupDeclaration{Name: "g"}}
		sc.GroupDeclaration.Options.Filter, sc.GroupDeclaration.Options.MaximumBytes = "t/#", 1000
		sc.Offline("offline", testkit.GroupFilter, 1)
		want := sc.Fill("t/a", 700)
		connected := mqtttest.Dial(t, sc.Server, testkit.WithReceiveMaximum(testkit.CleanConnect(packets.V5, "connected"), 1))
		sc.Join(connected, 1)
		testkit.Advance(time.Second)
		if err := sc.Attach(sc.Server.Server); err != nil {
			t.Fatal(err)
		}
		testkit.Advance(time.Second)
		connected.Close()
		sc.MustEndSession("offline")
		testkit.Advance(time.Second)
		sc.Crash(sc.GroupDeclaration)
		testkit.ExpectOnce(t, sc.Worker("new", 10, 1), want)
	})
}

func TestConsumerGroupLifeCycle(t *testing.T) {
	t.Parallel()
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *testkit.GroupScenario) {
		o := sc.GroupDeclaration.Options
		if _, err := sc.AddConsumerGroup("g", o); !errors.Is(err, mqtt.ErrConsumerGroupExists) {
			t.Errorf("adding it twice: %v", err)
		}
		if sc.Group.SetOptions(mqtt.ConsumerGroupOptions{Filter: "other"}) == nil {
			t.Error("the filter was changed")
		}
		kept := sc.Fill("t/kept", 2)
		sc.Group.Remove()
		sc.Fill("t/missed", 1)
		sc.Crash() // without the declaration
		if err := sc.Attach(sc.Server.Server); err != nil {
			t.Fatal(err)
		}
		c := sc.Worker("w", 1, 1)
		testkit.ExpectMessages(t, c, kept...)

		sc.Fill("t/purged", 3)
		inflight := mqtttest.Expect[*packets.Publish](c)
		sc.MustEndSession(sc.Info().ClientID)
		synctest.Wait() // the dispatcher drops the messages that it holds
		c.Send(&packets.Puback{PacketID: inflight.PacketID})
		testkit.ExpectMessages(t, c, sc.Fill("t/after", 1)...)
		if info := sc.Info(); info.Dropped["session_ended"] != 2 || info.Messages != 0 {
			t.Errorf("%+v", info)
		}
		sc.ExpectAccounted()

		sc.Group.Remove()
		if _, exists := sc.Session(sc.Info().ClientID); exists || len(sc.ConsumerGroups()) > 0 {
			t.Error("an empty group was not removed")
		}
		testkit.ExpectMessages(t, c, sc.Fill("t/undeclared", 1)...)
	})
}

func TestInvalidConsumerGroups(t *testing.T) {
	t.Parallel()
	s := testkit.NewServer(t)
	for name, o := range map[string]mqtt.ConsumerGroupOptions{
		"": {Filter: "t"}, "a/b": {Filter: "t"}, "@a": {Filter: "t"}, "no filter": {}, "shared": {Filter: "$share/g/t"},
		"order": {Filter: "t", Order: 3}, "policy": {Filter: "t", QueuePolicy: mqtt.DisconnectSlow}, "bytes": {Filter: "t", MaximumBytes: -1},
		"attempts": {Filter: "t", MaximumAttempts: 2}, "tenant": {Filter: "t", Tenant: "unknown"},
	} {
		if _, err := s.AddConsumerGroup(name, o); err == nil {
			t.Errorf("%q was accepted", name)
		}
	}
}

func TestConsumerGroupOfATenant(t *testing.T) {
	t.Parallel()
	withTenants(t, mqtt.TenantQuota{QueuedBytes: 1000}, func(t *testing.T, sc tenantScenario) {
		g, err := sc.AddConsumerGroup("g", mqtt.ConsumerGroupOptions{Filter: "#", Tenant: "a"})
		if err != nil {
			t.Fatal(err)
		}
		other, operator, pub := sc.login("b", "w"), sc.login("", "operator"), sc.login("a", "pub")
		other.Subscribe("$share/g/#", 1)
		operator.Subscribe("$share/g/a/#", 0)
		sc.MustPublish("a/$own/x", "not matched by #", 0)
		mqtttest.Expect[*packets.Publish](operator)
		for id := range uint16(8) {
			pub.Send(&packets.Publish{Topic: "t", Payload: []byte("x"), QoS: 1, PacketID: id + 1})
			if ack := mqtttest.Expect[*packets.Puback](pub); ack.Code.Failed() != (id == 7) {
				t.Errorf("message %d: %v", id, ack.Code)
			}
		}
		if used, info := sc.usage("a").QueuedBytes, g.Info(); used != info.Bytes || info.Messages != 7 {
			t.Errorf("the tenant uses %d bytes: %+v", used, info)
		}
		w := sc.login("a", "w")
		synctest.Wait() // see GroupScenario.join
		w.Subscribe("$share/g/#", 1)
		if got := mqtttest.Expect[*packets.Publish](w); got.Topic != "t" {
			t.Errorf("the worker got %q", got.Topic)
		}
		other.Ping()
		if err := sc.Tenants().Delete(t.Context(), "a"); err != nil {
			t.Fatal(err)
		}
		testkit.Advance(2 * time.Second)
		if _, exists := sc.Session(g.Info().ClientID); exists || len(sc.ConsumerGroups()) > 0 || sc.Stats().Queued > 0 {
			t.Errorf("the group has outlived its tenant: %+v", g.Info())
		}
	})
}

// slowCheck makes the delivery check for t/slow wait until it is closed.
type slowCheck chan struct{}

func (c *slowCheck) OnDeliveryCheck(*mqtt.Client, string) func(string) bool {
	return func(topic string) bool {
		if topic == "t/slow" {
			<-*c
		}
		return true
	}
}

func TestPurgeStopsADispatchInProgress(t *testing.T) {
	t.Parallel()
	var check slowCheck
	testkit.WithGroup(t, nil, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *testkit.GroupScenario) {
		check = make(slowCheck)
		sc.Fill("t/slow", 3)
		c := sc.Worker("w", 10, 1)
		sc.MustEndSession(sc.Info().ClientID)
		close(check)
		synctest.Wait()
		testkit.ExpectMessages(t, c, sc.Fill("t/after", 1)...)
		if info := sc.Info(); info.Dropped["session_ended"] != 3 {
			t.Errorf("%+v", info)
		}
		sc.ExpectAccounted()
	}, &check)
}
