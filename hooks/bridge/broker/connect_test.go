package broker_test

import (
	"net"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testport"
)

// A broker that refuses what the bridge would like gets what it can.
func TestHandshakeFallbacks(t *testing.T) {
	t.Parallel()
	refuse := func(code packets.Code) *packets.Connack { return &packets.Connack{Code: code} }
	for _, tt := range []struct {
		name   string
		set    func(*broker.Options)
		first  packets.Version
		refuse *packets.Connack
		want   packets.Connect
	}{
		{"no MQTT 5.0", nil, packets.V5, refuse(packets.ErrUnsupportedProtocolVersion), packets.Connect{Version: packets.V311, Bridge: true}},
		{"no bridges", func(o *broker.Options) { o.Version = packets.V311 }, packets.V311, refuse(packets.ErrUnsupportedProtocolVersion), packets.Connect{Version: packets.V311}},
		{"no bridges of MQTT 3.1", func(o *broker.Options) { o.Version = packets.V31 }, packets.V31, refuse(packets.ErrUnsupportedProtocolVersion), packets.Connect{Version: packets.V31}},
		{"no Will of QoS 1", nil, packets.V5, refuse(packets.ErrQoSNotSupported), packets.Connect{Version: packets.V5, Will: packets.Will{Retain: true}}},
		{"no retained Will", nil, packets.V5, refuse(packets.ErrRetainNotSupported), packets.Connect{Version: packets.V5, Will: packets.Will{QoS: 1}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			p := newPeer(t)
			o := quick(p.url(), everything)
			o.NoState = false
			if tt.set != nil {
				tt.set(&o)
			}
			link := bridgetest.NewLink()
			open(t, o, link)
			c, _ := p.accept(tt.first, tt.refuse)
			c.Close()
			_, got := p.accept(tt.want.Version, new(packets.Connack))
			if got.Version != tt.want.Version || got.Bridge != tt.want.Bridge {
				t.Errorf("the next CONNECT is of MQTT %s, bridge %t", got.Version, got.Bridge)
			}
			if tt.want.Version == packets.V5 && (got.Will.QoS != tt.want.Will.QoS || got.Will.Retain != tt.want.Will.Retain) {
				t.Errorf("the next Will is %+v", got.Will)
			}
			link.AwaitUp(t)
		})
	}
}

// MQTT 5.0, which ends a loop, is given up for a broker that refuses it, not for one that is away.
func TestVersionThatEndsALoop(t *testing.T) {
	t.Parallel()
	p, link := newPeer(t), bridgetest.NewLink()
	o := quick("mqtt://"+testport.Address(t), everything)
	o.URLs, o.Version = append(o.URLs, p.url()), packets.V311
	target := open(t, o, link)
	p.accept(packets.V311, new(packets.Connack))
	link.AwaitUp(t)
	target.EndLoop()
	c, connect := p.accept(packets.V5, &packets.Connack{Code: packets.ErrNotAuthorized})
	if connect.Version != packets.V5 {
		t.Fatalf("the next CONNECT is of MQTT %s", connect.Version)
	}
	c.Close()
	if _, connect = p.accept(packets.V311, new(packets.Connack)); connect.Version != packets.V311 {
		t.Errorf("after a refusal comes MQTT %s", connect.Version)
	}
}

// What keeps a connection from being made is told with what to do about it.
func TestRefusalsAreExplained(t *testing.T) {
	t.Parallel()
	nobody := testport.Address(t)
	for _, tt := range []struct {
		name   string
		url    string // "": a peer that answers
		code   packets.Code
		phrase string
	}{
		{name: "password", code: packets.ErrBadUsernameOrPassword, phrase: "bad user name or password: configure a username"},
		{name: "not authorised", code: packets.ErrNotAuthorized, phrase: "not authorized: authorize the bridge's user or certificate"},
		{name: "nobody there", url: "mqtt://" + nobody, phrase: "refused: nothing is listening"},
		{name: "no such host", url: "mqtt://nowhere.invalid", phrase: "the host name does not resolve"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			p := newPeer(t)
			url := tt.url
			if url == "" {
				url = p.url()
			}
			o := quick(url, everything)
			o.Once = true
			link := bridgetest.NewLink()
			open(t, o, link)
			if tt.url == "" {
				p.accept(packets.V5, &packets.Connack{Code: tt.code})
			}
			link.Await(t, func(state error, _ []*packets.Publish) bool {
				return state != nil && strings.Contains(state.Error(), tt.phrase)
			})
		})
	}
}

// Who writes the wrong scheme for a port is told the right one.
func TestWrongSchemeIsExplained(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ scheme, answer, phrase string }{
		{"mqtts", "no TLS", "does not use TLS on this port: use mqtt:// or ws://"},
		{"mqtt", "\x15\x03\x01\x00\x02\x02\x46", "expects TLS on this port: use mqtts:// or wss://"},
		{"mqtt", "HTTP/1.1 400 Bad Request\r\n\r\n", "not MQTT: use ws:// or wss://"},
	} {
		t.Run(tt.phrase, func(t *testing.T) {
			t.Parallel()
			p, link := newPeer(t), bridgetest.NewLink()
			o := quick(tt.scheme+"://"+p.l.Addr().String(), everything)
			o.Once = true
			open(t, o, link)
			conn, err := p.l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if _, err := conn.Write([]byte(tt.answer)); err != nil {
				t.Fatal(err)
			}
			link.AwaitDown(t, tt.phrase)
		})
	}
}

// A service where nobody may publish below $SYS hangs up at the state of the bridge.
func TestStateThatEndsConnections(t *testing.T) {
	t.Parallel()
	for _, hasState := range []bool{true, false} {
		p := newPeer(t)
		o := quick(p.url(), everything)
		o.NoState, o.Once = !hasState, true
		link := bridgetest.NewLink()
		open(t, o, link)
		c, _ := p.accept(packets.V5, new(packets.Connack))
		c.Close()
		link.Await(t, func(state error, _ []*packets.Publish) bool {
			return state != nil && strings.Contains(state.Error(), "state to here") == hasState
		})
	}
}

func TestOptionsAreChecked(t *testing.T) {
	t.Parallel()
	good := func() broker.Options { return quick("mqtt://127.0.0.1", everything) }
	for _, tt := range []struct {
		phrase string
		set    func(*broker.Options)
	}{
		{"ClientID", func(o *broker.Options) { o.ClientID = "" }},
		{"URLs", func(o *broker.Options) { o.URLs = nil }},
		{"use mqtt://", func(o *broker.Options) { o.URLs = []string{"http://a"} }},
		{"Topics", func(o *broker.Options) { o.Topics = nil }},
		{"Version", func(o *broker.Options) { o.Version = 6 }},
		{"Inflight", func(o *broker.Options) { o.Inflight = 65535 }},
		{"KeepAlive", func(o *broker.Options) { o.KeepAlive = 1 }},
		{"RestartCap", func(o *broker.Options) { o.RestartCap = 1 }},
		{"LocalAddress", func(o *broker.Options) { o.LocalAddress = "eth0" }},
		{"negative", func(o *broker.Options) { o.Idle = -1 }},
		{"StateTopic", func(o *broker.Options) { o.NoState, o.StateTopic = false, "a/#" }},
	} {
		t.Run(tt.phrase, func(t *testing.T) {
			t.Parallel()
			o := good()
			tt.set(&o)
			if _, err := broker.New(o); err == nil || !strings.Contains(err.Error(), tt.phrase) {
				t.Errorf("err is %v", err)
			}
		})
	}
	target, err := broker.New(good())
	if err != nil {
		t.Fatal(err)
	}
	if err := target.Close(t.Context()); err != nil {
		t.Errorf("close what was never opened: %v", err)
	}
}

// If the first address does not answer, the next is used until it does.
func TestFirstAddressIsPreferred(t *testing.T) {
	t.Parallel()
	address, second := testport.Address(t), newPeer(t)
	o := quick("mqtt://"+address, everything)
	o.URLs = append(o.URLs, second.url())
	link := bridgetest.NewLink()
	target := open(t, o, link)
	c, _ := second.accept(packets.V5, new(packets.Connack))
	link.AwaitUp(t)
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	first := &peer{t, l}
	back, _ := first.accept(packets.V5, new(packets.Connack))
	mqtttest.Expect[*packets.Disconnect](c)
	results := send(t, target, messages("a", 1, 1)...)
	back.Send(&packets.Puback{PacketID: mqtttest.Expect[*packets.Publish](back).PacketID})
	if err := next(t, results); err != nil {
		t.Error(err)
	}
}

// A connection that is not to last begins with a message, and ends some time after it.
func TestIdleConnection(t *testing.T) {
	t.Parallel()
	p := newPeer(t)
	o := quick(p.url(), everything)
	o.Idle, o.NoState, o.StateHere = 20*o.RestartBase, false, true
	link := bridgetest.NewLink()
	target := open(t, o, link)
	for range 2 {
		results := send(t, target, messages("a", 0, 1)...)
		c, _ := p.accept(packets.V5, new(packets.Connack))
		expect(t, mqtttest.Expect[*packets.Publish](c), "0", 0, false)
		if err := next(t, results); err != nil {
			t.Error(err)
		}
		mqtttest.Expect[*packets.Disconnect](c)
		c.ExpectClosed()
	}
	link.Await(t, func(state error, published []*packets.Publish) bool {
		var told string
		for _, pk := range published {
			told += string(pk.Payload)
		}
		return state != nil && told == "01010"
	})
}

// Another broker knows nothing of a message that the first has half taken, whatever session
// it has.
func TestFailoverInTheMiddle(t *testing.T) {
	t.Parallel()
	first, second := newPeer(t), newPeer(t)
	o := quick(first.url(), everything)
	o.URLs, o.RoundRobin, o.NoUnsubscribe, o.Inflight = append(o.URLs, second.url()), true, true, 1
	target := open(t, o, bridgetest.NewLink())
	results := send(t, target, messages("a", 2, 1)...)
	c, _ := first.accept(packets.V5, new(packets.Connack))
	id := mqtttest.Expect[*packets.Publish](c).PacketID
	c.Send(&packets.Pubrec{PacketID: id})
	mqtttest.Expect[*packets.Pubrel](c)
	c.Close()
	c, _ = second.accept(packets.V5, &packets.Connack{SessionPresent: true})
	mqtttest.Expect[*packets.Pubrel](c) // of an earlier run
	c.Send(&packets.Pubcomp{PacketID: id})
	expect(t, mqtttest.Expect[*packets.Publish](c), "0", 2, true)
	c.Send(&packets.Pubrec{PacketID: id})
	mqtttest.Expect[*packets.Pubrel](c)
	c.Send(&packets.Pubcomp{PacketID: id})
	if err := next(t, results); err != nil {
		t.Error(err)
	}
}
