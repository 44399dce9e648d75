package mqtt

import (
	"errors"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// republish is a payload returned by Choose that the collector may republish inline, bypassing its queue. See
// CollectorOptions.Shortcut.
type republish struct {
	to      receiver
	options *CollectorOptions
	payload []byte
}

// republishState holds the pending republishes of a router's current publication, and the state needed to run
// them.
type republishState struct {
	all     []republish
	about   Collected
	dup     bool
	packet  packets.Publish
	client  *Client                      // the connection of the collector that is republishing
	publish func(*packets.Publish) error // publishAsCollector, bound once

	// A second route cache and property buffer, swapped in while publishing for collectors.
	last        *route
	routes      map[string]*route
	routeBytes  int
	propertyBuf []byte
	limits      cachedLimits
}

func (rs *collectorScratch) addRepublish(s republish) {
	if rs.republishes == nil {
		rs.republishes = new(republishState)
	}
	rs.republishes.all = append(rs.republishes.all, s)
}

// republishInline lets collectors republish their output for a publication that has just been routed, and
// queues the message for those that cannot. What they publish joins the publisher's commit and is never
// republished inline in turn, which bounds the time that one message costs its publisher.
func (p *publisher) republishInline(pub *publication, sent *packets.Publish) {
	rs := p.collectorScratch.republishes
	if rs.publish == nil {
		rs.publish = p.publishAsCollector
	}
	rs.about, rs.dup = p.collectorScratch.about, pub.dup
	for _, s := range rs.all {
		if rs.client = s.to.session.idleCollectorClient(); rs.client != nil {
			rs.packet = *p.collectorScratch.asPacket(pub)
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

// maximumIdleRepublishes limits the capacity of the list that a connection keeps between publications.
const maximumIdleRepublishes = 128

// idleCollectorClient returns the collector's connection if it may republish inline: nothing is queued or in
// flight that would be overtaken, and the store is healthy. Otherwise it returns nil.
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
func (p *publisher) publishAsCollector(pk *packets.Publish) error {
	rs := p.collectorScratch.republishes
	if pk.QoS > 1 || topics.ValidName(pk.Topic) != nil || mayExceed(pk, p.server.current.Load().Capabilities.MaximumPacketSize) {
		return errNeedsQueue
	}
	client, self := p.client, p.self
	p.client, p.self = rs.client, nil // the publisher's No Local does not apply to this message
	rs.swap(p)
	defer func() {
		p.client, p.self = client, self
		rs.swap(p)
	}()
	if err := p.checkCapabilities(pk); err != nil {
		return err
	}
	rt := p.lookup(pk.Topic)
	pk.Topic = rt.topic
	pub := publication{router: &p.router, from: rs.client, sentQoS: pk.QoS, dup: rs.dup}
	_, err := p.distribute(rs.client.hooks(), &pub, rt, pk, nil)
	if err == nil {
		p.traffic.qosIn[pk.QoS]++
	}
	return err
}

// swap exchanges the route cache, property buffer and limits of p with those for collectors.
func (rs *republishState) swap(p *publisher) {
	rs.last, p.last = p.last, rs.last
	rs.routes, p.routes = p.routes, rs.routes
	rs.routeBytes, p.routeBytes = p.routeBytes, rs.routeBytes
	rs.propertyBuf, p.propertyBuf = p.propertyBuf, rs.propertyBuf
	rs.limits, p.limits = p.limits, rs.limits
}

// mayExceed reports whether a packet might be larger than limit, without encoding it.
func mayExceed(pk *packets.Publish, limit uint32) bool {
	p := &pk.Properties
	size := 64 + len(pk.Topic) + len(pk.Payload) + len(p.ContentType) + len(p.ResponseTopic) + len(p.CorrelationData)
	for _, u := range p.User {
		size += 5 + len(u.Key) + len(u.Value)
	}
	return limit > 0 && uint64(size) > uint64(limit)
}
