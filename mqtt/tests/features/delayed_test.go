package features

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func answerTo(c *mqtttest.Client, topic, payload string) packets.Code {
	c.Send(&packets.Publish{Topic: topic, Payload: []byte(payload), QoS: 1, PacketID: c.PacketID()})
	return mqtttest.Expect[*packets.Puback](c).Code
}

func TestDelayedMessageIsPublishedWhenDue(t *testing.T) {
	testkit.InVersions(t, []packets.Version{packets.V311, packets.V5}, func(t *testing.T, v packets.Version) {
		s := testkit.NewServer(t)
		sub, pub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "sub")), mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub"))
		sub.Subscribe("a/b", 1)
		sub.Subscribe("$delayed/#", 1)
		date := fmt.Sprintf("$delayed/%010d/a/b", time.Now().Unix()+90)
		pub.Publish(date, "third", 1, false)
		pub.Publish(date, "fourth", 1, false)
		pub.Send(&packets.Publish{Topic: "$delayed/60/a/b", Payload: []byte("first"), Retain: true, Properties: packets.Properties{ContentType: "text", MessageExpiryInterval: 5}})
		pub.Publish("$delayed/60/a/b", "second", 2, false)
		pub.Disconnect(packets.CodeSuccess)
		testkit.Advance(time.Minute - time.Millisecond)
		testkit.ExpectNothing(t, sub)
		if first := testkit.WantMessage(t, sub, "a/b", "first"); v == packets.V5 && (first.Properties.ContentType != "text" || first.Properties.MessageExpiryInterval != 5) {
			t.Errorf("its properties: %+v", first.Properties)
		}
		testkit.ExpectMessages(t, sub, "second")
		testkit.WantMessage(t, testkit.Watcher(t, s, "a/b"), "a/b", "first")
		testkit.Advance(29 * time.Second)
		testkit.ExpectNothing(t, sub)
		testkit.ExpectMessages(t, sub, "third", "fourth")
		testkit.ExpectNothing(t, sub)
		if got := s.DelayedStats(); got != (mqtt.DelayedStats{Published: 4}) {
			t.Errorf("the figures: %+v", got)
		}
	})
}

func TestDelayedMessageSurvivesOnce(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenario(t, v)
		sc.Offline("sub", "a", 2)
		sc.WantFormat(1)
		sc.MustPublish("$delayed/60/a", "soon", 2)
		sc.MustPublish("$delayed/600/a", "later", 1)
		sc.WantFormat(2)
		sc.Crash()
		testkit.Advance(59 * time.Second)
		sc.Expect("sub")
		sc.FailUnsure(errors.New("the disk has written it, and says no"))
		testkit.Advance(5 * time.Second)
		sc.Fail(nil)
		testkit.Advance(2 * time.Minute)
		sc.Crash()
		sc.Expect("sub", "soon")
		sc.StopServer()
		testkit.Advance(10 * time.Minute)
		sc.StartServer()
		sc.Expect("sub", "later")
		testkit.Advance(time.Second)
		sc.Crash()
		sc.Expect("sub")
		if n := sc.Count(t, 'N'); n != 0 {
			t.Errorf("%d records are left", n)
		}
	})
}

// The commit that publishes a message fails though it is written. The server stops before it has undone that, after it, or
// after it has tried again.
func TestDelayedMessageSurvivesACommitOfUnknownOutcome(t *testing.T) {
	for _, mended := range []time.Duration{0, 20 * time.Second, 2 * time.Minute} {
		t.Run(mended.String(), func(t *testing.T) {
			testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
				sc := testkit.NewScenario(t, v)
				sc.Offline("sub", "a", 2)
				sc.MustPublish("$delayed/2/a", "once", 2)
				testkit.Advance(2*time.Second - time.Millisecond)
				sc.FailUnsure(testkit.ErrDisk)
				testkit.Advance(65 * time.Second) // the next attempt is a minute away
				sc.Fail(nil)
				testkit.Advance(mended)
				sc.Crash()
				testkit.Advance(time.Second)
				sc.Expect("sub", "once")
				if got, n := sc.DelayedStats(), sc.Count(t, 'N'); got.Messages != 0 || n != 0 {
					t.Errorf("the figures: %+v; %d records are left", got, n)
				}
			})
		})
	}
}

func TestDelayedMessageWaitsForAQueueThatCannotBeOpened(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenario(t, v)
		sc.Offline("sub", "a", 2)
		sc.MustPublish("$delayed/5/a", "once", 1)
		sc.StopServer()
		store := &testkit.Unopenable{NoteStore: sc.Store(t).(mqtt.NoteStore)}
		store.Failing.Store(true)
		sc.Server = mqtttest.NewServerWith(t, &mqtt.Options{Store: store})
		other := testkit.Watcher(t, sc.Server, "a")
		testkit.Advance(time.Minute)
		store.Failing.Store(false)
		testkit.Advance(time.Minute)
		testkit.ExpectMessages(t, other, "once")
		testkit.ExpectNothing(t, other)
		sc.Expect("sub", "once")
	})
}

// delayingHook rewrites TOPIC to $delayed/5/PAYLOAD.
type delayingHook struct{}

func (delayingHook) OnPublish(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	pk.Topic = "$delayed/5/" + string(pk.Payload)
	return pk, nil
}

func TestHookDelaysAMessage(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		var revoked atomic.Bool
		rules := testkit.FnACL(func(_ *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
			if write && topic != "open" && (topic != "revoked" || revoked.Load()) {
				return mqtt.Deny, nil
			}
			return mqtt.Allow, nil
		})
		sc := testkit.NewScenario(t, v, rules, delayingHook{})
		pub := sc.ConnectClean("pub")
		pub.Publish("open", "a", 1, false)
		pub.Publish("revoked", "b", 1, false)
		for to, want := range map[string]packets.Code{"$SYS/a": packets.ErrNotAuthorized, "$delayed/1/a": packets.ErrTopicNameInvalid} {
			if got := answerTo(pub, "open", to); got != want {
				t.Errorf("%s: %v, want %v", to, got, want)
			}
		}
		revoked.Store(true)
		sc.Crash(rules, delayingHook{})
		sub := testkit.Watcher(t, sc.Server, "#")
		testkit.Advance(4 * time.Second)
		testkit.ExpectNothing(t, sub)
		testkit.WantMessage(t, sub, "a", "a")
		testkit.Advance(time.Minute)
		testkit.ExpectNothing(t, sub)
		if got := sc.DelayedStats(); got != (mqtt.DelayedStats{Published: 1, Dropped: 1}) {
			t.Errorf("the figures: %+v", got)
		}
	})
}

func TestDelayedMessagesAreBoundedListedAndDeleted(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDelayedMessages: 2, MaximumDelayedBytes: 1000}})
		pub := sc.ConnectClean("pub")
		for _, tc := range []struct {
			topic, payload string
			want           packets.Code
		}{
			{"$delayed/soon/a", "", packets.ErrTopicNameInvalid},
			{"$delayed/-1/a", "", packets.ErrTopicNameInvalid},
			{"$delayed/60", "", packets.ErrTopicNameInvalid},
			{"$delayed/4294968/a", "", packets.ErrTopicNameInvalid},
			{"$delayed/9999999999/a", "", packets.ErrTopicNameInvalid},
			{"$delayed/1/$delayed/1/a", "", packets.ErrTopicNameInvalid},
			{"$delayed/1/$SYS/a", "", packets.ErrNotAuthorized},
			{"$delayed/1/a", string(make([]byte, 1000)), packets.ErrQuotaExceeded},
			{"$delayed/4294967/a", "last", packets.CodeSuccess},
			{"$delayed/5/a", "first", packets.CodeSuccess},
			{"$delayed/5/a", "too many", packets.ErrQuotaExceeded},
		} {
			if got := answerTo(pub, tc.topic, tc.payload); got != tc.want {
				t.Errorf("%s: %v, want %v", tc.topic, got, tc.want)
			}
		}
		list := func(after mqtt.DelayedMessage) (all []*mqtt.DelayedMessage) {
			if err := sc.DelayedMessages(after.Due, after.ID, func(m *mqtt.DelayedMessage) bool { all = append(all, m); return true }); err != nil {
				t.Fatal(err)
			}
			return all
		}
		all := list(mqtt.DelayedMessage{})
		if len(all) != 2 || string(all[0].Publish.Payload) != "first" || all[0].ClientID != "pub" || all[0].Publish.Topic != "a" || time.Until(all[0].Due) != 5*time.Second {
			t.Fatalf("the list: %+v", all)
		}
		if rest := list(*all[0]); len(rest) != 1 || rest[0].ID != all[1].ID {
			t.Errorf("after the first: %+v", rest)
		}
		if n, err := sc.DeleteDelayed(t.Context(), all[0].ID, all[0].ID, 7); n != 1 || err != nil {
			t.Errorf("deleted %d, %v", n, err)
		}
		sc.Crash()
		sub := testkit.Watcher(t, sc.Server, "a")
		testkit.Advance(time.Minute)
		testkit.ExpectNothing(t, sub)
		if got := sc.DelayedStats(); got.Messages != 1 {
			t.Errorf("the figures: %+v", got)
		}
	})
}

func TestAccessToADelayedTopicIsCheckedTwice(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		var revoked atomic.Bool
		rules := testkit.FnACL(func(c *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
			if write && (c.Username() != "ann" || !slices.Contains([]string{"open", "revoked"}, topic) || topic == "revoked" && revoked.Load()) {
				return mqtt.Deny, nil
			}
			return mqtt.Allow, nil
		})
		sc := testkit.NewScenario(t, v, rules)
		pub := mqtttest.Dial(t, sc.Server, mqtttest.Login("pub", "ann", "secret"))
		for topic, want := range map[string]packets.Code{"closed": packets.ErrNotAuthorized, "open": packets.CodeSuccess, "revoked": packets.CodeSuccess} {
			if got := answerTo(pub, "$delayed/5/"+topic, topic); got != want {
				t.Errorf("%s: %v, want %v", topic, got, want)
			}
		}
		revoked.Store(true)
		sc.Crash(rules)
		sub := testkit.Watcher(t, sc.Server, "#")
		testkit.ExpectMessages(t, sub, "open")
		testkit.Advance(time.Second)
		testkit.ExpectNothing(t, sub)
		if got := sc.DelayedStats(); got != (mqtt.DelayedStats{Published: 1, Dropped: 1}) {
			t.Errorf("the figures: %+v", got)
		}
	})
}

func TestPrefixesThatAreSwitchedOffAreOrdinaryTopics(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, _ packets.Version) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{Capabilities: mqtt.Capabilities{DelayedAvailable: mqtt.Unavailable, ExclusiveSubAvailable: mqtt.Unavailable}})
		for _, topic := range []string{"$delayed/60/a", "$exclusive/a", "$history/1h/a"} {
			first, second := mqtttest.Dial(t, s, mqtttest.Connect("1")), mqtttest.Dial(t, s, mqtttest.Connect("2"))
			first.Subscribe(topic, 0)
			second.Subscribe(topic, 0)
			first.Publish(topic, "now", 0, false)
			testkit.WantMessage(t, second, topic, "now")
		}
	})
}

func TestDelayedMessagesWaitForAnAuthBackendThatIsDown(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		var down atomic.Bool
		rules := testkit.FnACL(func(c *mqtt.Client, _ string, _ bool) (mqtt.Decision, error) {
			if down.Load() && c.ID() == "ann" {
				return mqtt.Deny, fmt.Errorf("%w: %w", packets.ErrImplementationSpecific, packets.ErrServerUnavailable)
			}
			return mqtt.Allow, nil
		})
		sc := testkit.NewScenario(t, v, rules)
		sub, ann := testkit.Watcher(t, sc.Server, "pump"), sc.ConnectClean("ann")
		ann.Publish("$delayed/18/pump", "off", 1, false)
		ann.Publish("$delayed/1/pump", "on", 1, false)
		sc.ConnectClean("bob").Publish("$delayed/2/pump", "of another client", 1, false)
		down.Store(true)
		testkit.Advance(15 * time.Second)
		testkit.ExpectMessages(t, sub, "of another client")
		down.Store(false)
		testkit.Advance(time.Minute)
		testkit.ExpectMessages(t, sub, "on", "off")
		testkit.ExpectNothing(t, sub)
		if got, n := sc.DelayedStats(), sc.Count(t, 'N'); got != (mqtt.DelayedStats{Published: 3}) || n != 0 {
			t.Errorf("the figures: %+v; %d records are left", got, n)
		}
	})
}

func TestExternalMessageCannotBeDelayedToTheServersTopics(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, _ packets.Version) {
		s := testkit.NewServer(t)
		if err := s.PublishExternal(&packets.Publish{Topic: "$delayed/0/$SYS/broker/version"}); !errors.Is(err, packets.ErrNotAuthorized) {
			t.Errorf("to $SYS: %v", err)
		}
		if err := s.PublishExternal(&packets.Publish{Topic: "$delayed/0/a"}); err != nil {
			t.Errorf("to another topic: %v", err)
		}
	})
}
