package delivery

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

func TestStoppedDiskPausesOnlyItsWriters(t *testing.T) {
	for _, tt := range []struct {
		name                    string
		budget                  int64
		clients, messages, size int
		qos                     byte // 0 is retained, and 1 is queued
		saturates               bool
	}{
		{"small retained values", 8 << 20, 1, 3000, 4, 0, false},
		{"snapshots", 8 << 20, 2, 30, 100_000, 0, false},
		{"a queue", 8 << 20, 2, 1000, 2000, 1, false},
		{"many acknowledgments", 1 << 30, 1, 4096, 4, 1, false},
		{"a connection for each value", 8 << 20, 300, 1, 20_000, 0, true},
		{"a connection for each queued message", 8 << 20, 300, 1, 20_000, 1, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenarioWith(t, packets.V311, &mqtt.Options{MemoryBudget: tt.budget})
				sc.Offline("archive", "t", 1)
				synctest.Wait()
				resume := sync.OnceFunc(sc.Stop())
				defer resume()
				var wg sync.WaitGroup
				var writers []*mqtttest.Client
				for i := range tt.clients {
					pk := mqtttest.Connect(fmt.Sprint(i))
					pk.Version, pk.KeepAlive = packets.V311, map[bool]uint16{false: 1}[tt.saturates] // the first of those are not paused
					c, all := mqtttest.Dial(t, sc.Server, pk), []byte(nil)
					for n := range tt.messages {
						all, _ = (&packets.Publish{Topic: "t", Payload: make([]byte, tt.size), QoS: tt.qos, Retain: tt.qos == 0, PacketID: uint16(n+1) * uint16(tt.qos)}).Append(all, packets.V311)
					}
					writers = append(writers, c)
					wg.Go(func() { c.Write(all) })
					synctest.Wait()
				}
				testkit.Advance(8 * time.Second)

				lamp, button := sc.ConnectClean("lamp"), sc.ConnectClean("button")
				lamp.Subscribe("lamp", 1)
				for qos := range byte(3) {
					button.Publish("lamp", "on", qos, qos == 0 && !tt.saturates) // a light writer is not paused either
					lamp.Message()
					button.Ping()
				}
				store := sc.Options().Store.(*storage.Store)
				if held := store.Pending() + store.PendingTransactions()<<10; held > tt.budget*6/10 {
					t.Errorf("%d bytes wait for the disk", held)
				}

				resume()
				for _, c := range writers {
					for range tt.messages * int(tt.qos) {
						mqtttest.Expect[*packets.Puback](c)
					}
				}
				wg.Wait()
				for _, c := range writers {
					c.Ping()
				}
			})
		})
	}
}

// withSaturatedStore stops the disk, and adds writes until every writer is paused.
func withSaturatedStore(t *testing.T, f func(sc *testkit.Scenario, resume func())) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenarioWith(t, packets.V311, &mqtt.Options{MemoryBudget: 8 << 20})
		synctest.Wait()
		resume := sync.OnceFunc(sc.Stop())
		defer resume()
		for i := range 220 {
			sc.ConnectClean(fmt.Sprint("camera", i)).Send(&packets.Publish{Topic: "picture", Payload: make([]byte, 20_000), Retain: true})
			synctest.Wait()
		}
		f(sc, resume)
	})
}

func TestPausedRetainedValuesKeepTheirOrder(t *testing.T) {
	withSaturatedStore(t, func(sc *testkit.Scenario, resume func()) {
		watcher := sc.ConnectClean("watcher")
		watcher.Subscribe("state", 0)
		var want []string
		for i := range 20 {
			value := fmt.Sprint(i)
			sc.ConnectClean(value).Send(&packets.Publish{Topic: "state", Payload: []byte(value), Retain: true})
			synctest.Wait()
			want = append(want, value)
		}
		watcher.Ping() // nothing has arrived yet
		resume()
		for _, value := range want {
			if got := string(watcher.Message().Payload); got != value {
				sc.T.Fatalf("got %s, want %s", got, value)
			}
		}
	})
}

func TestReconnectKeepsTheInputOfAPausedConnection(t *testing.T) {
	withSaturatedStore(t, func(sc *testkit.Scenario, resume func()) {
		watcher := sc.ConnectClean("watcher")
		watcher.Subscribe("state", 0)
		sc.ConnectClean("gateway").Send(&packets.Publish{Topic: "state", Payload: []byte("on"), Retain: true})
		synctest.Wait()
		time.AfterFunc(8*time.Second, resume)
		sc.ConnectClean("gateway").Ping()
		if got := string(watcher.Message().Payload); got != "on" {
			sc.T.Errorf("got %q", got)
		}
	})
}

// Large messages stay in the network while the store is saturated, and then arrive in order. A sender that stops in the
// middle of one delays the others only briefly.
func TestStoppedDiskLeavesLargeMessagesUnread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const budget, cameras, size = 8 << 20, 40, 400_000
		sc := testkit.NewScenarioWith(t, packets.V311, &mqtt.Options{MemoryBudget: budget})
		synctest.Wait()
		resume := sync.OnceFunc(sc.Stop())
		defer resume()
		var wg sync.WaitGroup
		var read atomic.Int64
		for i := range cameras {
			c := sc.ConnectClean(fmt.Sprint("camera", i))
			frame := testkit.Encode(t, packets.V311, &packets.Publish{Topic: "picture", Payload: make([]byte, size+i), Retain: true})
			if i == cameras/2 {
				frame = frame[:100]
			}
			wg.Go(func() { c.Write(frame); read.Add(int64(len(frame))) })
			testkit.Advance(100 * time.Millisecond)
		}
		// A message is in its read buffer and in the store's batch, and the heap grows to twice its live size.
		if cost := 4 * (read.Load() - size); cost > budget/2 {
			t.Errorf("the messages that were read cost %d bytes", cost)
		}
		viewer := sc.ConnectClean("viewer")
		viewer.Publish("unstored", string(make([]byte, size)), 1, false)
		resume()
		wg.Wait()
		testkit.Advance(time.Second)
		viewer.Subscribe("picture", 0)
		if got := len(viewer.Message().Payload) - size; got != cameras-1 {
			t.Errorf("the picture of camera %d is retained", got)
		}
	})
}

// Large messages count before they reach the store, as when they all wait for a lock or a hook.
func TestLargeMessagesCountOnTheirWayToAStoppedDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const budget = 32 << 20
		slow := testkit.FnACL(func(*mqtt.Client, string, bool) (mqtt.Decision, error) {
			<-time.After(time.Second)
			return mqtt.Allow, nil
		})
		sc := testkit.NewScenarioWith(t, packets.V311, &mqtt.Options{MemoryBudget: budget}, slow)
		synctest.Wait()
		var wg sync.WaitGroup
		defer wg.Wait()
		defer sc.Stop()()
		sc.ConnectClean("sensor").Send(&packets.Publish{Topic: "state", Payload: []byte("on"), Retain: true})
		testkit.Advance(2 * time.Second)
		for i := range 30 {
			c := sc.ConnectClean(fmt.Sprint("camera", i))
			wg.Go(func() { c.Send(&packets.Publish{Topic: fmt.Sprint(i), Payload: make([]byte, 400_000), Retain: true}) })
			synctest.Wait()
		}
		testkit.Advance(2 * time.Second)
		if pending := sc.Options().Store.Pending(); 2*pending > budget/2 {
			t.Errorf("%d bytes wait for the disk", pending)
		}
	})
}

// A subscriber's acknowledgments and downloads are writes too. It must not outrun a stopped disk, and gets the rest afterward.
func TestStoppedDiskBoundsTheWritesOfASubscriber(t *testing.T) {
	need.NoRace(t)
	const budget, messages = 8 << 20, 10_000
	for name, isRetained := range map[string]bool{"a download": true, "a queue": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{MemoryBudget: budget})
				if !isRetained {
					sc.Offline("archive", "t/#", 1)
				}
				for i := range messages {
					if err := sc.Server.Server.Publish(fmt.Sprintf("t/%05d", i), []byte("v"), isRetained, 1); err != nil {
						t.Fatal(err)
					}
				}
				c := mqtttest.Dial(t, sc.Server, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "archive"), 1))
				if isRetained {
					c.Subscribe("t/#", 1)
				}
				synctest.Wait()
				resume := sync.OnceFunc(sc.Stop())
				defer resume()
				store := sc.Options().Store.(*storage.Store)
				time.AfterFunc(time.Second, resume)
				for i := range messages {
					if got, want := c.Message().Topic, fmt.Sprintf("t/%05d", i); got != want {
						t.Fatalf("got %s, want %s", got, want)
					}
					if held := store.Pending() + store.PendingTransactions()<<10; held > budget*6/10 {
						t.Fatalf("after %d messages, %d bytes wait for the disk", i, held)
					}
				}
			})
		})
	}
}
