package features

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// A full queue ends the connections of clients, if its policy says so, and not that of a
// collector.
func TestFullCollectorStays(t *testing.T) {
	t.Parallel()
	for _, inStore := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			opts := &mqtt.Options{Capabilities: mqtt.Capabilities{QueuePolicy: mqtt.DisconnectSlow}}
			s := testkit.NewDisk().ServeIf(t, inStore, opts)
			collector, err := s.AddCollector(mqtt.CollectorPrefix+"full", mqtt.CollectorOptions{Filters: []string{"#"}, MaximumMessages: 1})
			if err != nil {
				t.Fatal(err)
			}
			conn, err := collector.Connect(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			c := mqtttest.NewClient(t, conn, packets.V5)
			defer c.Close()
			connect := mqtttest.Connect("")
			connect.Version, connect.Properties.ReceiveMaximum = packets.V5, 1
			c.Send(connect)
			mqtttest.Expect[*packets.Connack](c)
			testkit.PublishMany(t, mqtttest.Dial(t, s, mqtttest.Connect("pub")), "t", "m", 5, 1)
			testkit.ExpectPublish(t, c, "m0")
			c.Ping()
			if n := collector.Dropped()["queue_full"]; n != 3 {
				t.Errorf("store %t: %d messages were dropped, want 3", inStore, n)
			}
		})
	}
}

// A large packet beyond the memory budget ends the connections of clients, and not that of a
// collector: all that is under way there would come again, and the packet, too.
func TestLargePacketOfCollector(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{MemoryBudget: 1 << 20, SysTopicResendInterval: -1})
		collector, err := s.AddCollector(mqtt.CollectorPrefix+"large", mqtt.CollectorOptions{})
		if err != nil {
			t.Fatal(err)
		}
		conn, err := collector.Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		c := mqtttest.NewClient(t, conn, packets.V5)
		defer c.Close()
		c.Send(&packets.Connect{Version: packets.V5})
		mqtttest.Expect[*packets.Connack](c)
		c.Send(&packets.Publish{Topic: "t", Payload: make([]byte, 2<<20), QoS: 1, PacketID: 1})
		mqtttest.Expect[*packets.Puback](c)
		synctest.Wait() // until the PUBACK's write has returned
		if held := s.Stats().HeldBytes; held != 0 {
			t.Errorf("%d bytes are held at the end", held)
		}
	})
}

// A collector that is removed while its CONNECT is on its way leaves no session.
func TestRemovedCollectorLeavesNoSession(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := testkit.NewDisk()
		s := d.NewServer(t, nil)
		collector, err := s.AddCollector(mqtt.CollectorPrefix+"late", mqtt.CollectorOptions{Filters: []string{"#"}})
		if err != nil {
			t.Fatal(err)
		}
		conn, err := collector.Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		collector.Remove()
		c := mqtttest.NewClient(t, conn, packets.V5)
		c.Send(&packets.Connect{Version: packets.V5})
		if ack := mqtttest.Expect[*packets.Connack](c); !ack.Code.Failed() {
			t.Errorf("answered with %v", ack.Code)
		}
		testkit.Advance(time.Minute)
		if n := d.Count(t, 's'); n != 0 {
			t.Errorf("the store has %d sessions", n)
		}
	})
}

func TestLateConnectOfCollectorTakesNothingOver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		collector, err := mqtttest.NewServer(t).AddCollector(mqtt.CollectorPrefix+"late", mqtt.CollectorOptions{Filters: []string{"#"}})
		if err != nil {
			t.Fatal(err)
		}
		connect := func() *mqtttest.Client {
			conn, err := collector.Connect(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return mqtttest.NewClient(t, conn, packets.V5)
		}
		first, second := connect(), connect()
		second.Send(&packets.Connect{Version: packets.V5})
		mqtttest.Expect[*packets.Connack](second)
		first.Send(&packets.Connect{Version: packets.V5})
		if ack := mqtttest.Expect[*packets.Connack](first); !ack.Code.Failed() {
			t.Errorf("the earlier connection was answered with %v", ack.Code)
		}
		second.Send(&packets.Pingreq{})
		mqtttest.Expect[*packets.Pingresp](second)
	})
}

// A handle that was removed has no effect on a later collector with its ClientID, and does not block it.
func TestRemovedCollectorControlsNothing(t *testing.T) {
	t.Parallel()
	for _, keepsSession := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			const id = mqtt.CollectorPrefix + "again"
			s, o := mqtttest.NewServer(t), mqtt.CollectorOptions{Filters: []string{"a"}}
			old, err := s.AddCollector(id, o)
			if err != nil {
				t.Fatal(err)
			}
			want := 1
			if keepsSession {
				testkit.Publish(t, s, "a", "x", 1, false)
				want++
			}
			old.Remove()
			refused := make(chan error, 1) // the result of one call
			go func() { refused <- old.SetOptions(o) }()
			next, err := s.AddCollector(id, o)
			if err != nil || <-refused == nil {
				t.Fatalf("the second collector: %v", err)
			}
			old.Remove()
			_, err = old.Connect(t.Context())
			if err == nil || old.SetOptions(mqtt.CollectorOptions{}) == nil || old.Add(&packets.Publish{Topic: "a"}, mqtt.Collected{}) == nil {
				t.Error("the removed handle still works")
			}
			testkit.Publish(t, s, "a", "x", 1, false)
			if info, _ := next.Session(); info.Queued != want {
				t.Errorf("%d messages are queued, want %d", info.Queued, want)
			}
		})
	}
}

// A retained message names its publisher as it did when it was new.
func TestCollectedRetainedNamesItsPublisher(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1})
		testkit.Publish(t, s, "program", "x", 1, true)
		pub := mqtttest.Dial(t, s, mqtttest.Connect("pub"))
		pub.Publish("client", "x", 1, true)
		collector, err := s.AddCollector(mqtt.CollectorPrefix+"late", mqtt.CollectorOptions{Filters: []string{"#"}})
		if err != nil {
			t.Fatal(err)
		}
		conn, err := collector.Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		c := mqtttest.NewClient(t, conn, packets.V5)
		defer c.Close()
		c.Send(&packets.Connect{Version: packets.V5})
		mqtttest.Expect[*packets.Connack](c)
		testkit.Publish(t, s, "program", "new", 1, false)
		for range 3 {
			pk := mqtttest.Expect[*packets.Publish](c)
			c.Send(&packets.Puback{PacketID: pk.PacketID})
			about, err := mqtt.TakeCollected(pk)
			if want := map[string]string{"program": "", "client": "pub"}[pk.Topic]; err != nil || about.ClientID != want {
				t.Errorf("%s %q is from %q, %v; want %q", pk.Topic, pk.Payload, about.ClientID, err, want)
			}
		}
	})
}

// Names of collectors that were removed cost next to nothing: rules get new ones again and again.
func TestRemovedCollectorsLeaveNoMemory(t *testing.T) {
	need.NoRace(t)
	s := mqtttest.NewServer(t)
	connect, err := (&packets.Connect{Version: packets.V5}).Append(nil, packets.V5)
	if err != nil {
		t.Fatal(err)
	}
	const names = 2000
	before := int64(0)
	for i := range 2 * names {
		if i == names {
			before = testkit.HeapInUse()
		}
		collector, err := s.AddCollector(fmt.Sprint(mqtt.CollectorPrefix, i), mqtt.CollectorOptions{Filters: []string{"#"}})
		if err != nil {
			t.Fatal(err)
		}
		conn, err := collector.Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Write(connect); err != nil {
			t.Fatal(err)
		}
		r := packets.NewReader(conn, 0)
		r.SetVersion(packets.V5)
		if _, err := r.ReadPacket(); err != nil {
			t.Fatal(err)
		}
		_ = conn.Close() // the session stays
		collector.Remove()
	}
	if each := (testkit.HeapInUse() - before) / names; each > 2<<10 {
		t.Errorf("%d bytes for each name", each)
	}
}
