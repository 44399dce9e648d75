package mqtt_test

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func answerTo(c *mqtttest.Client, topic, payload string) packets.Code {
	c.Send(&packets.Publish{Topic: topic, Payload: []byte(payload), QoS: 1, PacketID: c.PacketID()})
	return mqtttest.Expect[*packets.Puback](c).Code
}

func TestDelayedMessageIsPublishedWhenDue(t *testing.T) {
	inVersions(t, []packets.Version{packets.V311, packets.V5}, func(t *testing.T, v packets.Version) {
		s := newServer(t)
		sub, pub := mqtttest.Dial(t, s, cleanConnect(v, "sub")), mqtttest.Dial(t, s, cleanConnect(v, "pub"))
		sub.Subscribe("a/b", 1)
		sub.Subscribe("$delayed/#", 1)
		date := fmt.Sprintf("$delayed/%010d/a/b", time.Now().Unix()+90)
		pub.Publish(date, "third", 1, false)
		pub.Publish(date, "fourth", 1, false)
		pub.Send(&packets.Publish{Topic: "$delayed/60/a/b", Payload: []byte("first"), Retain: true, Properties: packets.Properties{ContentType: "text", MessageExpiryInterval: 5}})
		pub.Publish("$delayed/60/a/b", "second", 2, false)
		pub.Disconnect(packets.CodeSuccess)
		advance(time.Minute - time.Millisecond)
		nothing(t, sub)
		if first := wantMessage(t, sub, "a/b", "first"); v == packets.V5 && (first.Properties.ContentType != "text" || first.Properties.MessageExpiryInterval != 5) {
			t.Errorf("its properties: %+v", first.Properties)
		}
		expectMessages(t, sub, "second")
		wantMessage(t, watcher(t, s, "a/b"), "a/b", "first")
		advance(29 * time.Second)
		nothing(t, sub)
		expectMessages(t, sub, "third", "fourth")
		nothing(t, sub)
		if got := s.DelayedStats(); got != (mqtt.DelayedStats{Published: 4}) {
			t.Errorf("the figures: %+v", got)
		}
	})
}

func TestDelayedMessageSurvivesOnce(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		sc := newScenario(t, v)
		sc.offline("sub", "a", 2)
		sc.wantFormat(1)
		sc.publish("$delayed/60/a", "soon", 2)
		sc.publish("$delayed/600/a", "later", 1)
		sc.wantFormat(2)
		sc.crash()
		advance(59 * time.Second)
		sc.expect("sub")
		sc.failUnsure(errors.New("the disk has written it, and says no"))
		advance(5 * time.Second)
		sc.fail(nil)
		advance(2 * time.Minute)
		sc.crash()
		sc.expect("sub", "soon")
		sc.shutDown()
		advance(10 * time.Minute)
		sc.start()
		sc.expect("sub", "later")
		advance(time.Second)
		sc.crash()
		sc.expect("sub")
		if n := sc.count(t, 'N'); n != 0 {
			t.Errorf("%d records are left", n)
		}
	})
}

// The commit that publishes a message fails though it is written. The server stops before it has undone that, after it, or
// after it has tried again.
func TestDelayedMessageSurvivesACommitOfUnknownOutcome(t *testing.T) {
	for _, mended := range []time.Duration{0, 20 * time.Second, 2 * time.Minute} {
		t.Run(mended.String(), func(t *testing.T) {
			inVersions(t, only5, func(t *testing.T, v packets.Version) {
				sc := newScenario(t, v)
				sc.offline("sub", "a", 2)
				sc.publish("$delayed/2/a", "once", 2)
				advance(2*time.Second - time.Millisecond)
				sc.failUnsure(errDisk)
				advance(65 * time.Second) // the next attempt is a minute away
				sc.fail(nil)
				advance(mended)
				sc.crash()
				advance(time.Second)
				sc.expect("sub", "once")
				if got, n := sc.DelayedStats(), sc.count(t, 'N'); got.Messages != 0 || n != 0 {
					t.Errorf("the figures: %+v; %d records are left", got, n)
				}
			})
		})
	}
}

// unopenable is a store in which queues cannot be opened for a while.
type unopenable struct {
	mqtt.NoteStore
	failing atomic.Bool
}

func (u *unopenable) QueueEnds(session uint64) (first, last mqtt.StoredReference, err error) {
	if u.failing.Load() {
		return first, last, errDisk
	}
	return u.NoteStore.QueueEnds(session)
}

func TestDelayedMessageWaitsForAQueueThatCannotBeOpened(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		sc := newScenario(t, v)
		sc.offline("sub", "a", 2)
		sc.publish("$delayed/5/a", "once", 1)
		sc.shutDown()
		store := &unopenable{NoteStore: sc.store(t).(mqtt.NoteStore)}
		store.failing.Store(true)
		sc.Server = mqtttest.NewServerWith(t, &mqtt.Options{Store: store})
		other := watcher(t, sc.Server, "a")
		advance(time.Minute)
		store.failing.Store(false)
		advance(time.Minute)
		expectMessages(t, other, "once")
		nothing(t, other)
		sc.expect("sub", "once")
	})
}

// delayingHook rewrites TOPIC to $delayed/5/PAYLOAD.
type delayingHook struct{}

func (delayingHook) OnPublish(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	pk.Topic = "$delayed/5/" + string(pk.Payload)
	return pk, nil
}

func TestHookDelaysAMessage(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		var revoked atomic.Bool
		rules := fnACL(func(_ *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
			if write && topic != "open" && (topic != "revoked" || revoked.Load()) {
				return mqtt.Deny, nil
			}
			return mqtt.Allow, nil
		})
		sc := newScenario(t, v, rules, delayingHook{})
		pub := sc.connectClean("pub")
		pub.Publish("open", "a", 1, false)
		pub.Publish("revoked", "b", 1, false)
		for to, want := range map[string]packets.Code{"$SYS/a": packets.ErrNotAuthorized, "$delayed/1/a": packets.ErrTopicNameInvalid} {
			if got := answerTo(pub, "open", to); got != want {
				t.Errorf("%s: %v, want %v", to, got, want)
			}
		}
		revoked.Store(true)
		sc.crash(rules, delayingHook{})
		sub := watcher(t, sc.Server, "#")
		advance(4 * time.Second)
		nothing(t, sub)
		wantMessage(t, sub, "a", "a")
		advance(time.Minute)
		nothing(t, sub)
		if got := sc.DelayedStats(); got != (mqtt.DelayedStats{Published: 1, Dropped: 1}) {
			t.Errorf("the figures: %+v", got)
		}
	})
}

func TestDelayedMessagesAreBoundedListedAndDeleted(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		sc := newScenarioWith(t, v, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDelayedMessages: 2, MaximumDelayedBytes: 1000}})
		pub := sc.connectClean("pub")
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
		sc.crash()
		sub := watcher(t, sc.Server, "a")
		advance(time.Minute)
		nothing(t, sub)
		if got := sc.DelayedStats(); got.Messages != 1 {
			t.Errorf("the figures: %+v", got)
		}
	})
}

func TestAccessToADelayedTopicIsCheckedTwice(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		var revoked atomic.Bool
		rules := fnACL(func(c *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
			if write && (c.Username() != "ann" || !slices.Contains([]string{"open", "revoked"}, topic) || topic == "revoked" && revoked.Load()) {
				return mqtt.Deny, nil
			}
			return mqtt.Allow, nil
		})
		sc := newScenario(t, v, rules)
		pub := mqtttest.Dial(t, sc.Server, mqtttest.Login("pub", "ann", "secret"))
		for topic, want := range map[string]packets.Code{"closed": packets.ErrNotAuthorized, "open": packets.CodeSuccess, "revoked": packets.CodeSuccess} {
			if got := answerTo(pub, "$delayed/5/"+topic, topic); got != want {
				t.Errorf("%s: %v, want %v", topic, got, want)
			}
		}
		revoked.Store(true)
		sc.crash(rules)
		sub := watcher(t, sc.Server, "#")
		expectMessages(t, sub, "open")
		advance(time.Second)
		nothing(t, sub)
		if got := sc.DelayedStats(); got != (mqtt.DelayedStats{Published: 1, Dropped: 1}) {
			t.Errorf("the figures: %+v", got)
		}
	})
}

func TestPrefixesThatAreSwitchedOffAreOrdinaryTopics(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, _ packets.Version) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{Capabilities: mqtt.Capabilities{DelayedAvailable: mqtt.Unavailable, ExclusiveSubAvailable: mqtt.Unavailable}})
		for _, topic := range []string{"$delayed/60/a", "$exclusive/a", "$history/1h/a"} {
			first, second := mqtttest.Dial(t, s, mqtttest.Connect("1")), mqtttest.Dial(t, s, mqtttest.Connect("2"))
			first.Subscribe(topic, 0)
			second.Subscribe(topic, 0)
			first.Publish(topic, "now", 0, false)
			wantMessage(t, second, topic, "now")
		}
	})
}

func TestDelayedMessagesWaitForAnAuthBackendThatIsDown(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		var down atomic.Bool
		rules := fnACL(func(c *mqtt.Client, _ string, _ bool) (mqtt.Decision, error) {
			if down.Load() && c.ID() == "ann" {
				return mqtt.Deny, fmt.Errorf("%w: %w", packets.ErrImplementationSpecific, packets.ErrServerUnavailable)
			}
			return mqtt.Allow, nil
		})
		sc := newScenario(t, v, rules)
		sub, ann := watcher(t, sc.Server, "pump"), sc.connectClean("ann")
		ann.Publish("$delayed/18/pump", "off", 1, false)
		ann.Publish("$delayed/1/pump", "on", 1, false)
		sc.connectClean("bob").Publish("$delayed/2/pump", "of another client", 1, false)
		down.Store(true)
		advance(15 * time.Second)
		expectMessages(t, sub, "of another client")
		down.Store(false)
		advance(time.Minute)
		expectMessages(t, sub, "on", "off")
		nothing(t, sub)
		if got, n := sc.DelayedStats(), sc.count(t, 'N'); got != (mqtt.DelayedStats{Published: 3}) || n != 0 {
			t.Errorf("the figures: %+v; %d records are left", got, n)
		}
	})
}

func TestExternalMessageCannotBeDelayedToTheServersTopics(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, _ packets.Version) {
		s := newServer(t)
		if err := s.PublishExternal(&packets.Publish{Topic: "$delayed/0/$SYS/broker/version"}); !errors.Is(err, packets.ErrNotAuthorized) {
			t.Errorf("to $SYS: %v", err)
		}
		if err := s.PublishExternal(&packets.Publish{Topic: "$delayed/0/a"}); err != nil {
			t.Errorf("to another topic: %v", err)
		}
	})
}
