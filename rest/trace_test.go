package rest

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Each decision about a message shows up in a trace, with its reason.
func TestTraceOfDecisions(t *testing.T) {
	t.Parallel()
	s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 2}}, denyWrite{})
	a := newTestAPIWith(t, s, func(o *Options) {
		o.Explain = func(_ context.Context, q AccessQuestion) (apitypes.AccessAnswer, error) {
			return apitypes.AccessAnswer{Rule: "rule for " + q.Action + " " + q.Topic + " by " + q.ClientID}, nil
		}
	})
	e := a.stream(t, "/api/v1/trace?topic=%23")
	byClient := a.stream(t, "/api/v1/trace?client_id=c")
	connect := &packets.Connect{Version: packets.V5, ClientID: "c"}
	connect.Properties.SessionExpiryInterval, connect.Properties.ReceiveMaximum = 3600, 1
	c, pub := mqtttest.Dial(t, s, connect), mqtttest.Dial(t, s, mqtttest.Connect("pub"))
	c.Subscribe("#", 1)
	pub.Publish("forbidden", "x", 1, false)
	pub.Publish("first", "x", 1, false)
	m := mqtttest.Expect[*packets.Publish](c)
	pub.Send(&packets.Publish{Topic: "brief", QoS: 1, PacketID: 77, Properties: packets.Properties{MessageExpiryInterval: 1}})
	mqtttest.Expect[*packets.Puback](pub)
	pub.Publish("second", "x", 1, false)
	pub.Publish("toomuch", "x", 1, false)
	for end := time.Now().Add(1100 * time.Millisecond); time.Now().Before(end); { // a second is the shortest expiry there is
		pub.Ping()
	}
	c.Send(&packets.Puback{PacketID: m.PacketID})
	mqtttest.Expect[*packets.Publish](c)
	c.Close()
	for end := time.Now().Add(mqtttest.Patience); s.Stats().ClientsConnected > 1; {
		if time.Now().After(end) {
			t.Fatal("it is still connected")
		}
	}
	pub.Publish("offline", "x", 0, false)
	expectSteps(t, e, []string{
		"pub denied PUBLISH forbidden rule for publish forbidden by pub", "pub authorized PUBLISH first rule for publish first by pub",
		"c sent PUBLISH first", "c queued PUBLISH brief", "c queued PUBLISH second", "c dropped PUBLISH toomuch queue_full",
		"c acknowledged PUBLISH first", "c expired PUBLISH brief", "c sent PUBLISH second", "c dropped PUBLISH offline not_connected",
	})
	expectSteps(t, byClient, []string{"c received SUBSCRIBE #", "c authorized SUBSCRIBE # rule for subscribe # by c"})
}

// expectSteps reads until all steps have come, in this order.
func expectSteps(t *testing.T, e *events, want []string) {
	t.Helper()
	var seen []string
	for len(want) > 0 {
		s := nextAs[traceStep](e, "step")
		text := strings.Join(strings.Fields(strings.Join(append([]string{s.ClientID, s.Step, s.Packet, s.Topic}, append(s.Filters, s.Reason)...), " ")), " ")
		seen = append(seen, text)
		if text == want[0] {
			want = want[1:]
		}
		if len(seen) > 60 || s.Step == "routed" && s.Topic == "offline" && len(want) > 0 {
			t.Fatalf("%q did not come; there were\n%s", want[0], strings.Join(seen, "\n"))
		}
	}
}

// A trace is about the clients that fit everything it was given.
func TestTraceChoosesClients(t *testing.T) {
	t.Parallel()
	s := mqtttest.NewServer(t)
	l := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	if err := s.AddListener(l); err != nil {
		t.Fatal(err)
	}
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Address())
	if err != nil {
		t.Fatal(err)
	}
	c := mqtttest.NewClient(t, conn, packets.V5)
	c.Send(&packets.Connect{Version: packets.V5, CleanStart: true, ClientID: "c", UsernameFlag: true, Username: "joe"})
	mqtttest.Expect[*packets.Connack](c)
	c.Ping()
	cl, ok := s.Client("c")
	if !ok {
		t.Fatal("it is not connected")
	}
	for _, tt := range []struct {
		in   traceInput
		want bool
	}{
		{traceInput{Topic: "t"}, true},
		{traceInput{ClientID: "c"}, true},
		{traceInput{ClientID: "d"}, false},
		{traceInput{Username: "joe"}, true},
		{traceInput{Username: "jo"}, false},
		{traceInput{IP: "127.0.0.1"}, true},
		{traceInput{IP: "127.0.0.2"}, false},
		{traceInput{ClientID: "c", Username: "joe", IP: "127.0.0.1"}, true},
		{traceInput{ClientID: "c", Username: "ann", IP: "127.0.0.1"}, false},
	} {
		if got := (&trace{in: &tt.in}).OnlyFor(cl); got != tt.want {
			t.Errorf("%+v: %v", tt.in, got)
		}
	}
}
