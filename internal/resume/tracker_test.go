package resume

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/linnetmq/linnet/packets"
)

func encode(t testing.TB, pks ...packets.Packet) (b []byte) {
	t.Helper()
	for _, pk := range pks {
		var err error
		if b, err = pk.Append(b, packets.V5); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

// connected returns the Tracker of a connection that has a ticket.
func connected(t testing.TB, b *Budget) *Tracker {
	t.Helper()
	tracker := NewTracker(b)
	tracker.FromClient(encode(t, &packets.Connect{Version: packets.V5, ClientID: "c"}))
	tracker.SetTicket([]byte("ticket"))
	tracker.ToClient(encode(t, &packets.Connack{}))
	return tracker
}

func aliased(topic string, qos byte, id uint16) *packets.Publish {
	return &packets.Publish{Topic: topic, QoS: qos, PacketID: id, Properties: packets.Properties{TopicAlias: 1}}
}

// The next release must understand the request, so its form is fixed here.
func TestRequest(t *testing.T) {
	tracker := connected(t, &Budget{Limit: 1 << 20})
	subscribe := &packets.Subscribe{PacketID: 3, Subscriptions: []packets.Subscription{{Filter: "f", RetainHandling: 1}}}
	tracker.FromClient(encode(t, aliased("a", 1, 1), aliased("", 2, 2), aliased("b", 0, 0), subscribe, &packets.Pingreq{}))
	tracker.ToClient(encode(t, &packets.Puback{PacketID: 1}, &packets.Pingresp{}, aliased("t", 1, 7), aliased("", 2, 8), aliased("", 2, 9), aliased("", 2, 10)))
	tracker.FromClient(encode(t, &packets.Pubrec{PacketID: 8}, &packets.Pubrec{PacketID: 9, Code: packets.ErrUnspecified}))
	tracker.ToClient(encode(t, &packets.Pubrel{PacketID: 11}))
	tracker.FromClient([]byte{0x30})
	if err := tracker.Check(); err != nil {
		t.Fatal(err)
	}
	request, repeat := tracker.Resume()
	const want = `{"ticket":"dGlja2V0","connect":"EA4ABE1RVFQFAAAAAAABYw==","aliases":{"1":"Yg=="},"deliveries":[262151,393224,327690,458763]}`
	if got, _ := json.Marshal(request); string(got) != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	subscribe.Subscriptions[0].RetainHandling = 0
	if want := append(encode(t, &packets.Publish{Topic: "a", QoS: 2, PacketID: 2, Dup: true}, subscribe), 0x30); !bytes.Equal(repeat, want) {
		t.Errorf("repeats % x, want % x", repeat, want)
	}
}

func TestCheck(t *testing.T) {
	large := encode(t, &packets.Publish{Topic: "t", QoS: 1, PacketID: 1, Payload: make([]byte, maxPacket)})
	small := encode(t, &packets.Publish{Topic: "t", QoS: 1, PacketID: 1, Payload: make([]byte, 600)})
	ack := encode(t, &packets.Puback{PacketID: 1})
	for name, tt := range map[string]struct {
		in, out []byte
		want    error
	}{
		"large and unanswered":      {large, nil, Unrecorded},
		"large and answered":        {large, ack, nil},
		"half of a large packet":    {large[:maxPacket], ack, Unrecorded},
		"half of a small packet":    {small[:100], nil, nil},
		"over the budget":           {slices.Concat(small, small), ack, Unrecorded},
		"within the budget again":   {slices.Concat(small, small), slices.Concat(ack, ack), nil},
		"half a packet to a client": {nil, small[:100], PartialPacket},
		"half a header to a client": {nil, small[:1], PartialPacket},
		"AUTH":                      {[]byte{0xf0, 0}, nil, Unrecorded},
		"malformed":                 {[]byte{0x30, 0xff, 0xff, 0xff, 0xff, 1}, nil, Unrecorded},
		"DISCONNECT to the client":  {nil, []byte{0xe0, 0}, Unrecorded},
	} {
		tracker := connected(t, &Budget{Limit: 1000})
		tracker.FromClient(tt.in)
		if tracker.ToClient(tt.out); !errors.Is(tracker.Check(), tt.want) {
			t.Errorf("%s: got %v, want %v", name, tracker.Check(), tt.want)
		}
	}
}

// FuzzTracker requires the same state however the bytes are divided. It also checks the accounting, and that what is repeated
// is repeated again by the next leader's successor.
func FuzzTracker(f *testing.F) {
	in := encode(f, aliased("a", 1, 1), aliased("", 2, 2), &packets.Pubrec{PacketID: 8}, &packets.Pubrel{PacketID: 5}, &packets.Pingreq{}, &packets.Disconnect{},
		&packets.Subscribe{PacketID: 3, Subscriptions: []packets.Subscription{{Filter: "f", RetainHandling: 1}}})
	out := encode(f, aliased("t", 2, 8), aliased("t", 0, 0), aliased("", 1, 9), &packets.Pubrel{PacketID: 8}, &packets.Puback{PacketID: 1})
	for step := range byte(8) {
		f.Add(in, out, step)
		f.Add(in[:len(in)-int(step)], out[step:], step)
	}
	f.Add(encode(f, &packets.Publish{Topic: "t", QoS: 1, PacketID: 1, Payload: make([]byte, maxPacket)}, &packets.Pingreq{}), out, byte(200))
	f.Fuzz(func(t *testing.T, in, out []byte, step byte) {
		budget := &Budget{Limit: 1 << 30}
		whole, divided := connected(t, budget), connected(t, budget)
		for range 2 {
			whole.ToClient(out)
			for part := range slices.Chunk(out, 1+int(step)) {
				divided.ToClient(part)
			}
			whole.FromClient(in)
			for part := range slices.Chunk(in, 1+int(step)) {
				divided.FromClient(part)
			}
		}
		if !reflect.DeepEqual(whole, divided) {
			t.Fatalf("in one piece:\n%+v\ndivided:\n%+v", whole, divided)
		}
		if whole.Check() == nil {
			_, repeat := whole.Resume()
			next := connected(t, budget)
			next.FromClient(repeat)
			if _, again := next.Resume(); !bytes.Equal(again, repeat) {
				t.Errorf("repeats % x, and then % x", repeat, again)
			}
			next.Close()
		}
		whole.Close()
		if divided.Close(); budget.Used() != 0 {
			t.Errorf("%d bytes are still counted", budget.Used())
		}
	})
}

func BenchmarkTracker(b *testing.B) {
	tracker := connected(b, &Budget{Limit: 1 << 20})
	message, ack := encode(b, &packets.Publish{Topic: "site/device/temperature", QoS: 1, PacketID: 1, Payload: make([]byte, 64)}), encode(b, &packets.Puback{PacketID: 1})
	b.ReportAllocs()
	for b.Loop() { // a message from a client, and one to it
		tracker.FromClient(message)
		tracker.ToClient(ack)
		tracker.ToClient(message)
		tracker.FromClient(ack)
	}
}
