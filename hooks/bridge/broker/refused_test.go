package broker_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// Mosquitto answers a message over its limit with a code that PUBACK may not have, and hangs up at
// some topics. None of them holds up the others, with the pauses of the default settings.
func TestGoodMessagesPassRefusedOnes(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		v   packets.Version
		qos byte
	}{{packets.V311, 1}, {packets.V5, 1}, {packets.V5, 0}} {
		t.Run(fmt.Sprint(tt.v, ", QoS ", tt.qos), func(t *testing.T) {
			t.Parallel()
			v, tells := tt.v, tt.v == packets.V5 && tt.qos > 0 // else Mosquitto drops what is too large without a word
			m := bridgetest.StartMosquitto(t, "message_size_limit 1000\nmax_queued_messages 0\n")
			got := make(chan *packets.Publish, 100_000) // room for those that come again
			c := bridgetest.Connect(t, m.URL(), client.Options{OnMessage: func(pk *packets.Publish) { got <- pk }})
			if _, err := c.Subscribe(t.Context(), packets.Properties{}, packets.Subscription{Filter: "#"}); err != nil {
				t.Fatal(err)
			}
			target, err := broker.New(broker.Options{URLs: []string{m.URL()}, ClientID: "bridge", Version: v, Topics: []broker.Topic{{Pattern: "#", QoS: tt.qos}}})
			if err != nil {
				t.Fatal(err)
			}
			spoil := []func(*packets.Publish){
				func(pk *packets.Publish) { pk.Topic = "a\x01b" },
				func(pk *packets.Publish) { pk.Topic = strings.Repeat("a/", 250) },
				func(pk *packets.Publish) { pk.Payload = make([]byte, 2000) },
			}
			if !tells {
				spoil[2] = spoil[0]
			}
			arrivals := bridgetest.Arrivals{Devices: 4, Messages: 250}
			refused := arrivals.AmongRefused(t, target, "", spoil...)
			if !strings.Contains(refused[0].Reason, "disconnects when it receives") || tells && !strings.Contains(refused[2].Reason, "too large") {
				t.Errorf("the reasons are %q and %q", refused[0].Reason, refused[2].Reason)
			}
			for complete := false; !complete; {
				pk := next(t, got)
				if complete, err = arrivals.Add(pk.Topic, pk.Payload); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// A broker may hang up at any message, and one that does so at all of them is away.
func TestBrokerThatHangsUp(t *testing.T) {
	t.Parallel()
	p := newPeer(t)
	o := quick(p.url(), everything)
	o.Version = packets.V311
	target, err := broker.New(o)
	if err != nil {
		t.Fatal(err)
	}
	b, err := bridge.New(bridge.Options{Name: "test", Filters: target.Filters(), Target: target, Refused: bridge.RefusedOptions{Tries: 2}})
	if err != nil {
		t.Fatal(err)
	}
	b.Pause()
	device := mqtttest.Dial(t, mqtttest.NewServer(t, b), mqtttest.Connect("device"))
	device.Publish("t", "bad", 1, false)
	b.Resume()
	var taken []string
	recovered := false
	for connections := 0; !slices.Contains(taken, "last"); connections++ {
		if connections == 5 { // a witness of QoS 0 must not count when it is merely written
			device.Publish("t", "good", 0, false)
			device.Publish("t", "last", 1, false)
		}
		c, _ := p.accept(packets.V311, new(packets.Connack))
		for !slices.Contains(taken, "last") {
			pk := mqtttest.Expect[*packets.Publish](c)
			bad := string(pk.Payload) == "bad"
			recovered = recovered || bad && connections >= 14 // between two probes, the second could rightly arrive first
			if !recovered || bad {
				break
			}
			if taken = append(taken, string(pk.Payload)); pk.QoS > 0 {
				c.Send(&packets.Puback{PacketID: pk.PacketID})
			}
		}
		if st := b.Status(); connections < 14 && (st.Refused > 0 || st.Forwarded > 0) {
			t.Fatalf("while the broker takes nothing the bridge says %+v", st)
		}
		c.Close()
	}
	if !slices.Equal(taken, []string{"good", "last"}) {
		t.Errorf("the broker has %q", taken)
	}
}

// Bridges that join a group there get each message once between them, also one that has had all of
// them before.
func TestSharedSubscription(t *testing.T) {
	t.Parallel()
	for _, v := range []packets.Version{packets.V311, packets.V5} {
		t.Run(v.String(), func(t *testing.T) {
			t.Parallel()
			const n = 10
			m := bridgetest.StartMosquitto(t, "")
			url := m.URL()
			got := make(chan *packets.Publish, 2*n)
			join := func(name string, topic broker.Topic) *broker.Target {
				topic.Direction, topic.QoS = broker.In, 1
				o, link := quick(url, topic), &tellingLink{bridgetest.NewLink(), name, got}
				o.ClientID, o.Version, o.SessionExpiry = name, v, time.Hour
				target := open(t, o, link)
				link.AwaitUp(t)
				return target
			}
			closeTarget(t, join("one", broker.Topic{Pattern: "jobs/#", Remote: "site/"}))
			join("one", broker.Topic{Pattern: "$share/workers/jobs/#", Remote: "site/"})
			join("two", broker.Topic{Pattern: "jobs/#", Remote: "$share/workers/site/"})
			c := m.Dial(mqtttest.Connect("publisher"))
			for i := range n {
				c.Publish("site/jobs/a", strconv.Itoa(i), 1, false)
			}
			payloads, shares := map[string]bool{}, map[string]int{}
			for range n {
				pk := next(t, got)
				payloads[string(pk.Payload)] = true
				shares[pk.Topic]++
			}
			if len(payloads) != n || shares["one: jobs/a"] != n/2 || shares["two: jobs/a"] != n/2 {
				t.Errorf("%d different messages came, as %v", len(payloads), shares)
			}
		})
	}
}

// tellingLink passes on what is brought, with its name before the topic.
type tellingLink struct {
	*bridgetest.Link
	name string
	got  chan<- *packets.Publish
}

func (l *tellingLink) Publish(pk *packets.Publish, done func(error)) {
	pk = pk.Clone()
	pk.Topic = l.name + ": " + pk.Topic
	l.got <- pk
	l.Link.Publish(pk, done)
}
