package limits_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/proxytest"
)

type broker struct{ *proxytest.Broker }

func start(t testing.TB, o *limits.Options) *broker {
	t.Helper()
	s := mqtt.New(nil)
	if err := s.AddHook(newHook(t, *o), nil); err != nil {
		t.Fatal(err)
	}
	if err := s.AddHook(new(auth.AllowHook), nil); err != nil {
		t.Fatal(err)
	}
	return &broker{proxytest.Serve(t, s)}
}

// connect returns the client, whatever the CONNACK says.
func (b *broker) connect(t testing.TB, from, clientID, username string, v packets.Version) *mqtttest.Client {
	t.Helper()
	return b.Connect(t, from, &packets.Connect{Version: v, ClientID: clientID, CleanStart: true, Username: username, UsernameFlag: username != ""})
}

func (b *broker) v5(t testing.TB, from, clientID, username string) *mqtttest.Client {
	t.Helper()
	return b.connect(t, from, clientID, username, packets.V5)
}

func want(t testing.TB, what string, got, want packets.Code) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func TestConnectionLimits(t *testing.T) {
	t.Parallel()
	const full, fine = packets.ErrQuotaExceeded, packets.CodeSuccess
	for _, tt := range []struct {
		name   string
		o      limits.Options
		second [2]string // address and user of the second client; the first is 192.0.2.1, ann
		want   packets.Code
	}{
		{"no limit", limits.Options{}, [2]string{"192.0.2.1", "ann"}, fine},
		{"user", limits.Options{ConnectionsPerUser: 1}, [2]string{"192.0.2.9", "ann"}, full},
		{"another user", limits.Options{ConnectionsPerUser: 1}, [2]string{"192.0.2.1", "bob"}, fine},
		{"no user", limits.Options{ConnectionsPerUser: 1}, [2]string{"192.0.2.1", ""}, fine},
		{"address", limits.Options{ConnectionsPerAddress: 1}, [2]string{"192.0.2.1", "bob"}, full},
		{"another address", limits.Options{ConnectionsPerAddress: 1}, [2]string{"192.0.2.2", "ann"}, fine},
		{"listener", limits.Options{ConnectionsPerListener: 1}, [2]string{"192.0.2.2", "bob"}, full},
		{"this listener", limits.Options{ListenerConnections: map[string]int{"t1": 1}}, [2]string{"192.0.2.2", "bob"}, full},
		{"this listener is excepted", limits.Options{ConnectionsPerListener: 1, ListenerConnections: map[string]int{"t1": 0}}, [2]string{"192.0.2.2", "bob"}, fine},
		{"all of them", limits.Options{ConnectionsPerUser: 2, ConnectionsPerAddress: 2, ConnectionsPerListener: 2}, [2]string{"192.0.2.1", "ann"}, fine},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			b := start(t, &tt.o)
			first := b.v5(t, "192.0.2.1", "1", "ann")
			want(t, "first", first.Connack.Code, fine)
			want(t, "second", b.v5(t, tt.second[0], "2", tt.second[1]).Connack.Code, tt.want)
			// Whoever connects again takes its own place.
			want(t, "first again", b.v5(t, "192.0.2.1", "1", "ann").Connack.Code, fine)
			first.ExpectDisconnect(packets.ErrSessionTakenOver)
		})
	}
}

func TestLimitsOfOneAddress(t *testing.T) {
	t.Parallel()
	for _, v := range proxytest.Visitors {
		for name, tt := range map[string]struct {
			o    limits.Options
			full packets.Code
		}{
			"connections": {limits.Options{ConnectionsPerAddress: 1}, packets.ErrQuotaExceeded},
			"connects":    {limits.Options{Connects: limits.Rate{PerSecond: 0.001}}, packets.ErrConnectionRateExceeded},
		} {
			t.Run(name+" of "+v.Name, func(t *testing.T) {
				t.Parallel()
				b := start(t, &tt.o)
				want(t, "first", b.v5(t, v.First, "1", "ann").Connack.Code, packets.CodeSuccess)
				second := packets.CodeSuccess
				if v.One {
					second = tt.full
				}
				want(t, "second", b.v5(t, v.Second, "2", "ann").Connack.Code, second)
			})
		}
	}
}

// Places are given back, also those of connections that were refused later on.
func TestPlacesComeBack(t *testing.T) {
	t.Parallel()
	b := start(t, &limits.Options{ConnectionsPerAddress: 2})
	for i := range 20 {
		c := b.v5(t, "2001:db8::1", fmt.Sprint("a", i), "ann")
		want(t, "alone", c.Connack.Code, packets.CodeSuccess)
		d := b.v5(t, "2001:db8::2", fmt.Sprint("b", i), "ann") // the same /64
		want(t, "the second", d.Connack.Code, packets.CodeSuccess)
		want(t, "the third", b.v5(t, "2001:db8::3", "c", "ann").Connack.Code, packets.ErrQuotaExceeded)
		c.Disconnect(packets.CodeSuccess)
		d.Disconnect(packets.CodeSuccess)
	}
}

// Connections that come in the same moment cannot slip through together.
func TestConnectionLimitHoldsForAHerd(t *testing.T) {
	t.Parallel()
	b := start(t, &limits.Options{ConnectionsPerUser: 3})
	const herd = 30
	g := new(gate)
	g.outside.Add(herd)
	if err := b.AddHook(g, nil); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	for i := range herd {
		wg.Go(func() {
			c := b.v5(t, "192.0.2.1", fmt.Sprint(i), "ann")
			if c.Connack.Code.Failed() {
				return
			}
			c.Send(&packets.Pingreq{})
			if _, ended := c.Receive().(*packets.Disconnect); ended { // or the answer
				c.Close()
			}
		})
	}
	wg.Wait()
	n := b.Stats().ClientsConnected
	for wait := time.Now().Add(10 * time.Second); n > 3 && time.Now().Before(wait); n = b.Stats().ClientsConnected {
		<-time.After(time.Millisecond) // those that were told go
	}
	if n != 3 {
		t.Errorf("%d are connected, want 3", n)
	}
}

// gate lets clients through together, when all have been asked about.
type gate struct{ outside sync.WaitGroup }

func (g *gate) OnConnect(*mqtt.Client, *packets.Connect) error {
	g.outside.Done()
	g.outside.Wait()
	return nil
}

func TestConnectRate(t *testing.T) {
	t.Parallel()
	b := start(t, &limits.Options{Connects: limits.Rate{PerSecond: 0.0001, Burst: 3}})
	for i := range 3 {
		want(t, "in the burst", b.v5(t, "192.0.2.1", fmt.Sprint(i), "").Connack.Code, packets.CodeSuccess)
	}
	want(t, "beyond", b.v5(t, "192.0.2.1", "x", "").Connack.Code, packets.ErrConnectionRateExceeded)
	want(t, "3.1.1", b.connect(t, "192.0.2.1", "x", "", packets.V311).Connack.Code, packets.ErrServerUnavailable)
	want(t, "another address", b.v5(t, "192.0.2.2", "x", "").Connack.Code, packets.CodeSuccess)
	want(t, "IPv6", b.v5(t, "2001:db8::1", "x", "").Connack.Code, packets.CodeSuccess)
}

// memory starts a server in memory, whose time may be fake.
func memory(t *testing.T, o limits.Options) *mqtttest.Server {
	t.Helper()
	return mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1}, newHook(t, o))
}

func newHook(t testing.TB, o limits.Options) *limits.Hook {
	t.Helper()
	h, err := limits.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func TestThrottle(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name        string
		o           limits.Options
		least, most time.Duration
	}{
		{"messages", limits.Options{Messages: limits.Rate{PerSecond: 10, Burst: 5}}, 9 * time.Second, 10 * time.Second},
		{"bytes", limits.Options{Bytes: limits.Rate{PerSecond: 100}}, 8 * time.Second, 9 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := memory(t, tt.o)
				sub, pub := mqtttest.Dial(t, s, mqtttest.Connect("sub")), mqtttest.Dial(t, s, mqtttest.Connect("pub"))
				sub.Subscribe("a", 0)
				begin := time.Now()
				for range 100 {
					pub.Publish("a", "x", 1, false)
				}
				if took := time.Since(begin); took < tt.least || took > tt.most {
					t.Errorf("100 messages took %v, want %v to %v", took, tt.least, tt.most)
				}
				for range 100 {
					sub.Message() // none is lost
				}
				sub.Ping() // and nobody else waits
			})
		})
	}
}

func TestRejectTooFast(t *testing.T) {
	t.Parallel()
	s := memory(t, limits.Options{Messages: limits.Rate{PerSecond: 0.0001, Burst: 2}, TooFast: limits.Reject})
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	for i, code := range []packets.Code{packets.CodeNoMatchingSubscribers, packets.CodeNoMatchingSubscribers, packets.ErrQuotaExceeded} {
		c.Send(&packets.Publish{Topic: "a", QoS: 1, PacketID: uint16(i + 1)})
		want(t, "PUBACK", mqtttest.Expect[*packets.Puback](c).Code, code)
	}
	c.Send(&packets.Publish{Topic: "a", QoS: 2, PacketID: 9})
	want(t, "PUBREC", mqtttest.Expect[*packets.Pubrec](c).Code, packets.ErrQuotaExceeded)
	c.Publish("a", "x", 0, false)
	c.Ping()
	old := mqtttest.Dial(t, s, &packets.Connect{Version: packets.V311, ClientID: "old", CleanStart: true})
	old.Publish("a", "x", 1, false)
	old.Publish("a", "x", 1, false)
	old.Send(&packets.Publish{Topic: "a", QoS: 1, PacketID: 9})
	old.ExpectClosed()
}

// Rates of another listener are nothing to the clients of this one, whatever happens
// beyond them there.
func TestRatesOfAnotherListener(t *testing.T) {
	t.Parallel()
	slow := limits.Rate{PerSecond: 0.0001, Burst: 1}
	for _, tooFast := range []limits.TooFast{limits.Throttle, limits.Reject, limits.Disconnect} {
		s := memory(t, limits.Options{
			ListenerRates: map[string]limits.Rates{"elsewhere": {Connects: slow, Messages: slow, Bytes: slow}}, TooFast: tooFast,
		})
		mqtttest.Dial(t, s, mqtttest.Connect("a"))
		c := mqtttest.Dial(t, s, mqtttest.Connect("b"))
		for range 5 {
			c.Publish("a", "x", 1, false)
		}
		c.Ping()
	}
}

func TestDisconnectTooFast(t *testing.T) {
	t.Parallel()
	s := memory(t, limits.Options{Bytes: limits.Rate{PerSecond: 0.0001, Burst: 10}, TooFast: limits.Disconnect})
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	c.Publish("a", "123456789", 1, false)
	c.Send(&packets.Publish{Topic: "a", Payload: []byte("1")})
	c.ExpectDisconnect(packets.ErrMessageRateTooHigh)
}

func TestTopicLimits(t *testing.T) {
	t.Parallel()
	s := memory(t, limits.Options{TopicLevels: 3, TopicBytes: 10})
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	for topic, fits := range map[string]bool{"a/b/c": true, "a/b/c/d": false, "//": true, "///": false, "1234567890": true, "12345678901": false} {
		c.Send(&packets.Publish{Topic: topic, QoS: 1, PacketID: c.PacketID()})
		if code := mqtttest.Expect[*packets.Puback](c).Code; code.Failed() == fits || !fits && code != packets.ErrTopicNameInvalid {
			t.Errorf("publish %s: %v", topic, code)
		}
		if code := c.Subscribe("$share/group/"+topic, 0); code.Failed() == fits || !fits && code != packets.ErrTopicFilterInvalid {
			t.Errorf("subscribe %s: %v", topic, code)
		}
	}
}

// A filter that nobody may subscribe to is refused as it is written, shared or
// not. Its topics are not: others may match them, and publish there.
func TestRefusedFilters(t *testing.T) {
	t.Parallel()
	s := memory(t, limits.Options{RefusedFilters: []string{"#", "secret"}})
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	for filter, code := range map[string]packets.Code{
		"#": packets.ErrUnspecified, "$share/g/#": packets.ErrUnspecified, "secret": packets.ErrUnspecified, "+": 0, "secret/#": 0,
	} {
		want(t, filter, c.Subscribe(filter, 0), code)
	}
	c.Publish("secret", "x", 0, false)
	if got := c.Message(); got.Topic != "secret" {
		t.Errorf("got %v", got)
	}
	if _, err := limits.New(limits.Options{RefusedFilters: []string{"a/#/b"}}); err == nil {
		t.Error("a filter that is none is accepted")
	}
}

func TestFlapping(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := memory(t, limits.Options{Flapping: limits.Flapping{Count: 3, Window: time.Minute, Ban: time.Hour}})
		as := func(id, user string) *packets.Connect {
			pk := mqtttest.Connect(id)
			pk.Username, pk.UsernameFlag = user, true
			return pk
		}
		connect := func(id, user string) packets.Code {
			c := mqtttest.DialRefused(t, s, as(id, user))
			if !c.Connack.Code.Failed() {
				c.Disconnect(packets.CodeSuccess)
			}
			return c.Connack.Code
		}
		for range 3 {
			want(t, "within the limit", connect("c", "ann"), packets.CodeSuccess)
		}
		want(t, "too often", connect("c", "ann"), packets.ErrConnectionRateExceeded)
		want(t, "banned", connect("c", "ann"), packets.ErrBanned)
		want(t, "another client", connect("d", "ann"), packets.CodeSuccess)
		want(t, "another user by that ID", connect("c", "bob"), packets.CodeSuccess)
		hour := time.NewTimer(time.Hour)
		<-hour.C
		want(t, "afterwards", connect("c", "ann"), packets.CodeSuccess)
	})
}

// What the server keeps by itself of a client that connects too often is short, whatever the
// client calls itself: it is refused each time, but not banned.
func TestFlappingByLongNames(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bans := new(limits.Bans)
		s := memory(t, limits.Options{Flapping: limits.Flapping{Count: 1, Window: time.Minute, Ban: time.Hour}, Bans: bans})
		long := strings.Repeat("x", 60_000)
		mqtttest.Dial(t, s, mqtttest.Connect(long)).Disconnect(packets.CodeSuccess)
		for range 2 {
			want(t, "too often", mqtttest.DialRefused(t, s, mqtttest.Connect(long)).Connack.Code, packets.ErrConnectionRateExceeded)
		}
		if list := bans.List(); len(list) > 0 {
			t.Errorf("%d bans, of a name of %d bytes", len(list), len(list[0].ClientID))
		}
	})
}

// unready is a hook that cannot tell what a client may have.
type unready struct{ away atomic.Bool }

func (h *unready) OnSubscribed(c *mqtt.Client, _ *packets.Subscribe, _ []packets.Code) {
	if h.away.Load() {
		c.HoldBack(fmt.Errorf("%w: the list is away", packets.ErrServerUnavailable))
	}
}

// Clients that the server sends away, as it cannot tell what they may do, come again and again
// without being banned.
func TestUnavailableIsNotFlapping(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := memory(t, limits.Options{Flapping: limits.Flapping{Count: 3, Window: time.Minute, Ban: time.Hour}})
		h := new(unready)
		h.away.Store(true)
		if err := s.AddHook(h, nil); err != nil {
			t.Fatal(err)
		}
		for range 10 {
			c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
			c.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "a"}}})
			c.ReceiveUntilClosed()
		}
		h.away.Store(false)
		for range 3 {
			mqtttest.Dial(t, s, mqtttest.Connect("c")).Disconnect(packets.CodeSuccess)
		}
		want(t, "too often", mqtttest.DialRefused(t, s, mqtttest.Connect("c")).Connack.Code, packets.ErrConnectionRateExceeded)
	})
}

func TestOptionsAreChecked(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]limits.Options{
		"negative":              {ConnectionsPerUser: -1},
		"negative rate":         {Messages: limits.Rate{PerSecond: -1}},
		"burst alone":           {Connects: limits.Rate{Burst: 3}},
		"small burst":           {Connects: limits.Rate{PerSecond: 1, Burst: 0.5}},
		"a burst of a listener": {ListenerRates: map[string]limits.Rates{"a": {Bytes: limits.Rate{Burst: 3}}}},
		"unknown policy":        {TooFast: 9},
	} {
		if _, err := limits.New(config); err == nil {
			t.Errorf("%s is taken", name)
		}
	}
}

// namer names clients as a certificate would.
type namer struct{ name string }

func (n namer) OnConnect(_ *mqtt.Client, pk *packets.Connect) error {
	pk.Username, pk.UsernameFlag = n.name, true
	return nil
}

// A ban and a limit are about the name that a hook before gave the client.
func TestNamesOfHooksBeforeCount(t *testing.T) {
	t.Parallel()
	bans := new(limits.Bans)
	s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1})
	for _, hook := range []any{namer{"alice"}, newHook(t, limits.Options{ConnectionsPerUser: 1, Bans: bans})} {
		if err := s.AddHook(hook, nil); err != nil {
			t.Fatal(err)
		}
	}
	mqtttest.Dial(t, s, mqtttest.Connect("a")).Ping()
	if code := mqtttest.DialRefused(t, s, mqtttest.Connect("b")).Connack.Code; code != packets.ErrQuotaExceeded {
		t.Errorf("the second connection of alice: %v", code)
	}
	if err := bans.Add(limits.Ban{Username: "alice"}); err != nil {
		t.Fatal(err)
	}
	if code := mqtttest.DialRefused(t, s, mqtttest.Connect("c")).Connack.Code; code != packets.ErrBanned {
		t.Errorf("alice after her ban: %v", code)
	}
}
