package embedding

import (
	"fmt"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// The memory budget holds, whoever keeps the messages: the queue of an offline
// session, the window of a client that does not acknowledge, or the outbound
// queue of one that does not read. When they go, all is as before.
func TestMemoryBudgetHolds(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	tests := []struct {
		name string
		qos  byte
		hold func(net.Conn) error // it does with messages what holds them back
	}{
		{"offline", 1, net.Conn.Close},
		{"no acknowledgements", 1, func(conn net.Conn) error {
			go func() { _, _ = io.Copy(io.Discard, conn) }() // until it is closed
			return conn.SetReadDeadline(time.Time{})
		}},
		{"does not read, QoS 0", 0, func(net.Conn) error { return nil }},
		{"does not read, QoS 1", 1, func(net.Conn) error { return nil }},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			testkit.OverVersions(t, func(t *testing.T, v packets.Version) {
				synctest.Test(t, func(t *testing.T) {
					const budget = 1 << 20
					s := mqtttest.NewServerWith(t, &mqtt.Options{
						MemoryBudget: budget, SysTopicResendInterval: -1,
						Capabilities: mqtt.Capabilities{MaximumSessionExpiryInterval: 3600},
					})
					conn := s.Conn(t)
					c := mqtttest.NewClient(t, conn, v)
					c.Send(testkit.DurableConnect(v, "c"))
					mqtttest.Expect[*packets.Connack](c)
					c.Subscribe("t", tt.qos)
					if err := tt.hold(conn); err != nil {
						t.Fatal(err)
					}
					synctest.Wait()
					publishBeyond(t, s, v, tt.qos, budget)
					if err := conn.Close(); err != nil {
						t.Fatal(err)
					}
					testkit.Advance(2 * time.Hour) // the session expires
					mqtttest.Dial(t, s, testkit.CleanConnect(v, "new")).Ping()
					testkit.Advance(time.Second) // what it was sent was counted, perhaps
					if held := s.Stats().HeldBytes; held != 0 {
						t.Errorf("%d bytes are held at the end", held)
					}
				})
			})
		})
	}
}

// publishBeyond publishes nine times the budget.
func publishBeyond(t *testing.T, s *mqtttest.Server, v packets.Version, qos byte, budget int64) {
	t.Helper()
	pub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub"))
	payload := string(make([]byte, 32<<10))
	for range 9 * budget / (32 << 10) {
		pub.Publish("t", payload, qos, false)
		testkit.Advance(20 * time.Millisecond)
		if held := s.Stats().HeldBytes; held > budget*3/2 {
			t.Fatalf("%d bytes are held", held)
		}
	}
	if got := s.Stats().MessagesDropped; got < 200 {
		t.Errorf("only %d messages were dropped", got)
	}
	mqtttest.Dial(t, s, testkit.CleanConnect(v, "new")).Close() // one session cannot lock others out
	pub.Close()
}

// While the memory budget is nearly spent even without backlogs, the server reads slowly from every
// client, and no longer when it is not.
func TestReadersSlowDownWhileMemoryIsShort(t *testing.T) {
	t.Parallel()
	testkit.OverVersions(t, func(t *testing.T, v packets.Version) {
		synctest.Test(t, func(t *testing.T) {
			s := mqtttest.NewServerWith(t, &mqtt.Options{
				MemoryBudget: 1 << 20, SysTopicResendInterval: -1,
				Capabilities: mqtt.Capabilities{MaximumSessionExpiryInterval: 3600},
			})
			pub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub"))
			tenPings := func() time.Duration {
				begin := time.Now()
				for range 10 {
					pub.Ping()
				}
				return time.Since(begin)
			}
			if took := tenPings(); took > 0 {
				t.Errorf("with nothing held ten answers take %v", took)
			}
			s.CountMemory(29 * 32 << 10) // 29/32 of the budget
			testkit.Advance(time.Second)
			if took := tenPings(); took < 80*time.Millisecond || took > time.Second {
				t.Errorf("with little memory left ten answers take %v", took)
			}
			s.CountMemory(-29 * 32 << 10)
			testkit.Advance(time.Second)
			pub.Ping()
			if took := tenPings(); took > 0 {
				t.Errorf("with memory again ten answers take %v", took)
			}
		})
	})
}

// While the memory budget is spent, a message makes room in a queue for itself and no more.
func TestQueuesStayWhileMemoryIsExhausted(t *testing.T) {
	t.Parallel()
	for _, inStore := range []bool{false, true} {
		t.Run(fmt.Sprint("store ", inStore), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				o := &mqtt.Options{
					MemoryBudget: 1 << 20, SysTopicResendInterval: -1,
					Capabilities: mqtt.Capabilities{QueuePolicy: mqtt.DropOldest},
				}
				s := testkit.NewDisk().ServeIf(t, inStore, o)
				testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "c"), "t", 1)
				hog := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.CleanConnect(packets.V5, "hog"), 1))
				hog.Subscribe("hog", 1)
				for i := range 10 {
					testkit.Publish(t, s, "t", fmt.Sprint(i), 1, false)
				}
				for range 2 {
					testkit.Publish(t, s, "hog", string(make([]byte, 1<<20)), 1, false)
				}
				testkit.Advance(time.Second)
				testkit.Publish(t, s, "t", "x", 1, false)
				hog.Close()
				testkit.Advance(time.Second)
				want := []string{"0", "1", "2", "3", "4", "5", "6", "7", "8", "9", "x"}
				if !inStore { // a stored queue needs no memory
					want = want[1:]
				}
				testkit.ExpectMessages(t, testkit.Dial(t, s, packets.V5, "c"), want...)
			})
		})
	}
}
