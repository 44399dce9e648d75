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

// A member that leaves gives what waits for it to another one, once, wherever
// it waits: in memory or in the store only.
func TestSharedMessagesAreReassignedOnce(t *testing.T) {
	for _, qos := range []byte{1, 2} {
		t.Run(fmt.Sprint("QoS ", qos), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenario(t, packets.V5)
				leaves, pub := sc.BusyMember("leaves", testkit.SharedFilter, qos)
				pub.Publish("own", "waits", 1, false)
				want := testkit.PublishMany(t, pub, "t", "m", 700, qos)
				stays := sc.ConnectDurable("stays")
				stays.Subscribe(testkit.SharedFilter, qos)
				leaves.Close()
				testkit.ExpectOnce(t, stays, want)
				if st := sc.Stats(); st.Queued != 1 || st.Inflight != 1 {
					t.Errorf("%d queued, %d in flight, want what the member that left had of its own", st.Queued, st.Inflight)
				}
				sc.Crash()
				leaves, stays = sc.ConnectDurable("leaves"), sc.ConnectDurable("stays")
				testkit.ExpectMessages(t, leaves, "in flight", "waits")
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
				sc := testkit.NewScenario(t, packets.V5)
				c := sc.ConnectDurable("c")
				c.Subscribe(testkit.SharedFilter, 2)
				for _, payload := range []string{"one", "two"} {
					sc.MustPublish("t", payload, 2)
					mqtttest.Expect[*packets.Publish](c)
				}
				sc.Crash()
				other := sc.ConnectClean("other")
				other.Subscribe(testkit.SharedFilter, 2)
				if end == "" {
					c = sc.ConnectLimited("c", 1)
					testkit.IsPublish(t, mqtttest.Expect[*packets.Publish](c), "one", 1, true)
					c.Close()
					synctest.Wait()
					other.Ping()
					c = sc.ConnectDurable("c")
					testkit.ExpectMessages(t, c, "one", "two")
					return
				}
				sc.ConnectClean("c")
				testkit.Advance(time.Second)
				other.Ping()
			})
		})
	}
}

// The messages of a member whose session ends go to another one.
func TestSharedMessagesOfAnEndedSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("c", testkit.SharedFilter, 2)
		pub := sc.ConnectClean("pub")
		want := testkit.PublishMany(t, pub, "t", "m", 600, 2)
		sc.Crash() // it is read from the store
		other := sc.ConnectDurable("other")
		other.Subscribe(testkit.SharedFilter, 2)
		sc.ConnectClean("c")
		testkit.ExpectMessages(t, other, want...)
		other.Ping()
		sc.ExpectNothingLeft()
	})
}

// A message goes from one member to another in the store at once: where there is
// no space for that, it stays where it is.
func TestSharedMessagesStayWhereTheDiskIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{SharedStrategy: mqtt.Sticky}) // nothing moves before it leaves
		leaves, pub := sc.BusyMember("leaves", testkit.SharedFilter, 2)
		want := testkit.PublishMany(t, pub, "t", "m", 700, 2)
		stays := sc.ConnectDurable("stays")
		stays.Subscribe(testkit.SharedFilter, 2)
		sc.Fail(kv.ErrNoSpace)
		leaves.Close()
		testkit.Advance(time.Second)
		stays.Ping()
		stays.Close() // it would get them as soon as there is space again
		testkit.Advance(time.Second)
		sc.Fail(nil)
		testkit.Advance(time.Minute)
		leaves = sc.ConnectDurable("leaves")
		testkit.ExpectMessages(t, leaves, append([]string{"in flight"}, want...)...)
		sc.ConnectDurable("stays").Ping()
		sc.ExpectNothingLeft()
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
	sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{Capabilities: testkit.OpenWindow, SharedStrategy: mqtt.Sticky}) // nothing moves once both are connected
	leaves, pub := sc.BusyMember("leaves", testkit.SharedFilter, qos)
	want := testkit.PublishMany(t, pub, "t", "m", 20, qos)
	stays := sc.ConnectDurable("stays")
	stays.Subscribe(testkit.SharedFilter, qos)
	broken := errors.New("input/output error")
	if sc.Fail(broken); stored {
		sc.FailUnsure(broken)
	}
	leaves.Close()
	testkit.Advance(70 * time.Millisecond)
	sc.Fail(nil)
	if crash == "later" {
		testkit.Advance(10 * time.Second)
	}
	if crash != "never" {
		sc.Crash()
		stays = sc.ConnectDurable("stays")
	}
	testkit.Advance(10 * time.Second)
	seen := unacknowledged(stays)
	for payload, n := range unacknowledged(sc.ConnectDurable("leaves")) { // what was not tried stayed there
		seen[payload] += n
	}
	testkit.WantEachOnce(t, seen, append(want, "in flight")...)
}

// unacknowledged returns how often each message comes that a client is sent
// without acknowledging any.
func unacknowledged(c *mqtttest.Client) map[string]int {
	testkit.Advance(time.Second)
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
				sc := testkit.NewScenario(t, packets.V5)
				c := sc.ConnectLimited("c", 1)
				c.Subscribe("own", 1)
				c.Subscribe(testkit.SharedFilter, 1)
				sc.MustPublish("own", "in flight", 1)
				mqtttest.Expect[*packets.Publish](c)
				pub := sc.ConnectClean("pub")
				synctest.Wait()
				resume := sc.Stop()
				for i, payload := range []string{"one", "two", "three"} {
					pub.Send(&packets.Publish{Topic: "t", Payload: []byte(payload), QoS: 1, PacketID: uint16(i + 1)})
				}
				synctest.Wait()
				other := sc.ConnectClean("other")
				other.Subscribe(testkit.SharedFilter, 1)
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
				testkit.ExpectMessages(t, other, "one", "two", "three")
				other.Ping()
				testkit.Advance(time.Second)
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
		sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{Durability: mqtt.DurabilityNone}) // CONNACK overtakes the moves
		leaves, pub := sc.BusyMember("leaves", testkit.SharedFilter, 2)
		pub.Publish("own", "waits", 1, false)
		want := testkit.PublishMany(t, pub, "t", "m", 3, 2)
		stays := sc.ConnectDurable("stays")
		stays.Subscribe(testkit.SharedFilter, 2)
		testkit.Advance(time.Second) // all that is stored
		resume := sc.Stop()
		leaves.Close()
		synctest.Wait()
		release := sc.HoldReads()
		leaves = sc.ConnectDurable("leaves")
		leaves.Send(&packets.Puback{PacketID: testkit.ExpectPublish(t, leaves, "in flight").PacketID})
		synctest.Wait() // the queue is read
		resume()
		testkit.Advance(time.Second) // the messages have left
		release()
		testkit.ExpectMessages(t, leaves, "waits")
		testkit.ExpectMessages(t, stays, want...)
		sc.ExpectNothingLeft()
	})
}

// A message that comes back since it could not be moved may be older than those in
// flight: they are not taken from the queue once more.
func TestSharedMessageThatComesBackBehindWhatIsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		leaves := sc.ConnectDurable("leaves")
		leaves.Subscribe("own", 2)
		leaves.Subscribe(testkit.SharedFilter, 1)
		pub := sc.ConnectClean("pub")
		pub.Publish("t", "shared", 1, false)
		pub.Publish("own", "mine", 2, false)
		testkit.ExpectPublish(t, leaves, "shared")
		testkit.ExpectPublish(t, leaves, "mine")
		stays := sc.ConnectLimited("stays", 1)
		stays.Subscribe("busy", 1)
		stays.Subscribe(testkit.SharedFilter, 1)
		pub.Publish("busy", "busy", 1, false)
		sc.Fail(kv.ErrNoSpace)
		leaves.Close()
		testkit.Advance(time.Second)
		sc.Fail(nil)
		leaves = sc.ConnectDurable("leaves")
		synctest.Wait() // the queue is read
		testkit.ExpectMessages(t, leaves, "mine", "shared")
		testkit.ExpectMessages(t, stays, "busy")
		sc.ExpectNothingLeft()
	})
}

// Nor are those in flight given away with it: a QoS 2 message that was sent stays
// [MQTT-4.8.2-4].
func TestSharedMessagesInFlightStayBehindOneThatCameBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		leaves := sc.ConnectDurable("leaves")
		stays := sc.ConnectLimited("stays", 1)
		stays.Subscribe("busy", 1)
		leaves.Subscribe(testkit.SharedFilter, 1)
		leaves.Subscribe("$share/h/u", 2)
		pub := sc.ConnectClean("pub")
		for _, pk := range []struct {
			topic, payload string
			qos            byte
		}{{"t", "one", 1}, {"u", "two", 2}, {"u", "three", 2}} {
			pub.Publish(pk.topic, pk.payload, pk.qos, false)
			testkit.ExpectPublish(t, leaves, pk.payload)
		}
		stays.Subscribe(testkit.SharedFilter, 1)
		stays.Subscribe("$share/h/u", 2)
		pub.Publish("busy", "busy", 1, false)
		sc.Fail(kv.ErrNoSpace)
		leaves.Close()
		testkit.Advance(time.Second)
		sc.Fail(nil)
		leaves = sc.ConnectLimited("leaves", 1)
		testkit.ExpectPublish(t, leaves, "two") // and nothing else has room
		leaves.Close()
		testkit.Advance(time.Second)
		testkit.ExpectMessages(t, stays, "busy", "one")
		sc.Expect("leaves", "two", "three")
		sc.ExpectNothingLeft()
	})
}

// A QoS 2 message that waits in the store for a member that left comes once, also if
// the server crashes before anything more is written: a member whose session ends
// with the crash does not get it.
func TestStoredSharedQoS2StaysWithDurableMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		leaves, pub := sc.BusyMember("leaves", testkit.SharedFilter, 2)
		want := testkit.PublishMany(t, pub, "t", "m", 3, 2)
		stays := sc.ConnectClean("stays")
		stays.Subscribe(testkit.SharedFilter, 2)
		leaves.Close()
		synctest.Wait()
		seen := unacknowledgedNow(stays)
		sc.Crash()
		for payload, n := range unacknowledged(sc.ConnectDurable("leaves")) {
			seen[payload] += n
		}
		testkit.WantEachOnce(t, seen, want...)
	})
}

// What a durable member has when its session ends is in the store once, also if the
// server crashes when some of it has gone to another one and the session is there still.
func TestSharedMessagesOfAnExpiredSessionMoveInTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		connect := testkit.DurableConnect(packets.V5, "expires")
		connect.Properties.SessionExpiryInterval = 7
		expires := mqtttest.Dial(t, sc.Server, connect)
		expires.Subscribe(testkit.SharedFilter, 2)
		expires.Close()
		synctest.Wait()
		pub := sc.ConnectClean("pub")
		want := testkit.PublishMany(t, pub, "t", "m", 300, 2)
		stays := sc.ConnectDurable("stays")
		stays.Subscribe(testkit.SharedFilter, 2)
		testkit.Advance(6 * time.Second) // what is written now and then is
		resume := sc.Stop()
		testkit.Advance(time.Second)
		synctest.Wait()
		sc.Step() // the first of them move
		synctest.Wait()
		sc.Crash()
		resume()
		testkit.Advance(time.Minute)
		testkit.ExpectOnce(t, sc.ConnectDurable("stays"), want)
	})
}

// A shared QoS 2 message that could not be stored comes to one member once when its
// publisher sends it again, whatever became of the first copy.
func TestSharedMessageSentAgain(t *testing.T) {
	again := func(t *testing.T, s *mqtttest.Server, pk *packets.Publish) {
		t.Helper()
		pk.Dup = true
		pub := testkit.Dial(t, s, packets.V5, "pub")
		pub.Send(pk)
		mqtttest.Expect[*packets.Pubrec](pub)
	}
	message := func() *packets.Publish {
		return &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
	}
	t.Run("while a member has it at QoS 1", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, packets.V5)
			leaves := sc.ConnectDurable("leaves")
			leaves.Subscribe(testkit.SharedFilter, 1)
			pub, pk := sc.ConnectDurable("pub"), message()
			synctest.Wait()
			sc.Fail(testkit.ErrDisk)
			pub.Send(pk)
			testkit.IsPublish(t, mqtttest.Expect[*packets.Publish](leaves), "once", 1, false)
			testkit.ExpectUnanswered(t, pub)
			sc.Fail(nil)
			testkit.Advance(time.Second)
			again(t, sc.Server, pk)
			stays := sc.ConnectDurable("stays")
			stays.Subscribe(testkit.SharedFilter, 2)
			leaves.Close()
			testkit.Advance(time.Second)
			testkit.ExpectMessages(t, stays, "once")
			stays.Ping()
			sc.Expect("leaves", "once") // its own copy, for which it owes a PUBACK
		})
	})
	t.Run("while a member in memory has it", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, packets.V5)
			live := sc.ConnectClean("live")
			live.Subscribe(testkit.SharedFilter, 2)
			pk := message()
			for range 2 { // the copy that is withheld may fail, too
				pub := sc.ConnectDurable("pub")
				synctest.Wait()
				sc.Fail(testkit.ErrDisk)
				pub.Send(pk)
				testkit.ExpectUnanswered(t, pub)
				sc.Fail(nil)
				testkit.Advance(time.Second)
				pk.Dup = true
			}
			stays := sc.ConnectDurable("stays")
			stays.Subscribe(testkit.SharedFilter, 2)
			again(t, sc.Server, pk)
			stays.Ping()
			testkit.ExpectMessages(t, live, "once")
		})
	})
	t.Run("while a member in memory has it that a hook has chosen", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, packets.V5, testkit.FnSelect(func(subs *mqtt.Subscribers, _ *packets.Publish) *mqtt.Subscribers {
				subs.SharedSelected[testkit.SharedFilter] = "live"
				return subs
			}))
			live := sc.ConnectClean("live")
			live.Subscribe(testkit.SharedFilter, 2)
			pub, pk := sc.ConnectDurable("pub"), message()
			synctest.Wait()
			sc.Fail(testkit.ErrDisk)
			pub.Send(pk)
			testkit.ExpectUnanswered(t, pub)
			sc.Fail(nil)
			testkit.Advance(time.Second)
			again(t, sc.Server, pk)
			testkit.ExpectMessages(t, live, "once")
		})
	})
	t.Run("while the session of a member ends that has it", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, packets.V5)
			sc.Offline("stays", testkit.SharedFilter, 2)
			ends := sc.ConnectDurable("ends")
			ends.Subscribe(testkit.SharedFilter, 1)
			pub, pk := sc.ConnectDurable("pub"), message()
			synctest.Wait()
			resume := sc.Stop()
			pub.Send(pk)
			testkit.IsPublish(t, mqtttest.Expect[*packets.Publish](ends), "once", 1, false)
			sc.EndUnstored("ends", resume, pub)
			again(t, sc.Server, pk)
			sc.Expect("stays", "once")
			testkit.Advance(time.Second)
			sc.ExpectAccounted()
		})
	})
	t.Run("while the session of the last durable member ends", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, packets.V5)
			ends := sc.ConnectDurable("ends")
			ends.Subscribe(testkit.SharedFilter, 2)
			pub, pk := sc.ConnectDurable("pub"), message()
			synctest.Wait()
			resume := sc.Stop()
			pub.Send(pk)
			synctest.Wait()
			live := sc.ConnectClean("live")
			live.Subscribe(testkit.SharedFilter, 2)
			sc.EndUnstored("ends", resume, pub)
			again(t, sc.Server, pk)
			testkit.ExpectMessages(t, live, "once")
			live.Ping()
			sc.ExpectAccounted()
		})
	})
	t.Run("while the store has it for a member whose session ends", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, packets.V5)
			sc.Offline("leaves", testkit.SharedFilter, 2)
			pub, pk := sc.ConnectDurable("pub"), message()
			synctest.Wait()
			pub.Publish("t", "waits", 2, false)
			sc.FailBeforeRepair(sc.FailUnsure)
			pub.Send(pk)
			testkit.ExpectUnanswered(t, pub)
			sc.Fail(nil)
			testkit.Advance(150 * time.Millisecond) // it is open again, and not mended
			stays := sc.ConnectDurable("stays")
			stays.Subscribe(testkit.SharedFilter, 2)
			sc.ConnectClean("leaves") // and its session ends
			testkit.Advance(time.Second)
			again(t, sc.Server, pk)
			testkit.ExpectMessages(t, stays, "waits", "once")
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
				d := testkit.NewDisk()
				hold, release := holdPuback(6)
				s := d.NewServer(t, nil, hold)
				testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "stays"), testkit.SharedFilter, 1)
				connect := testkit.DurableConnect(packets.V5, "ends")
				if tt.waits {
					connect = testkit.WithReceiveMaximum(connect, 1)
				}
				ends := mqtttest.Dial(t, s, connect)
				ends.Subscribe("own", 1)
				ends.Subscribe(testkit.SharedFilter, 1)
				pub, other := testkit.Dial(t, s, packets.V5, "pub"), testkit.Dial(t, s, packets.V5, "other")
				testkit.Advance(time.Second)
				other.Send(&packets.Publish{Topic: "own", Payload: []byte("own"), QoS: 1, PacketID: 6})
				synctest.Wait()
				pub.Send(&packets.Publish{Topic: "t", Payload: []byte("shared"), QoS: tt.qos, PacketID: 7})
				synctest.Wait()
				go func() { _ = s.DeleteSession("ends") }() //arch:ok ends when the store has it
				testkit.Advance(time.Second)
				resume := d.Stop() // what follows is not stored
				release()
				if pk := pub.Receive(); pk.Type() != packets.TypePuback && pk.Type() != packets.TypePubrec {
					t.Errorf("got %s", pk.Type())
				}
				s = d.NewServer(t, nil)
				resume()
				if got := unacknowledged(testkit.Dial(t, s, packets.V5, "stays")); got["shared"] != 1 {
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
		sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{Durability: mqtt.DurabilityNone})
		ends := sc.ConnectDurable("ends")
		ends.Subscribe(testkit.SharedFilter, 1)
		pub := sc.ConnectDurable("pub")
		testkit.Advance(time.Second)
		sc.Fail(testkit.ErrDisk)
		pub.Publish("t", "shared", 1, false)
		testkit.ExpectPublish(t, ends, "shared")
		testkit.Advance(time.Second)
		sc.Fail(nil)
		testkit.Advance(10 * time.Second)
		stays := sc.ConnectDurable("stays")
		stays.Subscribe(testkit.SharedFilter, 1)
		sc.MustEndSession("ends")
		testkit.ExpectMessages(t, stays, "shared")
		testkit.Advance(time.Second)
		sc.ExpectAccounted()
	})
}
