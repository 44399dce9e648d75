package store

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A message that was refused does not come, although the store has it, and what
// was acknowledged after it does.
func TestRefusedMessagesAreNotDelivered(t *testing.T) {
	testkit.OverVersions(t, func(t *testing.T, v packets.Version) {
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, v)
			sc.Offline("sub", "t", 2)
			synctest.Wait() // else it is sent
			pub := sc.ConnectDurable("pub")
			sc.FailUnsure(errors.New("input/output error"))
			pub.Send(&packets.Publish{Topic: "t", Payload: []byte("refused"), QoS: 1, PacketID: 1})
			if v == packets.V5 {
				if ack := mqtttest.Expect[*packets.Puback](pub); ack.Code != packets.ErrUnspecified {
					t.Errorf("PUBACK %v", ack.Code)
				}
			} else {
				pub.ExpectClosed()
			}
			sc.Fail(nil)
			testkit.Advance(200 * time.Millisecond) // the store is open again, but not mended
			pub = sc.ConnectClean("other")
			want := testkit.PublishMany(t, pub, "t", "m", 512, 2)
			sub := sc.ConnectDurable("sub")
			testkit.ExpectMessages(t, sub, want...)
			sub.Ping()
			testkit.Advance(5 * time.Second)
			if st := sc.Stats(); st.Queued != 0 || st.Inflight != 0 {
				t.Errorf("%d queued, %d in flight", st.Queued, st.Inflight)
			}
			sc.Crash()
			sc.ConnectDurable("sub").Ping()
		})
	})
}

// A crash may leave the record of a session that was about to be removed beside
// that of the one that took its place: the newer one is the client's.
func TestTheNewerOfTwoSessionsSurvives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := testkit.NewDisk()
		store := d.Store(t)
		store.Watch(func(error) {})
		if _, err := store.Load(); err != nil {
			t.Fatal(err)
		}
		tx := store.Begin()
		for number, filter := range []string{"old", "new"} {
			tx.PutSession(&mqtt.StoredSession{
				Session: uint64(number) + 1, ClientID: "c", Version: packets.V5, SessionExpiryInterval: 3600, DisconnectedAt: time.Now(),
			})
			tx.PutSubscription(uint64(number)+1, &mqtt.StoredSubscription{Filter: filter, QoS: 1, ClientID: "c"})
		}
		done := make(chan error, 1)
		tx.Commit(mqtt.StoreSynced, func(err error) { done <- err })
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			s := d.NewServer(t, nil)
			if st := s.Stats(); st.Subscriptions != 1 || st.ClientsDisconnected != 1 {
				t.Errorf("%d subscriptions, %d sessions", st.Subscriptions, st.ClientsDisconnected)
			}
			pub := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub"))
			pub.Publish("old", "old", 1, false)
			pub.Publish("new", "new", 1, false)
			c := testkit.Dial(t, s, packets.V5, "c")
			testkit.ExpectPresent(t, c, true)
			testkit.ExpectMessages(t, c, "new")
			c.Ping()
			c.Close()
			testkit.Advance(time.Second)
		}
	})
}

// Retained messages for a new subscription wait for a long queue, which goes on
// though its messages have expired.
func TestStoredQueueAdvancesAlongsideRetainedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("sub", "t", 1)
		pub := sc.ConnectClean("pub")
		pub.Publish("kept", "retained", 1, true)
		pub.Publish("t", "first", 1, false)
		short := &packets.Publish{Topic: "t", Payload: []byte("short"), QoS: 1}
		short.Properties.MessageExpiryInterval = 10
		for range 700 {
			if err := sc.PublishPacket(short); err != nil {
				t.Fatal(err)
			}
		}
		pub.Publish("t", "last", 1, false)
		sub := sc.ConnectLimited("sub", 1)
		first := mqtttest.Expect[*packets.Publish](sub)
		sub.Subscribe("kept", 1)
		testkit.Advance(20 * time.Second)
		sub.Send(&packets.Puback{PacketID: first.PacketID})
		got := map[string]bool{string(sub.Message().Payload): true, string(sub.Message().Payload): true}
		if !got["last"] || !got["retained"] {
			t.Errorf("got %v", got)
		}
		sub.Ping()
	})
}

// A refused message whose fate was unknown is removed in the end, also if the
// store is full when the state is written again.
func TestRefusedMessagesAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("sub", "t", 2)
		sc.FailUnsure(errors.New("input/output error"))
		if err := sc.Publish("t", []byte("refused"), false, 2); err == nil {
			t.Error("the message was published")
		}
		sc.Fail(kv.ErrNoSpace)
		testkit.Advance(time.Minute)
		sc.Fail(nil)
		testkit.Advance(5 * time.Minute)
		sc.Crash()
		sc.MustPublish("t", "accepted", 2)
		sc.Expect("sub", "accepted")
	})
}

// A SUBSCRIBE that could not be stored makes no subscription, also if it names a
// filter twice.
func TestSubscribeThatIsNotStoredTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		c := sc.ConnectDurable("c")
		sc.FailNow(errors.New("input/output error"))
		for _, code := range c.SubscribeWith(packets.Properties{},
			packets.Subscription{Filter: "t", QoS: 1}, packets.Subscription{Filter: "t", QoS: 2}) {
			if code != packets.ErrUnspecified {
				t.Errorf("SUBACK %v", code)
			}
		}
		sc.Fail(nil)
		testkit.Advance(2 * time.Minute)
		sc.MustPublish("t", "x", 0)
		c.Ping()
		if n := sc.Stats().Subscriptions; n != 0 {
			t.Errorf("%d subscriptions", n)
		}
	})
}

// A subscription that is to be replaced by one which is not stored stays as it was,
// while publishers use it.
func TestReplacementThatIsNotStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		c := sc.ConnectDurable("c")
		c.Subscribe("t", 1)
		sc.FailNow(errors.New("input/output error"))
		var publisher sync.WaitGroup
		stop := make(chan struct{})
		publisher.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					if err := sc.Publish("t", []byte("x"), false, 0); err != nil {
						t.Error(err)
					}
				}
			}
		})
		defer publisher.Wait()
		defer close(stop)
		c.Send(&packets.Subscribe{PacketID: 9, Subscriptions: []packets.Subscription{{Filter: "t"}}})
		for {
			if ack, ok := c.Receive().(*packets.Suback); ok {
				if ack.Codes[0] != packets.ErrUnspecified {
					t.Errorf("SUBACK %v", ack.Codes[0])
				}
				break
			}
		}
		if n := sc.Stats().Subscriptions; n != 1 {
			t.Errorf("%d subscriptions", n)
		}
	})
}

// A connection that is refused since it could not be stored leaves the session
// as it was: with its queue, its expiry and its delayed Will [MQTT-3.1.3-9].
func TestARefusedConnectionChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		watcher := sc.ConnectClean("watcher")
		watcher.Subscribe("will", 0)
		pk := testkit.DurableConnect(packets.V5, "c")
		pk.WillFlag, pk.Will = true, packets.Will{Topic: "will"}
		pk.Will.Properties.WillDelayInterval = 60
		c := mqtttest.Dial(t, sc.Server, pk)
		c.Subscribe("t", 1)
		c.Close()
		synctest.Wait()
		sc.MustPublish("t", "x", 1)
		sc.Fail(errors.New("broken"))
		again := testkit.CleanConnect(packets.V5, "c")
		again.CleanStart = false // it would end the session with the connection
		if code := mqtttest.DialRefused(t, sc.Server, again).Connack.Code; !code.Failed() {
			t.Errorf("the connection is answered with %v", code)
		}
		sc.Fail(nil)
		testkit.Advance(61 * time.Second)
		if got := watcher.Message(); got.Topic != "will" {
			t.Errorf("got %s", got.Topic)
		}
		c = sc.ConnectDurable("c")
		testkit.ExpectPresent(t, c, true)
		testkit.ExpectMessages(t, c, "x")
	})
}

// What an earlier run left in a queue counts when somebody asks about the session.
func TestSessionCountsMessagesQueuedBeforeARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("sub", "t", 1)
		for range 3 {
			sc.MustPublish("t", "x", 1)
		}
		sc.Crash()
		if info, _ := sc.Session("sub"); info.Queued != 3 || info.QueuedBytes == 0 {
			t.Errorf("%d messages wait, %d bytes", info.Queued, info.QueuedBytes)
		}
		sc.Expect("sub", "x", "x", "x")
		sc.ExpectAccounted()
	})
}

// While the store cannot be read, a connected client's queue is tried again now and then:
// not all the time, in which time would stand still here, and not for each new message.
func TestUnreadableQueueIsRetriedPeriodically(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("sub", "t", 1)
		pub := sc.ConnectClean("pub")
		want := testkit.PublishMany(t, pub, "t", "m", 2000, 1)
		sub := sc.ConnectLimited("sub", 1)
		synctest.Wait() // the first part has been read
		sc.FailReads(errors.New("input/output error"))
		const loaded = 500
		testkit.ReceiveMessages(t, sub, loaded)
		for range 100 {
			want = append(want, testkit.PublishMany(t, pub, "t", fmt.Sprint(len(want), "-"), 1, 1)...)
		}
		testkit.Advance(time.Minute)
		if n := sc.Refused.Load(); n > 100 {
			t.Errorf("tried %d times in a minute", n)
		}
		sc.FailReads(nil)
		testkit.ExpectMessages(t, sub, want[loaded:]...)
	})
}

// One message that a client works on for long holds up none of those behind it, as long
// as there are packet identifiers.
func TestAMessageThatStaysUnacknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sub, pub := sc.ConnectDurable("sub"), sc.ConnectClean("pub")
		sub.Subscribe("t", 1)
		pub.Publish("t", "hard", 1, false)
		hard := mqtttest.Expect[*packets.Publish](sub)
		for range 10 {
			testkit.ExpectMessages(t, sub, testkit.PublishMany(t, pub, "t", "m", 500, 1)...)
		}
		sub.Send(&packets.Puback{PacketID: hard.PacketID})
		sub.Ping()
		sc.ExpectNothingLeft()
	})
}
