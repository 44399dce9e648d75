package delivery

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

// With RejectPublish a publisher is refused, or its message is kept.
func TestMessageIsEitherRefusedOrQueued(t *testing.T) {
	t.Parallel()
	six := string(make([]byte, 6000))
	for _, tt := range []struct {
		name   string
		limits mqtt.Capabilities
		try    func(t *testing.T, s *mqtttest.Server)
		want   []string
	}{
		{"by their bytes", mqtt.Capabilities{MaximumDurableQueueBytes: 10_000}, func(t *testing.T, s *mqtttest.Server) {
			testkit.Publish(t, s, "t", six, 1, false)
			for range 2 {
				if err := s.Publish("t", []byte(six), false, 1); err == nil {
					t.Error("12,000 bytes were taken")
				}
			}
			testkit.Publish(t, s, "t", "small", 1, false)
		}, []string{six, "small"}},
		{"two at a time", mqtt.Capabilities{MaximumDurableQueueMessages: 1}, func(t *testing.T, s *mqtttest.Server) {
			if err := s.AddHook(testkit.FnRetain(func(*mqtt.Client, *packets.Publish, int64) { // the first one has found room
				testkit.Publish(t, s, "t", "second", 1, false)
			}), nil); err != nil {
				t.Fatal(err)
			}
			testkit.Publish(t, s, "t", "first", 1, true)
		}, []string{"second", "first"}},
	} {
		for _, filter := range []string{"t", testkit.SharedFilter} {
			for _, inStore := range []bool{false, true} {
				t.Run(fmt.Sprint(tt.name, " ", filter, " store ", inStore), func(t *testing.T) {
					t.Parallel()
					synctest.Test(t, func(t *testing.T) {
						o := &mqtt.Options{SysTopicResendInterval: -1, Capabilities: tt.limits}
						o.Capabilities.QueuePolicy = mqtt.RejectPublish
						s := testkit.NewDisk().ServeIf(t, inStore, o)
						testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "c"), filter, 1)
						tt.try(t, s)
						testkit.ExpectMessages(t, testkit.Dial(t, s, packets.V5, "c"), tt.want...)
					})
				})
			}
		}
	}
}

// A publisher that has sent QoS 0 is not told of a refusal. What a hook has raised goes to
// those who have room.
func TestRaisedMessageWithAFullQueue(t *testing.T) {
	t.Parallel()
	for _, inStore := range []bool{false, true} {
		t.Run(fmt.Sprint("store ", inStore), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				o := &mqtt.Options{SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{
					MaximumDurableQueueMessages: 1, QueuePolicy: mqtt.RejectPublish,
				}}
				s := testkit.NewDisk().ServeIf(t, inStore, o, testkit.FnPublish(func(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
					pk.QoS = 1
					return pk, nil
				}))
				testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "full"), "t", 1)
				testkit.Publish(t, s, "t", "first", 1, false)
				live := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "live"))
				live.Subscribe("t", 1)
				pub := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub"))
				pub.Publish("t", "second", 0, false)
				pub.Ping()
				if n := s.Stats().Dropped["queue_full"]; n != 1 {
					t.Errorf("%d messages are counted as dropped, want 1", n)
				}
				testkit.ExpectMessages(t, live, "second")
				testkit.ExpectMessages(t, testkit.Dial(t, s, packets.V5, "full"), "first")
			})
		})
	}
}

// A spent memory budget refuses nothing to those who have nothing that waits.
func TestIdleReceiversWhileMemoryIsExhausted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{
			MemoryBudget: 1 << 20, SysTopicResendInterval: -1,
			Capabilities: mqtt.Capabilities{QueuePolicy: mqtt.RejectPublish},
		})
		testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "away"), "away", 1)
		idle := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "idle"))
		idle.Subscribe("t", 1)
		testkit.Publish(t, s, "away", string(make([]byte, 1<<20)), 1, false)
		testkit.Advance(time.Second)
		if err := s.Publish("away", []byte("x"), false, 1); err == nil {
			t.Error("a queue grew")
		}
		testkit.Publish(t, s, "t", "x", 1, false)
		testkit.ExpectMessages(t, idle, "x")
	})
}

// What a publisher is not refused for bounds the queue all the same.
func TestRejectPublishBoundsQueues(t *testing.T) {
	t.Parallel()
	deny := testkit.FnACL(func(c *mqtt.Client, _ string, write bool) (mqtt.Decision, error) {
		if c.ID() == "denied" && !write {
			return mqtt.Deny, nil
		}
		return mqtt.Allow, nil
	})
	for _, tt := range []struct {
		name, filter string
		limits       mqtt.Capabilities
		begin        func(t *testing.T, s *mqtttest.Server)
	}{
		{"a member away with QoS 0", testkit.SharedFilter, mqtt.Capabilities{MaximumDurableQueueMessages: 10}, func(t *testing.T, s *mqtttest.Server) {
			testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "other"), testkit.SharedFilter, 0)
		}},
		{"a member that may not", testkit.SharedFilter, mqtt.Capabilities{MaximumDurableQueueMessages: 10}, func(t *testing.T, s *mqtttest.Server) {
			testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "denied"), testkit.SharedFilter, 1)
		}},
		{"QoS 0 waits", "t", mqtt.Capabilities{MaximumQueuedMessages: 10, QueueQoS0Messages: true}, func(t *testing.T, s *mqtttest.Server) {
			testkit.Publish(t, s, "t", "x", 0, false)
		}},
	} {
		for _, inStore := range []bool{false, true} {
			t.Run(fmt.Sprint(tt.name, " store ", inStore), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					o := &mqtt.Options{SysTopicResendInterval: -1, Capabilities: tt.limits}
					o.Capabilities.QueuePolicy = mqtt.RejectPublish
					s := testkit.NewDisk().ServeIf(t, inStore, o, deny)
					testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "c"), tt.filter, 1)
					tt.begin(t, s)
					taken := 0
					for range 50 {
						if s.Publish("t", []byte("x"), false, 1) == nil {
							taken++
						}
					}
					if info, _ := s.Session("c"); taken != 10 || info.Queued != 10 {
						t.Errorf("%d were taken, %d wait, want 10", taken, info.Queued)
					}
				})
			})
		}
	}
}
