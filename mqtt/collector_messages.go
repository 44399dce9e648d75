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

// Collected is what a Collector learns about a message besides its PUBLISH.
type Collected struct {
	// ClientID and Username are the publisher's, "" for the server itself. The user name
	// of a retained message is not known.
	ClientID, Username string
	// At is when the server received it, to the microsecond, and is unique among the
	// messages of a connection; zero for a message that was retained before the
	// subscription.
	At time.Time
	// QoS and Retain are the publisher's.
	QoS    byte
	Retain bool
	// Inside reports whether it came from Collector.Add rather than from a client.
	Inside bool
	// Bridge reports whether the publisher has said that it is another broker's bridge, see
	// packets.Connect.Bridge. Only Choose and Skip see it, and not for retained messages.
	Bridge bool
	// Shared is shared by the calls to Choose for one message, which run sequentially: one call may leave
	// its results here for the next. It is nil for the first, and released after the last.
	Shared interface{ Release() }
}

// A collector gets publications with one more User Property, which comes first, so that
// no publisher can forge it. Its name is the publisher's ClientID, its value:
//
//	publication or not, QoS, RETAIN: a byte each
//	time in nanoseconds since 1970: 16 hexadecimal digits
//	user name
//
// So a queue in memory, the store and the connection need to know nothing of it.
const collectedHeaderSize = 3 + 16

// appendCollected appends that property to those of a PUBLISH.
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

// maximumStringSize is the length of the longest text in MQTT, in bytes.
const maximumStringSize = 1<<16 - 1

// sanitizeString is s reduced to what a packet can carry: hooks may have named the client.
func sanitizeString(s string, limit int) string {
	if strings.IndexByte(s, 0) >= 0 {
		s = strings.ReplaceAll(s, "\x00", "")
	}
	return strings.ToValidUTF8(s[:min(len(s), limit)], "")
}

var errNotCollected = errors.New("mqtt: the message does not say where it comes from: it was not sent to a collector")

// TakeCollected reads the metadata of a PUBLISH that a Collector received, and
// removes it from the packet, which is then as it was published.
func TakeCollected(pk *packets.Publish) (about Collected, err error) {
	user := pk.Properties.User
	if len(user) == 0 || len(user[0].Value) < collectedHeaderSize {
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

// collect gives a publication to collectors, filtered by Choose where that is set, and
// returns how many got something.
func (pub *publication) collect(rt *route) int {
	r, to := pub.router, rt.collectors
	about := r.collectorScratch.begin(pub)
	n, all := 0, r.collectorScratch.all[:0]
	var view *packets.Publish // made if one of them asks
	for i, choose := range rt.collectorPlan(r.server).choose {
		if choose == nil {
			o := to[i].session.collector.options.Load()
			if o != nil && view == nil && o.Skip != nil {
				view = r.collectorScratch.asPacket(pub)
			}
			if o == nil || o.Skip != nil && o.Skip(view, about) { // nil: it is being removed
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

// collectWithMetadata gives a publication to collectors, with its metadata.
func (pub *publication) collectWithMetadata(to []receiver, about *Collected) int {
	r, annotated := pub.router, *pub
	properties := append(appendCollected(r.collectorScratch.properties[:0], about), pub.properties...)
	r.collectorScratch.properties = properties
	annotated.properties, annotated.frame, annotated.message, annotated.queued = properties, nil, nil, nil
	if pub.message != nil { // which has a copy of the payload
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
			annotated.qos, annotated.durability = 1, DurabilityNone // nobody waits for it
		}
		annotated.deliver(rc)
	}
	if r.txn != nil && len(r.txn.refs) > 0 {
		r.txn.enqueue(r.server, annotated.stored())
	}
	return len(to)
}

// keepsQoS0 reports whether messages of QoS 0 wait for the collector; c may be nil.
func (c *Collector) keepsQoS0() bool {
	if c == nil {
		return false
	}
	o := c.options.Load()
	return o != nil && !o.TransientQoS0
}

// wantsRetained reports whether the collector gets a retained message for a new subscription:
// not its own.
func (c *Collector) wantsRetained(m *Message) bool {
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

// retainedMetadata is what is known of a retained message.
func (c *Collector) retainedMetadata(m *Message) Collected {
	about := Collected{ClientID: m.Origin, QoS: m.QoS, Retain: true}
	if about.ClientID == c.server.inline.clientID {
		about.ClientID = ""
	}
	return about
}

// annotateRetained turns the delivery of a retained message for a new subscription into one
// for a collector.
func (c *Collector) annotateRetained(d *delivery) {
	m := *d.msg
	about := c.retainedMetadata(&m)
	m.properties = append(appendCollected(nil, &about), m.properties...)
	d.msg, d.qos = &m, max(1, d.qos)
}

// Add appends a message from the program itself to the collector's queue, such as an event,
// in order with the other messages. Nobody else gets it. Add does not wait for anyone, and
// the message is stored soon after. The topic need not be one that can be subscribed to.
func (c *Collector) Add(pk *packets.Publish, about Collected) error {
	s := c.server
	sess := s.registry.find(c.clientID)
	if sess == nil || c.isRemoved() {
		return ErrNoSession
	}
	in := &inbound{router: router{server: s, now: s.clock.now()}, client: s.inline}
	defer in.flush()
	defer in.commitRemaining()
	pub := publication{router: &in.router, qos: 1, durability: DurabilityNone, topic: strings.Clone(pk.Topic), payload: pk.Payload}
	if !pk.Properties.Empty(packets.TypePublish) {
		var err error
		if pub.properties, err = appendForwarded(nil, pk.Properties); err != nil {
			return err
		}
	}
	about.Inside = true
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

// forCollectors are the hooks that concern a collector: those that see or change what it
// publishes, and none that decides about access.
func (set *hookSet) forCollectors() *hookSet {
	return &hookSet{
		generation: set.generation, onSelectSubscribers: set.onSelectSubscribers, onPublish: set.onPublish,
		onPublished: set.onPublished, onRouted: set.onRouted, onRetainMessage: set.onRetainMessage,
	}
}

// collectorScratch is the memory that a router uses again for each publication to collectors.
type collectorScratch struct {
	properties     []byte     // as collectors get them
	all            []receiver // the collectors that do not choose
	*chooseScratch            // nil until there is a publication
}

// chooseScratch is what collectors that choose see, and what they have chosen.
type chooseScratch struct {
	packet      packets.Publish
	about       Collected
	receivedAt  instant         // router.now of the last publication
	republishes *republishState // nil until there is one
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

// nextTimestamp returns a time that no other message of the publisher's connection has.
func (cs *collectorScratch) nextTimestamp(pub *publication) time.Time {
	r := pub.router
	switch sess := pub.from.session.Load(); {
	case pub.isSparkplug():
		return pub.recordCollected()
	case sess != nil && sess.collector != nil:
		return sess.collector.nextTimestamp()
	case r.now != 0 && r.now == cs.receivedAt: // it was read with the previous one, so no need to read the clock
		r.lastTimestamp = r.lastTimestamp.Add(time.Microsecond)
	default:
		r.lastTimestamp, cs.receivedAt = r.server.clock.timestampAfter(r.lastTimestamp), r.now
	}
	return r.lastTimestamp
}

// nextTimestamp does the same for what a collector publishes: with shortcuts, many routers carry its messages.
func (c *Collector) nextTimestamp() time.Time {
	c.timestampMu.Lock()
	defer c.timestampMu.Unlock()
	c.lastTimestamp = c.server.clock.timestampAfter(c.lastTimestamp)
	return c.lastTimestamp
}

// asPacket returns a publication as a packet, valid until the next call.
func (cs *collectorScratch) asPacket(pub *publication) *packets.Publish {
	cs.packet = packets.Publish{Topic: pub.topic, Payload: pub.payload, QoS: pub.qos, Retain: pub.retain}
	if len(pub.properties) > 0 {
		cs.packet.Properties = decodeForwarded(pub.properties)
	}
	if pub.retain && pub.expires != 0 { // for those that mirror retained messages
		left := time.Duration(pub.expires - pub.router.server.clock.now())
		cs.packet.Properties.MessageExpiryInterval = uint32(min(max(1, (left+time.Second-1)/time.Second), 1<<32-1))
	}
	return &cs.packet
}

// collectPayloads gives a collector a message for each payload, or notes them for its shortcut.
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

// collectOne gives a collector the publication with another payload.
func (pub *publication) collectOne(payload []byte, to receiver, about *Collected) {
	chosen := *pub
	chosen.payload, chosen.frame, chosen.message, chosen.queued = payload, nil, nil, nil
	chosen.collectWithMetadata([]receiver{to}, about)
}
