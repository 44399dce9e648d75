package members

import (
	"net"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// logCarrier is a second carrier, which keeps messages itself as a log of Kafka would. To each member it is
// the other one. It knows MQTT, the greeting and one topic.
type logCarrier struct {
	mu      sync.Mutex
	filters map[string][]packets.Subscription // what each member has told
	logs    map[string][]*packets.Publish     // for each member, what it has not answered
}

// serve stands for the other member until this one ends the link.
func (x *logCarrier) serve(conn net.Conn, member, other string) {
	out := make(chan packets.Packet, 1<<10) // more than the test needs
	var writing sync.WaitGroup
	defer writing.Wait()
	defer close(out)
	writing.Go(func() {
		for pk := range out {
			b, _ := pk.Append(nil, packets.V5)
			conn.Write(b)
		}
	})
	greeting := mqtttest.Connect(mqtt.MemberPrefix + other)
	greeting.Properties.User = []packets.UserProperty{{Key: "linnet-members", Value: "1"}, {Key: "linnet-to", Value: member}}
	out <- greeting
	r := packets.NewReader(conn, 0)
	r.SetVersion(packets.V5)
	for pk, err := r.ReadPacket(); err == nil; pk, err = r.ReadPacket() {
		x.mu.Lock()
		x.handle(pk, out, member, other)
		x.mu.Unlock()
	}
}

func (x *logCarrier) handle(pk packets.Packet, out chan<- packets.Packet, member, other string) {
	switch pk := pk.(type) {
	case *packets.Connack:
		out <- &packets.Publish{Topic: "$SYS/member/copied", Payload: []byte{1}} // it has no retained messages of its own
		if filters := x.filters[other]; filters != nil {
			out <- &packets.Subscribe{PacketID: 1, Subscriptions: filters, Properties: packets.Properties{SubscriptionIDs: []uint32{1}}}
		}
		for i, kept := range x.logs[member] {
			kept.QoS, kept.PacketID = 1, uint16(i+1)
			out <- kept
		}
	case *packets.Pingreq:
		out <- new(packets.Pingresp)
	case *packets.Subscribe:
		x.filters[member] = append(x.filters[member], pk.Subscriptions...)
		out <- &packets.Suback{PacketID: pk.PacketID, Codes: make([]packets.Code, len(pk.Subscriptions))}
	case *packets.Publish:
		if pk.QoS == 1 {
			x.logs[other] = append(x.logs[other], pk.Clone())
			out <- &packets.Puback{PacketID: pk.PacketID}
		}
	case *packets.Puback:
		x.logs[member] = x.logs[member][1:]
	}
}

// The two members never run at the same time, and neither keeps anything for the other.
func TestAnotherCarrierJoinsMembers(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.PlanMesh(t, func(_ string, o *mqtt.Options) { o.Members.HandOn = nil }, "a", "b")
		m.Wire("a", "b").Cut()
		carrier := &logCarrier{filters: make(map[string][]packets.Subscription), logs: make(map[string][]*packets.Publish)}
		start := func(member, other string) *mqtttest.Server {
			s := m.Start(member)
			outer, inner, _ := m.Pipe(member)
			m.Running.Go(func() { s.Members().ServeAccepted(inner, nil) })
			m.Running.Go(func() { carrier.serve(outer, member, other) })
			return s
		}
		testkit.Offline(t, start("b", "a"), testkit.Durable("sub"), "t", 1)
		m.Kill("b")

		start("a", "b")
		testkit.Advance(time.Second)
		pub := m.Clean("a", "pub")
		pub.Publish("t", "1", 1, false)
		pub.Publish("nobody", "x", 1, false)
		pub.Publish("retained", "everywhere", 1, true)
		pub.Publish("t", "2", 1, false)
		if st := m.Status("a", "b"); !st.Known || st.Sent != 3 || st.Waiting+st.Unanswered != 0 {
			t.Errorf("%+v", st)
		}
		m.Kill("a")
		testkit.Advance(5 * time.Minute)

		start("b", "a")
		sub := m.Durable("b", "sub")
		testkit.ExpectAcross(t, sub, "1", "2")
		sub.Subscribe("retained", 1)
		testkit.ExpectAcross(t, sub, "everywhere")
		carrier.mu.Lock()
		defer carrier.mu.Unlock()
		if n := len(carrier.logs["b"]); n != 0 {
			t.Errorf("%d messages were not answered", n)
		}
	})
}
