package broker_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// discarding is a bridge with QueueNone to a peer.
type discarding struct {
	*peer
	local  *mqtttest.Server
	bridge *bridge.Bridge
	topic  broker.Topic
}

func newDiscarding(t *testing.T, qos byte) *discarding {
	t.Helper()
	d := &discarding{peer: newPeer(t), local: mqtttest.NewServer(t), topic: broker.Topic{Pattern: "t/#", QoS: qos}}
	var err error
	d.bridge, err = bridge.New(d.options())
	d.must(errors.Join(err, d.local.AddHook(d.bridge, nil)))
	return d
}

func (d *discarding) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *discarding) options() bridge.Options {
	o := quick(d.url(), d.topic)
	o.OfflineQueue, o.CleanStart = broker.QueueNone, true
	target, err := broker.New(o)
	d.must(err)
	return bridge.Options{Name: "b", Filters: target.Filters(), Target: target, Queue: mqtt.CollectorOptions{MaximumMessages: 5}, QueueBurst: 1 << 20, Window: 5}
}

func (d *discarding) connect() *mqtttest.Client {
	c, _ := d.accept(packets.V5, new(packets.Connack))
	return c
}

// serve plays a broker until it receives a message, which it returns.
func (*discarding) serve(c *mqtttest.Client) string {
	for {
		switch pk := c.Receive().(type) {
		case *packets.Pingreq:
			c.Send(new(packets.Pingresp))
		case *packets.Publish:
			if pk.QoS > 0 {
				c.Send(&packets.Puback{PacketID: pk.PacketID})
			} else {
				mqtttest.Expect[*packets.Pingreq](c)
				c.Send(new(packets.Pingresp))
			}
			return pk.Topic + "=" + string(pk.Payload)
		}
	}
}

func (d *discarding) expect(c *mqtttest.Client, want string) {
	d.t.Helper()
	if got := d.serve(c); got != want {
		d.t.Fatalf("received %s, want %s", got, want)
	}
}

func TestRetainedMessageThatNeverArrivedIsSent(t *testing.T) {
	t.Parallel()
	d := newDiscarding(t, 0)
	d.must(d.local.Publish("t/a", []byte("on"), true, 1))
	c := d.connect()
	c.Message()
	c.Close() // without confirming it
	c = d.connect()
	d.expect(c, "t/a=on")
	roundTrip(c)
	c.Close()
	d.accept(packets.V5, &packets.Connack{Code: packets.ErrServerBusy})
	d.must(d.local.Publish("t/a", []byte("on"), true, 1)) // the same payload, but new
	d.expect(d.connect(), "t/a=on")
}

func TestReloadIsNotAnOutage(t *testing.T) {
	t.Parallel()
	for _, reconnects := range []bool{true, false} {
		d := newDiscarding(t, 1)
		roundTrip(d.connect())
		d.bridge.Pause()
		const count = 20
		for i := range count {
			if i == 3 {
				d.must(d.bridge.Change(d.options()))
			}
			d.must(d.local.Publish("t/a", fmt.Append(nil, i), false, 1))
		}
		if !reconnects {
			d.accept(packets.V5, &packets.Connack{Code: packets.ErrServerBusy})
		}
		d.bridge.Resume()
		c := d.connect()
		for i := 0; reconnects && i < count; i++ {
			d.expect(c, fmt.Sprint("t/a=", i))
		}
		roundTrip(c)
		d.must(d.local.Publish("t/a", []byte("new"), false, 1))
		d.expect(c, "t/a=new")
	}
}

func TestDeletionDuringAnOutageIsSent(t *testing.T) {
	t.Parallel()
	d := newDiscarding(t, 1)
	d.must(d.local.Publish("t/replaced", nil, true, 1))
	d.must(d.local.Publish("t/replaced", []byte("new"), true, 1))
	d.must(d.local.Publish("t/command", nil, false, 1))
	d.must(d.local.Publish("t/deleted", nil, true, 1))
	d.accept(packets.V5, &packets.Connack{Code: packets.ErrServerBusy}) // the backoff also advances a coarse clock
	c := d.connect()
	got := map[string]bool{}
	for !got["t/deleted="] || !got["t/replaced=new"] {
		pk := c.Message()
		got[pk.Topic+"="+string(pk.Payload)] = pk.Retain
	}
	if len(got) != 2 {
		t.Errorf("received %v, want only the deletion and the new value", got)
	}
}
