package rest

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestWhy(t *testing.T) {
	t.Parallel()
	opts := &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 2}}
	a := newTestAPIWith(t, mqtttest.NewServerWith(t, opts, denyWrite{}, denyDelivery{}), func(o *Options) {
		o.Explain = func(_ context.Context, q AccessQuestion) (apitypes.AccessAnswer, error) {
			return apitypes.AccessAnswer{Rule: q.Action + " by acl.conf:12"}, nil
		}
	})
	c := a.lasting("c")
	c.SubscribeWith(packets.Properties{},
		packets.Subscription{Filter: "plain", QoS: 1}, packets.Subscription{Filter: "mine", NoLocal: true}, packets.Subscription{Filter: "$share/g/shared"})
	c.Subscribe("secret/#", 1)
	other := a.lasting("other")
	other.Subscribe("$share/g/shared", 1)
	busy := mqtttest.Dial(t, a.server, withReceiveMaximum("busy", 1))
	busy.Subscribe("busy", 1)
	for range 2 {
		if err := a.server.Publish("busy", nil, false, 1); err != nil {
			t.Fatal(err)
		}
	}
	off := a.lasting("off")
	off.Subscribe("plain", 1)
	off.Close()
	full := a.lasting("full")
	full.Subscribe("full", 1)
	full.Close()
	for end := time.Now().Add(mqtttest.Patience); ; {
		one, _ := a.server.Session("off")
		two, _ := a.server.Session("full")
		if !one.Connected && !two.Connected {
			break
		}
		if time.Now().After(end) {
			t.Fatal("they are still connected")
		}
	}
	waits := mqtt.CollectorOptions{Filters: []string{"bridged"}, MaximumMessages: 1, QueuePolicy: mqtt.DropOldest}
	if _, err := a.server.AddCollector(mqtt.CollectorPrefix+"b", waits); err != nil {
		t.Fatal(err)
	}
	if err := a.server.Publish("bridged", nil, false, 0); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if err := a.server.Publish("full", nil, false, 1); err != nil {
			t.Fatal(err)
		}
	}
	tests := []struct{ query, verdict, says string }{
		{"client_id=c&topic=plain", "delivered", "matches with QoS 1"},
		{"client_id=nobody&topic=plain", "not_delivered", "no session"},
		{"client_id=c&topic=elsewhere", "not_delivered", "none of the client's subscriptions"},
		{"client_id=c&topic=mine&publisher=c", "not_delivered", "No Local"},
		{"client_id=c&topic=mine&publisher=other", "delivered", "is allowed to publish"},
		{"client_id=c&topic=plain&publisher=nobody", "perhaps", `not checked: no session has the client ID "nobody"`},
		{"client_id=c&topic=shared", "perhaps", "one subscriber"},
		{"client_id=off&topic=plain", "queued", "offline since"},
		{"client_id=off&topic=plain&qos=0", "not_delivered", "QoS 0 messages are not queued"},
		{"client_id=linnet:b&topic=bridged&qos=0", "queued", "oldest message is dropped"},
		{"client_id=full&topic=full", "not_delivered", "queue is full"},
		{"client_id=c&topic=plain&size=20000000", "not_delivered", "exceeds the maximum of 16777216"},
		{"client_id=c&topic=forbidden&publisher=other", "not_delivered", "does not allow the publisher to publish to this topic: publish by acl.conf:12"},
		{"client_id=c&topic=secret/1", "not_delivered", "does not allow the client to receive this topic: receive by acl.conf:12"},
		{"client_id=busy&topic=busy", "queued", "until the next PUBACK"},
		{"client_id=busy&topic=busy", "queued", "queued ahead of this one: 1"},
		{"client_id=c&topic=plain&qos=2", "delivered", "matches with QoS 1"},
	}
	for _, tt := range tests {
		got := want[apitypes.Why](a, 200, "GET", "/api/v1/why?"+tt.query, "")
		if text := fmt.Sprint(got.Findings); got.Verdict != tt.verdict || !strings.Contains(text, tt.says) {
			t.Errorf("%s: %s %s, want %s and %q", tt.query, got.Verdict, text, tt.verdict, tt.says)
		}
	}
	if status, _ := a.text("GET", "/api/v1/why?client_id=c&topic=%2B", ""); status != 422 {
		t.Errorf("a filter for a topic: %d", status)
	}
}

// denyWrite forbids to publish to one topic.
type denyWrite struct{}

func (denyWrite) OnACLCheck(_ *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
	if write && topic == "forbidden" {
		return mqtt.Deny, nil
	}
	return mqtt.Pass, nil
}

// denyDelivery keeps messages below secret/ from everybody.
type denyDelivery struct{}

func (denyDelivery) OnDeliveryCheck(*mqtt.Client, string) func(string) bool {
	return func(topic string) bool { return !strings.HasPrefix(topic, "secret/") }
}

func withReceiveMaximum(clientID string, n uint16) *packets.Connect {
	pk := mqtttest.Connect(clientID)
	pk.Properties.ReceiveMaximum = n
	return pk
}

// Whether the packet is too large for the client is told as it is: with each
// verdict the message is sent, and comes or does not.
func TestWhyOfLargePackets(t *testing.T) {
	t.Parallel()
	for _, version := range []packets.Version{packets.V311, packets.V5} {
		for qos := range byte(2) {
			a := newTestAPI(t)
			pk := mqtttest.Connect("small")
			pk.Version = version
			limit := 200
			if version == packets.V5 {
				pk.Properties.MaximumPacketSize = uint32(limit)
			}
			c := mqtttest.Dial(t, a.server, pk)
			c.Subscribe("t", 1)
			refused := 0
			for size := limit - 20; size < limit+1; size++ {
				got := want[apitypes.Why](a, 200, "GET", fmt.Sprintf("/api/v1/why?client_id=small&topic=t&qos=%d&size=%d", qos, size), "")
				if err := a.server.Publish("t", make([]byte, size), false, qos); err != nil {
					t.Fatal(err)
				}
				if err := a.server.Publish("t", nil, false, qos); err != nil { // tells the end
					t.Fatal(err)
				}
				comes := len(c.Message().Payload) == size
				if comes {
					c.Message()
				} else {
					refused++
				}
				if (got.Verdict == "delivered") != comes || !comes && !strings.Contains(fmt.Sprint(got.Findings), "the client accepts at most 200") {
					t.Errorf("%v, QoS %d, %d bytes: %+v, comes: %t", version, qos, size, got, comes)
				}
			}
			if (refused > 0) != (version == packets.V5) {
				t.Errorf("%v, QoS %d: %d are too large", version, qos, refused)
			}
		}
	}
}

// The answer is about the client, however many others the topic has.
func TestWhyAmongManySubscribers(t *testing.T) {
	t.Parallel()
	const peers = 10_000 // as many as a page may have
	a := newTestAPIWith(t, mqtttest.NewServerWith(t, &mqtt.Options{}, offline(peers+1)))
	last := ""
	for i := range peers + 1 {
		last = fmt.Sprintf("client-%07d", i)
		if _, err := a.server.SubscribeClient(last, []packets.Subscription{{Filter: "all", QoS: 1}, {Filter: "$share/" + last + "/own", QoS: 1}}, 0); err != nil {
			t.Fatal(err)
		}
	}
	for _, topic := range []string{"all", "own"} {
		if got := want[apitypes.Why](a, 200, "GET", "/api/v1/why?client_id="+last+"&topic="+topic, ""); got.Verdict != "queued" {
			t.Errorf("%s: %+v", topic, got)
		}
	}
}

// A client that does not read gets its messages later, except for the oldest of QoS 0.
func TestWhyOfASlowConnection(t *testing.T) {
	t.Parallel()
	a := newTestAPIWith(t, mqtttest.NewServerWith(t, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumClientWritesPending: 64 << 10, MaximumQueueBytes: 64 << 10}}))
	deaf := mqtttest.Dial(t, a.server, mqtttest.Connect("deaf"))
	deaf.Subscribe("t", 1)
	lost := func() int64 { return a.server.Stats().Dropped["slow_connection"] }
	fill := func() {
		for before := lost(); lost() == before; {
			if err := a.server.Publish("t", make([]byte, 1000), false, 0); err != nil {
				t.Fatal(err)
			}
		}
	}
	wrong := func() (answers []string) {
		for query, says := range map[string][2]string{
			"qos=0": {"queued", "QoS 0 messages are queued"},
			"qos=1": {"queued", "the message stays queued until"},
		} {
			got := want[apitypes.Why](a, 200, "GET", "/api/v1/why?client_id=deaf&topic=t&"+query, "")
			if text := fmt.Sprint(got.Findings); got.Verdict != says[0] || !strings.Contains(text, "were dropped, most recently") || !strings.Contains(text, "(slow connection: ") || !strings.Contains(text, "bytes are pending on the connection") || !strings.Contains(text, says[1]) {
				answers = append(answers, fmt.Sprintf("%s: %s %s", query, got.Verdict, text))
			}
		}
		return answers
	}
	late := time.Now().Add(10 * time.Second)
	for fill(); len(wrong()) > 0; fill() { // the connection still takes a little after the first that is dropped
		if time.Now().After(late) {
			t.Fatal(wrong())
		}
	}
}

// A full queue stands in the way as its policy says.
func TestWhyOfAFullQueue(t *testing.T) {
	t.Parallel()
	for policy, verdict := range map[mqtt.QueuePolicy]string{
		mqtt.DropNewest: "not_delivered", mqtt.DropOldest: "queued", mqtt.DisconnectSlow: "not_delivered", mqtt.RejectPublish: "not_delivered",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := mqtttest.NewServerWith(t, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 2, QueuePolicy: policy}})
			h := newGmqtt(t, s)
			pk := &packets.Connect{ClientID: "away"}
			pk.Properties.SessionExpiryInterval = 3600
			c := mqtttest.Dial(t, s, pk)
			c.Subscribe("t", 1)
			c.Close()
			synctest.Wait()
			for i := range 3 {
				got := askJSON[apitypes.Why](t, h, "/api/v1/why?client_id=away&topic=t")
				full, want := strings.Contains(fmt.Sprint(got.Findings), "the queue is full: 2 of 2 messages"), "queued"
				if i == 2 {
					want = verdict
				}
				if got.Verdict != want || full != (i == 2) {
					t.Errorf("policy %d, %d messages: %+v", policy, i, got)
				}
				if err := s.Publish("t", []byte(strconv.Itoa(i)), false, 1); err != nil && i < 2 {
					t.Fatal(err)
				}
			}
			c = mqtttest.Dial(t, s, pk)
			if m := c.Message(); (string(m.Payload) == "1") != (verdict == "queued") { // the oldest is gone
				t.Errorf("policy %d: %s comes first", policy, m.Payload)
			}
		})
	}
}

// Sessions that ended with their connection, or by their expiry, are not there.
func TestWhyOfSessionsThatEnded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServer(t)
		h := newGmqtt(t, s)
		ask := func(clientID string) string {
			got := askJSON[apitypes.Why](t, h, "/api/v1/why?topic=t&client_id="+url.QueryEscape(clientID))
			return got.Verdict + " " + fmt.Sprint(got.Findings)
		}
		brief := mqtttest.Connect("brief")
		brief.Properties.SessionExpiryInterval = 10
		for _, pk := range []*packets.Connect{mqtttest.Connect("clean"), brief} {
			c := mqtttest.Dial(t, s, pk)
			c.Subscribe("t", 1)
			if got := ask(pk.ClientID); !strings.HasPrefix(got, "delivered") {
				t.Errorf("%s: %s", pk.ClientID, got)
			}
			c.Disconnect(packets.CodeSuccess)
		}
		synctest.Wait()
		gone := "no session with this client ID: the client never connected, or its session has ended or expired"
		if got := ask("clean"); !strings.HasPrefix(got, "not_delivered") || !strings.Contains(got, gone) {
			t.Errorf("offline and clean: %s", got)
		}
		if got := ask("brief"); !strings.HasPrefix(got, "queued") || !strings.Contains(got, "offline since") {
			t.Errorf("before its expiry: %s", got)
		}
		<-time.After(11 * time.Second)
		synctest.Wait()
		if got := ask("brief"); !strings.HasPrefix(got, "not_delivered") || !strings.Contains(got, gone) {
			t.Errorf("expired: %s", got)
		}
	})
}

func TestWhyOfAFullSession(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{Capabilities: mqtt.Capabilities{GuaranteedQueueBytes: 1000}})
		h := newGmqtt(t, s)
		pk := &packets.Connect{ClientID: "away"}
		pk.Properties.SessionExpiryInterval = 3600
		c := mqtttest.Dial(t, s, pk)
		c.Subscribe("t", 1)
		c.Close()
		synctest.Wait()
		for _, want := range []string{"with this message, the session takes no more and ends", "it ends when its client has received the 1 that are left"} {
			if err := s.Publish("t", make([]byte, 5000), false, 1); err != nil {
				t.Fatal(err)
			}
			got := askJSON[apitypes.Why](t, h, "/api/v1/why?client_id=away&topic=t")
			if got.Verdict != "not_delivered" || !strings.Contains(fmt.Sprint(got.Findings), want) {
				t.Errorf("got %+v, want %q", got, want)
			}
		}
	})
}
