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

const sharedT = "$share/g/t"

// A member that leaves gives what waits for it to another one, once, wherever
// it waits: in memory or in the store only.
func TestSharedMessagesAreReassignedOnce(t *testing.T) {
	for _, qos := range []byte{1, 2} {
		t.Run(fmt.Sprint("QoS ", qos), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := newScenario(t, packets.V5)
				leaves, pub := sc.busyMember("leaves", sharedT, qos)
				pub.Publish("own", "waits", 1, false)
				want := publishMany(t, pub, "t", "m", 700, qos)
				stays := sc.connect("stays")
				stays.Subscribe(sharedT, qos)
				leaves.Close()
				expectOnce(t, stays, want)
				if st := sc.Stats(); st.Queued != 1 || st.Inflight != 1 {
					t.Errorf("%d queued, %d in flight, want what the member that left had of its own", st.Queued, st.Inflight)
				}
				sc.crash()
				leaves, stays = sc.connect("leaves"), sc.connect("stays")
				expectMessages(t, leaves, "in flight", "waits")
				leaves.Ping()
				stays.Ping()
			})
		})
	}
}

// What an earlier run may have sent to a member at QoS 2 is no other member's
// [MQTT-4.8.2-4] [MQTT-4.8.2-5].
func TestSharedMessagesSentBeforeACrashStay(t *testing.T) {
	for _, end := range []string{"", "ends"} {
		t.Run(fmt.Sprint("session ", end), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := newScenario(t, packets.V5)
				c := sc.connect("c")
				c.Subscribe(sharedT, 2)
				for _, payload := range []string{"one", "two"} {
					sc.publish("t", payload, 2)
					mqtttest.Expect[*packets.Publish](c)
				}
				sc.crash()
				other := sc.connectClean("other")
				other.Subscribe(sharedT, 2)
				if end == "" {
					c = sc.connectLimited("c", 1)
					isPublish(t, mqtttest.Expect[*packets.Publish](c), "one", 1, true)
					c.Close()
					synctest.Wait()
					other.Ping()
					c = sc.connect("c")
					expectMessages(t, c, "one", "two")
					return
				}
				sc.connectClean("c")
				advance(time.Second)
				other.Ping()
			})
		})
	}
}

// The messages of a member whose session ends go to another one.
func TestSharedMessagesOfAnEndedSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		sc.offline("c", sharedT, 2)
		pub := sc.connectClean("pub")
		want := publishMany(t, pub, "t", "m", 600, 2)
		sc.crash() // it is read from the store
		other := sc.connect("other")
		other.Subscribe(sharedT, 2)
		sc.connectClean("c")
		expectMessages(t, other, want...)
		other.Ping()
		sc.expectNothingLeft()
	})
}

// A message goes from one member to another in the store at once: where there is
// no space for that, it stays where it is.
func TestSharedMessagesStayWhereTheDiskIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenarioWith(t, packets.V5, &mqtt.Options{SharedStrategy: mqtt.Sticky}) // nothing moves before it leaves
		leaves, pub := sc.busyMember("leaves", sharedT, 2)
		want := publishMany(t, pub, "t", "m", 700, 2)
		stays := sc.connect("stays")
		stays.Subscribe(sharedT, 2)
		sc.fail(kv.ErrNoSpace)
		leaves.Close()
		advance(time.Second)
		stays.Ping()
		stays.Close() // it would get them as soon as there is space again
		advance(time.Second)
		sc.fail(nil)
		advance(time.Minute)
		leaves = sc.connect("leaves")
		expectMessages(t, leaves, append([]string{"in flight"}, want...)...)
		sc.connect("stays").Ping()
		sc.expectNothingLeft()
	})
}

// A move from one member to another whose outcome is unknown loses nothing and
// doubles nothing: not now, not when the server crashes before it is made again, and
// not when it crashes after that.
func TestMovesWithAnUnknownOutcome(t *testing.T) {
	for _, qos := range []byte{1, 2} {
		for _, stored := range []bool{false, true} {
			for _, crash := range []string{"never", "at once", "later"} {
				t.Run(fmt.Sprintf("QoS %d stored %v crash %s", qos, stored, crash), func(t *testing.T) {
					t.Parallel()
					synctest.Test(t, func(t *testing.T) { moveIntoTheUnknown(t, qos, stored, crash) })
				})
			}
		}
	}
}

func moveIntoTheUnknown(t *testing.T, qos byte, stored bool, crash string) {
	t.Helper()
	sc := newScenarioWith(t, packets.V5, &mqtt.Options{Capabilities: openWindow, SharedStrategy: mqtt.Sticky}) // nothing moves once both are connected
	leaves, pub := sc.busyMember("leaves", sharedT, qos)
	want := publishMany(t, pub, "t", "m", 20, qos)
	stays := sc.connect("stays")
	stays.Subscribe(sharedT, qos)
	broken := errors.New("input/output error")
	if sc.fail(broken); stored {
		sc.failUnsure(broken)
	}
	leaves.Close()
	advance(70 * time.Millisecond)
	sc.fail(nil)
	if crash == "later" {
		advance(10 * time.Second)
	}
	if crash != "never" {
		sc.crash()
		stays = sc.connect("stays")
	}
	advance(10 * time.Second)
	seen := unacknowledged(stays)
	for payload, n := range unacknowledged(sc.connect("leaves")) { // what was not tried stayed there
		seen[payload] += n
	}
	wantEachOnce(t, seen, append(want, "in flight")...)
}

// unacknowledged returns how often each message comes that a client is sent
// without acknowledging any.
func unacknowledged(c *mqtttest.Client) map[string]int {
	advance(time.Second)
	return unacknowledgedNow(c)
}

// unacknowledgedNow is unacknowledged of what is there already.
func unacknowledgedNow(c *mqtttest.Client) map[string]int {
	c.Send(&packets.Pingreq{})
	seen := make(map[string]int)
	for {
		switch pk := c.Receive().(type) {
		case *packets.Publish:
			seen[string(pk.Payload)]++
		case *packets.Pingresp:
			return seen
		}
	}
}

// What is on its way to the store for a member whose session ends, or loses its
// connection, goes to another member when it is there.
func TestSharedMessagesWithAPendingCommit(t *testing.T) {
	for _, ends := range []bool{false, true} {
		t.Run(fmt.Sprint("ends ", ends), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := newScenario(t, packets.V5)
				c := sc.connectLimited("c", 1)
				c.Subscribe("own", 1)
				c.Subscribe(sharedT, 1)
				sc.publish("own", "in flight", 1)
				mqtttest.Expect[*packets.Publish](c)
				pub := sc.connectClean("pub")
				synctest.Wait()
				resume := sc.stop()
				for i, payload := range []string{"one", "two", "three"} {
					pub.Send(&packets.Publish{Topic: "t", Payload: []byte(payload), QoS: 1, PacketID: uint16(i + 1)})
				}
				synctest.Wait()
				other := sc.connectClean("other")
				other.Subscribe(sharedT, 1)
				c.Close()
				synctest.Wait()
				if ends {
					go func() { _ = sc.DeleteSession("c") }() //arch:ok ends when the store goes on
				}
				synctest.Wait()
				if !ends { // then it would have to be in the store before the session is erased
					other.Ping() // nothing yet: it may not be stored in the end
				}
				resume()
				expectMessages(t, other, "one", "two", "three")
				other.Ping()
				advance(time.Second)
				if st := sc.Stats(); ends && st.Queued+st.Inflight != 0 || !ends && (st.Queued != 0 || st.Inflight != 1) {
					t.Errorf("%d queued, %d in flight", st.Queued, st.Inflight)
				}
			})
		})
	}
}

// A client that is back while its messages are on their way to another member, and
// whose queue is read before they have left and looked at after, does not get them
// as well.
func TestSharedMessagesThatLeaveWhileTheQueueIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenarioWith(t, packets.V5, &mqtt.Options{Durability: mqtt.DurabilityNone}) // CONNACK overtakes the moves
		leaves, pub := sc.busyMember("leaves", sharedT, 2)
		pub.Publish("own", "waits", 1, false)
		want := publishMany(t, pub, "t", "m", 3, 2)
		stays := sc.connect("stays")
		stays.Subscribe(sharedT, 2)
		advance(time.Second) // all that is stored
		resume := sc.stop()
		leaves.Close()
		synctest.Wait()
		release := sc.holdReads()
		leaves = sc.connect("leaves")
		leaves.Send(&packets.Puback{PacketID: expectPublish(t, leaves, "in flight").PacketID})
		synctest.Wait() // the queue is read
		resume()
		advance(time.Second) // the messages have left
		release()
		expectMessages(t, leaves, "waits")
		expectMessages(t, stays, want...)
		sc.expectNothingLeft()
	})
}

// A message that comes back since it could not be moved may be older than those in
// flight: they are not taken from the queue once more.
func TestSharedMessageThatComesBackBehindWhatIsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		leaves := sc.connect("leaves")
		leaves.Subscribe("own", 2)
		leaves.Subscribe(sharedT, 1)
		pub := sc.connectClean("pub")
		pub.Publish("t", "shared", 1, false)
		pub.Publish("own", "mine", 2, false)
		expectPublish(t, leaves, "shared")
		expectPublish(t, leaves, "mine")
		stays := sc.connectLimited("stays", 1)
		stays.Subscribe("busy", 1)
		stays.Subscribe(sharedT, 1)
		pub.Publish("busy", "busy", 1, false)
		sc.fail(kv.ErrNoSpace)
		leaves.Close()
		advance(time.Second)
		sc.fail(nil)
		leaves = sc.connect("leaves")
		synctest.Wait() // the queue is read
		expectMessages(t, leaves, "mine", "shared")
		expectMessages(t, stays, "busy")
		sc.expectNothingLeft()
	})
}

// Nor are those in flight given away with it: a QoS 2 message that was sent stays
// [MQTT-4.8.2-4].
func TestSharedMessagesInFlightStayBehindOneThatCameBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		leaves := sc.connect("leaves")
		stays := sc.connectLimited("stays", 1)
		stays.Subscribe("busy", 1)
		leaves.Subscribe(sharedT, 1)
		leaves.Subscribe("$share/h/u", 2)
		pub := sc.connectClean("pub")
		for _, pk := range []struct {
			topic, payload string
			qos            byte
		}{{"t", "one", 1}, {"u", "two", 2}, {"u", "three", 2}} {
			pub.Publish(pk.topic, pk.payload, pk.qos, false)
			expectPublish(t, leaves, pk.payload)
		}
		stays.Subscribe(sharedT, 1)
		stays.Subscribe("$share/h/u", 2)
		pub.Publish("busy", "busy", 1, false)
		sc.fail(kv.ErrNoSpace)
		leaves.Close()
		advance(time.Second)
		sc.fail(nil)
		leaves = sc.connectLimited("leaves", 1)
		expectPublish(t, leaves, "two") // and nothing else has room
		leaves.Close()
		advance(time.Second)
		expectMessages(t, stays, "busy", "one")
		sc.expect("leaves", "two", "three")
		sc.expectNothingLeft()
	})
}

// A QoS 2 message that waits in the store for a member that left comes once, also if
// the server crashes before anything more is written: a member whose session ends
// with the crash does not get it.
func TestStoredSharedQoS2StaysWithDurableMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		leaves, pub := sc.busyMember("leaves", sharedT, 2)
		want := publishMany(t, pub, "t", "m", 3, 2)
		stays := sc.connectClean("stays")
		stays.Subscribe(sharedT, 2)
		leaves.Close()
		synctest.Wait()
		seen := unacknowledgedNow(stays)
		sc.crash()
		for payload, n := range unacknowledged(sc.connect("leaves")) {
			seen[payload] += n
		}
		wantEachOnce(t, seen, want...)
	})
}

// What a durable member has when its session ends is in the store once, also if the
// server crashes when some of it has gone to another one and the session is there still.
func TestSharedMessagesOfAnExpiredSessionMoveInTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		connect := durableConnect(packets.V5, "expires")
		connect.Properties.SessionExpiryInterval = 7
		expires := mqtttest.Dial(t, sc.Server, connect)
		expires.Subscribe(sharedT, 2)
		expires.Close()
		synctest.Wait()
		pub := sc.connectClean("pub")
		want := publishMany(t, pub, "t", "m", 300, 2)
		stays := sc.connect("stays")
		stays.Subscribe(sharedT, 2)
		advance(6 * time.Second) // what is written now and then is
		resume := sc.stop()
		advance(time.Second)
		synctest.Wait()
		sc.step() // the first of them move
		synctest.Wait()
		sc.crash()
		resume()
		advance(time.Minute)
		expectOnce(t, sc.connect("stays"), want)
	})
}

// A shared QoS 2 message that could not be stored comes to one member once when its
// publisher sends it again, whatever became of the first copy.
func TestSharedMessageSentAgain(t *testing.T) {
	again := func(t *testing.T, s *mqtttest.Server, pk *packets.Publish) {
		t.Helper()
		pk.Dup = true
		pub := dial(t, s, packets.V5, "pub")
		pub.Send(pk)
		mqtttest.Expect[*packets.Pubrec](pub)
	}
	message := func() *packets.Publish {
		return &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
	}
	t.Run("while a member has it at QoS 1", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			sc := newScenario(t, packets.V5)
			leaves := sc.connect("leaves")
			leaves.Subscribe(sharedT, 1)
			pub, pk := sc.connect("pub"), message()
			synctest.Wait()
			sc.fail(errDisk)
			pub.Send(pk)
			isPublish(t, mqtttest.Expect[*packets.Publish](leaves), "once", 1, false)
			expectUnanswered(t, pub)
			sc.fail(nil)
			advance(time.Second)
			again(t, sc.Server, pk)
			stays := sc.connect("stays")
			stays.Subscribe(sharedT, 2)
			leaves.Close()
			advance(time.Second)
			expectMessages(t, stays, "once")
			stays.Ping()
			sc.expect("leaves", "once") // its own copy, for which it owes a PUBACK
		})
	})
	t.Run("while a member in memory has it", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			sc := newScenario(t, packets.V5)
			live := sc.connectClean("live")
			live.Subscribe(sharedT, 2)
			pk := message()
			for range 2 { // the copy that is withheld may fail, too
				pub := sc.connect("pub")
				synctest.Wait()
				sc.fail(errDisk)
				pub.Send(pk)
				expectUnanswered(t, pub)
				sc.fail(nil)
				advance(time.Second)
				pk.Dup = true
			}
			stays := sc.connect("stays")
			stays.Subscribe(sharedT, 2)
			again(t, sc.Server, pk)
			stays.Ping()
			expectMessages(t, live, "once")
		})
	})
	t.Run("while a member in memory has it that a hook has chosen", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			sc := newScenario(t, packets.V5, fnSelect(func(subs *mqtt.Subscribers, _ *packets.Publish) *mqtt.Subscribers {
				subs.SharedSelected[sharedT] = "live"
				return subs
			}))
			live := sc.connectClean("live")
			live.Subscribe(sharedT, 2)
			pub, pk := sc.connect("pub"), message()
			synctest.Wait()
			sc.fail(errDisk)
			pub.Send(pk)
			expectUnanswered(t, pub)
			sc.fail(nil)
			advance(time.Second)
			again(t, sc.Server, pk)
			expectMessages(t, live, "once")
		})
	})
	t.Run("while the session of a member ends that has it", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			sc := newScenario(t, packets.V5)
			sc.offline("stays", sharedT, 2)
			ends := sc.connect("ends")
			ends.Subscribe(sharedT, 1)
			pub, pk := sc.connect("pub"), message()
			synctest.Wait()
			resume := sc.stop()
			pub.Send(pk)
			isPublish(t, mqtttest.Expect[*packets.Publish](ends), "once", 1, false)
			sc.endUnstored("ends", resume, pub)
			again(t, sc.Server, pk)
			sc.expect("stays", "once")
			advance(time.Second)
			sc.expectAccounted()
		})
	})
	t.Run("while the session of the last durable member ends", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			sc := newScenario(t, packets.V5)
			ends := sc.connect("ends")
			ends.Subscribe(sharedT, 2)
			pub, pk := sc.connect("pub"), message()
			synctest.Wait()
			resume := sc.stop()
			pub.Send(pk)
			synctest.Wait()
			live := sc.connectClean("live")
			live.Subscribe(sharedT, 2)
			sc.endUnstored("ends", resume, pub)
			again(t, sc.Server, pk)
			expectMessages(t, live, "once")
			live.Ping()
			sc.expectAccounted()
		})
	})
	t.Run("while the store has it for a member whose session ends", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			sc := newScenario(t, packets.V5)
			sc.offline("leaves", sharedT, 2)
			pub, pk := sc.connect("pub"), message()
			synctest.Wait()
			pub.Publish("t", "waits", 2, false)
			sc.failUnmended(sc.failUnsure)
			pub.Send(pk)
			expectUnanswered(t, pub)
			sc.fail(nil)
			advance(150 * time.Millisecond) // it is open again, and not mended
			stays := sc.connect("stays")
			stays.Subscribe(sharedT, 2)
			sc.connectClean("leaves") // and its session ends
			advance(time.Second)
			again(t, sc.Server, pk)
			expectMessages(t, stays, "waits", "once")
			stays.Ping()
		})
	})
}

// What is on its way to the store for a member whose session ends is there for another
// one before the session is erased: a crash does not lose it once it is acknowledged.
func TestAcknowledgedSharedMessagesOutliveTheirMember(t *testing.T) {
	for _, tt := range []struct {
		name  string
		qos   byte
		waits bool // for its turn: else it is in flight to the member
	}{{"in flight", 1, false}, {"waiting", 1, true}, {"QoS 2", 2, false}} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				d := newDisk()
				hold, release := holdPuback(6)
				s := d.serve(t, nil, hold)
				offline(t, s, durableConnect(packets.V5, "stays"), sharedT, 1)
				connect := durableConnect(packets.V5, "ends")
				if tt.waits {
					connect = withReceiveMaximum(connect, 1)
				}
				ends := mqtttest.Dial(t, s, connect)
				ends.Subscribe("own", 1)
				ends.Subscribe(sharedT, 1)
				pub, other := dial(t, s, packets.V5, "pub"), dial(t, s, packets.V5, "other")
				advance(time.Second)
				other.Send(&packets.Publish{Topic: "own", Payload: []byte("own"), QoS: 1, PacketID: 6})
				synctest.Wait()
				pub.Send(&packets.Publish{Topic: "t", Payload: []byte("shared"), QoS: tt.qos, PacketID: 7})
				synctest.Wait()
				go func() { _ = s.DeleteSession("ends") }() //arch:ok ends when the store has it
				advance(time.Second)
				resume := d.stop() // what follows is not stored
				release()
				if pk := pub.Receive(); pk.Type() != packets.TypePuback && pk.Type() != packets.TypePubrec {
					t.Errorf("got %s", pk.Type())
				}
				s = d.serve(t, nil)
				resume()
				if got := unacknowledged(dial(t, s, packets.V5, "stays")); got["shared"] != 1 {
					t.Errorf("after a crash %v", got)
				}
			})
		})
	}
}

// Where the acknowledgement waits for nothing, what a member was sent is still another
// one's when its session ends, also if it was never stored.
func TestSharedMessagesThatNeedNotBeStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenarioWith(t, packets.V5, &mqtt.Options{Durability: mqtt.DurabilityNone})
		ends := sc.connect("ends")
		ends.Subscribe(sharedT, 1)
		pub := sc.connect("pub")
		advance(time.Second)
		sc.fail(errDisk)
		pub.Publish("t", "shared", 1, false)
		expectPublish(t, ends, "shared")
		advance(time.Second)
		sc.fail(nil)
		advance(10 * time.Second)
		stays := sc.connect("stays")
		stays.Subscribe(sharedT, 1)
		sc.endSession("ends")
		expectMessages(t, stays, "shared")
		advance(time.Second)
		sc.expectAccounted()
	})
}
