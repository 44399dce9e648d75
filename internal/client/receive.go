package client

import (
	"errors"
	"fmt"
	"io"

	"github.com/linnetmq/linnet/packets"
)

// read receives until the connection ends. Started by Connect.
func (c *Client) read() {
	for {
		pk, err := c.reader.ReadPacket()
		c.unanswered.Store(false)
		if err == nil {
			err = c.handle(pk)
		}
		if err != nil {
			c.finish(describeEOF(err))
			return
		}
	}
}

// describeEOF turns the end of the stream into a descriptive error.
func describeEOF(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return ErrClosedByServer
	}
	return err
}

func (c *Client) handle(pk packets.Packet) error {
	switch pk := pk.(type) {
	case *packets.Publish:
		return c.handlePublish(pk)
	case *packets.Pubrel:
		return c.handlePubrel(pk)
	case *packets.Puback:
		return c.complete(pk.PacketID, packets.TypePuback, result{codes: []packets.Code{pk.Code}, reason: pk.Properties.ReasonString})
	case *packets.Pubrec:
		return c.handlePubrec(pk)
	case *packets.Pubcomp:
		return c.complete(pk.PacketID, packets.TypePubcomp, result{codes: []packets.Code{pk.Code}, reason: pk.Properties.ReasonString})
	case *packets.Suback:
		return c.complete(pk.PacketID, packets.TypeSuback, result{codes: pk.Codes, reason: pk.Properties.ReasonString})
	case *packets.Unsuback:
		return c.complete(pk.PacketID, packets.TypeUnsuback, result{codes: pk.Codes, reason: pk.Properties.ReasonString})
	case *packets.Pingresp:
		return nil
	case *packets.Disconnect:
		return &DisconnectedError{Code: pk.Code, Reason: pk.Properties.ReasonString}
	}
	return fmt.Errorf("unexpected %s from the server", pk.Type())
}

// handlePublish delivers a message and acknowledges it. A QoS 2 message is delivered only once, however often
// it is resent before it is released [MQTT-4.3.3-10].
func (c *Client) handlePublish(pk *packets.Publish) error {
	if err := c.resolveAlias(pk); err != nil {
		return err
	}
	c.receiving <- struct{}{}
	defer func() { <-c.receiving }()
	_, duplicate := c.inbound[pk.PacketID]
	if (pk.QoS < 2 || !duplicate) && !c.deliver(pk) {
		return nil // unacknowledged, so it stays in the session
	}
	switch pk.QoS {
	case 1:
		return c.write(&packets.Puback{PacketID: pk.PacketID}) // [MQTT-4.3.2-4]
	case 2:
		c.inbound[pk.PacketID] = struct{}{}
		return c.write(&packets.Pubrec{PacketID: pk.PacketID}) // [MQTT-4.3.3-8]
	}
	return nil
}

func (c *Client) deliver(pk *packets.Publish) (accepted bool) {
	c.busy.Store(true)
	defer c.busy.Store(false)
	return c.accept(pk)
}

// resolveAlias records or resolves the message's Topic Alias.
func (c *Client) resolveAlias(pk *packets.Publish) error {
	alias := pk.Properties.TopicAlias
	switch {
	case alias == 0:
	case pk.Topic != "":
		c.aliases[alias] = pk.Topic
	case c.aliases[alias] == "":
		return fmt.Errorf("the server used Topic Alias %d before defining it", alias)
	default:
		pk.Topic = c.aliases[alias]
	}
	return nil
}

// handlePubrel completes the flow of an inbound QoS 2 message [MQTT-4.3.3-11].
func (c *Client) handlePubrel(pk *packets.Pubrel) error {
	ack := &packets.Pubcomp{PacketID: pk.PacketID}
	if _, known := c.inbound[pk.PacketID]; !known {
		ack.Code = packets.ErrPacketIDNotFound
	}
	delete(c.inbound, pk.PacketID)
	return c.write(ack)
}
