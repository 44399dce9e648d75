package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/linnetmq/linnet/packets"
)

const (
	keepAlive   = 5 * time.Minute
	payloadSize = 64
	willSize    = 4
)

// roles are the first lines of the user import.
const roles = `{"role":{"name":"device","rules":[{"allow":true,"action":"publish","topic":"devices/%u/#"},` +
	`{"allow":true,"action":"subscribe","topic":"devices/%u/#"},{"allow":true,"action":"subscribe","topic":"firmware/#"}]}}
{"role":{"name":"backend","rules":[{"allow":true,"action":"publish","topic":"#"},{"allow":true,"action":"subscribe","topic":"#"}]}}
`

// client is a device or a backend. fleet.mu guards it.
type client struct {
	number     int
	state      state
	hasSession bool
	willSeen   bool
	packetID   uint16
	unacked    int // its messages without a PUBACK

	link             *link
	stream, consumed uint32
	credit           int
	unsent, partial  []byte
}

type state byte

const (
	offline state = iota
	connecting
	online
	lost // its Will Message is expected
)

func (c *client) isBackend() bool { return c.number < backends }

func (c *client) role() string {
	if c.isBackend() {
		return "backend"
	}
	return "device"
}

// name scrambles the number, since real devices do not connect in the order in which their users are stored.
func (c *client) name() string {
	return c.role() + "-" + strconv.FormatUint(uint64(uint32(c.number)*2654435761), 16)
}

func (c *client) topic(last string) string { return "devices/" + c.name() + "/" + last }

func (c *client) nextPacketID() uint16 {
	c.packetID = c.packetID%65535 + 1
	return c.packetID
}

func (f *fleet) send(c *client, pk packets.Packet) {
	var err error
	if c.unsent, err = pk.Append(c.unsent, packets.V5); err != nil {
		f.fail(err)
	}
	c.flush()
}

func (f *fleet) sendConnect(c *client) {
	pk := &packets.Connect{Version: packets.V5, ClientID: c.name(), KeepAlive: uint16(keepAlive / time.Second)}
	if f.password != "" {
		pk.Username, pk.UsernameFlag, pk.Password, pk.PasswordFlag = c.name(), true, []byte(f.password), true
	}
	pk.Properties.SessionExpiryInterval = 7 * 24 * 3600
	if c.isBackend() {
		pk.Properties.ReceiveMaximum = 65535
		c.grant(16 * initialWindow)
	} else {
		pk.WillFlag, pk.Will = true, packets.Will{Topic: c.topic("status"), QoS: 1, Payload: binary.BigEndian.AppendUint32(nil, uint32(c.number))}
	}
	if f.send(c, pk); c.link.sockets && !c.hasSession { // without waiting for the CONNACK, which shortens the run
		f.sendSubscribe(c)
	}
}

// sendSubscribe subscribes a device to its own commands, and to a filter that all devices have.
func (f *fleet) sendSubscribe(c *client) {
	first, second := c.topic("commands/#"), "firmware/+"
	if c.isBackend() {
		first, second = "$share/backend/devices/+/telemetry", "$share/backend/devices/+/status"
	}
	f.send(c, &packets.Subscribe{PacketID: c.nextPacketID(), Subscriptions: []packets.Subscription{{Filter: first, QoS: 1}, {Filter: second, QoS: 1}}})
}

// receive handles the data of one frame.
func (f *fleet) receive(c *client, b []byte) error {
	if len(c.partial) > 0 {
		b = append(c.partial, b...)
	}
	for c.state != lost {
		first, n, size, err := packets.ScanHeader(b)
		if err != nil || n == 0 || n+size > len(b) {
			c.partial = append([]byte(nil), b...)
			return err
		}
		pk, err := packets.Decode(first, b[n:n+size], packets.V5)
		if err == nil {
			err = f.handlePacket(c, pk)
		}
		if err != nil {
			return err
		}
		b = b[n+size:]
	}
	return nil
}

func (f *fleet) handlePacket(c *client, pk packets.Packet) error {
	switch pk := pk.(type) {
	case *packets.Connack:
		switch {
		case pk.Code.Failed():
			return fmt.Errorf("connect: %w: %s", pk.Code, pk.Properties.ReasonString)
		case pk.SessionPresent:
			f.setOnline(c)
		case c.hasSession:
			return errors.New("the session was lost")
		case !c.link.sockets:
			f.sendSubscribe(c)
		}
	case *packets.Suback:
		if len(pk.Codes) != 2 || pk.Codes[0].Failed() || pk.Codes[1].Failed() {
			return fmt.Errorf("subscribe: %v", pk.Codes)
		}
		f.setOnline(c)
	case *packets.Puback:
		if pk.Code.Failed() {
			return fmt.Errorf("publish: %w", pk.Code)
		}
		return f.recordAck(flow{c, pk.PacketID})
	case *packets.Publish:
		f.send(c, &packets.Puback{PacketID: pk.PacketID})
		return f.recordDelivery(c, pk.Payload)
	case *packets.Pingresp:
	default:
		return fmt.Errorf("unexpected %s: %+v", pk.Type(), pk)
	}
	return nil
}
