//go:build unix

package rabbitmq_test

import (
	"crypto/tls"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/rabbitmq"
	"github.com/linnetmq/linnet/packets"
)

// open makes a target to the server and amq.topic as user ann, if o says nothing else.
func open(t testing.TB, s *server, o rabbitmq.Options) (*rabbitmq.Target, *bridgetest.Link) {
	t.Helper()
	if o.Addresses == nil {
		o.Addresses = []string{s.plain}
	}
	if o.Username == "" && o.TLS == nil {
		o.Username, o.Password = "ann", "secret"
	}
	if o.Exchange == "" {
		o.Exchange = "amq.topic"
	}
	target, err := rabbitmq.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return target, bridgetest.Open(t, target)
}

// wantNumbered reads a queue until all are there, each device's in their order. One may be
// there again.
func wantNumbered(t *testing.T, messages <-chan amqp.Delivery, load bridgetest.Load) {
	t.Helper()
	arrivals := bridgetest.Arrivals{Load: load}
	for complete := false; !complete; {
		select {
		case m := <-messages:
			var err error
			if complete, err = arrivals.Add(fmt.Sprint(m.Headers["client_id"]), m.Body); err != nil {
				t.Fatal(err)
			}
		case <-t.Context().Done():
			t.Fatalf("some of %d messages are missing", load.Devices*load.Messages)
		}
	}
}

// TestServerKilled kills RabbitMQ while messages are on their way. It is not parallel.
func TestServerKilled(t *testing.T) {
	s := rabbit(t)
	load := bridgetest.Load{Devices: 100, Messages: 400}
	target, link := open(t, s, rabbitmq.Options{})
	link.AwaitUp(t)
	messages := load.Published("killed")
	first := len(messages) / 4
	bridgetest.Send(t, target, messages[:first]...)
	sent := make(chan []error)
	go func() { sent <- bridgetest.Send(t, target, messages[first:]...) }()
	s.kill()
	link.AwaitDown(t, "rabbitmq: ")
	if err := s.start(); err != nil {
		t.Fatal(err)
	}
	for i, err := range <-sent {
		if err != nil {
			t.Fatalf("message %d: %v\n%s", i, err, s.diagnostics(t))
		}
	}
	link.AwaitUp(t)
	wantNumbered(t, s.consume(t, "killed"), load)
}

// TestAlarm has a RabbitMQ that is out of memory. It is alone, too.
func TestAlarm(t *testing.T) {
	s := rabbit(t)
	s.queue(t, "alarm", "alarm", nil)
	target, link := open(t, s, rabbitmq.Options{})
	link.AwaitUp(t)
	s.control(t, "set_vm_memory_high_watermark", "0.00001")
	load := bridgetest.Load{Devices: 3, Messages: 10}
	sent := make(chan []error)
	go func() { sent <- bridgetest.Send(t, target, load.Published("alarm")...) }()
	link.AwaitDown(t, "the server is blocking publishers: low on memory")
	s.control(t, "set_vm_memory_high_watermark", "0.4")
	<-sent
	link.AwaitUp(t)
	wantNumbered(t, s.consume(t, "alarm"), load)
}

func describe(m *amqp.Delivery) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s|%d %s %q %s", m.RoutingKey, m.Body, m.DeliveryMode, m.ContentType, m.CorrelationId, m.Timestamp.UTC().Format(time.TimeOnly))
	if m.Expiration != "" {
		fmt.Fprintf(&b, " expires in %s ms", m.Expiration[:3])
	}
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		fmt.Fprintf(&b, "|%s=%v", name, m.Headers[name])
	}
	return b.String()
}

// TestMessages has what RabbitMQ gets of a message, by the options.
func TestMessages(t *testing.T) {
	t.Parallel()
	s := rabbit(t)
	s.queue(t, "messages", "m.#", nil)
	rich := bridgetest.Published("pump", "m/1.5", "on")
	rich.Retain, rich.QoS = true, 2
	long := strings.Repeat("x", 300)
	rich.Properties = packets.Properties{
		ContentType: "text/plain", ResponseTopic: "r", CorrelationData: []byte("c"), MessageExpiryInterval: 1<<32 - 1,
		User: []packets.UserProperty{
			{Key: "a", Value: "1"},
			{Key: "a", Value: "2"},
			{Key: "a", Value: ""},
			{Key: "topic", Value: "t"},
			{Key: "CC", Value: "m.other"},
			{Key: "x-death", Value: "d"},
			{Key: long, Value: "?"},
		},
	}
	wide := bridgetest.Published("", "m/", "on")
	wide.Username, wide.Properties.ContentType, wide.Properties.MessageExpiryInterval = "", long, 1_000_000
	gone := &bridge.Message{Event: bridge.Disconnected, At: bridgetest.At, ClientID: "m.pump", Details: &bridge.Details{Reason: "EOF"}}
	messages := s.consume(t, "messages")
	for i, tt := range []struct {
		options rabbitmq.Options
		message *bridge.Message
		want    string
	}{
		{
			rabbitmq.Options{},
			rich,
			`m.1/5 on|2 text/plain "c" 12:00:00|a=[1 2 ]|at=2026-01-31T12:00:00.005Z|client_id=pump|content_type=text/plain|correlation_data=c|qos=2|response_topic=r|retain=true|topic=m/1.5|user.CC=m.other|user.topic=t|user.x-death=d|username=ann`,
		},
		{rabbitmq.Options{}, wide, `m. on|2  "" 12:00:00 expires in 999 ms|at=2026-01-31T12:00:00.005Z|content_type=` + long + `|qos=1|retain=false|topic=m/`},
		{
			rabbitmq.Options{RoutingKey: "m.${client_id}.x"},
			gone,
			`m.m/pump.x {"event":"disconnected","at":"2026-01-31T12:00:00.005Z","client_id":"m.pump","reason":"EOF"}|2 application/json "" 12:00:00|at=2026-01-31T12:00:00.005Z|client_id=m.pump|event=disconnected`,
		},
		{
			rabbitmq.Options{RoutingKey: "m", Payload: `{"p":${payload}}`},
			bridgetest.Published("", "a", "on"),
			`m {"p":"on"}|2  "" 12:00:00|at=2026-01-31T12:00:00.005Z|qos=1|retain=false|topic=a|username=ann`,
		},
		{
			rabbitmq.Options{RoutingKey: "m", Format: rabbitmq.JSON},
			bridgetest.Published("", "a", "\xff"),
			`m {"event":"published","at":"2026-01-31T12:00:00.005Z","client_id":"","username":"ann","topic":"a","qos":1,"payload_base64":"/w=="}|2 application/json "" 12:00:00|at=2026-01-31T12:00:00.005Z|qos=1|retain=false|topic=a|username=ann`,
		},
	} {
		target, _ := open(t, s, tt.options)
		if err := bridgetest.Send(t, target, tt.message)[0]; err != nil {
			t.Error(err)
			continue
		}
		if m := <-messages; describe(&m) != tt.want {
			t.Errorf("%d\nhave %s\nwant %s", i, describe(&m), tt.want)
		}
	}
}

// TestRefused has messages that RabbitMQ never takes, each between others that it does.
func TestRefused(t *testing.T) {
	t.Parallel()
	s := rabbit(t)
	s.queue(t, "refused", "pump.1.#", nil)
	target, _ := open(t, s, rabbitmq.Options{Username: "pump", Password: "secret"})
	bad := map[int]string{
		10: `the message is unroutable (NO_ROUTE); bind a queue to exchange "amq.topic" with routing key "pump.2"`,
		20: "larger than configured max size",
		30: `access to topic 'other' in exchange 'amq.topic'`,
		40: "the routing key of 301 bytes",
		50: "the properties of 200",
	}
	messages := bridgetest.Load{Devices: 1, Messages: 70}.Published("pump/1")
	messages[10].Topic = "pump/2"
	messages[20].Payload = make([]byte, 300_000)
	messages[30].Topic = "other"
	messages[40].Topic = "pump/1/" + strings.Repeat("x", 294)
	messages[50].Properties.User = []packets.UserProperty{{Key: "a", Value: strings.Repeat("x", 200_000)}}
	for i, err := range bridgetest.Send(t, target, messages...) {
		if want := bad[i]; (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("message %d: %v, want %q", i, err, want)
		}
	}
	next := 0
	for m := range s.consume(t, "refused") {
		for bad[next] != "" {
			next++
		}
		switch number, _ := strconv.Atoi(string(m.Body)); {
		case number > next+1:
			t.Fatalf("message %s where %d is next", m.Body, next+1)
		case number == next+1:
			next++
		}
		if next == len(messages) {
			break
		}
	}
}

// TestUnrouted has a message that no queue takes, and nobody misses.
func TestUnrouted(t *testing.T) {
	t.Parallel()
	target, _ := open(t, rabbit(t), rabbitmq.Options{AllowUnrouted: true})
	if err := bridgetest.Send(t, target, bridgetest.Published("a", "nowhere", ""))[0]; err != nil {
		t.Error(err)
	}
}

// TestFullQueue has a queue that refuses what it has no room for (basic.nack).
func TestFullQueue(t *testing.T) {
	t.Parallel()
	s := rabbit(t)
	s.queue(t, "full", "full", amqp.Table{"x-max-length": 5, "x-overflow": "reject-publish"})
	target, link := open(t, s, rabbitmq.Options{})
	load := bridgetest.Load{Devices: 3, Messages: 20}
	sent := make(chan []error)
	go func() { sent <- bridgetest.Send(t, target, load.Published("full")...) }()
	link.AwaitDown(t, "the server is rejecting messages (basic.nack)")
	wantNumbered(t, s.consume(t, "full"), load)
	for i, err := range <-sent {
		if err != nil {
			t.Errorf("message %d: %v", i, err)
		}
	}
	link.AwaitUp(t)
}

// TestMissingExchange sends to one that is made later.
func TestMissingExchange(t *testing.T) {
	t.Parallel()
	s := rabbit(t)
	target, link := open(t, s, rabbitmq.Options{Exchange: "later"})
	link.AwaitDown(t, "create the exchange")
	sent := make(chan []error)
	go func() {
		sent <- bridgetest.Send(t, target, bridgetest.Load{Devices: 2, Messages: 10}.Published("later")...)
	}()
	ch := s.channel(t)
	s.queue(t, "later", "unused", nil)
	if err := ch.ExchangeDeclare("later", "fanout", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	if err := ch.QueueBind("later", "", "later", false, nil); err != nil {
		t.Fatal(err)
	}
	<-sent
	link.AwaitUp(t)
}

func TestLogin(t *testing.T) {
	t.Parallel()
	s := rabbit(t)
	s.queue(t, "login", "login", nil)
	secure := &tls.Config{RootCAs: s.roots, MinVersion: tls.VersionTLS12}
	known := secure.Clone()
	known.Certificates = []tls.Certificate{s.cert}
	for _, tt := range []struct {
		name    string
		options rabbitmq.Options
		want    string
	}{
		{"over TLS", rabbitmq.Options{Addresses: []string{s.secure}, TLS: secure, Username: "ann", Password: "secret"}, ""},
		{"by certificate", rabbitmq.Options{Addresses: []string{s.secure}, TLS: known}, ""},
		{"second address", rabbitmq.Options{Addresses: []string{"127.0.0.1:1", s.plain}}, ""},
		{"nobody there", rabbitmq.Options{Addresses: []string{"127.0.0.1:1"}}, "connection refused"},
		{"wrong password", rabbitmq.Options{Username: "ann", Password: "x"}, "check username and password"},
		{"unknown authority", rabbitmq.Options{Addresses: []string{s.secure}, TLS: &tls.Config{MinVersion: tls.VersionTLS12}, Username: "ann"}, "unknown authority"},
		{"no TLS there", rabbitmq.Options{TLS: secure, Username: "ann", Password: "secret"}, "does not look like a TLS"},
		{"TLS there", rabbitmq.Options{Addresses: []string{s.secure}}, "rabbitmq: "},
		{"another's virtual host", rabbitmq.Options{VirtualHost: "other"}, "check virtual_host"},
		{"no permission", rabbitmq.Options{Username: "reader", Password: "secret"}, `grant user "reader" write permission`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			target, link := open(t, s, tt.options)
			if tt.want != "" {
				go target.Send(bridgetest.Published("a", "login", "x"), func(err error) { t.Errorf("done with %v", err) })
				link.AwaitDown(t, tt.want)
				return
			}
			link.AwaitUp(t)
			if err := bridgetest.Send(t, target, bridgetest.Published("a", "login", "x"))[0]; err != nil {
				t.Error(err)
			}
		})
	}
}

func TestOptionsRefused(t *testing.T) {
	t.Parallel()
	good := rabbitmq.Options{Addresses: []string{"rabbit1:5672"}, Username: "ann"}
	for want, change := range map[string]func(*rabbitmq.Options){
		"addresses: at least one":                              func(o *rabbitmq.Options) { o.Addresses = nil },
		`addresses: "rabbit" is not a valid address`:           func(o *rabbitmq.Options) { o.Addresses = []string{"rabbit"} },
		"username: RabbitMQ requires authentication":           func(o *rabbitmq.Options) { o.Username = "" },
		"exchange: the name of 256 bytes":                      func(o *rabbitmq.Options) { o.Exchange = strings.Repeat("x", 256) },
		"routing_key: column 1: unknown placeholder ${device}": func(o *rabbitmq.Options) { o.RoutingKey = "${device}" },
		"payload: column 2: invalid JSON":                      func(o *rabbitmq.Options) { o.Payload = "{a}" },
		"payload: set either payload or format":                func(o *rabbitmq.Options) { o.Payload, o.Format = "a", rabbitmq.JSON },
		`format: "avro" is not valid; use raw or json`:         func(o *rabbitmq.Options) { o.Format = "avro" },
	} {
		o := good
		change(&o)
		if _, err := rabbitmq.New(o); err == nil || !strings.HasPrefix(err.Error(), "rabbitmq: "+want) {
			t.Errorf("have %v, want %s", err, want)
		}
	}
}

// BenchmarkSend sends messages of 256 bytes from 1000 devices to a durable queue.
func BenchmarkSend(b *testing.B) {
	s := rabbit(b)
	s.queue(b, "bench", "bench", amqp.Table{"x-max-length": 100_000})
	target, link := open(b, s, rabbitmq.Options{})
	link.AwaitUp(b)
	bridgetest.Benchmark(b, target, "bench")
}
