package otel_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/linnetmq/linnet/hooks/otel"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

const (
	traceID = "4bf92f3577b34da6a3ce929d0e0e4736"
	parent  = "00-" + traceID + "-00f067aa0ba902b7-01"
)

// traced is a broker with the hook and what it has recorded.
type traced struct {
	*mqtttest.Server
	spans *tracetest.InMemoryExporter
}

func newTraced(t *testing.T, sampler sdk.Sampler, filters []string, hooks ...any) traced {
	t.Helper()
	spans := tracetest.NewInMemoryExporter()
	provider := sdk.NewTracerProvider(sdk.WithSyncer(spans), sdk.WithSampler(sampler))
	h, err := otel.New(otel.Options{Provider: provider, Filters: filters})
	if err != nil {
		t.Fatal(err)
	}
	return traced{mqtttest.NewServer(t, append([]any{h}, hooks...)...), spans}
}

// always continues traces that are recorded, and records all others.
var always = sdk.ParentBased(sdk.AlwaysSample())

// await returns the spans once there are n of them.
func (s traced) await(t *testing.T, c *mqtttest.Client, n int) tracetest.SpanStubs {
	t.Helper()
	for late := time.Now().Add(10 * time.Second); len(s.spans.GetSpans()) < n; {
		if time.Now().After(late) {
			t.Fatalf("%d spans, want %d: %v", len(s.spans.GetSpans()), n, names(s.spans.GetSpans()))
		}
		c.Ping() // what the server does meanwhile takes no longer than this
	}
	spans := s.spans.GetSpans()
	if len(spans) > n {
		t.Errorf("%d spans, want %d: %v", len(spans), n, names(spans))
	}
	return spans
}

func names(spans tracetest.SpanStubs) (all []string) {
	for i := range spans {
		all = append(all, fmt.Sprintf("%s %s %s", spans[i].Name, attribute(&spans[i], "messaging.client.id"), spans[i].Status.Description))
	}
	return all
}

func attribute(s *tracetest.SpanStub, name string) string {
	for _, a := range s.Attributes {
		if string(a.Key) == name {
			return a.Value.String()
		}
	}
	return ""
}

func named(t *testing.T, spans tracetest.SpanStubs, name, client string) *tracetest.SpanStub {
	t.Helper()
	for i := range spans {
		if spans[i].Name == name && attribute(&spans[i], "messaging.client.id") == client {
			return &spans[i]
		}
	}
	t.Fatalf("no span %s of %s in %v", name, client, names(spans))
	return nil
}

// property returns a User Property, which must be there at most once.
func property(t *testing.T, pk *packets.Publish, key string) string {
	t.Helper()
	value, n := "", 0
	for _, u := range pk.Properties.User {
		if u.Key == key {
			value = u.Value
			n++
		}
	}
	if n > 1 {
		t.Errorf("%s %d times", key, n)
	}
	return value
}

func publish(c *mqtttest.Client, qos byte, user ...packets.UserProperty) {
	pk := &packets.Publish{Topic: "t/1", Payload: []byte("x"), QoS: qos}
	if qos > 0 {
		pk.PacketID = 7
	}
	pk.Properties.User = user
	c.Send(pk)
}

func TestTraceIsContinued(t *testing.T) {
	t.Parallel()
	for qos := range byte(3) {
		t.Run(fmt.Sprint("QoS ", qos), func(t *testing.T) {
			t.Parallel()
			s := newTraced(t, always, nil)
			p, c := mqtttest.Dial(t, s.Server, mqtttest.Connect("p")), mqtttest.Dial(t, s.Server, mqtttest.Connect("c"))
			c.Subscribe("t/+", qos)
			publish(p, qos, packets.UserProperty{Key: "a", Value: "1"}, packets.UserProperty{Key: "traceparent", Value: parent},
				packets.UserProperty{Key: "tracestate", Value: "vendor=x"}, packets.UserProperty{Key: "a", Value: "2"})
			got := c.Message()
			spans := s.await(t, c, 2)
			receive, deliver := named(t, spans, "mqtt.receive", "p"), named(t, spans, "mqtt.deliver", "c")
			if receive.SpanContext.TraceID().String() != traceID || receive.Parent.SpanID().String() != "00f067aa0ba902b7" || !receive.Parent.IsRemote() {
				t.Errorf("receive: %v below %v", receive.SpanContext, receive.Parent)
			}
			if deliver.Parent.SpanID() != receive.SpanContext.SpanID() || deliver.SpanContext.TraceID() != receive.SpanContext.TraceID() {
				t.Errorf("deliver: %v below %v", deliver.SpanContext, deliver.Parent)
			}
			want := fmt.Sprintf("00-%s-%s-01", traceID, deliver.SpanContext.SpanID())
			if have := property(t, got, "traceparent"); have != want || property(t, got, "tracestate") != "vendor=x" {
				t.Errorf("the message carries %s, want %s; %v", have, want, got.Properties.User)
			}
			if u := got.Properties.User; len(u) != 4 || u[0].Value != "1" || u[1].Value != "2" {
				t.Errorf("the other properties: %v", u)
			}
			for _, span := range spans {
				if span.Status.Code == codes.Error || attribute(&span, "messaging.destination.name") != "t/1" || attribute(&span, "mqtt.qos") != fmt.Sprint(qos) {
					t.Errorf("%+v", span)
				}
			}
		})
	}
}

// What is not recorded passes as it is.
func TestNotRecorded(t *testing.T) {
	t.Parallel()
	const off = "00-" + traceID + "-00f067aa0ba902b7-00"
	tests := []struct {
		name    string
		sampler sdk.Sampler
		filters []string
		user    []packets.UserProperty
	}{
		{"no trace, and none is begun", sdk.ParentBased(sdk.NeverSample()), nil, nil},
		{"the publisher does not record", always, nil, []packets.UserProperty{{Key: "traceparent", Value: off}, {Key: "tracestate", Value: "v=1"}}},
		{"another topic", always, []string{"other/#"}, []packets.UserProperty{{Key: "traceparent", Value: parent}}},
		{"malformed, and none is begun", sdk.ParentBased(sdk.NeverSample()), nil, []packets.UserProperty{{Key: "traceparent", Value: "00-zz-1-01"}}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := newTraced(t, tt.sampler, tt.filters)
			p, c := mqtttest.Dial(t, s.Server, mqtttest.Connect("p")), mqtttest.Dial(t, s.Server, mqtttest.Connect("c"))
			c.Subscribe("t/+", 1)
			publish(p, 1, tt.user...)
			if got := c.Message(); !slices.Equal(got.Properties.User, tt.user) {
				t.Errorf("the message carries %v, want %v", got.Properties.User, tt.user)
			}
			p.Close()
			c.Ping()
			if spans := s.spans.GetSpans(); len(spans) > 0 {
				t.Errorf("%v", names(spans))
			}
		})
	}
}

// Clients of MQTT 3.1.1 cannot carry a context, but what they send is traced.
func TestOldClients(t *testing.T) {
	t.Parallel()
	s := newTraced(t, always, nil)
	p := mqtttest.Dial(t, s.Server, &packets.Connect{Version: packets.V311, ClientID: "p", CleanStart: true})
	old := mqtttest.Dial(t, s.Server, &packets.Connect{Version: packets.V311, ClientID: "old", CleanStart: true})
	c := mqtttest.Dial(t, s.Server, mqtttest.Connect("c"))
	old.Subscribe("t/1", 1)
	c.Subscribe("t/1", 1)
	p.Publish("t/1", "x", 1, false)
	got := c.Message()
	old.Message()
	spans := s.await(t, c, 3)
	receive := named(t, spans, "mqtt.receive", "p")
	for _, client := range []string{"c", "old"} {
		if d := named(t, spans, "mqtt.deliver", client); d.Parent.SpanID() != receive.SpanContext.SpanID() {
			t.Errorf("%s: %v", client, d.Parent)
		}
	}
	if receive.Parent.IsValid() || !strings.Contains(property(t, got, "traceparent"), receive.SpanContext.TraceID().String()) {
		t.Errorf("%v, %v", receive.Parent, got.Properties.User)
	}
}

// refuser refuses every second message behind the hook.
type refuser struct{ n int }

func (r *refuser) OnPublish(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	if r.n++; r.n%2 == 1 {
		return pk, packets.ErrQuotaExceeded
	}
	return pk, nil
}

func TestRefusedMessages(t *testing.T) {
	t.Parallel()
	s := newTraced(t, always, nil, &refuser{})
	p := mqtttest.Dial(t, s.Server, mqtttest.Connect("p"))
	for range 3 {
		publish(p, 0)
	}
	p.Close()
	c := mqtttest.Dial(t, s.Server, mqtttest.Connect("c"))
	var failed []bool
	for _, span := range s.await(t, c, 3) {
		failed = append(failed, span.Status.Code == codes.Error)
	}
	if !slices.Equal(failed, []bool{true, false, true}) {
		t.Errorf("failed: %v", failed)
	}
}

// The next message ends the span of a refused one, also if it is not traced.
func TestRefusedMessageBeforeOneThatIsNotTraced(t *testing.T) {
	t.Parallel()
	s := newTraced(t, always, []string{"t/#"}, &refuser{})
	p := mqtttest.Dial(t, s.Server, mqtttest.Connect("p"))
	publish(p, 0) // refused
	p.Publish("other", "x", 0, false)
	p.Ping()
	if spans := s.await(t, p, 1); spans[0].Status.Code != codes.Error {
		t.Errorf("status %v", spans[0].Status)
	}
}

// holder holds up the messages of one payload behind the hook.
type holder struct {
	payload   string
	held, let chan struct{}
}

func (h holder) OnPublish(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	if string(pk.Payload) == h.payload {
		h.held <- struct{}{}
		<-h.let
	}
	return pk, nil
}

// What is injected on behalf of a client while it publishes itself does not end
// its span, nor the other way round.
func TestInjectedBesideTheClient(t *testing.T) {
	t.Parallel()
	for _, injectedFirst := range []bool{false, true} {
		h := holder{"first", make(chan struct{}), make(chan struct{})}
		s := newTraced(t, always, nil, h)
		p := mqtttest.Dial(t, s.Server, mqtttest.Connect("p"))
		cl, _ := s.Client("p")
		inject := func(payload string) {
			if err := s.InjectPacket(cl, &packets.Publish{Topic: "t", Payload: []byte(payload)}); err != nil {
				t.Error(err)
			}
		}
		var first sync.WaitGroup
		if injectedFirst {
			first.Go(func() { inject("first") })
			<-h.held
			p.Publish("t", "second", 0, false)
			p.Ping()
		} else {
			p.Publish("t", "first", 0, false)
			<-h.held
			inject("second")
		}
		if ended := s.spans.GetSpans(); len(ended) != 1 || ended[0].Status.Code == codes.Error {
			t.Errorf("injected first %v: ended while the first message is held: %v", injectedFirst, names(ended))
		}
		close(h.let)
		first.Wait()
		for _, span := range s.await(t, p, 2) {
			if span.Status.Code == codes.Error {
				t.Errorf("injected first %v: %v", injectedFirst, span.Status)
			}
		}
	}
}

// Many goroutines that publish for one client get a span each.
func TestManyInjectedAtOnce(t *testing.T) {
	t.Parallel()
	const each, messages = 4, 50
	s := newTraced(t, always, nil)
	p := mqtttest.Dial(t, s.Server, mqtttest.Connect("p"))
	cl, _ := s.Client("p")
	var all sync.WaitGroup
	for range each {
		all.Go(func() {
			for range messages {
				if err := s.InjectPacket(cl, &packets.Publish{Topic: "t", Payload: []byte("x")}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for range messages {
		p.Publish("t", "x", 0, false)
	}
	all.Wait()
	for _, span := range s.await(t, p, (each+1)*messages) {
		if span.Status.Code == codes.Error {
			t.Fatalf("%v", span.Status)
		}
	}
}

// A refused message on behalf of a client has nobody to end its span but the end
// of the connection.
func TestRefusedInjectedMessage(t *testing.T) {
	t.Parallel()
	s := newTraced(t, always, nil, &refuser{})
	p := mqtttest.Dial(t, s.Server, mqtttest.Connect("p"))
	cl, _ := s.Client("p")
	if err := s.InjectPacket(cl, &packets.Publish{Topic: "t", Payload: []byte("x")}); err == nil {
		t.Error("it was not refused")
	}
	p.Close()
	other := mqtttest.Dial(t, s.Server, mqtttest.Connect("c"))
	if spans := s.await(t, other, 1); spans[0].Status.Code != codes.Error {
		t.Errorf("status %v", spans[0].Status)
	}
}

// What a client never acknowledged is sent again under the same span, and fails
// when the session ends.
func TestUnacknowledged(t *testing.T) {
	t.Parallel()
	s := newTraced(t, always, nil)
	p := mqtttest.Dial(t, s.Server, mqtttest.Connect("p"))
	connect := mqtttest.Connect("c")
	connect.Properties.SessionExpiryInterval = 100
	connect.Properties.Set(packets.PropSessionExpiryInterval)
	c := mqtttest.Dial(t, s.Server, connect)
	c.Subscribe("t/1", 1)
	publish(p, 1)
	mqtttest.Expect[*packets.Puback](p)
	first := mqtttest.Expect[*packets.Publish](c)
	c.Close()
	connect.CleanStart = false
	c = mqtttest.Dial(t, s.Server, connect)
	again := mqtttest.Expect[*packets.Publish](c)
	if !again.Dup || property(t, again, "traceparent") != property(t, first, "traceparent") {
		t.Errorf("again: %+v, first %v", again, first.Properties.User)
	}
	c.Close()
	if err := s.DeleteSession("c"); err != nil {
		t.Fatal(err)
	}
	deliver := named(t, s.await(t, p, 2), "mqtt.deliver", "c")
	if deliver.Status.Code != codes.Error || len(deliver.Events) != 1 || deliver.Events[0].Name != "sent again" {
		t.Errorf("%+v", deliver)
	}
}

func TestOwnMessages(t *testing.T) {
	t.Parallel()
	s := newTraced(t, always, nil)
	c := mqtttest.Dial(t, s.Server, mqtttest.Connect("c"))
	c.Subscribe("t/1", 0)
	if err := s.Publish("t/1", []byte("x"), false, 0); err != nil {
		t.Fatal(err)
	}
	got := c.Message()
	deliver := named(t, s.await(t, c, 2), "mqtt.deliver", "c")
	if !strings.Contains(property(t, got, "traceparent"), deliver.SpanContext.SpanID().String()) {
		t.Errorf("%v", got.Properties.User)
	}
}

func TestOptionsRefused(t *testing.T) {
	t.Parallel()
	if _, err := otel.New(otel.Options{}); err == nil {
		t.Error("no provider")
	}
	if _, err := otel.New(otel.Options{Provider: sdk.NewTracerProvider(), Filters: []string{"a/#/b"}}); err == nil {
		t.Error("a wrong filter")
	}
}
