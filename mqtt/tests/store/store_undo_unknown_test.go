package store

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A QoS 2 message of which nobody knows whether it is stored is neither accepted
// nor refused: its publisher sends it again, and it is delivered once, whether the
// server crashes in between or not, and whether the store had it or not
// [MQTT-4.3.3-10].
func TestUnknownOutcomeOfQoS2(t *testing.T) {
	for _, stored := range []bool{false, true} {
		for _, crash := range []bool{false, true} {
			t.Run(fmt.Sprintf("stored %v crash %v", stored, crash), func(t *testing.T) {
				testkit.OverVersions(t, func(t *testing.T, v packets.Version) {
					synctest.Test(t, func(t *testing.T) {
						sc := testkit.NewScenario(t, v)
						sc.Offline("sub", "t", 2)
						pub := sc.ConnectDurable("pub")
						synctest.Wait()
						sc.FailUnsure(errors.New("input/output error"))
						if !stored {
							sc.Fail(errors.New("input/output error"))
						}
						message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
						pub.Send(message)
						testkit.ExpectUnanswered(t, pub)
						sc.Fail(nil)
						if crash {
							sc.Crash()
						} else {
							testkit.Advance(150 * time.Millisecond) // it is open again, and may not be mended
						}
						pub = sc.ConnectDurable("pub")
						message.Dup = true
						pub.Send(message)
						if rec := mqtttest.Expect[*packets.Pubrec](pub); rec.Code.Failed() {
							t.Fatalf("PUBREC %v", rec.Code)
						}
						sc.Crash() // at once: nothing but what was acknowledged is sure
						sub := sc.ConnectDurable("sub")
						testkit.ExpectMessages(t, sub, "once")
						sub.Ping()
					})
				})
			})
		}
	}
}

// After a PUBREL whose outcome is unknown the packet identifier is not free: else
// the message that uses it next could be swallowed after a crash [MQTT-4.3.3-11].
func TestUnknownOutcomeOfPubrel(t *testing.T) {
	testkit.OverVersions(t, func(t *testing.T, v packets.Version) {
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, v)
			sc.Offline("sub", "t", 2)
			pub := sc.ConnectDurable("pub")
			pub.Send(&packets.Publish{Topic: "t", Payload: []byte("first"), QoS: 2, PacketID: 7})
			mqtttest.Expect[*packets.Pubrec](pub)
			sc.Fail(errors.New("input/output error"))
			pub.Send(&packets.Pubrel{PacketID: 7})
			testkit.ExpectUnanswered(t, pub)
			sc.Fail(nil)
			testkit.Advance(150 * time.Millisecond)
			pub = sc.ConnectDurable("pub")
			pub.Send(&packets.Pubrel{PacketID: 7})
			if comp := mqtttest.Expect[*packets.Pubcomp](pub); comp.Code.Failed() {
				t.Errorf("PUBCOMP %v", comp.Code)
			}
			sc.Crash()
			pub = sc.ConnectDurable("pub")
			pub.Send(&packets.Publish{Topic: "t", Payload: []byte("second"), QoS: 2, PacketID: 7})
			mqtttest.Expect[*packets.Pubrec](pub)
			sc.Expect("sub", "first", "second")
		})
	})
}

// A PUBREL whose PUBREC is stored at last waits for the CONNACK of the connection
// that has taken over in the meantime [MQTT-3.2.0-1].
func TestPubrelDoesNotOvertakeConnack(t *testing.T) {
	testkit.OverVersions(t, func(t *testing.T, v packets.Version) {
		synctest.Test(t, func(t *testing.T) {
			var slow chan struct{}
			sc := testkit.NewScenario(t, v, testkit.FnEncode(func(_ *mqtt.Client, pk packets.Packet) packets.Packet {
				if pk.Type() == packets.TypeConnack && slow != nil {
					<-slow
				}
				return pk
			}))
			recover := func() {
				sc.Fail(nil)
				testkit.Advance(time.Second)
			}
			sc.FailNow(errors.New("input/output error"))
			recover() // and mends: next time at the next round, every 5 s
			c := sc.ConnectDurable("c")
			c.Subscribe("t", 2)
			sc.MustPublish("t", "x", 2)
			id := mqtttest.Expect[*packets.Publish](c).PacketID
			sc.Fail(errors.New("input/output error"))
			c.Send(&packets.Pubrec{PacketID: id})
			synctest.Wait()
			recover()
			slow = make(chan struct{})
			c = mqtttest.NewClient(t, sc.Conn(t), v)
			c.Send(testkit.DurableConnect(v, "c"))
			testkit.Advance(6 * time.Second) // mends
			close(slow)
			mqtttest.Expect[*packets.Connack](c)
			if rel := mqtttest.Expect[*packets.Pubrel](c); rel.PacketID != id {
				t.Errorf("PUBREL %d, want %d", rel.PacketID, id)
			}
			c.Ping()
		})
	})
}

// A copy of a QoS 2 message whose first copy is refused is not accepted for it.
func TestTheFirstCopyDecides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("sub", "t", 2)
		pub := sc.ConnectDurable("pub")
		synctest.Wait()
		resume := sc.Stop()
		message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
		pub.Send(message)
		synctest.Wait()
		message.Dup = true
		pub.Send(message)
		synctest.Wait()
		sc.Fail(errors.New("input/output error"))
		resume()
		testkit.ExpectUnanswered(t, pub)
		sc.Fail(nil)
		testkit.Advance(150 * time.Millisecond)
		pub = sc.ConnectDurable("pub")
		pub.Send(message)
		mqtttest.Expect[*packets.Pubrec](pub)
		sc.Expect("sub", "once")
	})
}

// holdPuback returns a hook that has a PUBACK, and all answers behind it, wait until
// release is called.
func holdPuback(id uint16) (hook any, release func()) {
	held := make(chan struct{})
	return testkit.FnEncode(func(_ *mqtt.Client, pk packets.Packet) packets.Packet {
		if ack, ok := pk.(*packets.Puback); ok && ack.PacketID == id {
			<-held
		}
		return pk
	}), func() { close(held) }
}

// A PUBREL that comes again on the next connection is answered when it is clear what
// became of the first one: then the packet identifier is free [MQTT-4.3.3-11].
func TestPubrelAgainWaitsForTheFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := testkit.NewDisk()
		hold, release := holdPuback(6)
		s := d.NewServer(t, nil, hold)
		sub := testkit.Dial(t, s, packets.V5, "sub")
		sub.Subscribe("t", 2)
		pub := testkit.Dial(t, s, packets.V5, "pub")
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("first"), QoS: 2, PacketID: 7})
		mqtttest.Expect[*packets.Pubrec](pub)
		testkit.ExpectMessages(t, sub, "first")
		synctest.Wait()
		d.Fail(testkit.ErrDisk)
		pub.Send(&packets.Publish{Topic: "t", QoS: 1, PacketID: 6})
		pub.Send(&packets.Pubrel{PacketID: 7})
		synctest.Wait()
		d.Fail(nil)
		testkit.Advance(150 * time.Millisecond)
		pub = testkit.Dial(t, s, packets.V5, "pub")
		pub.Send(&packets.Pubrel{PacketID: 7})
		synctest.Wait()
		release()
		mqtttest.Expect[*packets.Pubcomp](pub)
		synctest.Wait()
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("second"), QoS: 2, PacketID: 7})
		mqtttest.Expect[*packets.Pubrec](pub)
		got := unacknowledged(sub)
		if got["second"] != 1 {
			t.Errorf("got %v", got)
		}
	})
}

// A PUBREL that is sent twice frees the packet identifier once: the next message that
// has it is not forgotten [MQTT-4.3.3-10].
func TestPubrelTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V311)
		sc.Offline("sub", "t", 2)
		pub := sc.ConnectDurable("pub")
		pub.Publish("t", "zeroth", 2, false)
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("first"), QoS: 2, PacketID: 7})
		mqtttest.Expect[*packets.Pubrec](pub)
		resume := sc.ReleaseTwice(pub, 7)
		message := &packets.Publish{Topic: "t", Payload: []byte("second"), QoS: 2, PacketID: 7}
		pub.Send(message)
		synctest.Wait()
		resume()
		synctest.Wait()
		pub = sc.ConnectDurable("pub")
		message.Dup = true
		pub.Send(message)
		mqtttest.Expect[*packets.Pubrec](pub)
		sc.Expect("sub", "zeroth", "first", "second")
	})
}

// A refusal that leaves late, behind other answers, has nothing to say about the copy
// that came on the next connection [MQTT-4.3.3-10].
func TestALateRefusalLeavesTheNextCopyAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("sub", "t", 2)
		hold, release := holdPuback(6)
		store := &testkit.Unopenable{NoteStore: sc.Store(t).(mqtt.NoteStore)}
		store.Failing.Store(true)
		sc.Server = mqtttest.NewServerWith(t, &mqtt.Options{Store: store}, hold)
		pub := sc.ConnectDurable("pub")
		pub.Subscribe("own", 1)
		synctest.Wait()
		resume := sc.Stop()
		pub.Send(&packets.Publish{Topic: "own", Payload: []byte("stored"), QoS: 1, PacketID: 6})
		message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
		pub.Send(message) // is refused, since the queue cannot be read
		synctest.Wait()
		store.Failing.Store(false)
		resume()
		synctest.Wait()
		message.Dup = true
		pub = sc.ConnectDurable("pub")
		pub.Send(message)
		synctest.Wait()
		release()
		pub = sc.ConnectDurable("pub")
		pub.Send(message)
		for {
			if rec, ok := pub.Receive().(*packets.Pubrec); ok {
				if rec.Code.Failed() {
					t.Errorf("PUBREC %v", rec.Code)
				}
				break
			}
		}
		sc.Expect("sub", "once")
	})
}

// SUBSCRIBE and UNSUBSCRIBE with an unknown outcome are not answered.
func TestUnknownOutcomeOfSubscribe(t *testing.T) {
	for name, request := range map[string]packets.Packet{
		"subscribe":   &packets.Subscribe{PacketID: 9, Subscriptions: []packets.Subscription{{Filter: "new", QoS: 1}}},
		"unsubscribe": &packets.Unsubscribe{PacketID: 9, Filters: []string{"old"}},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.OverVersions(t, func(t *testing.T, v packets.Version) {
				synctest.Test(t, func(t *testing.T) {
					sc := testkit.NewScenario(t, v)
					c := sc.ConnectDurable("c")
					c.Subscribe("old", 1)
					sc.FailUnsure(errors.New("input/output error"))
					c.Send(request)
					testkit.ExpectUnanswered(t, c)
					sc.Fail(nil)
					testkit.Advance(time.Second) // by then the store has what the server has
					want := sc.Stats().Subscriptions
					sc.Crash()
					if got := sc.Stats().Subscriptions; got != want {
						t.Errorf("%d subscriptions after a crash, %d before", got, want)
					}
				})
			})
		})
	}
}

// The state of a session that nobody needed yet since the start is written again as
// it was: what may have been sent to it comes with DUP [MQTT-3.3.1-1].
func TestStateOfAnUnopenedSessionIsRepaired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		c := sc.ConnectDurable("c")
		c.Subscribe("t", 1)
		sc.MustPublish("t", "sent", 1)
		mqtttest.Expect[*packets.Publish](c)
		sc.Crash()
		sc.FailNow(errors.New("input/output error"))
		sc.Fail(nil)
		testkit.Advance(10 * time.Second)
		sc.Crash()
		testkit.IsPublish(t, mqtttest.Expect[*packets.Publish](sc.ConnectDurable("c")), "sent", 1, true)
	})
}

// A session that was discarded while the store was down holds up its own client
// only, until it is erased.
func TestOthersDoNotWaitForAnEndedSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		c := sc.ConnectDurable("c")
		sc.FailNow(errors.New("input/output error"))
		bye := &packets.Disconnect{}
		bye.Properties.Set(packets.PropSessionExpiryInterval)
		c.Send(bye)
		c.ReceiveUntilClosed()
		sc.ConnectClean("other").Ping()
		refused := mqtttest.DialRefused(t, sc.Server, testkit.CleanConnect(packets.V5, "c"))
		if code := refused.Connack.Code; code != packets.ErrServerUnavailable {
			t.Errorf("CONNACK %v", code)
		}
		sc.Fail(nil)
		testkit.Advance(time.Second)
		testkit.ExpectPresent(t, sc.ConnectClean("c"), false)
		sc.Crash()
		testkit.ExpectPresent(t, sc.ConnectDurable("c"), false)
	})
}

// A queue that cannot be opened refuses a message before any receiver has it: the
// acknowledgement is for all of them, and a copy that comes after a refusal must not
// come twice to the others.
func TestAQueueThatCannotBeOpened(t *testing.T) {
	for _, v := range []packets.Version{packets.V311, packets.V5} {
		t.Run(v.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenario(t, v)
				for _, id := range []string{"a", "b"} {
					c := sc.ConnectDurable(id)
					c.Subscribe("t", 2)
					c.Subscribe("$share/g/shared", 2)
				}
				store := &testkit.Unopenable{NoteStore: sc.Store(t).(mqtt.NoteStore)}
				store.Failing.Store(true)
				sc.Server = mqtttest.NewServerWith(t, &mqtt.Options{Store: store})
				live := sc.ConnectClean("live")
				live.Subscribe("t", 2)
				for _, topic := range []string{"t", "shared"} {
					pub := sc.ConnectClean("pub")
					pub.Send(&packets.Publish{Topic: topic, Payload: []byte(topic), QoS: 2, PacketID: 7})
					if v != packets.V5 {
						pub.ExpectClosed()
					} else if rec := mqtttest.Expect[*packets.Pubrec](pub); rec.Code != packets.ErrUnspecified {
						t.Errorf("PUBREC %v", rec.Code)
					}
				}
				live.Ping()
				mqtttest.DialRefused(t, sc.Server, testkit.DurableConnect(v, "a"))
				store.Failing.Store(false)
				pub := sc.ConnectClean("pub")
				pub.Publish("t", "again", 2, false)
				testkit.ExpectMessages(t, live, "again")
				for _, id := range []string{"a", "b"} {
					sc.Expect(id, "again")
				}
			})
		})
	}
}

// A QoS 1 message whose store fails is not overtaken by later ones: its publisher
// sends all of them again [MQTT-4.6.0-6].
func TestLaterMessagesDoNotOvertakeLostOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V311)
		sub := mqtttest.Dial(t, sc.Server, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "sub"), 1))
		sub.Subscribe("t", 1)
		pub := sc.ConnectDurable("pub")
		pub.Publish("t", "first", 1, false)
		first := mqtttest.Expect[*packets.Publish](sub)
		synctest.Wait()
		resume := sc.Stop()
		var lost []*packets.Publish
		for i, payload := range []string{"second", "third"} {
			lost = append(lost, &packets.Publish{Topic: "t", Payload: []byte(payload), QoS: 1, PacketID: uint16(i + 7)})
			pub.Send(lost[i])
			synctest.Wait() // so that they are two commits
		}
		sc.Fail(errors.New("input/output error"))
		resume()
		synctest.Wait() // else the second may leave before its commit has failed
		sub.Send(&packets.Puback{PacketID: first.PacketID})
		pub.ExpectClosed()
		sub.Ping()
		sc.Fail(nil)
		testkit.Advance(time.Second)
		pub = sc.ConnectDurable("pub")
		for _, pk := range lost {
			pk.Dup = true
			pub.Send(pk)
		}
		testkit.ExpectMessages(t, sub, "second", "third")
	})
}

// Receivers whose sessions are not durable get a QoS 2 message at once, and no second
// time when it is sent again because it could not be stored [MQTT-4.3.3-10].
func TestReceiversInMemoryGetItOnce(t *testing.T) {
	for _, v := range []packets.Version{packets.V311, packets.V5} {
		t.Run(v.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenario(t, v)
				testkit.Watch(t, sc.Server, "t")
				sub := sc.ConnectDurable("sub")
				sub.Subscribe("t", 2)
				sub.Close()
				live := sc.ConnectClean("live")
				live.Subscribe("t", 2)
				low := sc.ConnectDurable("low") // is durable, but nothing of QoS 0 is stored
				low.Subscribe("t", 0)
				pub := sc.ConnectDurable("pub")
				synctest.Wait()
				sc.Fail(errors.New("input/output error"))
				message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
				pub.Send(message)
				testkit.ExpectUnanswered(t, pub)
				sc.Fail(nil)
				testkit.Advance(time.Second)
				pub = sc.ConnectDurable("pub")
				message.Dup = true
				pub.Send(message)
				mqtttest.Expect[*packets.Pubrec](pub)
				pub.Send(&packets.Pubrel{PacketID: 7})
				mqtttest.Expect[*packets.Pubcomp](pub)
				message.Dup, message.Payload = false, []byte("another")
				pub.Send(message)
				mqtttest.Expect[*packets.Pubrec](pub)
				testkit.ExpectMessages(t, live, "once", "another")
				testkit.ExpectMessages(t, low, "once", "another")
				sc.Expect("sub", "once", "another")
				synctest.Wait() // a batch is counted when it is over
				if got := testkit.Watched(t, sc.Server, "t").Routed; got != [3]int64{0: 2, 2: 5} {
					t.Errorf("%v deliveries began, want three for each message and one more for the copy that only sub needed", got)
				}
			})
		})
	}
}

// The packet identifier of a message that was refused may come to mean another one,
// which is told from it though its first copy is lost: it comes with DUP, too.
func TestAnotherMessageAfterARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("sub", "t", 2)
		live := sc.ConnectClean("live")
		live.Subscribe("t", 2)
		pub := sc.ConnectDurable("pub")
		synctest.Wait()
		sc.Fail(kv.ErrNoSpace)
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("refused"), QoS: 2, PacketID: 7})
		if rec := mqtttest.Expect[*packets.Pubrec](pub); rec.Code != packets.ErrQuotaExceeded {
			t.Errorf("PUBREC %v", rec.Code)
		}
		sc.Fail(nil)
		testkit.Advance(time.Second)
		pub = sc.ConnectDurable("pub")
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("another"), QoS: 2, PacketID: 7, Dup: true})
		mqtttest.Expect[*packets.Pubrec](pub)
		testkit.ExpectMessages(t, live, "refused", "another")
		sc.Expect("sub", "another")
	})
}

// A copy that is refused changes nothing for receivers that have the message: its
// publisher may not learn of that, and send the message once more.
func TestReceiversInMemoryGetItOnceDespiteARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, refuse := testkit.NewDisk(), false
		s := d.NewServer(t, nil, testkit.FnPublish(func(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
			if refuse {
				return pk, packets.ErrQuotaExceeded
			}
			return pk, nil
		}))
		testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "sub"), "t", 2)
		live := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "live"))
		live.Subscribe("t", 2)
		message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
		pub := testkit.Dial(t, s, packets.V5, "pub")
		synctest.Wait()
		d.Fail(testkit.ErrDisk)
		pub.Send(message)
		testkit.ExpectUnanswered(t, pub)
		d.Fail(nil)
		testkit.Advance(time.Second)
		message.Dup = true
		for _, refuse = range []bool{true, false} {
			pub = testkit.Dial(t, s, packets.V5, "pub")
			pub.Send(message)
			if rec := mqtttest.Expect[*packets.Pubrec](pub); rec.Code.Failed() != refuse {
				t.Errorf("PUBREC %v", rec.Code)
			}
		}
		testkit.ExpectMessages(t, live, "once")
		testkit.ExpectMessages(t, testkit.Dial(t, s, packets.V5, "sub"), "once")
	})
}

// Nor does a hook that panics over a copy change anything for them.
func TestReceiversInMemoryGetItOnceDespiteAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		panics := false
		sc := testkit.NewScenario(t, packets.V5, testkit.FnPublish(func(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
			if panics {
				panic("a hook's fault")
			}
			return pk, nil
		}))
		live := sc.ConnectClean("live")
		live.Subscribe("t", 2)
		message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
		pub := sc.ConnectDurable("pub")
		synctest.Wait()
		sc.Fail(testkit.ErrDisk)
		pub.Send(message)
		testkit.ExpectUnanswered(t, pub)
		sc.Fail(nil)
		testkit.Advance(time.Second)
		message.Dup, panics = true, true
		pub = sc.ConnectDurable("pub")
		pub.Send(message)
		testkit.ExpectUnanswered(t, pub)
		panics = false
		pub = sc.ConnectDurable("pub")
		pub.Send(message)
		mqtttest.Expect[*packets.Pubrec](pub)
		testkit.ExpectMessages(t, live, "once")
	})
}

// A hook may lower the QoS of a message. Who got it from memory at that QoS does not get it
// a second time either when its publisher sends it again.
func TestReceiversOfALoweredMessageGetItOnce(t *testing.T) {
	for _, tt := range []struct {
		name    string
		lowered byte
		filter  string
		connect func(*testkit.Scenario, string) *mqtttest.Client
	}{
		{"durable at QoS 0", 0, "t", (*testkit.Scenario).ConnectDurable},
		{"durable member at QoS 0", 0, testkit.SharedFilter, (*testkit.Scenario).ConnectDurable},
		{"member in memory at QoS 0", 0, testkit.SharedFilter, (*testkit.Scenario).ConnectClean},
		{"member in memory at QoS 1", 1, testkit.SharedFilter, (*testkit.Scenario).ConnectClean},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenario(t, packets.V5, testkit.FnPublish(func(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
					pk.QoS = min(pk.QoS, tt.lowered)
					return pk, nil
				}))
				sub := tt.connect(sc, "sub")
				sub.Subscribe(tt.filter, 2)
				collector, err := sc.AddCollector(mqtt.CollectorPrefix+"c", mqtt.CollectorOptions{Filters: []string{"t"}})
				if err != nil {
					t.Fatal(err)
				}
				pub := sc.ConnectDurable("pub")
				synctest.Wait()
				sc.Fail(testkit.ErrDisk)
				message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
				pub.Send(message)
				testkit.ExpectUnanswered(t, pub)
				sc.Fail(nil)
				testkit.Advance(time.Second)
				pub = sc.ConnectDurable("pub")
				message.Dup = true
				pub.Send(message)
				mqtttest.Expect[*packets.Pubrec](pub)
				testkit.ExpectMessages(t, sub, "once")
				if info, _ := collector.Session(); info.Queued != 1 { // it keeps messages of QoS 0, too
					t.Errorf("%d messages wait for the collector, want 1", info.Queued)
				}
			})
		})
	}
}

// An UNSUBSCRIBE that could not be stored is not taken for done when it comes again:
// the store may still have the subscription.
func TestUnsubscribeAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		c := sc.ConnectDurable("c")
		c.Subscribe("t", 1)
		sc.FailNow(errors.New("input/output error"))
		for range 2 {
			c.Send(&packets.Unsubscribe{PacketID: 9, Filters: []string{"t"}})
			if ack := mqtttest.Expect[*packets.Unsuback](c); ack.Codes[0] != packets.ErrUnspecified {
				t.Errorf("UNSUBACK %v, want a refusal", ack.Codes)
			}
		}
		sc.Fail(nil)
		sc.Crash()
		if n := sc.Stats().Subscriptions; n != 1 {
			t.Errorf("%d subscriptions after a crash", n)
		}
	})
}

// A retained message whose clearing failed is surely cleared when that is
// acknowledged at last, though the server has none in memory any more.
func TestRetainedMessageClearedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		pub := sc.ConnectClean("pub")
		clears := func() packets.Code {
			id := pub.PacketID()
			pub.Send(&packets.Publish{Topic: "t", QoS: 1, Retain: true, PacketID: id})
			return mqtttest.Expect[*packets.Puback](pub).Code
		}
		for range 2 { // the second time the server does not mend the store at once
			pub.Publish("t", "kept", 1, true)
			sc.Fail(errors.New("input/output error"))
			if code := clears(); !code.Failed() {
				t.Errorf("the answer is 0x%02X", byte(code))
			}
			sc.Fail(nil)
			testkit.Advance(300 * time.Millisecond)
		}
		if code := clears(); code.Failed() {
			t.Fatalf("the answer is 0x%02X", byte(code))
		}
		sc.Crash()
		c := sc.ConnectClean("c")
		c.Subscribe("t", 1)
		c.Ping()
	})
}
