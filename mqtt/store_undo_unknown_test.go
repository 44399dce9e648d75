package mqtt_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// expectUnanswered waits for the end of the connection, and for nothing before it.
func expectUnanswered(t *testing.T, c *mqtttest.Client) {
	t.Helper()
	for _, pk := range c.ReceiveUntilClosed() {
		if bye, ok := pk.(*packets.Disconnect); !ok || bye.Code != packets.ErrUnspecified {
			t.Errorf("got %s", pk.Type())
		}
	}
}

// A QoS 2 message of which nobody knows whether it is stored is neither accepted
// nor refused: its publisher sends it again, and it is delivered once, whether the
// server crashes in between or not, and whether the store had it or not
// [MQTT-4.3.3-10].
func TestUnknownOutcomeOfQoS2(t *testing.T) {
	for _, stored := range []bool{false, true} {
		for _, crash := range []bool{false, true} {
			t.Run(fmt.Sprintf("stored %v crash %v", stored, crash), func(t *testing.T) {
				overVersions(t, func(t *testing.T, v packets.Version) {
					synctest.Test(t, func(t *testing.T) {
						sc := newScenario(t, v)
						sc.offline("sub", "t", 2)
						pub := sc.connect("pub")
						synctest.Wait()
						sc.failUnsure(errors.New("input/output error"))
						if !stored {
							sc.fail(errors.New("input/output error"))
						}
						message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
						pub.Send(message)
						expectUnanswered(t, pub)
						sc.fail(nil)
						if crash {
							sc.crash()
						} else {
							advance(150 * time.Millisecond) // it is open again, and may not be mended
						}
						pub = sc.connect("pub")
						message.Dup = true
						pub.Send(message)
						if rec := mqtttest.Expect[*packets.Pubrec](pub); rec.Code.Failed() {
							t.Fatalf("PUBREC %v", rec.Code)
						}
						sc.crash() // at once: nothing but what was acknowledged is sure
						sub := sc.connect("sub")
						expectMessages(t, sub, "once")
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
	overVersions(t, func(t *testing.T, v packets.Version) {
		synctest.Test(t, func(t *testing.T) {
			sc := newScenario(t, v)
			sc.offline("sub", "t", 2)
			pub := sc.connect("pub")
			pub.Send(&packets.Publish{Topic: "t", Payload: []byte("first"), QoS: 2, PacketID: 7})
			mqtttest.Expect[*packets.Pubrec](pub)
			sc.fail(errors.New("input/output error"))
			pub.Send(&packets.Pubrel{PacketID: 7})
			expectUnanswered(t, pub)
			sc.fail(nil)
			advance(150 * time.Millisecond)
			pub = sc.connect("pub")
			pub.Send(&packets.Pubrel{PacketID: 7})
			if comp := mqtttest.Expect[*packets.Pubcomp](pub); comp.Code.Failed() {
				t.Errorf("PUBCOMP %v", comp.Code)
			}
			sc.crash()
			pub = sc.connect("pub")
			pub.Send(&packets.Publish{Topic: "t", Payload: []byte("second"), QoS: 2, PacketID: 7})
			mqtttest.Expect[*packets.Pubrec](pub)
			sc.expect("sub", "first", "second")
		})
	})
}

// A PUBREL whose PUBREC is stored at last waits for the CONNACK of the connection
// that has taken over in the meantime [MQTT-3.2.0-1].
func TestPubrelDoesNotOvertakeConnack(t *testing.T) {
	overVersions(t, func(t *testing.T, v packets.Version) {
		synctest.Test(t, func(t *testing.T) {
			var slow chan struct{}
			sc := newScenario(t, v, fnEncode(func(_ *mqtt.Client, pk packets.Packet) packets.Packet {
				if pk.Type() == packets.TypeConnack && slow != nil {
					<-slow
				}
				return pk
			}))
			recover := func() {
				sc.fail(nil)
				advance(time.Second)
			}
			sc.failNow(errors.New("input/output error"))
			recover() // and mends: next time at the next round, every 5 s
			c := sc.connect("c")
			c.Subscribe("t", 2)
			sc.publish("t", "x", 2)
			id := mqtttest.Expect[*packets.Publish](c).PacketID
			sc.fail(errors.New("input/output error"))
			c.Send(&packets.Pubrec{PacketID: id})
			synctest.Wait()
			recover()
			slow = make(chan struct{})
			c = mqtttest.NewClient(t, sc.Conn(t), v)
			c.Send(durableConnect(v, "c"))
			advance(6 * time.Second) // mends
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
		sc := newScenario(t, packets.V5)
		sc.offline("sub", "t", 2)
		pub := sc.connect("pub")
		synctest.Wait()
		resume := sc.stop()
		message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
		pub.Send(message)
		synctest.Wait()
		message.Dup = true
		pub.Send(message)
		synctest.Wait()
		sc.fail(errors.New("input/output error"))
		resume()
		expectUnanswered(t, pub)
		sc.fail(nil)
		advance(150 * time.Millisecond)
		pub = sc.connect("pub")
		pub.Send(message)
		mqtttest.Expect[*packets.Pubrec](pub)
		sc.expect("sub", "once")
	})
}

// holdPuback returns a hook that has a PUBACK, and all answers behind it, wait until
// release is called.
func holdPuback(id uint16) (hook any, release func()) {
	held := make(chan struct{})
	return fnEncode(func(_ *mqtt.Client, pk packets.Packet) packets.Packet {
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
		d := newDisk()
		hold, release := holdPuback(6)
		s := d.serve(t, nil, hold)
		sub := dial(t, s, packets.V5, "sub")
		sub.Subscribe("t", 2)
		pub := dial(t, s, packets.V5, "pub")
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("first"), QoS: 2, PacketID: 7})
		mqtttest.Expect[*packets.Pubrec](pub)
		expectMessages(t, sub, "first")
		synctest.Wait()
		d.fail(errDisk)
		pub.Send(&packets.Publish{Topic: "t", QoS: 1, PacketID: 6})
		pub.Send(&packets.Pubrel{PacketID: 7})
		synctest.Wait()
		d.fail(nil)
		advance(150 * time.Millisecond)
		pub = dial(t, s, packets.V5, "pub")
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
		sc := newScenario(t, packets.V311)
		sc.offline("sub", "t", 2)
		pub := sc.connect("pub")
		pub.Publish("t", "zeroth", 2, false)
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("first"), QoS: 2, PacketID: 7})
		mqtttest.Expect[*packets.Pubrec](pub)
		resume := sc.releaseTwice(pub, 7)
		message := &packets.Publish{Topic: "t", Payload: []byte("second"), QoS: 2, PacketID: 7}
		pub.Send(message)
		synctest.Wait()
		resume()
		synctest.Wait()
		pub = sc.connect("pub")
		message.Dup = true
		pub.Send(message)
		mqtttest.Expect[*packets.Pubrec](pub)
		sc.expect("sub", "zeroth", "first", "second")
	})
}

// A refusal that leaves late, behind other answers, has nothing to say about the copy
// that came on the next connection [MQTT-4.3.3-10].
func TestALateRefusalLeavesTheNextCopyAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		sc.offline("sub", "t", 2)
		hold, release := holdPuback(6)
		store := &unopenable{NoteStore: sc.store(t).(mqtt.NoteStore)}
		store.failing.Store(true)
		sc.Server = mqtttest.NewServerWith(t, &mqtt.Options{Store: store}, hold)
		pub := sc.connect("pub")
		pub.Subscribe("own", 1)
		synctest.Wait()
		resume := sc.stop()
		pub.Send(&packets.Publish{Topic: "own", Payload: []byte("stored"), QoS: 1, PacketID: 6})
		message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
		pub.Send(message) // is refused, since the queue cannot be read
		synctest.Wait()
		store.failing.Store(false)
		resume()
		synctest.Wait()
		message.Dup = true
		pub = sc.connect("pub")
		pub.Send(message)
		synctest.Wait()
		release()
		pub = sc.connect("pub")
		pub.Send(message)
		for {
			if rec, ok := pub.Receive().(*packets.Pubrec); ok {
				if rec.Code.Failed() {
					t.Errorf("PUBREC %v", rec.Code)
				}
				break
			}
		}
		sc.expect("sub", "once")
	})
}

// SUBSCRIBE and UNSUBSCRIBE with an unknown outcome are not answered.
func TestUnknownOutcomeOfSubscribe(t *testing.T) {
	for name, request := range map[string]packets.Packet{
		"subscribe":   &packets.Subscribe{PacketID: 9, Subscriptions: []packets.Subscription{{Filter: "new", QoS: 1}}},
		"unsubscribe": &packets.Unsubscribe{PacketID: 9, Filters: []string{"old"}},
	} {
		t.Run(name, func(t *testing.T) {
			overVersions(t, func(t *testing.T, v packets.Version) {
				synctest.Test(t, func(t *testing.T) {
					sc := newScenario(t, v)
					c := sc.connect("c")
					c.Subscribe("old", 1)
					sc.failUnsure(errors.New("input/output error"))
					c.Send(request)
					expectUnanswered(t, c)
					sc.fail(nil)
					advance(time.Second) // by then the store has what the server has
					want := sc.Stats().Subscriptions
					sc.crash()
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
		sc := newScenario(t, packets.V5)
		c := sc.connect("c")
		c.Subscribe("t", 1)
		sc.publish("t", "sent", 1)
		mqtttest.Expect[*packets.Publish](c)
		sc.crash()
		sc.failNow(errors.New("input/output error"))
		sc.fail(nil)
		advance(10 * time.Second)
		sc.crash()
		isPublish(t, mqtttest.Expect[*packets.Publish](sc.connect("c")), "sent", 1, true)
	})
}

// A session that was discarded while the store was down holds up its own client
// only, until it is erased.
func TestOthersDoNotWaitForAnEndedSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		c := sc.connect("c")
		sc.failNow(errors.New("input/output error"))
		bye := &packets.Disconnect{}
		bye.Properties.Set(packets.PropSessionExpiryInterval)
		c.Send(bye)
		c.ReceiveUntilClosed()
		sc.connectClean("other").Ping()
		refused := mqtttest.DialRefused(t, sc.Server, cleanConnect(packets.V5, "c"))
		if code := refused.Connack.Code; code != packets.ErrServerUnavailable {
			t.Errorf("CONNACK %v", code)
		}
		sc.fail(nil)
		advance(time.Second)
		expectPresent(t, sc.connectClean("c"), false)
		sc.crash()
		expectPresent(t, sc.connect("c"), false)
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
				sc := newScenario(t, v)
				for _, id := range []string{"a", "b"} {
					c := sc.connect(id)
					c.Subscribe("t", 2)
					c.Subscribe("$share/g/shared", 2)
				}
				store := &unopenable{NoteStore: sc.store(t).(mqtt.NoteStore)}
				store.failing.Store(true)
				sc.Server = mqtttest.NewServerWith(t, &mqtt.Options{Store: store})
				live := sc.connectClean("live")
				live.Subscribe("t", 2)
				for _, topic := range []string{"t", "shared"} {
					pub := sc.connectClean("pub")
					pub.Send(&packets.Publish{Topic: topic, Payload: []byte(topic), QoS: 2, PacketID: 7})
					if v != packets.V5 {
						pub.ExpectClosed()
					} else if rec := mqtttest.Expect[*packets.Pubrec](pub); rec.Code != packets.ErrUnspecified {
						t.Errorf("PUBREC %v", rec.Code)
					}
				}
				live.Ping()
				mqtttest.DialRefused(t, sc.Server, durableConnect(v, "a"))
				store.failing.Store(false)
				pub := sc.connectClean("pub")
				pub.Publish("t", "again", 2, false)
				expectMessages(t, live, "again")
				for _, id := range []string{"a", "b"} {
					sc.expect(id, "again")
				}
			})
		})
	}
}

// A QoS 1 message whose store fails is not overtaken by later ones: its publisher
// sends all of them again [MQTT-4.6.0-6].
func TestLaterMessagesDoNotOvertakeLostOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V311)
		sub := mqtttest.Dial(t, sc.Server, withReceiveMaximum(durableConnect(packets.V5, "sub"), 1))
		sub.Subscribe("t", 1)
		pub := sc.connect("pub")
		pub.Publish("t", "first", 1, false)
		first := mqtttest.Expect[*packets.Publish](sub)
		synctest.Wait()
		resume := sc.stop()
		var lost []*packets.Publish
		for i, payload := range []string{"second", "third"} {
			lost = append(lost, &packets.Publish{Topic: "t", Payload: []byte(payload), QoS: 1, PacketID: uint16(i + 7)})
			pub.Send(lost[i])
			synctest.Wait() // so that they are two commits
		}
		sc.fail(errors.New("input/output error"))
		resume()
		synctest.Wait() // else the second may leave before its commit has failed
		sub.Send(&packets.Puback{PacketID: first.PacketID})
		pub.ExpectClosed()
		sub.Ping()
		sc.fail(nil)
		advance(time.Second)
		pub = sc.connect("pub")
		for _, pk := range lost {
			pk.Dup = true
			pub.Send(pk)
		}
		expectMessages(t, sub, "second", "third")
	})
}

// Receivers whose sessions are not durable get a QoS 2 message at once, and no second
// time when it is sent again because it could not be stored [MQTT-4.3.3-10].
func TestReceiversInMemoryGetItOnce(t *testing.T) {
	for _, v := range []packets.Version{packets.V311, packets.V5} {
		t.Run(v.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := newScenario(t, v)
				watch(t, sc.Server, "t")
				sub := sc.connect("sub")
				sub.Subscribe("t", 2)
				sub.Close()
				live := sc.connectClean("live")
				live.Subscribe("t", 2)
				low := sc.connect("low") // is durable, but nothing of QoS 0 is stored
				low.Subscribe("t", 0)
				pub := sc.connect("pub")
				synctest.Wait()
				sc.fail(errors.New("input/output error"))
				message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
				pub.Send(message)
				expectUnanswered(t, pub)
				sc.fail(nil)
				advance(time.Second)
				pub = sc.connect("pub")
				message.Dup = true
				pub.Send(message)
				mqtttest.Expect[*packets.Pubrec](pub)
				pub.Send(&packets.Pubrel{PacketID: 7})
				mqtttest.Expect[*packets.Pubcomp](pub)
				message.Dup, message.Payload = false, []byte("another")
				pub.Send(message)
				mqtttest.Expect[*packets.Pubrec](pub)
				expectMessages(t, live, "once", "another")
				expectMessages(t, low, "once", "another")
				sc.expect("sub", "once", "another")
				synctest.Wait() // a batch is counted when it is over
				if got := watched(t, sc.Server, "t").Routed; got != [3]int64{0: 2, 2: 5} {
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
		sc := newScenario(t, packets.V5)
		sc.offline("sub", "t", 2)
		live := sc.connectClean("live")
		live.Subscribe("t", 2)
		pub := sc.connect("pub")
		synctest.Wait()
		sc.fail(kv.ErrNoSpace)
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("refused"), QoS: 2, PacketID: 7})
		if rec := mqtttest.Expect[*packets.Pubrec](pub); rec.Code != packets.ErrQuotaExceeded {
			t.Errorf("PUBREC %v", rec.Code)
		}
		sc.fail(nil)
		advance(time.Second)
		pub = sc.connect("pub")
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("another"), QoS: 2, PacketID: 7, Dup: true})
		mqtttest.Expect[*packets.Pubrec](pub)
		expectMessages(t, live, "refused", "another")
		sc.expect("sub", "another")
	})
}

// A copy that is refused changes nothing for receivers that have the message: its
// publisher may not learn of that, and send the message once more.
func TestReceiversInMemoryGetItOnceDespiteARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, refuse := newDisk(), false
		s := d.serve(t, nil, fnPublish(func(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
			if refuse {
				return pk, packets.ErrQuotaExceeded
			}
			return pk, nil
		}))
		offline(t, s, durableConnect(packets.V5, "sub"), "t", 2)
		live := mqtttest.Dial(t, s, cleanConnect(packets.V5, "live"))
		live.Subscribe("t", 2)
		message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
		pub := dial(t, s, packets.V5, "pub")
		synctest.Wait()
		d.fail(errDisk)
		pub.Send(message)
		expectUnanswered(t, pub)
		d.fail(nil)
		advance(time.Second)
		message.Dup = true
		for _, refuse = range []bool{true, false} {
			pub = dial(t, s, packets.V5, "pub")
			pub.Send(message)
			if rec := mqtttest.Expect[*packets.Pubrec](pub); rec.Code.Failed() != refuse {
				t.Errorf("PUBREC %v", rec.Code)
			}
		}
		expectMessages(t, live, "once")
		expectMessages(t, dial(t, s, packets.V5, "sub"), "once")
	})
}

// Nor does a hook that panics over a copy change anything for them.
func TestReceiversInMemoryGetItOnceDespiteAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		panics := false
		sc := newScenario(t, packets.V5, fnPublish(func(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
			if panics {
				panic("a hook's fault")
			}
			return pk, nil
		}))
		live := sc.connectClean("live")
		live.Subscribe("t", 2)
		message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
		pub := sc.connect("pub")
		synctest.Wait()
		sc.fail(errDisk)
		pub.Send(message)
		expectUnanswered(t, pub)
		sc.fail(nil)
		advance(time.Second)
		message.Dup, panics = true, true
		pub = sc.connect("pub")
		pub.Send(message)
		expectUnanswered(t, pub)
		panics = false
		pub = sc.connect("pub")
		pub.Send(message)
		mqtttest.Expect[*packets.Pubrec](pub)
		expectMessages(t, live, "once")
	})
}

// A hook may lower the QoS of a message. Who got it from memory at that QoS does not get it
// a second time either when its publisher sends it again.
func TestReceiversOfALoweredMessageGetItOnce(t *testing.T) {
	for _, tt := range []struct {
		name    string
		lowered byte
		filter  string
		connect func(*scenario, string) *mqtttest.Client
	}{
		{"durable at QoS 0", 0, "t", (*scenario).connect},
		{"durable member at QoS 0", 0, sharedT, (*scenario).connect},
		{"member in memory at QoS 0", 0, sharedT, (*scenario).connectClean},
		{"member in memory at QoS 1", 1, sharedT, (*scenario).connectClean},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := newScenario(t, packets.V5, fnPublish(func(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
					pk.QoS = min(pk.QoS, tt.lowered)
					return pk, nil
				}))
				sub := tt.connect(sc, "sub")
				sub.Subscribe(tt.filter, 2)
				collector, err := sc.AddCollector(mqtt.CollectorPrefix+"c", mqtt.CollectorOptions{Filters: []string{"t"}})
				if err != nil {
					t.Fatal(err)
				}
				pub := sc.connect("pub")
				synctest.Wait()
				sc.fail(errDisk)
				message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
				pub.Send(message)
				expectUnanswered(t, pub)
				sc.fail(nil)
				advance(time.Second)
				pub = sc.connect("pub")
				message.Dup = true
				pub.Send(message)
				mqtttest.Expect[*packets.Pubrec](pub)
				expectMessages(t, sub, "once")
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
		sc := newScenario(t, packets.V5)
		c := sc.connect("c")
		c.Subscribe("t", 1)
		sc.failNow(errors.New("input/output error"))
		for range 2 {
			c.Send(&packets.Unsubscribe{PacketID: 9, Filters: []string{"t"}})
			if ack := mqtttest.Expect[*packets.Unsuback](c); ack.Codes[0] != packets.ErrUnspecified {
				t.Errorf("UNSUBACK %v, want a refusal", ack.Codes)
			}
		}
		sc.fail(nil)
		sc.crash()
		if n := sc.Stats().Subscriptions; n != 1 {
			t.Errorf("%d subscriptions after a crash", n)
		}
	})
}

// A retained message whose clearing failed is surely cleared when that is
// acknowledged at last, though the server has none in memory any more.
func TestRetainedMessageClearedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		pub := sc.connectClean("pub")
		clears := func() packets.Code {
			id := pub.PacketID()
			pub.Send(&packets.Publish{Topic: "t", QoS: 1, Retain: true, PacketID: id})
			return mqtttest.Expect[*packets.Puback](pub).Code
		}
		for range 2 { // the second time the server does not mend the store at once
			pub.Publish("t", "kept", 1, true)
			sc.fail(errors.New("input/output error"))
			if code := clears(); !code.Failed() {
				t.Errorf("the answer is 0x%02X", byte(code))
			}
			sc.fail(nil)
			advance(300 * time.Millisecond)
		}
		if code := clears(); code.Failed() {
			t.Fatalf("the answer is 0x%02X", byte(code))
		}
		sc.crash()
		c := sc.connectClean("c")
		c.Subscribe("t", 1)
		c.Ping()
	})
}
