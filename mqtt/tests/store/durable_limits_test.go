package store

import (
	"fmt"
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

// Messages that have expired make room, also where the store alone has them.
func TestExpiredMessagesInTheStoreMakeRoom(t *testing.T) {
	for _, policy := range []mqtt.QueuePolicy{mqtt.DropNewest, mqtt.DropOldest, mqtt.DisconnectSlow, mqtt.RejectPublish} {
		t.Run(fmt.Sprint(policy), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				d := testkit.NewDisk()
				opts := &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 3, QueuePolicy: policy}}
				s := d.NewServer(t, opts)
				sub := testkit.Dial(t, s, packets.V5, "sub")
				sub.Subscribe("t", 1)
				sub.Close()
				synctest.Wait()
				for i, expiry := range []uint32{1000, 10, 10} {
					pk := &packets.Publish{Topic: "t", Payload: []byte(fmt.Sprint(i)), QoS: 1}
					pk.Properties.MessageExpiryInterval = expiry
					if err := s.PublishPacket(pk); err != nil {
						t.Fatal(err)
					}
				}
				testkit.Advance(20 * time.Second)
				if err := s.Publish("t", []byte("new"), false, 1); err != nil {
					t.Error(err)
				}
				sub = testkit.Dial(t, s, packets.V5, "sub")
				testkit.ExpectMessages(t, sub, "0", "new")
				sub.Ping()
				if st := s.Stats(); st.Queued != 0 || st.Dropped["expired"] != 2 {
					t.Errorf("%d queued, dropped %v", st.Queued, st.Dropped)
				}
			})
		})
	}
}

// A queue that is full by what an earlier run left is dealt with by its policy,
// and counts what there is, not how many places it spans.
func TestQueuesInTheStoreKeepTheirLimits(t *testing.T) {
	for _, tt := range []struct {
		name    string
		policy  mqtt.QueuePolicy
		refused bool
		want    []string
	}{
		{"DropNewest", mqtt.DropNewest, false, []string{"0", "1", "2"}},
		{"DropOldest", mqtt.DropOldest, false, []string{"1", "2", "new"}},
		{"DisconnectSlow", mqtt.DisconnectSlow, false, []string{"0", "1", "2"}},
		{"RejectPublish", mqtt.RejectPublish, true, []string{"0", "1", "2"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				d := testkit.NewDisk()
				opts := &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 3, QueuePolicy: tt.policy}}
				s := d.NewServer(t, opts)
				sub := testkit.Dial(t, s, packets.V5, "sub")
				sub.Subscribe("t", 2)
				sub.Close()
				synctest.Wait()
				for i := range 3 {
					if err := s.Publish("t", []byte(fmt.Sprint(i)), false, 2); err != nil {
						t.Fatal(err)
					}
				}
				s = d.NewServer(t, opts)
				if err := s.Publish("t", []byte("new"), false, 2); (err != nil) != tt.refused {
					t.Errorf("publish: %v", err)
				}
				testkit.Advance(time.Second)
				s = d.NewServer(t, opts)
				sub = testkit.Dial(t, s, packets.V5, "sub")
				testkit.ExpectMessages(t, sub, tt.want...)
				testkit.Advance(time.Second)
				if st := s.Stats(); st.Queued != 0 || st.Inflight != 0 {
					t.Errorf("%d queued, %d in flight", st.Queued, st.Inflight)
				}
			})
		})
	}
}

// A message in flight at the head of a queue does not make it look full after a
// crash.
func TestRemovedMessagesDoNotFillAQueueAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := testkit.NewDisk()
		opts := &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 3}}
		s := d.NewServer(t, opts)
		sub := testkit.Dial(t, s, packets.V5, "sub")
		sub.Subscribe("t", 1)
		for i := range 6 {
			if err := s.Publish("t", []byte(fmt.Sprint(i)), false, 1); err != nil {
				t.Fatal(err)
			}
			if got := mqtttest.Expect[*packets.Publish](sub); i > 0 && i < 5 {
				sub.Send(&packets.Puback{PacketID: got.PacketID})
			}
		}
		testkit.Advance(time.Second)
		s = d.NewServer(t, opts)
		if err := s.Publish("t", []byte("new"), false, 1); err != nil {
			t.Fatal(err)
		}
		testkit.ExpectMessages(t, testkit.Dial(t, s, packets.V5, "sub"), "0", "5", "new")
	})
}

// Who comes back to a full store takes what is queued there, and so makes room.
func TestDeliveringQueuesMakesRoomInAFullStore(t *testing.T) {
	testkit.OverVersions(t, func(t *testing.T, v packets.Version) {
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, v)
			sc.Offline("sub", "t", 2)
			sc.Offline("goes", "t", 2)
			pub := sc.ConnectClean("pub")
			pub.Publish("t", "one", 1, false)
			pub.Publish("t", "two", 2, false)
			sc.Crash()
			sc.Fail(kv.ErrNoSpace)
			sc.MustEndSession("goes")
			sub := sc.ConnectDurable("sub")
			testkit.ExpectPresent(t, sub, true)
			testkit.ExpectMessages(t, sub, "one", "two")
			sub.Subscribe("t", 2)
			sub.Close()
			testkit.Advance(time.Minute)
			mqtttest.DialRefused(t, sc.Server, testkit.DurableConnect(v, "new"))
			if n := sc.Count(t, 'q'); n > 0 {
				t.Errorf("%d deliveries are in the store still", n)
			}
			sc.Crash()
			sc.Expect("sub")
		})
	})
}

// A client that comes back to a full store with a Will finds its session.
func TestReturningWithAWill(t *testing.T) {
	for _, size := range []int{100, 3000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenario(t, packets.V5)
				connect := testkit.DurableConnect(packets.V5, "c")
				connect.WillFlag, connect.Will = true, packets.Will{Topic: "w", Payload: []byte(strings.Repeat("x", size)), QoS: 1}
				c := mqtttest.Dial(t, sc.Server, connect)
				c.Subscribe("t", 1)
				c.Disconnect(packets.CodeSuccess)
				testkit.Advance(time.Second)
				sc.MustPublish("t", "queued", 1)
				testkit.Advance(time.Second)
				sc.Fail(kv.ErrNoSpace)
				c = mqtttest.Dial(t, sc.Server, connect)
				testkit.ExpectPresent(t, c, true)
				sc.Fail(nil)
			})
		})
	}
}
