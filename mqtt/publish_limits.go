package mqtt

import (
	"fmt"
	"math"

	"github.com/linnetmq/linnet/packets"
)

// Options.messageLimits decides which limits apply to the clients of a listener, and messageLimits.exceededBy is the one
// check of a message against them. Wills, commands and messages from the Go API use that check, and so do CoAP and
// "linnet why" through dryRunner.
//
// A PUBLISH is checked in stages, each with the facts that matter there:
//
//	packet size     before the packet is read, like that of any packet  the connection is closed
//	QoS and Retain  publisher.checkCapabilities                         the connection is closed
//	payload size    publisher.checkPayload                              the message is refused
//
// The connection stays open after a large payload, because a CONNACK cannot announce that limit.

// messageLimits are the limits for the messages of one client.
type messageLimits struct {
	packetSize, payloadSize uint // in bytes
	qos                     byte
	retain                  bool // whether Retain may be set
}

// limitKind names one of the messageLimits.
type limitKind byte

const (
	noLimitExceeded limitKind = iota
	packetSizeLimit
	qosLimit
	retainLimit
	payloadSizeLimit
)

// exceededBy returns the first limit that m exceeds. It is separate from check so that it is inlined.
func (l *messageLimits) exceededBy(m MessageSummary) limitKind {
	switch {
	case m.PacketSize > l.packetSize:
		return packetSizeLimit
	case m.QoS > l.qos: // [MQTT-3.2.2-11] [MQTT-3.2.2-12]
		return qosLimit
	case m.Retain && !l.retain: // [MQTT-3.2.2-13] [MQTT-3.2.2-14]
		return retainLimit
	case m.PayloadSize > l.payloadSize:
		return payloadSizeLimit
	}
	return noLimitExceeded
}

// check returns the error for a message that exceeds a limit, or nil. prefix starts the error's text.
func (l *messageLimits) check(m MessageSummary, prefix string) error {
	switch l.exceededBy(m) {
	case packetSizeLimit:
		return errPacketSize(prefix, m.PacketSize, l.packetSize)
	case qosLimit:
		return protocolErrorf(packets.ErrQoSNotSupported, "%sQoS %d exceeds the maximum of %d", prefix, m.QoS, l.qos)
	case retainLimit:
		return protocolErrorf(packets.ErrRetainNotSupported, "%sretained messages are disabled", prefix)
	case payloadSizeLimit:
		return protocolErrorf(packets.ErrPacketTooLarge, "%spayload of %d bytes exceeds the maximum of %d", prefix, m.PayloadSize, l.payloadSize)
	case noLimitExceeded:
	}
	return nil
}

func errPacketSize(prefix string, size, limit uint) error {
	return protocolErrorf(packets.ErrPacketTooLarge, "%spacket of %d bytes exceeds the maximum of %d", prefix, size, limit)
}

// maximumPayload returns the size of the largest payload that is allowed in a packet with overhead other bytes.
func (l *messageLimits) maximumPayload(overhead uint) uint {
	return min(l.payloadSize, l.packetSize-min(overhead, l.packetSize))
}

// limitsOf returns the limits for the messages of c. The program's own messages may have any QoS and size, except that
// the payload limit applies to collectors.
func (o *Options) limitsOf(c *Client) messageLimits {
	l := o.messageLimits(c.listener)
	if c.inline {
		l.qos, l.packetSize = math.MaxUint8, math.MaxUint
		if !c.isCollector {
			l.payloadSize = math.MaxUint
		}
	}
	return l
}

// cachedLimits saves a publisher from looking up its listener's limits for every message.
type cachedLimits struct {
	messageLimits
	options *liveOptions // that the limits are from
	client  *Client      // that they apply to
}

func (p *publisher) loadLimits() {
	o := p.server.current.Load()
	p.limits = cachedLimits{o.limitsOf(p.client), o, p.client}
}

// checkCapabilities rejects a PUBLISH that uses a feature the server has declared unavailable.
func (p *publisher) checkCapabilities(pk *packets.Publish) error {
	if p.limits.options != p.server.current.Load() || p.limits.client != p.client {
		p.loadLimits()
	}
	m := MessageSummary{QoS: pk.QoS, Retain: pk.Retain}
	if p.limits.exceededBy(m) != noLimitExceeded {
		return p.limits.check(m, fmt.Sprintf("PUBLISH to %q: ", pk.Topic))
	}
	if len(pk.Properties.SubscriptionIDs) > 0 { // [MQTT-3.3.4-6]
		return protocolErrorf(packets.ErrProtocolError, "a PUBLISH from a client must not have a Subscription Identifier")
	}
	return nil
}

// refusesPayload reports whether checkPayload would fail. It is inlined, which saves a call for each message.
func (p *publisher) refusesPayload(payload []byte) bool {
	return p.limits.exceededBy(MessageSummary{PayloadSize: uint(len(payload))}) != noLimitExceeded
}

// checkPayload returns an error for a payload that exceeds a limit, and counts its message. The limits have been loaded.
func (p *publisher) checkPayload(payload []byte) error {
	err := p.limits.check(MessageSummary{PayloadSize: uint(len(payload))}, "")
	if err != nil {
		p.traffic.unchecked++
	}
	return err
}

// MessageSummary describes a message as far as the limits concern it. A field with its zero value exceeds no limit.
// With more than four fields, the compiler would no longer keep a MessageSummary in registers.
type MessageSummary struct {
	PacketSize, PayloadSize uint // in bytes
	QoS                     byte
	Retain                  bool
}
