package broker_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

var everything = broker.Topic{Pattern: "#", Direction: broker.Out, QoS: 2}

func expect(t *testing.T, pk *packets.Publish, payload string, qos byte, dup bool) {
	t.Helper()
	if string(pk.Payload) != payload || pk.QoS != qos || pk.Dup != dup {
		t.Errorf("got %q with QoS %d, dup %t, want %q with QoS %d, dup %t", pk.Payload, pk.QoS, pk.Dup, payload, qos, dup)
	}
}

// What was under way when a connection is lost is sent again, in order.
func TestLostConnection(t *testing.T) {
	t.Parallel()
	for _, present := range []bool{true, false} {
		t.Run(map[bool]string{true: "session present", false: "session lost"}[present], func(t *testing.T) {
			t.Parallel()
			p := newPeer(t)
			target := open(t, quick(p.url(), everything), bridgetest.NewLink())
			results := send(t, target, messages("a", 2, 3)...)
			c, connect := p.accept(packets.V5, new(packets.Connack))
			if connect.CleanStart || connect.Properties.SessionExpiryInterval == 0 {
				t.Errorf("CONNECT %+v asks for no session", connect)
			}
			var ids [3]uint16
			for i := range ids {
				ids[i] = mqtttest.Expect[*packets.Publish](c).PacketID
			}
			c.Send(&packets.Pubrec{PacketID: ids[1]}, &packets.Pubrec{PacketID: ids[0]})
			mqtttest.Expect[*packets.Pubrel](c)
			mqtttest.Expect[*packets.Pubrel](c)
			c.Send(&packets.Pubcomp{PacketID: ids[0]})
			if err := next(t, results); err != nil {
				t.Error(err)
			}
			c.Close()
			c, _ = p.accept(packets.V5, &packets.Connack{SessionPresent: present})
			if present {
				if rel := mqtttest.Expect[*packets.Pubrel](c); rel.PacketID != ids[1] {
					t.Errorf("PUBREL %d, want %d", rel.PacketID, ids[1])
				}
			} else {
				expect(t, mqtttest.Expect[*packets.Publish](c), "1", 2, true)
				c.Send(&packets.Pubrec{PacketID: ids[1]})
			}
			expect(t, mqtttest.Expect[*packets.Publish](c), "2", 2, true)
			c.Send(&packets.Pubrec{PacketID: ids[2]})
			mqtttest.Expect[*packets.Pubrel](c)
			if !present {
				mqtttest.Expect[*packets.Pubrel](c)
			}
			c.Send(&packets.Pubcomp{PacketID: ids[2]}, &packets.Pubcomp{PacketID: ids[1]})
			for range 2 {
				if err := next(t, results); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// What CONNACK says is kept to.
func TestCapabilities(t *testing.T) {
	t.Parallel()
	p := newPeer(t)
	target := open(t, quick(p.url(), everything), bridgetest.NewLink())
	large := &bridge.Message{Topic: "a", Payload: make([]byte, 200), QoS: 1}
	kept := &bridge.Message{Topic: "a", Payload: []byte("kept"), QoS: 2, Retain: true}
	results := send(t, target, append([]*bridge.Message{large, kept}, messages("a", 1, 3)...)...)
	ack := new(packets.Connack)
	ack.Properties = packets.Properties{ReceiveMaximum: 2, MaximumPacketSize: 100, MaximumQoS: 1}
	ack.Properties.Set(packets.PropRetainAvailable) // 0: not available
	c, _ := p.accept(packets.V5, ack)
	if err := next(t, results); err == nil || !strings.Contains(err.Error(), "maximum of 100") {
		t.Errorf("a packet that is too large: %v", err)
	}
	pk := mqtttest.Expect[*packets.Publish](c)
	if expect(t, pk, "kept", 1, false); pk.Retain {
		t.Error("the message is still retained")
	}
	expect(t, mqtttest.Expect[*packets.Publish](c), "0", 1, false)
	roundTrip(c)
	c.Send(&packets.Puback{PacketID: pk.PacketID})
	expect(t, mqtttest.Expect[*packets.Publish](c), "1", 1, false)
}

// A broker that has no room now is asked again; one that never takes a message is not.
func TestRefusedMessages(t *testing.T) {
	t.Parallel()
	p := newPeer(t)
	link := bridgetest.NewLink()
	target := open(t, quick(p.url(), everything), link)
	results := send(t, target, messages("a", 1, 2)...)
	c, _ := p.accept(packets.V5, new(packets.Connack))
	first, second := mqtttest.Expect[*packets.Publish](c), mqtttest.Expect[*packets.Publish](c)
	c.Send(&packets.Puback{PacketID: first.PacketID, Code: packets.ErrQuotaExceeded})
	link.Await(t, func(state error, _ []*packets.Publish) bool {
		return state != nil && strings.Contains(state.Error(), "quota exceeded")
	})
	expect(t, mqtttest.Expect[*packets.Publish](c), "0", 1, false)
	c.Send(&packets.Puback{PacketID: first.PacketID})
	if err := next(t, results); err != nil {
		t.Error(err)
	}
	link.AwaitUp(t)
	c.Send(&packets.Puback{PacketID: second.PacketID, Code: packets.ErrNotAuthorized})
	if err := next(t, results); !errors.Is(err, packets.ErrNotAuthorized) || !bridge.IsDeferred(err) {
		t.Errorf("a message that is not authorized: %v", err)
	}
}

// What a refusal means is in its code, also if PUBACK may not have that.
func TestReasonCodes(t *testing.T) {
	t.Parallel()
	p := newPeer(t)
	target := open(t, quick(p.url(), everything), bridgetest.NewLink())
	conn, err := p.l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	c := mqtttest.NewClient(t, conn, packets.V5)
	mqtttest.Expect[*packets.Connect](c)
	c.Send(new(packets.Connack))
	for code, isSuspect := range map[packets.Code]bool{
		packets.ErrUnspecified: true, packets.ErrImplementationSpecific: true, 0xFE: true,
		packets.ErrPacketTooLarge: false, packets.ErrTopicNameInvalid: false, packets.ErrPayloadFormatInvalid: false,
	} {
		results := send(t, target, messages("a", 1, 1)...)
		id := mqtttest.Expect[*packets.Publish](c).PacketID
		if _, err := conn.Write([]byte{0x40, 3, byte(id >> 8), byte(id), byte(code)}); err != nil {
			t.Fatal(err)
		}
		if err := next(t, results); !errors.Is(err, code) || bridge.IsSuspect(err) != isSuspect {
			t.Errorf("code %#x: %v", byte(code), err)
		}
	}
}

// A message from there is acknowledged when it is stored here, and one of QoS 2 taken once.
func TestInboundMessages(t *testing.T) {
	t.Parallel()
	p := newPeer(t)
	link := &slowLink{Link: bridgetest.NewLink(), done: make(chan func(error), 10)}
	open(t, quick(p.url(), broker.Topic{Pattern: "#", Direction: broker.In, QoS: 2, Local: "there/"}), link)
	c, _ := p.accept(packets.V5, new(packets.Connack))
	sub := mqtttest.Expect[*packets.Subscribe](c)
	if s := sub.Subscriptions[0]; !s.NoLocal || !s.RetainAsPublished || s.RetainHandling != 1 {
		t.Errorf("subscribed with %+v", s)
	}
	c.Send(&packets.Suback{PacketID: sub.PacketID, Codes: []packets.Code{2}})
	link.AwaitUp(t)
	once := &packets.Publish{Topic: "a", Payload: []byte("once"), QoS: 2, PacketID: 1, Retain: true}
	c.Send(once, &packets.Publish{Topic: "b", QoS: 1, PacketID: 2})
	stored := next(t, link.done)
	next(t, link.done)(nil)
	if ack := mqtttest.Expect[*packets.Puback](c); ack.PacketID != 2 {
		t.Errorf("PUBACK %d, want 2", ack.PacketID)
	}
	c.Close()
	c, _ = p.accept(packets.V5, &packets.Connack{SessionPresent: true})
	once.Dup = true
	c.Send(once)
	c.Send(&packets.Publish{Topic: "c", QoS: 1, PacketID: 3})
	next(t, link.done)(packets.ErrNotAuthorized)
	if ack := mqtttest.Expect[*packets.Puback](c); ack.Code != packets.ErrNotAuthorized {
		t.Errorf("PUBACK with %v", ack.Code)
	}
	stored(nil)
	mqtttest.Expect[*packets.Pubrec](c)
	c.Send(once)
	mqtttest.Expect[*packets.Pubrec](c)
	c.Send(&packets.Pubrel{PacketID: 1}, &packets.Pubrel{PacketID: 1})
	for _, want := range []packets.Code{packets.CodeSuccess, packets.ErrPacketIDNotFound} {
		if comp := mqtttest.Expect[*packets.Pubcomp](c); comp.Code != want {
			t.Errorf("PUBCOMP with %v, want %v", comp.Code, want)
		}
	}
	link.Await(t, func(_ error, got []*packets.Publish) bool {
		if len(got) == 3 && (got[0].Topic != "there/a" || !got[0].Retain || got[1].Topic != "there/b") {
			t.Errorf("got %s and %s", got[0].Topic, got[1].Topic)
		}
		return len(got) == 3
	})
}

// What this broker cannot take now is tried until it can, and keeps its order. Messages on
// other topics go on, and one that comes again after a lost connection is not taken twice.
func TestNoRoomForInboundMessages(t *testing.T) {
	t.Parallel()
	p := newPeer(t)
	link := &fullLink{Link: bridgetest.NewLink()}
	link.full.Store(true)
	open(t, quick(p.url(), broker.Topic{Pattern: "#", Direction: broker.In, QoS: 2}), link)
	c, _ := p.accept(packets.V5, new(packets.Connack))
	sub := mqtttest.Expect[*packets.Subscribe](c)
	c.Send(&packets.Suback{PacketID: sub.PacketID, Codes: []packets.Code{2}})
	first := &packets.Publish{Topic: "full", Payload: []byte("1"), QoS: 1, PacketID: 1}
	second := &packets.Publish{Topic: "full", Payload: []byte("2"), QoS: 2, PacketID: 2}
	c.Send(first, second, &packets.Publish{Topic: "free", Payload: []byte("3"), QoS: 1, PacketID: 3})
	if ack := mqtttest.Expect[*packets.Puback](c); ack.PacketID != 3 {
		t.Errorf("PUBACK %d, want 3", ack.PacketID)
	}
	link.Await(t, func(state error, _ []*packets.Publish) bool {
		return state != nil && strings.Contains(state.Error(), "the queue is full")
	})
	c.Close()
	c, _ = p.accept(packets.V5, &packets.Connack{SessionPresent: true})
	first.Dup, second.Dup = true, true
	c.Send(first, second, &packets.Publish{Topic: "full", Payload: []byte("4"), QoS: 1, PacketID: 4})
	roundTrip(c)
	link.full.Store(false)
	if ack := mqtttest.Expect[*packets.Puback](c); ack.PacketID != 1 {
		t.Errorf("PUBACK %d, want 1", ack.PacketID)
	}
	mqtttest.Expect[*packets.Pubrec](c)
	mqtttest.Expect[*packets.Puback](c)
	link.AwaitUp(t)
	link.Await(t, func(_ error, got []*packets.Publish) bool {
		var order string
		for _, pk := range got {
			order += string(pk.Payload)
		}
		if order != "3124" {
			t.Errorf("the bridge got %s", order)
		}
		return true
	})
}

// fullLink refuses messages on a topic for the time being.
type fullLink struct {
	*bridgetest.Link
	full atomic.Bool
}

func (l *fullLink) Publish(pk *packets.Publish, done func(error)) {
	if pk.Topic == "full" && l.full.Load() {
		done(fmt.Errorf("%w: the queue is full", packets.ErrQuotaExceeded))
		return
	}
	l.Link.Publish(pk, done)
}

// Messages that wait do not overtake each other when there is room for one at a time.
func TestLittleRoomForInboundMessages(t *testing.T) {
	t.Parallel()
	p := newPeer(t)
	link := &narrowLink{Link: bridgetest.NewLink(), verdicts: make(chan func(), 100)}
	var work sync.WaitGroup
	work.Go(func() {
		for tell := range link.verdicts {
			tell()
		}
	})
	t.Cleanup(func() {
		close(link.verdicts)
		work.Wait()
	})
	open(t, quick(p.url(), broker.Topic{Pattern: "#", Direction: broker.In, QoS: 1}), link)
	c, _ := p.accept(packets.V5, new(packets.Connack))
	sub := mqtttest.Expect[*packets.Subscribe](c)
	c.Send(&packets.Suback{PacketID: sub.PacketID, Codes: []packets.Code{1}})
	link.full.Store(true)
	c.Send(&packets.Publish{Topic: "t", QoS: 1, PacketID: 1})
	link.Await(t, func(state error, _ []*packets.Publish) bool { return errors.Is(state, packets.ErrQuotaExceeded) })
	for id := range uint16(5) {
		c.Send(&packets.Publish{Topic: "t", QoS: 1, PacketID: id + 2})
	}
	c.Send(&packets.Pubrel{PacketID: 9}) // its answer says that the others are there
	mqtttest.Expect[*packets.Pubcomp](c)
	link.full.Store(false)
	for id := range uint16(6) {
		if ack := mqtttest.Expect[*packets.Puback](c); ack.PacketID != id+1 {
			t.Errorf("PUBACK %d, want %d", ack.PacketID, id+1)
		}
	}
}

// narrowLink takes every second message that it is given, or none, and says so later, one after
// the other.
type narrowLink struct {
	*bridgetest.Link
	full     atomic.Bool
	given    atomic.Int32
	verdicts chan func()
}

func (l *narrowLink) Publish(_ *packets.Publish, done func(error)) {
	var err error
	if l.given.Add(1)%2 == 1 || l.full.Load() {
		err = packets.ErrQuotaExceeded
	}
	l.verdicts <- func() { done(err) }
}

// A broker that numbers anew what it sends again does not lose a message whose packet identifier
// is that of one that waits here.
func TestInboundMessagesAreRenumbered(t *testing.T) {
	t.Parallel()
	p := newPeer(t)
	link := &fullLink{Link: bridgetest.NewLink()}
	link.full.Store(true)
	open(t, quick(p.url(), broker.Topic{Pattern: "#", Direction: broker.In, QoS: 1}), link)
	c, _ := p.accept(packets.V5, new(packets.Connack))
	sub := mqtttest.Expect[*packets.Subscribe](c)
	c.Send(&packets.Suback{PacketID: sub.PacketID, Codes: []packets.Code{1}})
	c.Send(&packets.Publish{Topic: "full", Payload: []byte("1"), QoS: 1, PacketID: 1})
	roundTrip(c)
	c.Close()
	c, _ = p.accept(packets.V5, &packets.Connack{SessionPresent: true})
	c.Send(&packets.Publish{Topic: "full", Payload: []byte("2"), QoS: 1, PacketID: 1, Dup: true})
	roundTrip(c)
	link.full.Store(false)
	mqtttest.Expect[*packets.Puback](c)
	link.Await(t, func(_ error, got []*packets.Publish) bool {
		var order string
		for _, pk := range got {
			order += string(pk.Payload)
		}
		return order == "12"
	})
}

// Close waits for what is not stored here yet, so that it does not come twice.
func TestCloseWaitsForInboundMessages(t *testing.T) {
	t.Parallel()
	p := newPeer(t)
	link := &slowLink{Link: bridgetest.NewLink(), done: make(chan func(error), 10)}
	target := open(t, quick(p.url(), broker.Topic{Pattern: "#", Direction: broker.In, QoS: 2}), link)
	c, _ := p.accept(packets.V5, new(packets.Connack))
	sub := mqtttest.Expect[*packets.Subscribe](c)
	c.Send(&packets.Suback{PacketID: sub.PacketID, Codes: []packets.Code{2}}, &packets.Publish{Topic: "a", QoS: 2, PacketID: 1})
	stored, closed := next(t, link.done), make(chan error, 1)
	go func() { closed <- target.Close(context.Background()) }()
	select {
	case <-closed:
		t.Error("the target closed while a message was not stored")
	case <-time.After(50 * time.Millisecond): // less only means that a fault may go unseen
	}
	stored(nil)
	mqtttest.Expect[*packets.Pubrec](c)
	mqtttest.Expect[*packets.Disconnect](c)
	if err := next(t, closed); err != nil {
		t.Error(err)
	}
}

// slowLink lets its test say when a message is stored.
type slowLink struct {
	*bridgetest.Link
	done chan func(error)
}

func (l *slowLink) Publish(pk *packets.Publish, done func(error)) {
	l.Link.Publish(pk, nil)
	l.done <- done
}

func TestRefusedSubscriptionIsRepeated(t *testing.T) {
	t.Parallel()
	p, link := newPeer(t), bridgetest.NewLink()
	open(t, quick(p.url(), broker.Topic{Pattern: "a", Direction: broker.In}, broker.Topic{Pattern: "b", Direction: broker.In}), link)
	c, _ := p.accept(packets.V5, new(packets.Connack))
	c.Send(&packets.Suback{PacketID: mqtttest.Expect[*packets.Subscribe](c).PacketID, Codes: []packets.Code{0, packets.ErrNotAuthorized}})
	for _, code := range []packets.Code{packets.ErrNotAuthorized, 0} {
		pk := mqtttest.Expect[*packets.Subscribe](c)
		if len(pk.Subscriptions) != 1 || pk.Subscriptions[0].Filter != "b" {
			t.Errorf("subscribed to %v, want only b", pk.Subscriptions)
		}
		link.AwaitDown(t, "refused subscriptions to b")
		c.Send(&packets.Suback{PacketID: pk.PacketID, Codes: []packets.Code{code}})
	}
	link.AwaitUp(t)
}

// Azure Event Grid would disconnect at a Reason Code.
func TestBrokerWithoutQoS2GetsNoRefusal(t *testing.T) {
	t.Parallel()
	p := newPeer(t)
	link := &slowLink{Link: bridgetest.NewLink(), done: make(chan func(error), 1)}
	open(t, quick(p.url(), broker.Topic{Pattern: "#", Direction: broker.In, QoS: 1}), link)
	c, _ := p.accept(packets.V5, &packets.Connack{Properties: packets.Properties{MaximumQoS: 1}})
	c.Send(&packets.Suback{PacketID: mqtttest.Expect[*packets.Subscribe](c).PacketID, Codes: []packets.Code{1}})
	c.Send(&packets.Publish{Topic: "a", QoS: 1, PacketID: 1})
	next(t, link.done)(packets.ErrNotAuthorized)
	if ack := mqtttest.Expect[*packets.Puback](c); ack.Code != packets.CodeSuccess {
		t.Errorf("PUBACK with %v", ack.Code)
	}
}
