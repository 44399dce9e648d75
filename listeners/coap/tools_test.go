package coap

import (
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/plgd-dev/go-coap/v3/message"
	"github.com/plgd-dev/go-coap/v3/message/codes"

	"github.com/linnetmq/linnet/internal/datagram"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/test/udptest"
)

var brokerAddress = datagram.Path{Remote: netip.MustParseAddrPort("192.0.2.1:5683")}

// rules admit ann with her password, and clients in memory. Nobody may use secret, or receive hidden.
type rules struct{}

func (*rules) OnACLCheck(_ *mqtt.Client, topic string, _ bool) (mqtt.Decision, error) {
	if topic == "secret" {
		return mqtt.Deny, nil
	}
	return mqtt.Allow, nil
}

func (*rules) OnDeliveryCheck(*mqtt.Client, string) func(string) bool {
	return func(topic string) bool { return topic != "hidden" }
}

func logins() any {
	return &mqtt.HookFuncs{OnLogin: func(c *mqtt.Client, user string, password []byte) bool {
		return c.Listener() == "memory" || user == "ann" && string(password) == "pw"
	}}
}

const ann = "?u=ann&p=pw"

// world is a broker with a listener on a network in memory, in fake time.
type world struct {
	*mqtttest.Server
	t        *testing.T
	network  udptest.Network
	listener *Listener
}

func newWorld(t *testing.T, o Options) *world { return newWorldWith(t, mqtt.Capabilities{}, o) }

func newWorldWith(t *testing.T, c mqtt.Capabilities, o Options) *world {
	w := &world{t: t, Server: mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1, Capabilities: c}, logins(), new(rules))}
	w.listener = New("coap", "127.0.0.1:0", w.Server.Server, o)
	socket := w.network.Open(brokerAddress.String())
	var wg sync.WaitGroup
	wg.Go(func() {
		newEndpoint(w.listener, socket, func(c net.Conn) error { return w.EstablishConnection("coap", c) }).serve()
	})
	t.Cleanup(func() {
		socket.Close()
		wg.Wait()
	})
	return w
}

func inWorld(t *testing.T, f func(t *testing.T, w *world, d *peer)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Options{})
		f(t, w, w.peer("198.51.100.1:1000"))
	})
}

// watch subscribes an MQTT client to everything.
func (w *world) watch() *mqtttest.Client {
	c := mqtttest.Dial(w.t, w.Server, mqtttest.Connect("watcher"))
	c.Subscribe("#", 2)
	return c
}

// peer is a device that sends and receives single messages.
type peer struct {
	t    *testing.T
	conn net.Conn
	id   int32
}

// connected is a socket that talks to the broker only.
type connected struct{ *udptest.Socket }

func (c connected) Write(p []byte) (int, error) { return c.WriteTo(p, brokerAddress) }
func (c connected) RemoteAddr() net.Addr        { return brokerAddress }

func (c connected) Read(p []byte) (int, error) {
	n, _, err := c.ReadFrom(p)
	return n, err
}

func (w *world) peer(address string) *peer {
	return &peer{t: w.t, conn: connected{w.network.Open(address)}}
}

// request makes a confirmable request.
func (p *peer) request(code codes.Code, uri, payload string, options ...message.Option) *message.Message {
	p.id++
	m := &message.Message{Code: code, MessageID: p.id, Token: []byte{byte(p.id)}, Payload: []byte(payload)}
	path, query, _ := strings.Cut(uri, "?")
	for level := range strings.SplitSeq(path[1:], "/") {
		m.Options = m.Options.Add(message.Option{ID: message.URIPath, Value: []byte(level)})
	}
	for parameter := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
		m.Options = m.Options.Add(message.Option{ID: message.URIQuery, Value: []byte(parameter)})
	}
	for _, o := range options {
		m.Options = m.Options.Add(o)
	}
	return m
}

func (p *peer) send(m *message.Message) { p.conn.Write(encode(m)) }

// raw returns the next datagram, nil if none comes in time.
func (p *peer) raw(within time.Duration) []byte {
	b := make([]byte, 2000)
	p.conn.SetReadDeadline(time.Now().Add(within))
	n, err := p.conn.Read(b)
	if err != nil {
		return nil
	}
	return b[:n]
}

// within returns the next message but for pings, which it answers; nil if none comes in time.
func (p *peer) within(d time.Duration) *message.Message {
	p.t.Helper()
	for end := time.Now().Add(d); ; {
		b := p.raw(time.Until(end))
		if b == nil {
			return nil
		}
		m, err := decode(b)
		if err != nil {
			p.t.Fatalf("got % x: %v", b, err)
		}
		if !m.IsPing(false) {
			return m
		}
		p.reply(message.Reset, m)
	}
}

func (p *peer) reply(kind message.Type, to *message.Message) {
	p.send(&message.Message{Type: kind, MessageID: to.MessageID})
}

func (p *peer) expect(code codes.Code) *message.Message {
	p.t.Helper()
	m := p.within(time.Minute)
	if m == nil || m.Code != code {
		p.t.Fatalf("got %v, want %v", m, code)
	}
	return m
}

func (p *peer) ask(want, code codes.Code, uri, payload string, options ...message.Option) *message.Message {
	p.t.Helper()
	p.send(p.request(code, uri, payload, options...))
	return p.expect(want)
}

func (p *peer) observe(uri string) *message.Message {
	p.t.Helper()
	m := p.ask(codes.Content, codes.GET, uri, "", number(message.Observe, register))
	if !m.Options.HasOption(message.Observe) {
		p.t.Fatal("the observation was not accepted")
	}
	return m
}

// notified acknowledges the next notification.
func (p *peer) notified() *message.Message {
	p.t.Helper()
	m := p.expect(codes.Content)
	p.reply(message.Acknowledgement, m)
	return m
}

// whole fetches the blocks that follow a first one.
func (p *peer) whole(m *message.Message, uri string) string {
	p.t.Helper()
	payload := string(m.Payload)
	for {
		n, _ := m.Options.GetUint32(message.Block2)
		if !block(n).more() {
			return payload
		}
		m = p.ask(codes.Content, codes.GET, uri, "", number(message.Block2, n&^8+16))
		payload += string(m.Payload)
	}
}

func (p *peer) nothing() {
	p.t.Helper()
	if m := p.within(10 * time.Second); m != nil {
		p.t.Fatalf("got %v, want nothing", m)
	}
}
