package members

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// It is not parallel: it measures the heap.
func TestFiltersOfAnotherMemberTakeLittleMemory(t *testing.T) {
	filters := 50_000
	if testkit.Long {
		filters = 1_000_000
	}
	member := func(name, other string) *mqtttest.Server {
		o := testkit.QuietOptions()
		o.Members, o.MemoryBudget = &mqtt.MembersOptions{Name: name}, testkit.InMemory
		s := mqtttest.NewServerWith(t, o)
		<-s.Members().Ready()
		if err := s.Members().Add(other); err != nil {
			t.Fatal(err)
		}
		return s
	}
	var linked sync.WaitGroup
	t.Cleanup(linked.Wait)
	a, b := member("a", "b"), member("b", "a")
	sub := mqtttest.Dial(t, b, mqtttest.Connect("sub"))
	for i := 0; i < filters; i += 1000 {
		some := make([]packets.Subscription, 1000)
		for j := range some {
			some[j].Filter, some[j].RetainHandling = fmt.Sprintf("devices/d%07d/commands/#", i+j), 2
		}
		if err := b.InjectPacket(mustClient(t, b, "sub"), &packets.Subscribe{PacketID: 1, Subscriptions: some}); err != nil {
			t.Fatal(err)
		}
	}
	sub.Ping()
	before, began := testkit.HeapInUse(), time.Now()
	linked.Go(func() { // a link ends when the machine is busy for long enough
		for ended := error(nil); !errors.Is(ended, mqtt.ErrServerClosed); {
			accepted, dialed := net.Pipe()
			linked.Go(func() { a.Members().ServeAccepted(accepted, nil) })
			ended = b.Members().ServeDialed("a", dialed)
		}
	})
	for st := (mqtt.MemberStatus{}); st.Filters < filters || !st.Known; st = a.Members().Status()[0] {
		if testkit.Advance(time.Millisecond); time.Since(began) > 2*time.Minute {
			t.Fatalf("%+v", a.Members().Status())
		}
	}
	took := time.Since(began)
	each := (testkit.HeapInUse() - before) / int64(filters)
	for again := time.Now(); each > 200 && time.Since(again) < time.Minute; { // a second link needs more for a while
		testkit.Advance(time.Second)
		each = (testkit.HeapInUse() - before) / int64(filters)
	}
	t.Logf("%d filters in %s, %d bytes each", filters, took, each)
	if each > 200 {
		t.Errorf("a filter takes %d bytes, want 200 at most", each)
	}
}

func mustClient(t *testing.T, s *mqtttest.Server, clientID string) *mqtt.Client {
	t.Helper()
	c, ok := s.Client(clientID)
	if !ok {
		t.Fatalf("%s is not connected", clientID)
	}
	return c
}

// FuzzLink sends a member anything behind the greeting: it does not panic, and serves its clients.
func FuzzLink(f *testing.F) {
	noted := func(topic, payload string, qos byte, ids ...uint32) packets.Packet {
		pk := &packets.Publish{Topic: topic, Payload: []byte(payload), QoS: qos, PacketID: uint16(qos), Retain: true}
		pk.Properties.SubscriptionIDs = ids
		return pk
	}
	for _, pk := range []packets.Packet{
		noted("t", "x", 1), noted("t", "x", 2, 3, 1, 9), noted("t", "", 0, 5, 1, 9), noted("t", "x", 1, 9, 1, 1, 7, 7), noted("t", "x", 1, 49, 1, 1),
		noted("$SYS/member/ask", "\x01sub", 0), noted("$SYS/member/doubt", "\x00"+`{"client_id":"sub"}`, 0), noted("$SYS/member/digest", "\x01", 0),
		noted("t", "x", 0, 33|2<<8, 1, 1, 1, 5), noted("$SYS/member/full", "\x0112345678u", 0), noted("$SYS/member/ignores", "\x01\x00\x01", 0),
		noted("$SYS/member/parcel", `{"echo":1}`, 2), noted("$SYS/member/parcel", `{"client_id":"sub","number":2,"topic":"t","qos":1}`+"\nx", 2),
		&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "$share/g/t"}}, Properties: packets.Properties{SubscriptionIDs: []uint32{2}}},
		&packets.Unsubscribe{PacketID: 1, Filters: []string{"t"}}, new(packets.Pingresp), &packets.Puback{PacketID: 1, Code: packets.ErrQuotaExceeded},
	} {
		b, err := pk.Append(nil, packets.V5)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, sent []byte) {
		synctest.Test(t, func(t *testing.T) {
			m := testkit.PlanMesh(t, nil, "a", "b")
			a := m.Start("a")
			m.Durable("a", "sub").SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "t", QoS: 2}, packets.Subscription{Filter: "$share/g/t"})
			greeting := mqtttest.Connect(mqtt.MemberPrefix + "b")
			greeting.Properties.User = []packets.UserProperty{{Key: "linnet-members", Value: "1"}, {Key: "linnet-to", Value: "a"}}
			ours, theirs := net.Pipe()
			m.Running.Go(func() { a.Members().ServeAccepted(theirs, nil) })
			m.Running.Go(func() { io.Copy(io.Discard, ours) })
			ours.Write(append(testkit.Encode(t, packets.V5, greeting), sent...))
			synctest.Wait()
			m.Clean("a", "pub").Publish("t", "x", 1, false)
			if n := a.Stats().Panics; n != 0 {
				t.Errorf("%d panics", n)
			}
		})
	})
}
