package mqtt_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// gatherer is a program that gets all messages by a Collector, in its own way: it refuses
// some, keeps some to itself, and goes away now and then.
type gatherer struct {
	options mqtt.CollectorOptions

	collector *mqtt.Collector
	cancel    context.CancelFunc
	running   sync.WaitGroup
}

func (g *gatherer) Attach(s *mqtt.Server) (err error) {
	g.options.Filters = []string{"#"}
	if g.collector, err = s.AddCollector(mqtt.CollectorPrefix+"gatherer", g.options); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	g.cancel = cancel
	g.running.Go(func() {
		for {
			conn, err := g.collector.Connect(ctx)
			if err != nil {
				return
			}
			g.gather(conn)
			_ = conn.Close() // it is over
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
		}
	})
	return nil
}

func (*gatherer) OnStarted() {}

func (g *gatherer) Stop() error {
	g.cancel()
	g.running.Wait()
	return nil
}

// gather takes 30 messages, or waits in vain for one.
func (g *gatherer) gather(conn net.Conn) {
	send := func(pk packets.Packet) {
		if b, err := pk.Append(nil, packets.V5); err == nil {
			_, _ = conn.Write(b) // reading sees the end
		}
	}
	connect := &packets.Connect{Version: packets.V5}
	connect.Properties.ReceiveMaximum = 5
	send(connect)
	r := packets.NewReader(conn, 0)
	r.SetVersion(packets.V5)
	for n := range 30 {
		if n > 0 { // one that comes while another waits for its CONNACK waits for a lock, which stops fake time
			_ = conn.SetReadDeadline(time.Now().Add(10 * time.Second)) // so does it
		}
		pk, err := r.ReadPacket()
		if err != nil {
			return
		}
		publish, ok := pk.(*packets.Publish)
		if !ok || publish.QoS == 0 || n%7 == 0 {
			continue
		}
		ack := &packets.Puback{PacketID: publish.PacketID}
		if n%5 == 0 {
			ack.Code = packets.ErrUnspecified
		}
		send(ack)
	}
}

// A full queue ends the connections of clients, if its policy says so, and not that of a
// collector.
func TestFullCollectorStays(t *testing.T) {
	t.Parallel()
	for _, inStore := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			opts := &mqtt.Options{Capabilities: mqtt.Capabilities{QueuePolicy: mqtt.DisconnectSlow}}
			s := newDisk().serveIf(t, inStore, opts)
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
			publishMany(t, mqtttest.Dial(t, s, mqtttest.Connect("pub")), "t", "m", 5, 1)
			expectPublish(t, c, "m0")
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
		if held := s.Stats().HeldBytes; held != 0 {
			t.Errorf("%d bytes are held at the end", held)
		}
	})
}

// A collector that is removed while its CONNECT is on its way leaves no session.
func TestRemovedCollectorLeavesNoSession(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := newDisk()
		s := d.serve(t, nil)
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
		advance(time.Minute)
		if n := d.count(t, 's'); n != 0 {
			t.Errorf("the store has %d sessions", n)
		}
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
				publish(t, s, "a", "x", 1, false)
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
			publish(t, s, "a", "x", 1, false)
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
		publish(t, s, "program", "x", 1, true)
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
		publish(t, s, "program", "new", 1, false)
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
	s := mqtttest.NewServer(t)
	connect, err := (&packets.Connect{Version: packets.V5}).Append(nil, packets.V5)
	if err != nil {
		t.Fatal(err)
	}
	const names = 2000
	before := int64(0)
	for i := range 2 * names {
		if i == names {
			before = heap()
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
	if each := (heap() - before) / names; each > 2<<10 {
		t.Errorf("%d bytes for each name", each)
	}
}
