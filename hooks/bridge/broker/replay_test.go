package broker_test

import (
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func durable(o *broker.Options) { o.OfflineQueue, o.CleanStart = broker.QueueAll, false }

// expectAfterPings answers PINGREQs until another packet arrives, which must be a P.
func expectAfterPings[P packets.Packet](t *testing.T, c *mqtttest.Client) P {
	t.Helper()
	for {
		switch pk := c.Receive().(type) {
		case P:
			return pk
		case *packets.Pingreq:
			c.Send(new(packets.Pingresp))
		default:
			t.Fatalf("unexpected %T: %+v", pk, pk)
		}
	}
}

func (d *discarding) resume() *mqtttest.Client {
	c, _ := d.accept(packets.V5, &packets.Connack{SessionPresent: true})
	return c
}

func (d *discarding) grant(c *mqtttest.Client, filter string, retainHandling byte) {
	d.t.Helper()
	pk := expectAfterPings[*packets.Subscribe](d.t, c)
	if s := pk.Subscriptions; len(s) != 1 || s[0].Filter != filter || s[0].RetainHandling != retainHandling {
		d.t.Fatalf("subscribed to %+v, want %s with Retain Handling %d", s, filter, retainHandling)
	}
	c.Send(&packets.Suback{PacketID: pk.PacketID, Codes: []packets.Code{1}})
}

// sendRetained sends a list of TOPIC=PAYLOAD, and waits for the acknowledgments.
func (d *discarding) sendRetained(c *mqtttest.Client, list string) {
	d.t.Helper()
	for entry := range strings.FieldsSeq(list) {
		topic, payload, _ := strings.Cut(entry, "=")
		c.Send(&packets.Publish{Topic: topic, Payload: []byte(payload), Retain: true, QoS: 1, PacketID: c.PacketID()})
	}
	for range strings.FieldsSeq(list) {
		expectAfterPings[*packets.Puback](d.t, c)
	}
}

func (d *discarding) expectLocal(list string) {
	d.t.Helper()
	for entry := range strings.FieldsSeq(list) {
		topic, want, _ := strings.Cut(entry, "=")
		var got string
		if m, ok := d.local.RetainedMessage(topic); ok {
			got = string(m.Payload)
		}
		if got != want {
			d.t.Errorf("%s is %q, want %q", topic, got, want)
		}
	}
}

func (d *discarding) expectReceived(want int64) {
	d.t.Helper()
	if got := d.bridge.Status().Received; got != want {
		d.t.Errorf("%d messages were published locally, want %d", got, want)
	}
}

func TestReplayDoesNotRevertLocalChanges(t *testing.T) {
	t.Parallel()
	for _, configure := range []func(*broker.Options){nil, durable} {
		for _, value := range []string{"new", ""} {
			d := newConfigured(t, broker.Both, 1, configure)
			c := d.connect()
			d.grant(c, "t/#", 1)
			d.sendRetained(c, "t/a=old t/b=old t/c=old")
			c.Close()
			d.accept(packets.V5, &packets.Connack{Code: packets.ErrServerBusy})
			d.must(d.local.Publish("t/a", []byte(value), true, 1))
			c = d.connect()
			subscribe := mqtttest.Expect[*packets.Subscribe](c)
			d.expect(c, "t/a="+value) // its PUBACK precedes the replay
			c.Send(&packets.Suback{PacketID: subscribe.PacketID, Codes: []packets.Code{1}})
			d.sendRetained(c, "t/a=old t/b=old t/c=new")
			d.expectLocal("t/b=old t/c=new t/a=" + value)
			d.expectReceived(5)
			d.sendRetained(c, "t/a=old t/b=old") // these are new messages
			d.expectReceived(7)
		}
	}
}

// After a restart or a reload, the bridge subscribes again, and MQTT 3 replays even in a resumed session.
func TestReplayInAResumedSessionDoesNotRevertLocalChanges(t *testing.T) {
	t.Parallel()
	for _, value := range []string{"new", ""} {
		d := newConfigured(t, broker.Both, 1, func(o *broker.Options) { durable(o); o.Version = packets.V311 })
		c, _ := d.accept(packets.V311, new(packets.Connack))
		d.grant(c, "t/#", 0)
		d.sendRetained(c, "t/a=old t/b=old")
		d.must(d.bridge.Change(d.options()))
		d.must(d.local.Publish("t/a", []byte(value), true, 1))
		c, _ = d.accept(packets.V311, &packets.Connack{SessionPresent: true})
		subscribe := mqtttest.Expect[*packets.Subscribe](c)
		d.expect(c, "t/a="+value)
		c.Send(&packets.Suback{PacketID: subscribe.PacketID, Codes: []packets.Code{1}})
		if value != "" { // a queued message precedes the replay, so the bridge must check again whether that is over
			mqtttest.Expect[*packets.Pingreq](c)
			c.Publish("t/queued", "1", 1, false)
			c.Send(new(packets.Pingresp))
			mqtttest.Expect[*packets.Pingreq](c)
		}
		d.sendRetained(c, "t/a=old t/b=new")
		d.expectLocal("t/b=new t/a=" + value)
	}
}

func TestInterruptedReplayDoesNotRevertLocalChanges(t *testing.T) {
	t.Parallel()
	for _, restarts := range []bool{false, true} {
		for _, value := range []string{"new", ""} {
			d := newConfigured(t, broker.Both, 1, func(o *broker.Options) { durable(o); o.Version = packets.V311 })
			resume := func(restarts bool) *mqtttest.Client {
				if restarts {
					d.must(d.bridge.Change(d.options()))
				}
				c, _ := d.accept(packets.V311, &packets.Connack{SessionPresent: true})
				if restarts {
					d.grant(c, "t/#", 0)
				}
				return c
			}
			c, _ := d.accept(packets.V311, new(packets.Connack))
			d.grant(c, "t/#", 0)
			d.sendRetained(c, "t/a=old")
			c = resume(true)
			d.must(d.local.Publish("t/a", []byte(value), true, 1))
			c.Send(&packets.Puback{PacketID: expectAfterPings[*packets.Publish](t, c).PacketID})
			d.sendRetained(c, "t/b=1")
			if !restarts {
				c.Close()
			}
			c = resume(restarts)
			d.sendRetained(c, "t/a=old")
			if restarts {
				d.must(d.bridge.Change(d.options()))
			} else {
				c.Close()
			}
			if c = resume(false); restarts {
				mqtttest.Expect[*packets.Subscribe](c) // redelivered messages precede the SUBACK
			}
			c.Send(&packets.Publish{Topic: "t/a", Payload: []byte("old"), Retain: true, QoS: 1, Dup: true, PacketID: 1})
			expectAfterPings[*packets.Puback](t, c)
			d.expectLocal("t/a=" + value)
			d.sendRetained(c, "t/a=old") // this is a new message
			d.expectLocal("t/a=old")
		}
	}
}

func TestNewValueIsRedeliveredDuringAnInterruptedReplay(t *testing.T) {
	t.Parallel()
	d := newConfigured(t, broker.Both, 1, func(o *broker.Options) { durable(o); o.Version = packets.V311 })
	c, _ := d.accept(packets.V311, new(packets.Connack))
	d.grant(c, "t/#", 0)
	d.sendRetained(c, "t/a=off")
	d.must(d.bridge.Change(d.options()))
	c, _ = d.accept(packets.V311, &packets.Connack{SessionPresent: true})
	d.grant(c, "t/#", 0)
	d.must(d.local.Publish("t/a", []byte("on"), true, 1))
	c.Send(&packets.Puback{PacketID: expectAfterPings[*packets.Publish](t, c).PacketID})
	d.sendRetained(c, "t/a=off") // the replay
	d.expectLocal("t/a=on")
	id := c.PacketID()
	c.Close()

	c, _ = d.accept(packets.V311, &packets.Connack{SessionPresent: true})
	c.Send(&packets.Publish{Topic: "t/a", Payload: []byte("off"), Retain: true, QoS: 1, Dup: true, PacketID: id})
	expectAfterPings[*packets.Puback](t, c)
	d.expectLocal("t/a=off")
}

// changeDuringReplay changes t/a from "off" to "on" in a new remote session, before its SUBSCRIBE is answered.
func (d *discarding) changeDuringReplay(version packets.Version) (*mqtttest.Client, *packets.Suback) {
	c, _ := d.accept(version, new(packets.Connack))
	suback := &packets.Suback{PacketID: mqtttest.Expect[*packets.Subscribe](c).PacketID, Codes: []packets.Code{1}}
	c.Send(suback)
	d.sendRetained(c, "t/a=off")
	c.Close()
	c, _ = d.accept(version, new(packets.Connack))
	mqtttest.Expect[*packets.Subscribe](c)
	d.must(d.local.Publish("t/a", []byte("on"), true, 1))
	d.expect(c, "t/a=on")
	c.Publish("unbridged", "", 1, false) // the bridge has read the PUBACK
	return c, suback
}

func (d *discarding) redeliverOff(c *mqtttest.Client, id uint16) {
	c.Send(&packets.Publish{Topic: "t/a", Payload: []byte("off"), Retain: true, QoS: 1, Dup: true, PacketID: id})
	expectAfterPings[*packets.Puback](d.t, c)
}

func TestReplayAfterALostSubackDoesNotRevertLocalChanges(t *testing.T) {
	t.Parallel()
	d := newConfigured(t, broker.Both, 1, durable)
	c, _ := d.changeDuringReplay(packets.V5)
	c.Close()
	c = d.resume()
	d.grant(c, "t/#", 1)
	d.redeliverOff(c, 2)
	d.expectLocal("t/a=on")
}

func TestNewValueArrivesAfterALostSubscribe(t *testing.T) {
	t.Parallel()
	for _, version := range []packets.Version{packets.V311, packets.V5} {
		d := newConfigured(t, broker.Both, 1, func(o *broker.Options) { durable(o); o.Version = version })
		c, suback := d.changeDuringReplay(version)
		c.Close()
		c, _ = d.accept(version, &packets.Connack{SessionPresent: true})
		mqtttest.Expect[*packets.Subscribe](c)
		c.Send(suback)
		d.sendRetained(c, "t/a=off") // the replay
		d.expectLocal("t/a=on")
		d.sendRetained(c, "t/a=off")
		d.expectLocal("t/a=off")
	}
}

// A replay of QoS 0 is not redelivered.
func TestTrafficDoesNotProlongALostReplay(t *testing.T) {
	t.Parallel()
	d := newConfigured(t, broker.Both, 1, func(o *broker.Options) {
		durable(o)
		o.Topics = append(o.Topics, inboundTopics("t/nested:1")...)
	})
	c, suback := d.changeDuringReplay(packets.V5)
	c.Send(suback)
	mqtttest.Expect[*packets.Pingreq](c)
	c.Close()
	c = d.resume()
	d.sendRetained(c, "t/b=1")
	mqtttest.Expect[*packets.Pingreq](c)
	c.Publish("t/traffic", "1", 1, false)
	c.Send(new(packets.Pingresp))
	mqtttest.Expect[*packets.Subscribe](c) // for the nested topic, because the replay is over
	expectUnsubscribe(t, c, "t/nested")
	d.sendRetained(c, "t/a=off")
	d.expectLocal("t/a=off")
}

func TestReplayDoesNotEndOnADeadLink(t *testing.T) {
	t.Parallel()
	d := newConfigured(t, broker.Both, 1, func(o *broker.Options) { durable(o); o.Timeout, o.KeepAlive = 2*time.Second, 5*time.Second })
	c, suback := d.changeDuringReplay(packets.V5)
	c.Send(suback)
	mqtttest.Expect[*packets.Pingreq](c)
	mqtttest.Expect[*packets.Pingreq](c) // for keep-alive, after Timeout has passed
	c.Close()
	d.redeliverOff(d.resume(), 2)
	d.expectLocal("t/a=on")
}

func TestRedeliveredReplayDoesNotRevertChangesBeyondTheSendWindow(t *testing.T) {
	t.Parallel()
	for _, value := range []string{"on", ""} {
		d := newConfigured(t, broker.Both, 1, func(o *broker.Options) { durable(o); o.Inflight = 1 })
		c := d.connect()
		d.grant(c, "t/#", 1)
		d.sendRetained(c, "t/a=off")
		c.Close()
		c = d.connect()
		d.grant(c, "t/#", 1)
		d.must(d.local.Publish("t/first", nil, false, 1))
		first := expectAfterPings[*packets.Publish](t, c)
		d.must(d.local.Publish("t/a", []byte(value), true, 1))
		d.sendRetained(c, "t/a=off")
		c.Send(&packets.Puback{PacketID: first.PacketID})
		c.Send(&packets.Puback{PacketID: expectAfterPings[*packets.Publish](t, c).PacketID})
		d.sendRetained(c, "t/b=1") // the bridge has read the PUBACK
		c.Close()
		d.redeliverOff(d.resume(), 1)
		d.expectLocal("t/a=" + value)
	}
}

func TestChangedInboundTopics(t *testing.T) {
	t.Parallel()
	d := newConfigured(t, broker.In, 1, durable)
	c := d.connect()
	d.grant(c, "t/#", 1)
	d.sendRetained(c, "t/a=1")
	d.topic.Pattern, d.topic.Local = "t/+", "here/"
	d.must(d.bridge.Change(d.options()))
	c = d.resume()
	d.grant(c, "t/+", 1)
	expectUnsubscribe(t, c, "t/#")
	d.sendRetained(c, "t/a=1")
	d.expectLocal("here/t/a=1")
}

// RabbitMQ replays nothing for a wildcard, and Mosquitto only what fits into its queue.
func TestValueMissingFromAReplayIsLookedUp(t *testing.T) {
	t.Parallel()
	d := newDiscarding(t, broker.Both, 1)
	d.must(d.local.Publish("t/a", []byte("old"), true, 1))
	c := d.connect()
	d.expect(c, "t/a=old")
	d.sendRetained(c, "t/b=1")
	c.Close()
	c = d.connect()
	d.grant(c, "t/#", 1)
	d.grant(c, "t/a", 0)
	c.Send(&packets.Publish{Topic: "t/a", Payload: []byte("new"), Retain: true})
	expectAfterPings[*packets.Unsubscribe](t, c)
	d.sendRetained(c, "t/b=1") // the replay is over, so this is a new message
	d.expectReceived(3)
	d.expectLocal("t/a=new")
}

func TestNestedTopicMissingFromAReplayIsRequested(t *testing.T) {
	t.Parallel()
	d := newConfigured(t, broker.In, 1, func(o *broker.Options) { o.Topics = inboundTopics("t/#:1 t/a:1 t/b:1 t/c/+:1") })
	c := d.connect()
	d.grant(c, "t/#", 1)
	d.sendRetained(c, "t/b=1")
	d.grant(c, "t/a", 0)
	expectUnsubscribe(t, c, "t/a")
	d.sendRetained(c, "t/a=1")
	d.expectLocal("t/a=1")
}

func TestRepeatedCommandIsNotTakenForAReplay(t *testing.T) {
	t.Parallel()
	d := newConfigured(t, broker.Both, 1, durable)
	for i := range int64(2) { // the remote broker has lost the session and its retained messages
		c := d.connect()
		d.grant(c, "t/#", 1)
		d.sendRetained(c, "t/door=open")
		d.expectReceived(i + 1)
		c.Close()
	}
}
