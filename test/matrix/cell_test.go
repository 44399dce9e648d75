package matrix

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/listeners/quic"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testcert"
)

// The topics of a cell are m/USER/NUMBER, or moved/USER/NUMBER after rewriting.
const (
	setup    = "setup" // in place of a number: a message that is not part of the result
	endTopic = "end"   // has one message in the history, which a subscriber gets after all that is pending for it
)

var payload = strings.Repeat("x", 600)

// answer is what a publisher is told.
type answer int

const (
	unconfirmed answer = iota // nothing, as for a Will
	accepted
	refused
)

func answerOf(ok bool) answer {
	if ok {
		return accepted
	}
	return refused
}

// cell is one way under one control. It has a user of its own.
type cell struct {
	b       *broker
	user    string
	filters []string // of a reader

	client   *client.Client
	coap     *device
	coapID   string          // the client ID of CoAP requests, if they have one
	receiver *client.Options // of a writer's messages
	key      string

	mu       sync.Mutex
	received map[string]int // by topic without the user, like m/1
	ended    bool
}

func newCells(n int) (cells []*cell) {
	for i := range n {
		cells = append(cells, &cell{user: fmt.Sprint("u", i), received: map[string]int{}})
	}
	return cells
}

func (c *cell) topic(last string) string { return "m/" + c.user + "/" + last }

// expand puts the user into a filter or path.
func (c *cell) expand(text string) string { return strings.ReplaceAll(text, "USER", c.user) }

// onMessage records a message, unless it is empty.
func (c *cell) onMessage(pk *packets.Publish) {
	if len(pk.Payload) > 0 {
		c.receive(pk.Topic)
	}
}

// receive records a message.
func (c *cell) receive(topic string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	topic = strings.Replace(topic, "$sparkplug/certificates/spBv1.0/"+c.user+"/NBIRTH/", c.topic(""), 1)
	if c.ended = c.ended || topic == endTopic; topic != endTopic && !strings.HasSuffix(topic, setup) {
		c.received[strings.Replace(topic, "/"+c.user+"/", "/", 1)]++
	}
}

// result returns the topics received so far. Without namespaces, moved/1 counts as m/1.
func (c *cell) result(namespaces bool) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	topics := map[string]bool{}
	for topic := range c.received {
		if !namespaces {
			topic = strings.Replace(topic, "moved/", "m/", 1)
		}
		topics[topic] = true
	}
	return slices.Sorted(maps.Keys(topics))
}

func (c *cell) context() context.Context {
	ctx, cancel := context.WithTimeout(c.b.t.Context(), timeout)
	c.b.t.Cleanup(cancel)
	return ctx
}

// dial connects over TCP, or over QUIC or a compressed WebSocket if the URL is quic or wss. It returns nil if the broker refuses.
func (c *cell) dial(o client.Options) *client.Client {
	scheme := "mqtt"
	if o.URL == "quic" || o.URL == "wss" {
		scheme, o.DialQUIC, o.Compress = o.URL, quic.Dial, true
		o.TLS = &tls.Config{RootCAs: testcert.Local().Pool(), MinVersion: tls.VersionTLS13}
	}
	if o.Username == "" {
		o.Username = c.user
	}
	if o.ClientID == "" {
		o.ClientID = o.Username + "-for-" + c.user
	}
	if o.KeepSession {
		o.Properties.SessionExpiryInterval = 3600
	}
	o.URL, o.Password, o.OnMessage = c.b.urls[scheme], []byte(password), c.onMessage
	if c.b.ctl.hasOwnListener(o.Username) {
		c.useOwnListener(&o)
	}
	conn, err := c.dialOrProxy(o)
	if err != nil {
		return nil
	}
	c.b.t.Cleanup(func() { _ = conn.Close() }) // most have ended
	return conn
}

// connect connects unless the client is connected, as clients do by themselves. It reports whether there is a new connection.
func (c *cell) connect(o client.Options) bool {
	if isConnected(c.context(), c.client) {
		return false
	}
	if c.client = c.dial(o); c.b.ctl.exhaustRate {
		c.publish(&packets.Publish{Topic: c.topic(setup), Payload: []byte(payload)})
	}
	return c.client != nil
}

// isConnected makes a round trip to the broker.
func isConnected(ctx context.Context, conn *client.Client) bool {
	if conn == nil {
		return false
	}
	_, err := conn.Unsubscribe(ctx, packets.Properties{}, "nothing")
	return err == nil
}

// disconnect drops the cell's connections without a DISCONNECT.
func (c *cell) disconnect() {
	if c.client != nil {
		_ = c.client.Close() // it may have ended
	}
	if c.coap != nil {
		_ = c.coap.Close() // nothing is pending
	}
	c.client, c.coap = nil, nil
}

func (c *cell) publish(pk *packets.Publish) answer {
	pk.QoS, pk.Retain = 1, c.b.ctl.retention != 0
	return answerOf(c.client != nil && c.client.Publish(c.context(), pk) == nil)
}

// subscribe ignores refusals: they show in what is received.
func (c *cell) subscribe(conn *client.Client, properties packets.Properties, filters ...string) {
	for _, filter := range filters {
		sub := packets.Subscription{Filter: filter, QoS: 1}
		if c.receiver != nil && c.b.ctl.retention != 0 && !strings.HasSuffix(filter, endTopic) {
			sub.RetainHandling = 2 // a retained copy would count as a second delivery
		}
		if conn != nil {
			_, _ = conn.Subscribe(c.context(), properties, sub)
		}
	}
}

// drain returns when a client has received all that was pending for it.
func (c *cell) drain(conn *client.Client) {
	if !isConnected(c.context(), conn) {
		return
	}
	c.subscribe(conn, packets.Properties{}, "$history/1/"+endTopic)
	c.b.await("the end marker of "+c.user, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.ended
	})
}

// try subscribes with the dashboard's test client, and ignores a refusal.
func (b *broker) try(key, filter string, receive func(topic string)) {
	dialer := ws.Dialer{Header: ws.HandshakeHeaderHTTP{"Authorization": {"Bearer " + key}}}
	conn, _, _, err := dialer.Dial(b.t.Context(), strings.Replace(b.admin, "http", "ws", 1)+"/api/v1/try")
	if err != nil {
		return
	}
	answered := make(chan struct{})
	var reader sync.WaitGroup
	reader.Go(func() {
		answer := sync.OnceFunc(func() { close(answered) })
		defer answer()
		for text, err := wsutil.ReadServerText(conn); err == nil; text, err = wsutil.ReadServerText(conn) {
			var got struct{ Message *struct{ Topic string } }
			if json.Unmarshal(text, &got) == nil && got.Message != nil {
				receive(got.Message.Topic)
			} else {
				answer()
			}
		}
	})
	b.t.Cleanup(func() {
		_ = conn.Close() // the broker may have closed it
		reader.Wait()
	})
	if err := wsutil.WriteClientText(conn, fmt.Appendf(nil, `{"id":1,"subscribe":{"filter":%q,"qos":1}}`, filter)); err != nil {
		b.t.Fatal(err)
	}
	<-answered
}
