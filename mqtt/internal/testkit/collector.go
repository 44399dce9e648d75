package testkit

import (
	"context"
	"maps"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	ruleengine "github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// Gatherer is a program that gets all messages by a Collector, in its own way: it refuses
// some, keeps some to itself, and goes away now and then.
type Gatherer struct {
	Options mqtt.CollectorOptions

	Collector *mqtt.Collector
	cancel    context.CancelFunc
	running   sync.WaitGroup
}

func (g *Gatherer) Attach(s *mqtt.Server) (err error) {
	g.Options.Filters = []string{"#"}
	if g.Collector, err = s.AddCollector(mqtt.CollectorPrefix+"gatherer", g.Options); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	g.cancel = cancel
	g.running.Go(func() {
		for {
			conn, err := g.Collector.Connect(ctx)
			if err != nil {
				return
			}
			g.gather(conn)
			_ = conn.Close() // it is over
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
		}
	})
	return nil
}

func (*Gatherer) OnStarted() {}

func (g *Gatherer) Stop() error {
	g.cancel()
	g.running.Wait()
	return nil
}

// gather takes 30 messages, or waits in vain for one.
func (g *Gatherer) gather(conn net.Conn) {
	send := func(pk packets.Packet) {
		if b, err := pk.Append(nil, packets.V5); err == nil {
			_, _ = conn.Write(b) // reading sees the end
		}
	}
	connect := &packets.Connect{Version: packets.V5}
	connect.Properties.ReceiveMaximum = 5
	send(connect)
	r := packets.NewReader(conn, 0)
	r.SetVersion(packets.V5)
	for n := range 30 {
		if n > 0 { // one that comes while another waits for its CONNACK waits for a lock, which stops fake time
			_ = conn.SetReadDeadline(time.Now().Add(10 * time.Second)) // so does it
		}
		pk, err := r.ReadPacket()
		if err != nil {
			return
		}
		publish, ok := pk.(*packets.Publish)
		if !ok || publish.QoS == 0 || n%7 == 0 {
			continue
		}
		ack := &packets.Puback{PacketID: publish.PacketID}
		if n%5 == 0 {
			ack.Code = packets.ErrUnspecified
		}
		send(ack)
	}
}

// CommandRule returns a rule that republishes rule/cmd/DEVICE/N as cmd/DEVICE/N.
func CommandRule(t *testing.T) *ruleengine.Hook {
	t.Helper()
	return RepublishingRule(t, "rule", "cmd/${topic[2]}/${topic[3]}")
}

// RepublishingRule returns a rule that republishes NAME/# on a topic.
func RepublishingRule(t *testing.T, name, topic string) *ruleengine.Hook {
	t.Helper()
	target, err := ruleengine.NewPublisher(ruleengine.PublisherOptions{Rule: name, Topic: topic, QoS: 1})
	if err != nil {
		t.Fatal(err)
	}
	hook, err := ruleengine.NewHook(ruleengine.HookOptions{Name: name, Filters: []string{name + "/#"}, Target: target})
	if err != nil {
		t.Fatal(err)
	}
	return hook
}

// OutcomeRule is a hook that collects the outcomes of cmd/#, except for the client "monitor". It has a second collector that is stuck.
type OutcomeRule struct{ *mqtt.Collector }

func (r *OutcomeRule) Attach(s *mqtt.Server) (err error) {
	o := mqtt.CollectorOptions{Filters: []string{"cmd/#", "cmd/+/+"}, Outcomes: mqtt.OutcomeAcknowledged | mqtt.OutcomeDropped}
	o.Observers = []string{"monitor"}
	if r.Collector, err = s.AddCollector("linnet:outcomes", o); err != nil {
		return err
	}
	o.MaximumMessages, o.QueuePolicy = 2, mqtt.DropOldest
	_, err = s.AddCollector("linnet:stuck", o)
	return err
}

func (*OutcomeRule) OnStarting() {}

// Expect reads all outcomes, and compares their numbers by "event receiver reason".
func (r *OutcomeRule) Expect(t *testing.T, want map[string]int) {
	t.Helper()
	Advance(time.Second)
	info, _ := r.Session()
	conn, err := r.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c, got := mqtttest.NewClient(t, conn, packets.V5), map[string]int{}
	c.Send(WithReceiveMaximum(mqtttest.Connect("rule"), 1))
	mqtttest.Expect[*packets.Connack](c)
	for range info.Queued {
		var values []string
		for _, u := range c.Message().Properties.User[1:] {
			values = append(values, u.Value)
		}
		got[strings.Join(strings.Fields(strings.Join(values, " ")), " ")]++
	}
	if !maps.Equal(got, want) {
		t.Errorf("outcomes %v, want %v", got, want)
	}
}
