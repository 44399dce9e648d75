package store

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// away makes sessions with a subscription each that lose their connection.
func away(t *testing.T, s *mqtttest.Server, clientIDs ...string) {
	t.Helper()
	for _, clientID := range clientIDs {
		c := testkit.Dial(t, s, packets.V5, clientID)
		c.Subscribe(clientID, 2)
		c.Close()
	}
	synctest.Wait()
}

// The bound on what all sessions have queued together: the policy decides for
// queues that are not empty, and messages for those who take them go on.
func TestQueuesOfAllSessionsAreBounded(t *testing.T) {
	for _, tt := range []struct {
		name    string
		policy  mqtt.QueuePolicy
		refused bool
		b       []string // what b gets
		dropped int64
	}{
		{"DropNewest", mqtt.DropNewest, false, []string{"0", "1"}, 1},
		{"DropOldest", mqtt.DropOldest, false, []string{"1", "new"}, 1},
		{"DisconnectSlow", mqtt.DisconnectSlow, false, []string{"0", "1"}, 1},
		{"RejectPublish", mqtt.RejectPublish, true, []string{"0", "1"}, 0},
	} {
		for _, stored := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, stored %t", tt.name, stored), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					opts := &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumQueuedMessages: 4, QueuePolicy: tt.policy}}
					s := testkit.NewDisk().ServeIf(t, stored, opts)
					away(t, s, "a", "b", "empty")
					publish := func(topic, payload string) error {
						defer synctest.Wait() // a message that is just being stored cannot be dropped for another
						return s.Publish(topic, []byte(payload), false, 1)
					}
					for i := range 2 {
						for _, topic := range []string{"a", "b"} {
							if err := publish(topic, fmt.Sprint(i)); err != nil {
								t.Fatal(err)
							}
						}
					}
					if err := publish("b", "new"); (err != nil) != tt.refused {
						t.Errorf("publish beyond the bound: %v", err)
					}
					if err := publish("empty", "one"); err != nil {
						t.Errorf("publish to a session with an empty queue: %v", err)
					}
					online := testkit.Dial(t, s, packets.V5, "online")
					online.Subscribe("online", 1)
					for range 3 {
						if err := publish("online", "passes"); err != nil {
							t.Errorf("publish to a session that takes it: %v", err)
						}
					}
					testkit.ExpectMessages(t, online, "passes", "passes", "passes")
					if st := s.Stats(); st.Dropped["queue_full"] != tt.dropped || st.Queued != 5 {
						t.Errorf("%d queued, dropped %v", st.Queued, st.Dropped)
					}
					b := testkit.Dial(t, s, packets.V5, "b")
					testkit.ExpectMessages(t, b, tt.b...)
					if err := publish("a", "room again"); err != nil {
						t.Errorf("publish when there is room: %v", err)
					}
					if st := s.Stats(); st.Queued != 4 { // two and one of a, one of empty
						t.Errorf("%d queued at the end", st.Queued)
					}
				})
			})
		}
	}
}

// What waits for a session that outlives its connection has an age at most,
// whatever its own expiry, also over a restart; others have not.
func TestQueuedMessagesHaveAMaximumAge(t *testing.T) {
	for _, stored := range []bool{true, false} {
		t.Run(fmt.Sprintf("stored %t", stored), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				opts := &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueAge: time.Minute}}
				d := testkit.NewDisk()
				s := d.ServeIf(t, stored, opts)
				away(t, s, "t")
				publish := func(payload string, expiry uint32, retain bool) {
					pk := &packets.Publish{Topic: "t", Payload: []byte(payload), QoS: 1, Retain: retain}
					pk.Properties.MessageExpiryInterval = expiry
					if err := s.PublishPacket(pk); err != nil {
						t.Fatal(err)
					}
				}
				publish("old", 0, true)
				publish("old too", 3600, false)
				publish("short", 10, false)
				testkit.Advance(50 * time.Second)
				publish("young", 0, false)
				publish("young too", 3600, false)
				if stored {
					s = d.NewServer(t, opts)
				}
				testkit.Advance(20 * time.Second)
				c := testkit.Dial(t, s, packets.V5, "t")
				testkit.ExpectMessages(t, c, "young", "young too")
				c.Ping()
				if st := s.Stats(); st.Dropped["expired"] != 3 || st.Queued != 0 {
					t.Errorf("%d queued, dropped %v", st.Queued, st.Dropped)
				}
				other := testkit.Dial(t, s, packets.V5, "new")
				other.Subscribe("t", 1)
				testkit.ExpectMessages(t, other, "old") // it is retained still
			})
		})
	}
}
