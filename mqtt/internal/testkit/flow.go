package testkit

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Flow is a publisher and subscribers on real sockets: it publishes batches and
// waits until every subscriber has every message, acknowledging what asks for it.
type Flow struct {
	batch  []byte
	Server *mqtt.Server

	Count int
	qos   byte
	pub   net.Conn
	subs  []*Receiver
}

// Receiver counts what one subscriber gets without allocating.
type Receiver struct {
	Conn net.Conn
	Buf  []byte
	have int // bytes in buf
	Acks []byte

	ahead int // packets received beyond those asked for
}

const batchMessages = 500

func NewFlow(tb testing.TB, subscribers int, qos byte, size int, hooks ...any) *Flow {
	tb.Helper()
	return NewFlowOf(tb, "bench/topic", subscribers, true, qos, size, hooks...)
}

// NewFlowOf is NewFlow with subscribers of a filter, whose sessions survive or not.
func NewFlowOf(tb testing.TB, filter string, subscribers int, cleanStart bool, qos byte, size int, hooks ...any) *Flow {
	tb.Helper()
	s := mqtt.New(&mqtt.Options{SysTopicResendInterval: -1, Capabilities: OpenWindow}) // the steady state
	for _, hook := range append(hooks, new(auth.AllowHook)) {
		if err := s.AddHook(hook, nil); err != nil {
			tb.Fatal(err)
		}
	}
	l := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	if err := s.AddListener(l); err != nil {
		tb.Fatal(err)
	}
	if err := s.Serve(); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := s.Close(); err != nil {
			tb.Error(err)
		}
	})
	f := &Flow{Server: s, qos: qos, Count: min(batchMessages, 1<<20/size)} // fewer than a receiver may have pending
	for i := range subscribers {
		conn := dialAs(tb, l.Address(), fmt.Sprintf("sub%d", i), cleanStart)
		b, err := (&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: filter, QoS: 2}}}).Append(nil, packets.V311)
		if err != nil {
			tb.Fatal(err)
		}
		if _, err := conn.Write(b); err != nil {
			tb.Fatal(err)
		}
		if _, err := io.ReadFull(conn, make([]byte, 5)); err != nil {
			tb.Fatal(err)
		}
		f.subs = append(f.subs, &Receiver{Conn: conn, Buf: make([]byte, 1<<20), Acks: make([]byte, 0, 1<<16)})
	}
	f.pub = DialPlain(tb, l.Address(), "pub")
	for i := range f.Count {
		pk := &packets.Publish{Topic: "bench/topic", Payload: make([]byte, size), QoS: qos}
		if qos > 0 {
			pk.PacketID = uint16(i + 1)
		}
		var err error
		if f.batch, err = pk.Append(f.batch, packets.V311); err != nil {
			tb.Fatal(err)
		}
	}
	return f
}

func DialPlain(tb testing.TB, addr, clientID string) net.Conn {
	tb.Helper()
	return dialAs(tb, addr, clientID, true)
}

func dialAs(tb testing.TB, addr, clientID string, cleanStart bool) net.Conn {
	tb.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = conn.Close() }) // the server may have closed it
	b, err := (&packets.Connect{Version: packets.V311, ClientID: clientID, CleanStart: cleanStart}).Append(nil, packets.V311)
	if err != nil {
		tb.Fatal(err)
	}
	if _, err := conn.Write(b); err != nil {
		tb.Fatal(err)
	}
	if _, err := io.ReadFull(bufio.NewReaderSize(conn, 16), make([]byte, 4)); err != nil {
		tb.Fatal(err)
	}
	return conn
}

// Run publishes one batch and waits for it everywhere.
func (f *Flow) Run(tb testing.TB) {
	if _, err := f.pub.Write(f.batch); err != nil {
		tb.Fatal(err)
	}
	for _, r := range f.subs {
		if err := r.Receive(f.Count); err != nil {
			tb.Fatal(err)
		}
	}
	if f.qos == 1 {
		var acks [4 * batchMessages]byte
		if _, err := io.ReadFull(f.pub, acks[:4*f.Count]); err != nil {
			tb.Fatal(err)
		}
	}
}

// Receive reads n PUBLISH packets and acknowledges those of QoS 1.
func (r *Receiver) Receive(n int) error {
	for n -= r.ahead; n > 0; {
		m, err := r.Conn.Read(r.Buf[r.have:])
		if err != nil {
			return err
		}
		r.have += m
		used := 0
		r.Acks = r.Acks[:0]
		for {
			first, h, size, err := packets.ScanHeader(r.Buf[used:r.have])
			if err != nil {
				return err
			}
			if h == 0 || used+h+size > r.have {
				break
			}
			if first>>1&3 == 1 {
				body := r.Buf[used+h:]
				at := 2 + int(body[0])<<8 + int(body[1])
				r.Acks = packets.AppendPuback(r.Acks, packets.V311, uint16(body[at])<<8|uint16(body[at+1]), 0)
			}
			used += h + size
			n--
		}
		r.have = copy(r.Buf, r.Buf[used:r.have])
		if len(r.Acks) > 0 {
			if _, err := r.Conn.Write(r.Acks); err != nil {
				return err
			}
		}
	}
	r.ahead = -n
	return nil
}
