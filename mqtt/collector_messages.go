package mqtt

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// Collected is the metadata that a Collector receives with each message.
type Collected struct {
	// ClientID and Username identify the publisher, and are "" for the server itself. The username of a
	// retained message is not known.
	ClientID, Username string
	// At is when the server received the message, to the microsecond. It is unique among the messages of a
	// connection, and zero for a message that was retained before the subscription.
	At time.Time
	// QoS and Retain are as published.
	QoS    byte
	Retain bool
	// Inside reports whether it came from Collector.Add rather than from a client.
	Inside bool
	// Bridge reports whether the publisher identified itself as another broker's bridge, see
	// packets.Connect.Bridge. It is set only for Choose and Skip, and not for retained messages.
	Bridge bool
	// Shared lets the Choose calls for one message, which run sequentially, share work such as a parsed
	// payload. It is nil for the first call, and is released after the last.
	Shared interface{ Release() }
}

// The metadata travels as an extra User Property. It comes first, so that no publisher can forge it. Its name
// is the publisher's ClientID, and its value is:
//
//	'p' (published) or 'i' (Collector.Add), QoS, RETAIN: one byte each
//	time in nanoseconds since 1970: 16 hexadecimal digits
//	username
//
// This way, queues, the store and the connection need no special support for it.
const collectedHeaderSize = 3 + 16

// appendCollected appends the metadata property to encoded PUBLISH properties.
func appendCollected(dst []byte, about *Collected) []byte {
	var at int64
	if !about.At.IsZero() {
		at = about.At.UnixNano() //arch:ok it is told
	}
	head := [collectedHeaderSize]byte{'p', '0' + about.QoS&3, '0'}
	if about.Inside {
		head[0] = 'i'
	}
	if about.Retain {
		head[2] = '1'
	}
	var ns [8]byte
	binary.BigEndian.PutUint64(ns[:], uint64(at))
	hex.Encode(head[3:], ns[:])
	name, value := sanitizeString(about.ClientID, maximumStringSize), sanitizeString(about.Username, maximumStringSize-collectedHeaderSize)
	dst = append(dst, byte(packets.PropUser), byte(len(name)>>8), byte(len(name)))
	dst = append(dst, name...)
	size := collectedHeaderSize + len(value)
	dst = append(dst, byte(size>>8), byte(size))
	return append(append(dst, head[:]...), value...)
}

// collectedQoS returns the QoS with which a message in a collector's queue was published.
func collectedQoS(m *Message) byte {
	p := m.properties
	if len(p) < 3 {
		return 0
	}
	head := 3 + int(binary.BigEndian.Uint16(p[1:])) + 2 // after the property's identifier, its name and the value's length
	if len(p) < head+collectedHeaderSize {
		return 0
	}
	return p[head+1] - '0'
}

// maximumStringSize is the maximum length of an MQTT string, in bytes.
const maximumStringSize = 1<<16 - 1

// sanitizeString makes s a valid MQTT string of at most limit bytes. A hook may have set the username to
// anything.
func sanitizeString(s string, limit int) string {
	if strings.IndexByte(s, 0) >= 0 {
		s = strings.ReplaceAll(s, "\x00", "")
	}
	return strings.ToValidUTF8(s[:min(len(s), limit)], "")
}

var errNotCollected = errors.New("mqtt: the message has no origin information because it was not sent to a collector")

// hasCollectedHeader tells the metadata from a publisher's own property, such as a traceparent, in a message that has none.
func hasCollectedHeader(value string) bool {
	return len(value) >= collectedHeaderSize && (value[0] == 'p' || value[0] == 'i') && value[1]-'0' <= 2 && value[2]-'0' <= 1
}

// TakeCollected removes the metadata from a PUBLISH that a Collector received, and returns it. The packet is
// then as it was published.
func TakeCollected(pk *packets.Publish) (about Collected, err error) {
	user := pk.Properties.User
	if len(user) == 0 || !hasCollectedHeader(user[0].Value) {
		return about, errNotCollected
	}
	head := user[0].Value
	var ns [8]byte
	if _, err := hex.Decode(ns[:], []byte(head[3:collectedHeaderSize])); err != nil {
		return about, errNotCollected
	}
	about = Collected{
		ClientID: user[0].Key, Username: head[collectedHeaderSize:],
		QoS: head[1] - '0', Retain: head[2] == '1', Inside: head[0] == 'i',
	}
	if at := int64(binary.BigEndian.Uint64(ns[:])); at != 0 {
		about.At = time.Unix(0, at) //arch:ok it was told
	}
	if pk.Properties.User = user[1:]; len(user) == 1 {
		pk.Properties.User = nil
	}
	return about, nil
}

// collect delivers a publication to the route's collectors, applying Skip and Choose, and returns how many
// received something.
func (pub *publication) collect(rt *route) int {
	r, to := pub.router, rt.collectors
	about := r.collectorScratch.begin(pub)
	n, all := 0, r.collectorScratch.all[:0]
	var view *packets.Publish // built on first use
	for i, choose := range rt.collectorPlan(r.server).choose {
		if choose == nil {
			o := to[i].session.collector.options.Load()
			if o != nil && view == nil && o.Skip != nil {
				view = r.collectorScratch.asPacket(pub)
			}
			if o == nil || o.Skip != nil && o.Skip(view, about) { // nil: it is being removed
				continue
			}
			if sess := r.server.postponedTo(o); sess != nil {
				all = append(all, receiver{session: sess, qos: to[i].qos})
				continue
			}
			if choose = o.Choose; choose == nil {
				all = append(all, to[i])
				continue
			}
		}
		if pub.repeated && pub.hadEarlierCopy(&to[i]) {
			continue
		}
		if view == nil {
			view = r.collectorScratch.asPacket(pub)
		}
		if payloads := choose(view, about); len(payloads) > 0 {
			pub.collectPayloads(payloads, &to[i])
			n++
		}
	}
	if about.Shared != nil {
		about.Shared.Release()
		about.Shared = nil
	}
	if len(all) > 0 {
		n += pub.collectWithMetadata(all, about)
	}
	clear(all)
	r.collectorScratch.all = all[:0]
	return n
}

// collectWithMetadata delivers a publication to collectors, with the metadata property prepended.
func (pub *publication) collectWithMetadata(to []receiver, about *Collected) int {
	r, annotated := pub.router, *pub
	properties := append(appendCollected(r.collectorScratch.properties[:0], about), pub.properties...)
	r.collectorScratch.properties = properties
	annotated.properties, annotated.frame, annotated.message, annotated.queued = properties, nil, nil, nil
	annotated.dup = pub.mayQueueRepeat()
	if pub.message != nil { // reuse its copy of the payload
		m := *pub.message
		m.properties = slices.Clone(properties)
		annotated.message = &m
	}
	for i := range to {
		rc := &to[i]
		if pub.hadEarlierCopy(rc) {
			continue
		}
		r.traffic.matched++
		if annotated.qos, annotated.durability = pub.qos, pub.durability; pub.qos == 0 && rc.session.collector.keepsQoS0() {
			annotated.qos, annotated.durability = 1, DurabilityNone // the publisher does not wait for this commit
		}
		if annotated.dup || rc.session.collector.repeats.before.Load() != 0 {
			annotated.deliverAmongRepeats(rc)
		} else {
			annotated.deliver(rc)
		}
	}
	if r.txn != nil && len(r.txn.refs) > 0 {
		annotated.enqueue()
	}
	return len(to)
}

// keepsQoS0 reports whether QoS 0 messages are queued for the collector; c may be nil.
func (c *Collector) keepsQoS0() bool {
	if c == nil {
		return false
	}
	o := c.options.Load()
	return o != nil && !o.TransientQoS0
}

// wantsRetained reports whether a retained message is delivered to a new subscription of the collector. Its
// own messages, and those that Skip rejects, are not.
func (c *Collector) wantsRetained(m *Message) bool {
	if c.isCovered(m.Topic) {
		return false
	}
	o := c.options.Load()
	if m.Origin == c.clientID || o == nil || o.Skip == nil {
		return m.Origin != c.clientID
	}
	about := c.retainedMetadata(m)
	pk := packets.Publish{Topic: m.Topic, Payload: m.Payload, QoS: m.QoS, Retain: true}
	if len(m.properties) > 0 {
		pk.Properties = decodeForwarded(m.properties)
	}
	return !o.Skip(&pk, &about)
}

// retainedMetadata returns the metadata that is known for a retained message.
func (c *Collector) retainedMetadata(m *Message) Collected {
	about := Collected{ClientID: m.Origin, QoS: m.QoS, Retain: true}
	if about.ClientID == c.server.inline.clientID {
		about.ClientID = ""
	}
	return about
}

// annotateRetained adds the metadata property to the delivery of a retained message.
func (c *Collector) annotateRetained(d *delivery) {
	m := *d.msg
	about := c.retainedMetadata(&m)
	m.properties = append(appendCollected(nil, &about), m.properties...)
	d.msg = &m
}

// Add queues a message from the program itself, such as the result of a timer, for this collector only, in order with its
// other messages. It does not block; the message is stored shortly afterward. The topic need not be a valid
// Topic Name. A queue without limits takes it until it exceeds its space by a quarter.
func (c *Collector) Add(pk *packets.Publish, about Collected) error {
	p := c.server.newPublisher(c.server.inline)
	defer p.finish()
	return c.add(p, pk, about, publication{mustQueue: true})
}

// Offer is like Add, for a message that must not displace published ones. A queue without limits drops it as it would
// drop a QoS 0 message.
func (c *Collector) Offer(pk *packets.Publish, about Collected) error {
	p := c.server.newPublisher(c.server.inline)
	defer p.finish()
	return c.add(p, pk, about, publication{})
}

// add queues a message as pub, which has only the flags that decide whether a full queue takes it.
func (c *Collector) add(p *publisher, pk *packets.Publish, about Collected, pub publication) error {
	sess := c.server.registry.find(c.clientID)
	if sess == nil || c.isRemoved() {
		return ErrNoSession
	}
	pub.router, pub.qos, pub.durability, pub.topic, pub.payload = &p.router, 1, DurabilityNone, strings.Clone(pk.Topic), pk.Payload
	if !pk.Properties.Empty(packets.TypePublish) {
		var err error
		if pub.properties, err = appendForwarded(nil, pk.Properties); err != nil {
			return err
		}
	}
	if seconds := pk.Properties.MessageExpiryInterval; seconds > 0 { // it is not among the forwarded properties
		pub.expires = c.server.clock.After(time.Duration(seconds) * time.Second)
	}
	about.Inside = true
	pub.dup = c.isRule() // a rule's timer can fire again after a crash
	pub.collectWithMetadata([]receiver{{session: sess, qos: 1}}, &about)
	return nil
}

// splitCollectors separates the collectors from the other receivers of a topic.
func splitCollectors(all []receiver) (others, collectors []receiver) {
	collects := func(rc receiver) bool { return rc.session != nil && rc.session.collector != nil }
	if !slices.ContainsFunc(all, collects) {
		return all, nil
	}
	for _, rc := range all {
		if collects(rc) {
			collectors = append(collectors, rc)
		}
	}
	return slices.DeleteFunc(all, collects), collectors
}

// forCollectors returns the hooks that apply to a collector: those that observe or modify what it publishes,
// but no access control hooks.
func (set *hookSet) forCollectors() *hookSet {
	return &hookSet{
		generation: set.generation, onSelectSubscribers: set.onSelectSubscribers, onPublish: set.onPublish,
		onPublished: set.onPublished, onRouted: set.onRouted, onRetainMessage: set.onRetainMessage,
	}
}

// collectorScratch holds buffers that a router reuses for each publication to collectors.
type collectorScratch struct {
	properties     []byte     // including the metadata property
	all            []receiver // the collectors without a Choose function
	*chooseScratch            // allocated on first use
}

// chooseScratch holds the arguments for Choose and Skip, and the pending republishes.
type chooseScratch struct {
	packet      packets.Publish
	about       Collected
	receivedAt  instant         // router.now of the last publication
	republishes *republishState // allocated on first use
}

// begin returns a publication's metadata for collectors, valid until the next call.
func (cs *collectorScratch) begin(pub *publication) *Collected {
	if cs.chooseScratch == nil {
		cs.chooseScratch = new(chooseScratch)
	}
	cs.about = Collected{At: cs.nextTimestamp(pub), QoS: pub.qos, Retain: pub.retain}
	if pub.from != pub.router.server.inline {
		cs.about.ClientID, cs.about.Username, cs.about.Bridge = pub.from.clientID, pub.from.username, pub.from.bridge
	}
	return &cs.about
}

// nextTimestamp returns a timestamp that is unique among the messages of the publisher's connection.
func (cs *collectorScratch) nextTimestamp(pub *publication) time.Time {
	r := pub.router
	switch sess := pub.from.session.Load(); {
	case pub.isSparkplug():
		return pub.recordCollected()
	case sess != nil && sess.collector != nil:
		return sess.collector.nextTimestamp()
	case r.now != 0 && r.now == cs.receivedAt: // same read as the previous message, so skip reading the clock
		r.lastTimestamp = r.lastTimestamp.Add(time.Microsecond)
	default:
		r.lastTimestamp, cs.receivedAt = r.server.clock.TimestampAfter(r.lastTimestamp), r.now
	}
	return r.lastTimestamp
}

// nextTimestamp returns a unique timestamp for a message that the collector publishes. It needs a lock
// because inline republishes run on the routers of many publishers.
func (c *Collector) nextTimestamp() time.Time {
	c.timestampMu.Lock()
	defer c.timestampMu.Unlock()
	c.lastTimestamp = c.server.clock.TimestampAfter(c.lastTimestamp)
	return c.lastTimestamp
}

// asPacket returns a publication as a packet, valid until the next call.
func (cs *collectorScratch) asPacket(pub *publication) *packets.Publish {
	cs.packet = packets.Publish{Topic: pub.topic, Payload: pub.payload, QoS: pub.qos, Retain: pub.retain}
	if len(pub.properties) > 0 {
		cs.packet.Properties = decodeForwarded(pub.properties)
	}
	if pub.retain && pub.expires != 0 { // for collectors that mirror retained messages
		left := time.Duration(pub.expires - pub.router.server.clock.Now())
		cs.packet.Properties.MessageExpiryInterval = uint32(min(max(1, (left+time.Second-1)/time.Second), 1<<32-1))
	}
	return &cs.packet
}

// collectPayloads delivers one message per payload to a collector, or records the payloads for an inline
// republish.
func (pub *publication) collectPayloads(payloads [][]byte, to *receiver) {
	cs, o := &pub.router.collectorScratch, to.session.collector.options.Load()
	for _, payload := range payloads {
		if pub.mayRepublish && o != nil && o.Shortcut != nil && !o.TransientQoS0 {
			cs.addRepublish(republish{*to, o, payload})
			pub.hasRepublishes = true
		} else {
			pub.collectOne(payload, *to, &cs.about)
		}
	}
}

// collectOne delivers the publication to a collector with a different payload.
func (pub *publication) collectOne(payload []byte, to receiver, about *Collected) {
	chosen := *pub
	chosen.payload, chosen.frame, chosen.message, chosen.queued = payload, nil, nil, nil
	chosen.collectWithMetadata([]receiver{to}, about)
}
