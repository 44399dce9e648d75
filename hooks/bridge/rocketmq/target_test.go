package rocketmq_test

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/rocketmq"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// open makes a target to a topic, "fifo" if o names no other.
func open(t testing.TB, address string, o rocketmq.Options) (*rocketmq.Target, *bridgetest.Link) {
	t.Helper()
	if o.Endpoints == nil {
		o.Endpoints = []string{address}
	}
	if o.Topic == "" {
		o.Topic = "fifo"
	}
	target, err := rocketmq.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return target, bridgetest.Open(t, target)
}

// wantNumbered checks that all are there, each device's in their order. One may be there
// again.
func wantNumbered(t *testing.T, stored []*message, load bridgetest.Load) {
	t.Helper()
	arrivals, complete := bridgetest.Arrivals{Load: load}, false
	for _, m := range stored {
		var err error
		if complete, err = arrivals.Add(m.properties["client_id"], []byte(m.body)); err != nil {
			t.Fatal(err)
		}
	}
	if !complete {
		t.Fatalf("some of %d messages are missing", load.Devices*load.Messages)
	}
}

// TestMessages has what RocketMQ gets of a message, by the options.
func TestMessages(t *testing.T) {
	t.Parallel()
	rich := bridgetest.Published("pump", "m/1.5", "on")
	rich.Retain, rich.QoS = true, 2
	rich.Properties = packets.Properties{
		ContentType: "text/plain", ResponseTopic: "r", CorrelationData: []byte{1}, MessageExpiryInterval: 60,
		User: []packets.UserProperty{
			{Key: "a", Value: "1"}, {Key: "a", Value: "2"}, {Key: "topic", Value: "t"}, {Key: "KEYS", Value: "k"}, {Key: "__x", Value: "\xff"}, {Key: "b\x01", Value: "ä"},
		},
	}
	gone := &bridge.Message{Event: bridge.Disconnected, At: bridgetest.At, ClientID: "pump", Details: &bridge.Details{Reason: "EOF"}}
	for i, tt := range []struct {
		options rocketmq.Options
		message *bridge.Message
		want    string
	}{
		{
			rocketmq.Options{},
			rich,
			`fifo on|group "pump" tag "" keys []|a=1,2|at=2026-01-31T12:00:00.005Z|b_=ä|client_id=pump|content_type=text/plain|correlation_data_base64=AQ==|qos=2|response_topic=r|retain=true|topic=m/1.5|user.KEYS=k|user.__x_base64=/w==|user.topic=t|username=ann`,
		},
		{
			rocketmq.Options{Topic: "${topic[0]}", Tag: "${topic[1]}", Keys: "${client_id} ${qos}"},
			bridgetest.Published("p", "normal/a|b", "on"),
			`normal on|group "" tag "a_b" keys ["p" "1"]|at=2026-01-31T12:00:00.005Z|client_id=p|qos=1|retain=false|topic=normal/a|b|username=ann`,
		},
		{
			rocketmq.Options{MessageGroup: "${topic}"},
			bridgetest.Published("", strings.Repeat("x", 64), "on"),
			`fifo on|group "7ce100971f64e7001e8fe5a51973ecdf" tag "" keys []|at=2026-01-31T12:00:00.005Z|qos=1|retain=false|topic=` + strings.Repeat("x", 64) + `|username=ann`,
		},
		{
			rocketmq.Options{},
			gone,
			`fifo {"event":"disconnected","at":"2026-01-31T12:00:00.005Z","client_id":"pump","reason":"EOF"}|group "pump" tag "" keys []|at=2026-01-31T12:00:00.005Z|client_id=pump|event=disconnected`,
		},
		{
			rocketmq.Options{Payload: `{"p":${payload}}`},
			bridgetest.Published("", "a", "on"),
			`fifo {"p":"on"}|group "linnet" tag "" keys []|at=2026-01-31T12:00:00.005Z|qos=1|retain=false|topic=a|username=ann`,
		},
		{
			rocketmq.Options{Format: rocketmq.JSON},
			bridgetest.Published("", "a", ""),
			`fifo {"event":"published","at":"2026-01-31T12:00:00.005Z","client_id":"","username":"ann","topic":"a","qos":1,"payload":""}|group "linnet" tag "" keys []|at=2026-01-31T12:00:00.005Z|qos=1|retain=false|topic=a|username=ann`,
		},
	} {
		s := start(t, false)
		target, _ := open(t, s.address, tt.options)
		if err := bridgetest.Send(t, target, tt.message)[0]; err != nil {
			t.Errorf("%d: %v", i, err)
			continue
		}
		if have := s.stored[0].String(); have != tt.want {
			t.Errorf("%d\nhave %s\nwant %s", i, have, tt.want)
		}
	}
}

// TestOrder kills RocketMQ, which is busy now and then, while messages are on their way.
func TestOrder(t *testing.T) {
	t.Parallel()
	s := start(t, false)
	load, busy := bridgetest.Load{Devices: 20, Messages: 30}, 0
	s.overload = func(*message) bool {
		busy++
		return busy%50 == 0
	}
	target, link := open(t, s.address, rocketmq.Options{})
	link.AwaitUp(t)
	sent := make(chan []error)
	go func() { sent <- bridgetest.Send(t, target, load.Published("a")...) }()
	s.await(t, func(stored []*message) bool { return len(stored) > 100 })
	s.kill()
	link.AwaitDown(t, "rocketmq: ")
	s.revive()
	for i, err := range <-sent {
		if err != nil {
			t.Fatalf("message %d: %v", i, err)
		}
	}
	link.AwaitUp(t)
	wantNumbered(t, s.stored, load)
}

// TestRefused has messages that RocketMQ never takes, between others that it does.
func TestRefused(t *testing.T) {
	t.Parallel()
	s := start(t, false)
	testRefused(t, s.address, rocketmq.Options{})
	if n := len(s.stored); n != 7 {
		t.Errorf("%d messages are stored", n)
	}
}

func testRefused(t *testing.T, address string, o rocketmq.Options) {
	t.Helper()
	o.Topic = "${topic}"
	target, _ := open(t, address, o)
	bad := map[int]string{
		2:  "message body cannot be empty (code 41302); set format to json",
		4:  "raise maxMessageSize",
		6:  "raise maxUserPropertySize",
		8:  `topic "a-b" does not exist; create it`,
		10: `topic "delay": the topic accepts only messages of type DELAY`,
	}
	messages := bridgetest.Load{Devices: 1, Messages: 12}.Published("a")
	for _, m := range messages {
		m.Topic = "normal"
	}
	messages[2].Payload = nil
	messages[4].Payload = make([]byte, 5<<20)
	messages[6].Properties.User = []packets.UserProperty{{Key: "a", Value: strings.Repeat("x", 17_000)}}
	messages[8].Topic = "a/b"
	messages[10].Topic = "delay"
	for i, err := range bridgetest.Send(t, target, messages...) {
		if want := bad[i]; (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("message %d: %v, want %q", i, err, want)
		}
	}
}

// TestTopicLater sends to a topic that is made later, and changes its type.
func TestTopicLater(t *testing.T) {
	t.Parallel()
	s := start(t, false)
	target, link := open(t, s.address, rocketmq.Options{Topic: "later"})
	link.AwaitDown(t, `topic "later" does not exist; create it with mqadmin updateTopic -t later -a +message.type=FIFO (CODE: 17`)
	sent := make(chan []error)
	load := bridgetest.Load{Devices: 2, Messages: 5}
	go func() { sent <- bridgetest.Send(t, target, load.Published("a")...) }()
	for _, kind := range []uint64{normal, fifo} {
		s.mu.Lock()
		s.topics["later"] = kind
		s.mu.Unlock()
		<-sent
		link.AwaitUp(t)
		if kind == normal {
			go func() { sent <- bridgetest.Send(t, target, bridgetest.Published("device0", "a", "5")) }()
		}
	}
	wantNumbered(t, s.stored, load)
}

// TestExpiry has a message expire while RocketMQ does not take it.
func TestExpiry(t *testing.T) {
	t.Parallel()
	s := start(t, false)
	s.overload = func(*message) bool { return true }
	target, link := open(t, s.address, rocketmq.Options{})
	m := bridgetest.Published("a", "a", "x")
	m.Properties.MessageExpiryInterval = 1
	if err := bridgetest.Send(t, target, m)[0]; !errors.Is(err, bridge.ErrExpired) {
		t.Error(err)
	}
	link.AwaitUp(t)
}

// TestClose closes a target whose message RocketMQ does not take.
func TestClose(t *testing.T) {
	t.Parallel()
	s := start(t, false)
	s.overload = func(*message) bool { return true }
	target, link := open(t, s.address, rocketmq.Options{})
	target.Send(bridgetest.Published("a", "a", "x"), func(err error) { t.Errorf("done with %v", err) })
	target.Send(bridgetest.Published("a", "a", "y"), func(err error) { t.Errorf("done with %v", err) })
	link.AwaitDown(t, "flow control (code 42900)")
}

func TestLogin(t *testing.T) {
	t.Parallel()
	users := map[string]string{"ann": "secret", "reader": "secret"}
	s, secure := start(t, false), start(t, true)
	s.users, secure.users = users, users
	other := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(other.Close)
	ann := rocketmq.Options{AccessKey: "ann", SecretKey: "secret"}
	for _, tt := range []struct {
		name   string
		change func(o *rocketmq.Options)
		want   string
	}{
		{"by access key", func(*rocketmq.Options) {}, ""},
		{"over TLS", func(o *rocketmq.Options) { o.Endpoints, o.TLS = []string{secure.address}, secure.tls() }, ""},
		{"second endpoint", func(o *rocketmq.Options) { o.Endpoints = []string{"127.0.0.1:1", s.address} }, ""},
		{"nobody there", func(o *rocketmq.Options) { o.Endpoints = []string{"127.0.0.1:1"} }, syserr.ECONNREFUSED.Error()},
		{"wrong secret", func(o *rocketmq.Options) { o.SecretKey = "x" }, "check signature failed. (code 40100); check access_key and secret_key"},
		{"no right", func(o *rocketmq.Options) { o.AccessKey = "reader" }, "grant access with mqadmin createAcl -s User:reader -r Topic:fifo -a Pub -d Allow"},
		{"unknown authority", func(o *rocketmq.Options) {
			o.Endpoints, o.TLS = []string{secure.address}, &tls.Config{MinVersion: tls.VersionTLS12}
		}, "unknown authority"},
		{"no TLS there", func(o *rocketmq.Options) { o.TLS = secure.tls() }, "rocketmq: "},
		{"TLS there", func(o *rocketmq.Options) { o.Endpoints = []string{secure.address} }, "not a gRPC server; check that the port is"},
		{"another server", func(o *rocketmq.Options) { o.Endpoints = []string{other.Listener.Addr().String()} }, "not a gRPC server; check that the port is"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if tt.name == "unknown authority" {
				need.Linux(t, "the errors of Go's own certificate verifier")
			}
			o := ann
			tt.change(&o)
			target, link := open(t, s.address, o)
			if tt.want != "" {
				target.Send(bridgetest.Published("a", "a", "x"), func(err error) { t.Errorf("done with %v", err) })
				link.AwaitDown(t, tt.want)
				return
			}
			link.AwaitUp(t)
			if err := bridgetest.Send(t, target, bridgetest.Published("a", "a", "x"))[0]; err != nil {
				t.Error(err)
			}
		})
	}
}

// TestPermissionDenied has a topic from the message to which the user may not publish.
func TestPermissionDenied(t *testing.T) {
	t.Parallel()
	s := start(t, false)
	s.denied = func(topic string) bool { return topic == "fifo" }
	target, _ := open(t, s.address, rocketmq.Options{Topic: "${topic}"})
	errs := bridgetest.Send(t, target, bridgetest.Published("a", "fifo", "x"), bridgetest.Published("b", "normal", "x"))
	if errs[0] == nil || !strings.Contains(errs[0].Error(), "no permission") || errs[1] != nil {
		t.Error(errs)
	}
}

func TestOptionsRefused(t *testing.T) {
	t.Parallel()
	good := rocketmq.Options{Endpoints: []string{"rocketmq1:8081"}, Topic: "mqtt"}
	for want, change := range map[string]func(*rocketmq.Options){
		"endpoints: at least one":                                           func(o *rocketmq.Options) { o.Endpoints = nil },
		`endpoints: "rocketmq" is not a valid address`:                      func(o *rocketmq.Options) { o.Endpoints = []string{"rocketmq"} },
		`endpoints: "rocketmq:x" is not a valid address`:                    func(o *rocketmq.Options) { o.Endpoints = []string{"rocketmq:x"} },
		"access_key: authentication requires both":                          func(o *rocketmq.Options) { o.AccessKey = "a" },
		"topic: a RocketMQ topic is required":                               func(o *rocketmq.Options) { o.Topic = "" },
		`topic: "a/b" is not a valid RocketMQ topic; use up to 127 letters`: func(o *rocketmq.Options) { o.Topic = "a/b" },
		"tag: column 1: unknown placeholder ${device}":                      func(o *rocketmq.Options) { o.Tag = "${device}" },
		"payload: column 2: invalid JSON":                                   func(o *rocketmq.Options) { o.Payload = "{a}" },
		"payload: set either payload or format":                             func(o *rocketmq.Options) { o.Payload, o.Format = "a", rocketmq.JSON },
		`format: "avro" is not valid; use raw or json`:                      func(o *rocketmq.Options) { o.Format = "avro" },
	} {
		o := good
		change(&o)
		if _, err := rocketmq.New(o); err == nil || !strings.HasPrefix(err.Error(), "rocketmq: "+want) {
			t.Errorf("have %v, want %s", err, want)
		}
	}
}
