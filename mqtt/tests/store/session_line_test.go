package store

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

func retainMany(tb testing.TB, s *mqtttest.Server, n int, qos byte) {
	for i := range n {
		if err := s.Publish(fmt.Sprintf("t/%06d", i), []byte("old"), true, qos); err != nil {
			tb.Fatal(err)
		}
	}
}

// The download has used higher sequence numbers than the command, which has not been sent.
func TestMessageBehindADownloadCanBePurged(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, packets.V5)
			retainMany(t, sc.Server, 10, 1)
			d := sc.ConnectLimited("d", 1)
			d.Subscribe("t/#", 1)
			sc.MustPublish("t/command", "open", 1)
			d.Message()
			last := mqtttest.Expect[*packets.Publish](d)
			d.Send(&packets.Puback{PacketID: last.PacketID})
			last = mqtttest.Expect[*packets.Publish](d)
			if restart { // only an unacknowledged message of the download makes the store overstate what was sent
				testkit.LoseConnection(d)
				sc.StopServer()
				sc.StartServer()
				testkit.WantPurge(t, sc.Server, "t/command", mqtt.PurgeResult{Sent: 1})
				return
			}
			testkit.WantPurge(t, sc.Server, "t/command", mqtt.PurgeResult{Removed: 1})
			d.Send(&packets.Puback{PacketID: last.PacketID})
			testkit.ExpectMessages(t, d, "old", "old", "old", "old", "old", "old", "old")
			sc.ExpectNothingLeft()
		})
	}
}

// After a crash, two stored messages with one packet identifier could be mistaken for each other.
func TestLongDownloadGivesWayBeforePacketIdentifiersRepeat(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.NoRace(t)
	synctest.Test(t, func(t *testing.T) {
		const count, limit = 33_000, 32_767
		sc := testkit.NewScenario(t, packets.V5)
		retainMany(t, sc.Server, count, 1)
		d := sc.ConnectLimited("d", 1)
		d.Subscribe("t/#", 1)
		sc.MustPublish("t/live", "new", 1)
		for i := range count + 1 {
			if pk := d.Message(); pk.Retain == (i == limit) {
				t.Fatalf("message %d is %s", i, pk.Topic)
			}
		}
		sc.ExpectNothingLeft()
	})
}

// The subscriber acknowledges nothing, so the download never ends.
func TestQoS0GivesUpItsPlaceInsteadOfBeingDropped(t *testing.T) {
	t.Parallel()
	for _, stored := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			const limit = 20
			options := testkit.QuietOptions()
			options.Capabilities.MaximumDurableQueueMessages, options.MemoryBudget = limit, testkit.InMemory
			s := testkit.NewDisk().ServeIf(t, stored, options)
			retainMany(t, s, 2, 1)
			d := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "d"), 1))
			d.Subscribe("t/#", 1)
			mqtttest.Expect[*packets.Publish](d)
			testkit.Publish(t, s, "t/command", "waits", 1, false)
			for i := range 10 * limit {
				testkit.Publish(t, s, "t/state", fmt.Sprint(i), 0, true)
			}
			for i := range 9 * limit {
				testkit.ExpectPublish(t, d, fmt.Sprint(i))
			}
			if info, _ := s.Session("d"); info.Dropped != 0 || info.Queued != limit {
				t.Errorf("%d queued, dropped: %+v", info.Queued, info.Dropped)
			}
		})
	}
}

// The cursor skips the replaced value, and the new one has QoS 0.
func TestInterruptedDownloadEndsWithTheCurrentValue(t *testing.T) {
	t.Parallel()
	for _, interruption := range []string{"crash", "offline", "offline twice"} {
		t.Run(interruption, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenario(t, packets.V5)
				retainMany(t, sc.Server, 3, 1)
				d := sc.ConnectLimited("d", 1)
				d.Subscribe("t/#", 1)
				mqtttest.Expect[*packets.Publish](d)
				sc.MustPublish("t/command", "open", 0) // it must not arrive without the messages that follow it
				if interruption != "crash" {
					testkit.LoseConnection(d)
				}
				sc.Retain("t/000002", "new", 0)
				testkit.Advance(time.Second)
				switch interruption {
				case "crash":
					sc.Crash()
				case "offline twice":
					testkit.LoseConnection(sc.ConnectLimited("d", 1))
				}
				testkit.ExpectMessages(t, sc.ConnectLimited("d", 1), "old", "old", "new")
				sc.ExpectNothingLeft()
			})
		})
	}
}

// The old value has a higher sequence number than its replacement. A client that has it may deliver it at its PUBREL, and
// one that lacks it must not get it.
func TestReplacedValueIsReleasedFirstAfterARestart(t *testing.T) {
	t.Parallel()
	for _, crash := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, packets.V5)
			sc.Retain("t/a", "first", 1)
			sc.Retain("t/b", "old", 2)
			d := sc.ConnectLimited("d", 1)
			d.Subscribe("t/#", 2)
			first := mqtttest.Expect[*packets.Publish](d)
			sc.Retain("t/b", "new", 2)
			sc.MustPublish("t/command", "open", 2)
			d.Send(&packets.Puback{PacketID: first.PacketID})
			old := testkit.ExpectPublish(t, d, "old")
			testkit.Advance(time.Second) // the PUBACK is stored
			if crash {
				sc.Crash()
			} else {
				testkit.LoseConnection(d)
				sc.StopServer()
				sc.StartServer()
			}
			d = sc.ConnectLimited("d", 1)
			if id := mqtttest.Expect[*packets.Pubrel](d).PacketID; id != old.PacketID {
				t.Fatalf("PUBREL %d, want %d", id, old.PacketID)
			}
			d.Send(&packets.Pubcomp{PacketID: old.PacketID})
			testkit.ExpectMessages(t, d, "new", "open")
			sc.ExpectNothingLeft()
		})
	}
}

// The first download stays in the line until the message whose commit has failed is acknowledged.
func TestDownloadKeepsItsPlaceBehindOneWhoseLastCommitFailed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		for _, topic := range []string{"a/1", "a/2", "a/3", "b/1", "b/2"} {
			sc.Retain(topic, topic, 1)
		}
		d := sc.ConnectLimited("d", 2)
		d.Subscribe("a/#", 1)
		first, last := testkit.ExpectPublish(t, d, "a/1"), testkit.ExpectPublish(t, d, "a/2")
		testkit.Advance(time.Second)
		sc.Disk.Fail(testkit.ErrDisk)
		d.Send(&packets.Puback{PacketID: first.PacketID})
		unstored := testkit.ExpectPublish(t, d, "a/3")
		testkit.Advance(100 * time.Millisecond)
		sc.Disk.Fail(nil)
		testkit.Advance(2 * time.Minute) // the store is repaired

		d.Subscribe("b/#", 1)
		sc.MustPublish("b/live", "live", 1)
		for _, want := range []string{"b/1", "b/2", "live"} {
			d.Send(&packets.Puback{PacketID: last.PacketID})
			last = testkit.ExpectPublish(t, d, want)
		}
		d.Send(&packets.Puback{PacketID: unstored.PacketID}, &packets.Puback{PacketID: last.PacketID})
		sc.ExpectNothingLeft()
	})
}

// BenchmarkStoredDownload sends 20,000 retained messages to a durable session, with a store in memory.
func BenchmarkStoredDownload(b *testing.B) {
	const count = 20_000
	for _, qos := range []byte{1, 2} {
		b.Run(fmt.Sprint("QoS ", qos), func(b *testing.B) {
			options := testkit.QuietOptions()
			var err error
			if options.Store, err = storage.New(func() (kv.KV, error) { return memory.New(), nil }, storage.Options{}); err != nil {
				b.Fatal(err)
			}
			s := mqtttest.NewServerWith(b, options)
			retainMany(b, s, count, qos)
			c := mqtttest.Dial(b, s, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "d"), 100))
			for b.Loop() {
				c.Subscribe("t/#", qos)
				for left := count; left > 0; {
					switch pk := c.Receive().(type) {
					case *packets.Pubrel:
						c.Send(&packets.Pubcomp{PacketID: pk.PacketID})
						left--
					case *packets.Publish:
						if qos == 2 {
							c.Send(&packets.Pubrec{PacketID: pk.PacketID})
							continue
						}
						c.Send(&packets.Puback{PacketID: pk.PacketID})
						left--
					}
				}
			}
		})
	}
}

// The subscriber would not finish its download before any of these limits dropped the command.
func TestLinePassesADownloadBeforeADrop(t *testing.T) {
	t.Parallel()
	const size = 100 << 10
	for name, tt := range map[string]struct {
		options  mqtt.Options
		commands int
		wait     time.Duration
	}{
		"age":                  {mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueAge: time.Minute}}, 1, 31 * time.Second},
		"limit for all queues": {mqtt.Options{Capabilities: mqtt.Capabilities{MaximumQueuedMessages: 10}}, 5, 0},
		"memory budget":        {mqtt.Options{MemoryBudget: 10 * size}, 6, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tt.options.SysTopicResendInterval = -1
				s := testkit.NewDisk().ServeIf(t, tt.options.MemoryBudget == 0, &tt.options)
				retainMany(t, s, 10, 1)
				d := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "d"), 1))
				d.Subscribe("t/#", 1)
				first := mqtttest.Expect[*packets.Publish](d)
				testkit.Advance(time.Second)
				for range tt.commands {
					testkit.Publish(t, s, "t/command", string(make([]byte, size)), 1, false)
				}
				testkit.Advance(tt.wait)
				d.Send(&packets.Puback{PacketID: first.PacketID})
				if pk := d.Message(); pk.Topic != "t/command" {
					t.Errorf("got %s", pk.Topic)
				}
			})
		})
	}
}

// A clean session's queue ends with the server.
func TestLinePassesADownloadAtShutdown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, testkit.QuietOptions())
		retainMany(t, s, 10, 1)
		d := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.CleanConnect(packets.V5, "d"), 1))
		d.Subscribe("t/#", 1)
		first := mqtttest.Expect[*packets.Publish](d)
		testkit.Publish(t, s, "t/command", "open", 1, false)
		stopped := make(chan error)
		go func() { stopped <- s.Shutdown(t.Context()) }()
		synctest.Wait()
		d.Send(&packets.Puback{PacketID: first.PacketID})
		if pk := d.Message(); pk.Topic != "t/command" {
			t.Errorf("got %s", pk.Topic)
		}
		d.Close()
		if err := <-stopped; err != nil {
			t.Error(err)
		}
	})
}
