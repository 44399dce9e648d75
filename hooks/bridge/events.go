package bridge

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// eventTopic is the topic prefix of events in the session's queue. Clients cannot subscribe to these topics,
// because events are added to no other queue.
const eventTopic = "$events/"

// OnStarting forwards Started, before any other event of this run.
func (b *Bridge) OnStarting() {
	if b.wants(Started) {
		b.add(Started, mqtt.Collected{At: time.Now()}, &Details{})
	}
}

// OnSessionEstablished forwards Connected.
func (b *Bridge) OnSessionEstablished(cl *mqtt.Client, pk *packets.Connect) {
	if pk.Bridge {
		b.loops.addBridge(cl.ID())
	}
	b.emit(Connected, cl, func() *Details { return connectionDetails(cl) })
}

// OnDisconnect forwards Disconnected.
func (b *Bridge) OnDisconnect(cl *mqtt.Client, err error, _ bool) {
	b.emit(Disconnected, cl, func() *Details {
		d := connectionDetails(cl)
		if err != nil {
			d.Reason = err.Error()
		}
		return d
	})
}

// OnSubscribed forwards Subscribed, with the filters that were granted, if any were.
func (b *Bridge) OnSubscribed(cl *mqtt.Client, pk *packets.Subscribe, codes []packets.Code) {
	var granted []string
	for i, sub := range pk.Subscriptions {
		if i < len(codes) && !codes[i].Failed() {
			granted = append(granted, sub.Filter)
		}
	}
	if len(granted) > 0 {
		b.emit(Subscribed, cl, func() *Details { return &Details{Filters: granted} })
	}
}

// OnUnsubscribed forwards Unsubscribed.
func (b *Bridge) OnUnsubscribed(cl *mqtt.Client, pk *packets.Unsubscribe) {
	if pk.PacketID == 0 {
		return // the session has ended, which is an event of its own
	}
	b.emit(Unsubscribed, cl, func() *Details { return &Details{Filters: pk.Filters} })
}

func connectionDetails(cl *mqtt.Client) *Details {
	return &Details{Remote: cl.RemoteAddr(), Listener: cl.Listener(), Version: cl.Version(), CleanStart: cl.CleanStart()}
}

// emit queues a client event if the bridge forwards that kind. Inline clients produce no events.
func (b *Bridge) emit(e Event, cl *mqtt.Client, details func() *Details) {
	if !cl.Inline() && b.wants(e) {
		b.add(e, mqtt.Collected{ClientID: cl.ID(), Username: cl.Username(), At: time.Now()}, details())
	}
}

func (b *Bridge) wants(e Event) bool { return slices.Contains(b.Options().Events, e) }

// add queues an event. Like a QoS 0 message, it cannot make the queue refuse publishers.
func (b *Bridge) add(e Event, about mqtt.Collected, details *Details) {
	pk, err := (&Message{Event: e, Details: details}).toPublish()
	if err == nil {
		delivered("").attachTo(pk)
		err = b.collector.Offer(pk, about)
	}
	if err != nil {
		b.log.Warn("cannot queue event; event dropped", "event", string(e), "client_id", about.ClientID, "err", err)
	}
}

// enqueue appends a message or an event to the queue. The parts listed in skipped will not receive it.
func (b *Bridge) enqueue(m *Message, skipped delivered) error {
	pk, err := m.toPublish()
	if err != nil {
		return err
	}
	skipped.attachTo(pk)
	return b.collector.Add(pk, m.metadata())
}

func (m *Message) metadata() mqtt.Collected {
	return mqtt.Collected{ClientID: m.ClientID, Username: m.Username, At: m.At, QoS: m.QoS, Retain: m.Retain}
}

// escapedTopicPrefix is added to the topic of a message that would otherwise be mistaken for an event.
const escapedTopicPrefix = eventTopic + string(Published) + "/"

// toPublish encodes a message or an event as the PUBLISH that the bridge adds to its own queue.
func (m *Message) toPublish() (*packets.Publish, error) {
	if m.Details != nil && m.Event != Published {
		payload, err := json.Marshal(m.Details)
		return &packets.Publish{Topic: eventTopic + string(m.Event), Payload: payload}, err
	}
	pk := &packets.Publish{Topic: m.Topic, Payload: m.Payload, Properties: m.Properties}
	if strings.HasPrefix(m.Topic, eventTopic) {
		pk.Topic = escapedTopicPrefix + m.Topic
	}
	return pk, nil
}

// messageOf converts a PUBLISH from the session to a Message, and returns the parts of the target that
// already have it.
func messageOf(pk *packets.Publish) (m *Message, skipped delivered, err error) {
	about, err := mqtt.TakeCollected(pk)
	if err != nil {
		return nil, "", err
	}
	if about.Inside {
		skipped = takeDelivered(pk)
	}
	m, err = messageFrom(pk, &about)
	return m, skipped, err
}

func messageFrom(pk *packets.Publish, about *mqtt.Collected) (*Message, error) {
	m := &Message{
		Event: Published, At: about.At, ClientID: about.ClientID, Username: about.Username,
		Topic: pk.Topic, Payload: pk.Payload, QoS: about.QoS, Retain: about.Retain, Properties: pk.Properties,
	}
	if !about.Inside || !strings.HasPrefix(pk.Topic, eventTopic) {
		return m, nil
	}
	if topic, is := strings.CutPrefix(pk.Topic, escapedTopicPrefix); is {
		m.Topic = topic
		return m, nil
	}
	m.Event, m.Details = Event(strings.TrimPrefix(pk.Topic, eventTopic)), new(Details)
	m.Topic, m.Payload, m.Properties = "", nil, packets.Properties{}
	return m, json.Unmarshal(pk.Payload, m.Details)
}

var (
	_ mqtt.OnStarting           = (*Bridge)(nil)
	_ mqtt.OnSessionEstablished = (*Bridge)(nil)
	_ mqtt.OnDisconnect         = (*Bridge)(nil)
	_ mqtt.OnSubscribed         = (*Bridge)(nil)
	_ mqtt.OnUnsubscribed       = (*Bridge)(nil)
)
