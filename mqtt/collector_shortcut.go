package mqtt

import (
	"errors"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// shortcut is a payload that a collector has chosen, and may publish without going through its
// queue, see CollectorOptions.Shortcut.
type shortcut struct {
	to      receiver
	options *CollectorOptions
	payload []byte
}

// shortcuts are those of a router's publication, and what it needs to take them.
type shortcuts struct {
	all     []shortcut
	about   Collected
	packet  packets.Publish
	client  *Client                      // the collector's, of the one that is being taken
	publish func(*packets.Publish) error // publishShortcut, made once

	// What the router has for its own client, it has a second time for collectors.
	last    *route
	routes  map[string]*route
	held    int
	forward []byte
}

func (x *collecting) noteShortcut(s shortcut) {
	if x.shortcuts == nil {
		x.shortcuts = new(shortcuts)
	}
	x.shortcuts.all = append(x.shortcuts.all, s)
}

// takeShortcuts has collectors publish their output for a routed publication, or else delivers
// it to them normally. What they publish is part of the publisher's commit, and takes no
// shortcut itself: so one message costs its publisher a bounded time.
func (in *inbound) takeShortcuts(pub *publication, sent *packets.Publish) {
	x := in.collecting.shortcuts
	if x.publish == nil {
		x.publish = in.publishShortcut
	}
	x.about = in.collecting.about
	for _, s := range x.all {
		if x.client = s.to.session.idleCollector(); x.client != nil {
			x.packet = *in.collecting.show(pub)
			x.packet.Payload, x.packet.Properties.MessageExpiryInterval = s.payload, 0
			if sent.Properties.Has(packets.PropMessageExpiryInterval) {
				x.packet.Properties.MessageExpiryInterval = sent.Properties.MessageExpiryInterval
				x.packet.Properties.Set(packets.PropMessageExpiryInterval)
			}
			if s.options.Shortcut(&x.packet, &x.about, x.publish) {
				continue
			}
		}
		pub.collectOne(s.payload, s.to, &x.about)
	}
	clear(x.all)
	if x.all, x.client, x.packet.Payload = x.all[:0], nil, nil; cap(x.all) > keptShortcuts {
		x.all = nil
	}
}

// keptShortcuts is how many shortcuts a connection keeps memory for.
const keptShortcuts = 128

// idleCollector returns the connection of a collector's session if a message would not overtake
// others by a shortcut, and the store is healthy. Otherwise it returns nil.
func (s *session) idleCollector() *Client {
	s.mu.Lock()
	defer s.unlock()
	if s.queued() > 0 || s.window.used > 0 || s.server.repair.down.Load() {
		return nil
	}
	return s.online.Load()
}

var errNoShortcut = errors.New("mqtt: the message must go through the collector's queue")

// publishShortcut publishes in a collector's name.
func (in *inbound) publishShortcut(pk *packets.Publish) error {
	x := in.collecting.shortcuts
	if pk.QoS > 1 || topics.ValidName(pk.Topic) != nil || mayExceed(pk, in.server.options.Capabilities.MaximumPacketSize) {
		return errNoShortcut
	}
	client, self := in.client, in.self
	in.client, in.self = x.client, nil // the publisher's No Local is not about this message
	x.swap(in)
	defer func() {
		in.client, in.self = client, self
		x.swap(in)
	}()
	if err := in.acceptable(pk); err != nil {
		return err
	}
	rt := in.lookup(pk.Topic)
	pk.Topic = rt.topic
	pub := publication{router: &in.router, from: x.client, sentQoS: pk.QoS}
	_, err := in.distribute(x.client.hooks(), &pub, rt, pk, nil)
	if err == nil {
		in.traffic.qosIn[pk.QoS]++
	}
	return err
}

// swap exchanges what in has for its own client with what it has for collectors.
func (x *shortcuts) swap(in *inbound) {
	x.last, in.last = in.last, x.last
	x.routes, in.routes = in.routes, x.routes
	x.held, in.held = in.held, x.held
	x.forward, in.forward = in.forward, x.forward
}

// mayExceed reports whether a packet comes near a size, without encoding it.
func mayExceed(pk *packets.Publish, most uint32) bool {
	p := &pk.Properties
	size := 64 + len(pk.Topic) + len(pk.Payload) + len(p.ContentType) + len(p.ResponseTopic) + len(p.CorrelationData)
	for _, u := range p.User {
		size += 5 + len(u.Key) + len(u.Value)
	}
	return most > 0 && uint64(size) > uint64(most)
}
