package mqtt

import (
	"bytes"
	"errors"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// handlePackets handles the complete packets at the start of b and returns the number of bytes consumed.
func (in *inbound) handlePackets(b []byte) (used int, err error) {
	if in.session() == nil {
		if err := detectOtherProtocol(b); err != nil {
			return 0, err
		}
	} else if o := in.server.current.Load(); o != in.options {
		in.options, in.maximumPacketSize = o, int(o.packetSize(in.client.listener))
	}
	for used < len(b) {
		first, n, size, err := packets.ScanHeader(b[used:])
		if err != nil {
			return used, err
		}
		if n == 0 {
			return used, nil
		}
		if err := packets.CheckFlags(first); err != nil { // [MQTT-2.1.3-1]
			return used, err
		}
		if n+size > in.maximumPacketSize {
			err := errPacketSize("", uint(n+size), uint(in.maximumPacketSize))
			if in.session() == nil && packets.Type(first>>4) == packets.TypeConnect {
				in.client.reportRefusal(err) // without a CONNACK, because its version is unknown
			}
			return used, err
		}
		if used+n+size > len(b) {
			return used, in.handlePartial(first, b[used+n:], n+size)
		}
		if packets.Type(first>>4) == packets.TypeSubscribe && used+n+size < len(b) {
			together, err := in.subscribeTogether(b[used:])
			if used += together; err != nil && !errors.Is(err, errOutboundClosed) {
				return used, withCode(err)
			}
			if in.client.stopReason() != nil {
				return used, nil
			}
			if together > 0 {
				continue
			}
		}
		frame := b[used : used+n+size]
		used += n + size
		in.traffic.in[first>>4].add(len(frame))
		handle := in.handle
		if len(frame) > buffer.Large {
			handle = (*inbound).handleLarge
		}
		if err := handle(in, first, frame[n:], frame); err != nil && !errors.Is(err, errOutboundClosed) { // a reply that cannot be queued is no error: nobody would read it
			return used, withCode(err)
		}
		if in.wrote {
			in.pauseAfterWrite(len(frame))
		}
		if in.draining != nil {
			in.awaitDrain()
		}
		if in.client.Ending() && in.client.stopReason() != nil {
			return used, nil
		}
		if isRetainedQoS0(first) {
			in.client.kept().countRetainedQoS0()
		}
	}
	return used, nil
}

// handleConnected handles every packet after the CONNECT was accepted.
func (in *inbound) handleConnected(first byte, body, frame []byte) error {
	t := packets.Type(first >> 4)
	set := in.client.hooks()
	if set.onPacketRead != nil || set.onPacketProcessed != nil {
		return in.handleObserved(set, first, body)
	}
	if in.batchAck(first, body) {
		return nil
	}
	in.handleAckBatch()
	c := in.client
	if t == packets.TypePublish {
		if err := in.publish.Decode(first&15, body, c.version); err != nil {
			return err
		}
		return in.handlePublish(&in.publish, frame)
	}
	if t != packets.TypePubrel {
		in.queueAcks() // replies are sent in the order of the requests
	}
	pk, err := packets.Decode(first, body, c.version)
	if err != nil {
		return err
	}
	return in.dispatch(pk)
}

// handleObserved is the slow path for packets that OnPacketRead or OnPacketProcessed hooks must see.
func (in *inbound) handleObserved(set *hookSet, first byte, body []byte) error {
	pk, err := decodeForHooks(first, body, in.client.version)
	if err != nil {
		return err
	}
	pk, err = set.readPacket(in.client, pk)
	if errors.Is(err, ErrRejectPacket) {
		return nil
	}
	if err == nil {
		err = in.dispatch(pk)
	}
	for _, notify := range set.onPacketProcessed {
		notify(in.client, pk, err)
	}
	return err
}

// dispatch handles one decoded packet.
func (in *inbound) dispatch(pk packets.Packet) error {
	switch pk := pk.(type) {
	case *packets.Publish:
		return in.handlePublish(pk, nil)
	case *packets.Puback:
		return in.puback(pk)
	case *packets.Pubrec:
		return in.pubrec(pk)
	case *packets.Pubrel:
		return in.pubrel(pk)
	case *packets.Pubcomp:
		return in.pubcomp(pk)
	case *packets.Subscribe:
		return in.subscribe(pk)
	case *packets.Unsubscribe:
		return in.unsubscribe(pk)
	case *packets.Pingreq:
		return in.client.appendPacket(&packets.Pingresp{}) // [MQTT-3.12.4-1]
	case *packets.Disconnect:
		return in.disconnect(pk)
	case *packets.Auth:
		return in.reauthenticate(pk)
	case *packets.Connect: // [MQTT-3.1.0-2]
		return protocolErrorf(packets.ErrProtocolError, "received a second CONNECT")
	}
	return protocolErrorf(packets.ErrProtocolError, "a client must not send %s", pk.Type())
}

// disconnect handles DISCONNECT: the Will Message is discarded unless the
// client asks for it [MQTT-3.14.4-3].
func (in *inbound) disconnect(pk *packets.Disconnect) error {
	c := in.client
	if pk.Properties.Has(packets.PropSessionExpiryInterval) {
		wanted := pk.Properties.SessionExpiryInterval
		if c.sessionExpiry == 0 && wanted != 0 {
			return protocolErrorf(packets.ErrProtocolError, "DISCONNECT cannot set a Session Expiry Interval if it was 0 in CONNECT")
		}
		in.session().setExpiry(c, min(wanted, in.server.maximumSessionExpiry.Load()))
	}
	if pk.Code == packets.CodeSuccess {
		c.will.Store(nil)
	}
	c.stop(errDisconnected)
	return nil
}

// otherProtocols lists the prefixes of other protocols that may reach a listener,
// with what to do about each. None can start a CONNECT.
var otherProtocols = []struct{ start, says string }{
	{"PROXY ", "a PROXY protocol header, which this listener does not expect; set proxy_protocol on the listener, or disable the header in the proxy"},
	{"\r\n\r\n\x00\r\nQUIT\n", "a PROXY protocol header, which this listener does not expect; set proxy_protocol on the listener, or disable the header in the proxy"},
	{"\x16\x03", "a TLS handshake, but this listener does not use TLS; connect to a TLS port, or disable TLS in the client"},
	{"GET ", "an HTTP request; MQTT over WebSocket uses a separate port"},
}

// detectOtherProtocol immediately rejects a peer that does not speak MQTT. Parsed as MQTT, some of that input
// would look like an incomplete packet and hang until the CONNECT timeout.
func detectOtherProtocol(b []byte) error {
	for _, p := range otherProtocols {
		if bytes.HasPrefix(b, []byte(p.start)) {
			return protocolErrorf(packets.ErrMalformedPacket, "%s", p.says)
		}
	}
	return nil
}
