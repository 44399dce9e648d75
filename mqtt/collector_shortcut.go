package mqtt

import (
	"errors"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// republish is a payload that a collector has chosen, and may publish without going through its
// queue, see CollectorOptions.Shortcut.
type republish struct {
	to      receiver
	options *CollectorOptions
	payload []byte
}

// republishState are those of a router's publication, and what it needs to take them.
type republishState struct {
	all     []republish
	about   Collected
	packet  packets.Publish
	client  *Client                      // the collector's, of the one that is being taken
	publish func(*packets.Publish) error // publishAsCollector, made once

	// What the router has for its own client, it has a second time for collectors.
	last        *route
	routes      map[string]*route
	routeBytes  int
	propertyBuf []byte
}

func (rs *collectorScratch) addRepublish(s republish) {
	if rs.republishes == nil {
		rs.republishes = new(republishState)
	}
	rs.republishes.all = append(rs.republishes.all, s)
}

// republishInline has collectors publish their output for a routed publication, or else delivers
// it to them normally. What they publish is part of the publisher's commit, and takes no
// shortcut itself: so one message costs its publisher a bounded time.
func (in *inbound) republishInline(pub *publication, sent *packets.Publish) {
	rs := in.collectorScratch.republishes
	if rs.publish == nil {
		rs.publish = in.publishAsCollector
	}
	rs.about = in.collectorScratch.about
	for _, s := range rs.all {
		if rs.client = s.to.session.idleCollectorClient(); rs.client != nil {
			rs.packet = *in.collectorScratch.asPacket(pub)
			rs.packet.Payload, rs.packet.Properties.MessageExpiryInterval = s.payload, 0
			if sent.Properties.Has(packets.PropMessageExpiryInterval) {
				rs.packet.Properties.MessageExpiryInterval = sent.Properties.MessageExpiryInterval
				rs.packet.Properties.Set(packets.PropMessageExpiryInterval)
			}
			if s.options.Shortcut(&rs.packet, &rs.about, rs.publish) {
				continue
			}
		}
		pub.collectOne(s.payload, s.to, &rs.about)
	}
	clear(rs.all)
	if rs.all, rs.client, rs.packet.Payload = rs.all[:0], nil, nil; cap(rs.all) > maximumIdleRepublishes {
		rs.all = nil
	}
}

// maximumIdleRepublishes is how many shortcuts a connection keeps memory for.
const maximumIdleRepublishes = 128

// idleCollectorClient returns the connection of a collector's session if a message would not overtake
// others by a shortcut, and the store is healthy. Otherwise it returns nil.
func (s *session) idleCollectorClient() *Client {
	s.mu.Lock()
	defer s.unlock()
	if s.queued() > 0 || s.window.used > 0 || s.server.repair.down.Load() {
		return nil
	}
	return s.online.Load()
}

var errNeedsQueue = errors.New("mqtt: the message must go through the collector's queue")

// publishAsCollector publishes in a collector's name.
func (in *inbound) publishAsCollector(pk *packets.Publish) error {
	rs := in.collectorScratch.republishes
	if pk.QoS > 1 || topics.ValidName(pk.Topic) != nil || mayExceed(pk, in.server.options.Capabilities.MaximumPacketSize) {
		return errNeedsQueue
	}
	client, self := in.client, in.self
	in.client, in.self = rs.client, nil // the publisher's No Local is not about this message
	rs.swap(in)
	defer func() {
		in.client, in.self = client, self
		rs.swap(in)
	}()
	if err := in.checkCapabilities(pk); err != nil {
		return err
	}
	rt := in.lookup(pk.Topic)
	pk.Topic = rt.topic
	pub := publication{router: &in.router, from: rs.client, sentQoS: pk.QoS}
	_, err := in.distribute(rs.client.hooks(), &pub, rt, pk, nil)
	if err == nil {
		in.traffic.qosIn[pk.QoS]++
	}
	return err
}

// swap exchanges what in has for its own client with what it has for collectors.
func (rs *republishState) swap(in *inbound) {
	rs.last, in.last = in.last, rs.last
	rs.routes, in.routes = in.routes, rs.routes
	rs.routeBytes, in.routeBytes = in.routeBytes, rs.routeBytes
	rs.propertyBuf, in.propertyBuf = in.propertyBuf, rs.propertyBuf
}

// mayExceed reports whether a packet comes near a size, without encoding it.
func mayExceed(pk *packets.Publish, limit uint32) bool {
	p := &pk.Properties
	size := 64 + len(pk.Topic) + len(pk.Payload) + len(p.ContentType) + len(p.ResponseTopic) + len(p.CorrelationData)
	for _, u := range p.User {
		size += 5 + len(u.Key) + len(u.Value)
	}
	return limit > 0 && uint64(size) > uint64(limit)
}
