package delivery

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// A subscriber stops reading, and twice the budget arrives for it between two checks. It gets the whole budget, the
// other clients are served, and a stored queue loses nothing.
func TestStoppedSubscriberLeavesMemoryForOthers(t *testing.T) {
	t.Parallel()
	const budget, size, count = 2 << 20, 16 << 10, 256
	for _, tt := range []struct {
		name    string
		policy  mqtt.QueuePolicy
		window  uint16
		qos     byte
		inStore bool
	}{
		{"window", mqtt.DropNewest, 1000, 1, false},
		{"queue", mqtt.DropNewest, 1, 1, false},
		{"drop oldest", mqtt.DropOldest, 1, 1, false},
		{"reject", mqtt.RejectPublish, 1, 1, false},
		{"QoS 0", mqtt.DropNewest, 1000, 0, false},
		{"stored", mqtt.DropNewest, 1000, 1, true},
		{"stored, drop oldest", mqtt.DropOldest, 1000, 1, true},
		{"stored, QoS 0", mqtt.DropNewest, 1, 0, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := testkit.NewDisk().ServeIf(t, tt.inStore, &mqtt.Options{
					MemoryBudget: budget, SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{QueuePolicy: tt.policy},
				})
				stopped := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "stopped"), tt.window))
				stopped.Subscribe("t", 1)
				testkit.Advance(time.Second)
				var accepted []string
				for i := range count {
					payload := fmt.Sprintf("%03d", i) + strings.Repeat("x", size)
					err := s.Publish("t", []byte(payload), false, tt.qos)
					if err == nil {
						accepted = append(accepted, payload)
					} else if tt.policy != mqtt.RejectPublish {
						t.Fatal(err)
					}
					synctest.Wait()
				}
				testkit.Advance(time.Second)
				if held := s.Stats().HeldBytes; (held < budget-3*size && !tt.inStore) || held > budget+3*size {
					t.Fatalf("%d%% of the budget is held", held*100/budget)
				}
				other := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.CleanConnect(packets.V5, "other"), 1))
				other.Subscribe("other", 1)
				for _, payload := range []string{"a", "b", "c"} {
					testkit.Publish(t, s, "other", payload, 1, false)
				}
				testkit.ExpectMessages(t, other, "a", "b", "c")
				if tt.policy == mqtt.RejectPublish || tt.inStore && tt.qos > 0 {
					testkit.ExpectMessages(t, stopped, accepted...)
				}
			})
		})
	}
}

// expectServed checks logins, pings, and a burst to a healthy subscriber. Nothing may be delayed.
func expectServed(t *testing.T, s *mqtttest.Server) {
	t.Helper()
	lamp, button := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.CleanConnect(packets.V5, "lamp"), 2)), mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "button"))
	defer lamp.Close()
	defer button.Close()
	lamp.Subscribe("lamp", 1)
	began, burst := time.Now(), strings.Fields("a b c d e f g h")
	for _, payload := range burst {
		button.Publish("lamp", payload, 1, false)
		button.Ping()
	}
	testkit.ExpectMessages(t, lamp, burst...)
	if took := time.Since(began); took > 0 || s.Crowded() != nil {
		t.Fatalf("the bystanders took %v; Crowded: %v", took, s.Crowded())
	}
}

// Subscribers of all kinds stop, one after another. The others are served, memory stays within the stated bound, nothing
// is dropped while the budget has room, and stored queues lose nothing.
func TestStoppedSubscriberHistories(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 2, 6, 300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { stopSubscribers(t, rand.New(rand.NewPCG(seed, 0)), seed%2 == 0) })
		})
	}
}

func stopSubscribers(t *testing.T, random *rand.Rand, inStore bool) {
	const budget = 2 << 20
	policy := []mqtt.QueuePolicy{mqtt.DropNewest, mqtt.DropOldest, mqtt.RejectPublish}[random.IntN(3)]
	s := testkit.NewDisk().ServeIf(t, inStore, &mqtt.Options{MemoryBudget: budget, SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{QueuePolicy: policy}})
	testkit.Advance(time.Second)
	bound, stored := int64(budget*9/8), map[string]int{}
	for i := range 12 {
		id, isDurable, qos := fmt.Sprint("stopped", i), random.IntN(2) == 0, byte(min(1, random.IntN(5)))
		connect := testkit.CleanConnect(packets.V5, id)
		if isDurable {
			connect = testkit.DurableConnect(packets.V5, id)
		}
		connect.KeepAlive = 0
		c := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(connect, []uint16{1, 1000}[random.IntN(2)]))
		c.Subscribe(id, qos)
		if isDurable && random.IntN(3) == 0 {
			c.Close()
		}
		payload, dropped := make([]byte, []int{8 << 10, 30 << 10, 200 << 10}[random.IntN(3)]), s.Stats().MessagesDropped
		for range budget / 2 / len(payload) {
			synctest.Wait()
			if err := s.Publish(id, payload, false, qos); err != nil && policy != mqtt.RejectPublish {
				t.Fatal(err)
			}
			if inStore && isDurable && qos > 0 {
				stored[id]++
			}
			testkit.Advance(5 * time.Millisecond)
		}
		testkit.Advance(time.Second)
		bound += int64(128<<10 + 3*len(payload))
		stats := s.Stats()
		droppedEarly := qos > 0 && stats.MessagesDropped > dropped && stats.HeldBytes+int64(2*len(payload)) < budget
		if stats.HeldBytes > bound || droppedEarly {
			t.Fatalf("%s: %d bytes are held, and %d messages were dropped", id, stats.HeldBytes, stats.MessagesDropped-dropped)
		}
		expectServed(t, s)
	}
	expectBurstArrives(t, s, []int{200, 8000}[random.IntN(2)])
	for id, count := range stored {
		testkit.ReceiveMessages(t, testkit.Dial(t, s, packets.V5, id), count)
	}
}

// expectBurstArrives sends more than a healthy subscriber's guaranteed memory in one write. That subscriber starts to read
// late, and another one never does, which delays the publisher only once.
func expectBurstArrives(t *testing.T, s *mqtttest.Server, size int) {
	t.Helper()
	dialClean := func(id string) *mqtttest.Client { return mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, id)) }
	healthy, pub, count := dialClean("healthy"), dialClean("bursty"), 400_000/(size+200)
	healthy.Subscribe("burst", 1)
	if s.Options().Capabilities.QueuePolicy != mqtt.RejectPublish {
		dialClean("stuck").Subscribe("burst", 1)
	}
	var burst []byte
	for i := range count {
		burst = append(burst, testkit.Encode(t, packets.V5, &packets.Publish{Topic: "burst", Payload: make([]byte, size), QoS: 1, PacketID: uint16(i + 1)})...)
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	began := time.Now()
	wg.Go(func() { pub.Write(burst) })
	testkit.Advance(200 * time.Millisecond)
	testkit.ReceiveMessages(t, healthy, count)
	if took := time.Since(began); took > 2*time.Second {
		t.Errorf("the burst took %v", took)
	}
}

func TestQueuesOfGroupsAndMembersLeaveOthersServed(t *testing.T) {
	t.Parallel()
	const budget, count = 1 << 20, 40
	fill := func(t *testing.T, s *mqtttest.Server) {
		testkit.Advance(time.Second)
		for range count {
			testkit.Publish(t, s, "t/1", strings.Repeat("x", 50<<10), 1, false)
		}
		testkit.Advance(time.Second)
		expectServed(t, s)
	}
	testkit.WithGroup(t, &mqtt.Options{MemoryBudget: budget}, mqtt.ConsumerGroupOptions{}, func(t *testing.T, sc *testkit.GroupScenario) {
		worker := sc.Worker("worker", 100, 1)
		fill(t, sc.Server)
		testkit.ReceiveMessages(t, worker, count)
	})
}

// A backlog that nearly fills the budget slows down its own publisher. Large and retained messages are still accepted.
func TestBacklogThrottlesOnlyItsPublishers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{MemoryBudget: 4 << 20, SysTopicResendInterval: -1})
		testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "archive"), "t", 1)
		testkit.Publish(t, s, "t", strings.Repeat("x", 4000<<10), 1, false)
		testkit.Advance(time.Second)
		pub, began := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub")), time.Now()
		for range 10 {
			pub.Publish("t", "x", 1, false)
		}
		if took := time.Since(began); took < 80*time.Millisecond {
			t.Errorf("ten messages took %v", took)
		}
		expectServed(t, s)
		picture := strings.Repeat("x", 300<<10)
		pub.Publish("camera", picture, 1, true)
		pub.Subscribe("camera", 1)
		testkit.ExpectMessages(t, pub, picture)
	})
}
