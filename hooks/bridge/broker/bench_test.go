package broker_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

const benchmarkBatch = 100

// BenchmarkBridge sends batches of QoS 1 messages across a bridge, with a store on disk. The remote broker is a stub, so
// the cost is that of the local one. docs/dev/mqtt-bridge.md shows how to count instructions with it.
func BenchmarkBridge(b *testing.B) {
	for _, name := range []string{"out", "in", "both-out", "both-in"} {
		for _, retain := range []bool{false, true} {
			b.Run(fmt.Sprint(name, "/retain=", retain), func(b *testing.B) {
				direction := map[string]broker.Direction{"out": broker.Out, "in": broker.In, "both-out": broker.Both, "both-in": broker.Both}[name]
				benchmarkBridge(b, direction, name == "in" || name == "both-in", retain)
			})
		}
	}
}

func benchmarkBridge(b *testing.B, direction broker.Direction, inbound, retain bool) {
	check := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	ours, theirs := net.Pipe()
	remote := newStub(b, theirs)
	target, err := broker.New(broker.Options{
		URLs: []string{"quic://stub.invalid:1"}, ClientID: "site", Version: packets.V5, NoState: true, Once: true,
		Topics:   []broker.Topic{{Pattern: "site/#", Direction: direction, QoS: 1}},
		DialQUIC: func(context.Context, string, net.IP, *tls.Config) (net.Conn, error) { return ours, nil },
	})
	check(err)
	hook, err := bridge.New(bridge.Options{Name: "bench", Filters: target.Filters(), Target: target})
	check(err)
	store, err := pebble.NewStore(pebble.Options{Dir: b.TempDir()}, storage.Options{})
	check(err)
	local := newStub(b, mqtttest.NewServerWith(b, &mqtt.Options{Store: store}, hook).Conn(b))
	connect, err := mqtttest.Connect("publisher").Append(nil, packets.V5)
	check(err)
	local.out <- connect
	if direction != broker.Out {
		<-remote.subscribed
	}
	var batches [2][]byte // each value differs from the previous one
	for i := range 2 * benchmarkBatch {
		pk := packets.Publish{Topic: fmt.Sprint("site/device/", i/2), Payload: fmt.Appendf(nil, "%100d", i), QoS: 1, Retain: retain, PacketID: uint16(1 + i/2)}
		batches[i%2], err = pk.Append(batches[i%2], packets.V5)
		check(err)
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if inbound {
			remote.out <- batches[i%2]
		} else {
			local.out <- batches[i%2]
			<-local.batches
		}
		<-remote.batches
	}
}

// stub is the other end of an MQTT 5.0 connection. It acknowledges everything, and echoes if a subscription asks for that.
type stub struct {
	out                 chan []byte
	subscribed, batches chan struct{} // the latter has an element for each batch of finished messages

	conn     net.Conn
	answers  []byte
	echo     bool
	ids      []uint32
	finished int
}

func newStub(b *testing.B, conn net.Conn) *stub {
	s := &stub{conn: conn, out: make(chan []byte, 1000), subscribed: make(chan struct{}, 10), batches: make(chan struct{}, 10)}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case data := <-s.out:
				conn.Write(data)
			case <-b.Context().Done():
				conn.Close()
				return
			}
		}
	})
	running.Go(func() {
		r := packets.NewReader(bufio.NewReaderSize(s, 1<<16), 0)
		r.SetVersion(packets.V5)
		for pk, err := r.ReadPacket(); err == nil; pk, err = r.ReadPacket() {
			s.answers = s.answer(s.answers, pk)
		}
	})
	b.Cleanup(running.Wait)
	return s
}

// Read sends the answers to everything that has been read before it waits for more.
func (s *stub) Read(p []byte) (int, error) {
	if len(s.answers) > 0 {
		s.out <- s.answers
		s.answers = nil
	}
	return s.conn.Read(p)
}

func (s *stub) answer(out []byte, pk packets.Packet) []byte {
	var answer packets.Packet
	switch pk := pk.(type) {
	case *packets.Connect:
		answer = &packets.Connack{}
	case *packets.Pingreq:
		answer = &packets.Pingresp{}
	case *packets.Subscribe:
		s.echo, s.ids = !pk.Subscriptions[0].NoLocal, pk.Properties.SubscriptionIDs
		answer = &packets.Suback{PacketID: pk.PacketID, Codes: []packets.Code{1}}
		if pk.Subscriptions[0].RetainHandling != 2 {
			s.subscribed <- struct{}{}
		}
	case *packets.Puback:
		s.finish()
	case *packets.Publish:
		out = packets.AppendAck(out, packets.TypePuback, packets.V5, pk.PacketID, packets.CodeSuccess)
		if !s.echo {
			s.finish()
			break
		}
		pk.Properties.SubscriptionIDs, answer = s.ids, pk
	}
	if answer != nil {
		out, _ = answer.Append(out, packets.V5)
	}
	return out
}

func (s *stub) finish() {
	if s.finished++; s.finished%benchmarkBatch == 0 {
		s.batches <- struct{}{}
	}
}
