package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"time"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/lease"
	"github.com/linnetmq/linnet/packets"
)

// connectParams holds the parts of a CONNECT that depend on what the remote broker supports.
type connectParams struct {
	version  packets.Version
	bridge   bool // see packets.Connect.Bridge
	stateQoS byte
	retain   bool // whether the state message is retained
}

// protocol names the version and the bridge flag. It is stored.
func (g connectParams) protocol() string {
	if g.bridge {
		return g.version.String() + " bridge"
	}
	return g.version.String()
}

func (t *Target) initialParams() connectParams {
	g := connectParams{version: t.o.Version, stateQoS: 1, retain: true}
	if g.version == 0 || t.looped.Load() {
		g.version = packets.V5
	}
	g.bridge = g.version < packets.V5 && !t.o.Ordinary
	return g
}

// fallback returns the parameters to try after g was rejected with err.
func (t *Target) fallback(g connectParams, err error) (next connectParams, ok bool) {
	refused, _ := errors.AsType[*client.RefusedError](err)
	malformed, _ := errors.AsType[*packets.Error](err) // the CONNACK of MQTT 3 has no properties
	switch {
	case refused != nil && refused.Code == packets.ErrQoSNotSupported && g.stateQoS > 0: // [MQTT-3.2.2-12]
		g.stateQoS = 0
	case refused != nil && refused.Code == packets.ErrRetainNotSupported && g.retain: // [MQTT-3.2.2-13]
		g.retain = false
	case refused != nil && refused.Code != packets.ErrUnsupportedProtocolVersion,
		refused == nil && malformed == nil && !errors.Is(err, client.ErrNoAnswer):
		return g, false
	case g.bridge:
		g.bridge = false
	case g.version == packets.V5 && t.o.Version != packets.V5:
		g.version, g.bridge = cmp.Or(t.o.Version, packets.V311), !t.o.Ordinary
	default:
		return g, false
	}
	return g, true
}

// handshake is the history of one address.
type handshake struct {
	accepted   connectParams // those of the last connection
	unanswered int           // how often they got no answer since
}

// recallHandshake keeps a bad link from causing a fallback after a restart or reload.
func (t *Target) recallHandshake(last *syncState) {
	for i := range t.servers {
		if g := t.initialParams(); t.servers[i].Address == last.Address && g.protocol() == last.Protocol {
			t.handshakes[i].accepted = g
		}
	}
}

// fallbackInterval is how many attempts without an answer it takes to stop relying on parameters that have worked.
const fallbackInterval = 5

// blamesNetwork records a failed attempt, and reports whether it is no reason for a fallback.
func (h *handshake) blamesNetwork(g connectParams, err error) bool {
	if g != h.accepted || !errors.Is(err, client.ErrNoAnswer) {
		return false
	}
	h.unanswered++
	return h.unanswered%fallbackInterval != 0
}

// connect tries the addresses until one accepts.
func (t *Target) connect(ctx context.Context) (*conn, error) {
	first := 0
	if t.o.RoundRobin {
		first = t.last + 1
	}
	var all error
	for i := range t.servers {
		t.last = (first + i) % len(t.servers)
		c, err := t.connectTo(ctx, t.last)
		if err == nil {
			c, err = t.compareAddresses(ctx, c)
		}
		if err == nil {
			return c, nil
		}
		if all != nil {
			err = fmt.Errorf("%w; %w", all, err)
		}
		all = err
	}
	return nil, all
}

// connectTo connects to one address, falling back to fewer features as necessary.
func (t *Target) connectTo(ctx context.Context, index int) (*conn, error) {
	return t.connectWithWill(ctx, index, t.sendsState())
}

func (t *Target) connectWithWill(ctx context.Context, index int, will bool) (*conn, error) {
	server := &t.servers[index]
	for g := t.initialParams(); ; {
		c, err := t.try(ctx, server, g, will)
		if errors.Is(err, client.ErrNoAnswer) && t.handshakes[index] == (handshake{}) { // a single lost CONNACK proves nothing
			c, err = t.try(ctx, server, g, will)
		}
		if err == nil {
			c.addrIndex, t.handshakes[index] = index, handshake{accepted: g}
			return c, nil
		}
		if t.handshakes[index].blamesNetwork(g, err) {
			return nil, t.explain(server, err)
		}
		next, ok := t.fallback(g, err)
		if _, refused := errors.AsType[*client.RefusedError](err); refused && !ok || next.version < packets.V5 {
			t.looped.Store(false) // Options.Version may have been set for a reason
		}
		if !ok {
			return nil, t.explain(server, err)
		}
		g = next
	}
}

func (t *Target) dial(ctx context.Context, server *client.Target) (net.Conn, error) {
	d := new(net.Dialer)
	if t.o.LocalAddress != "" {
		d.LocalAddr = &net.TCPAddr{IP: net.ParseIP(t.o.LocalAddress)}
	}
	return server.Dial(ctx, d, t.o.TLS)
}

func (t *Target) try(ctx context.Context, server *client.Target, g connectParams, will bool) (*conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, t.o.Timeout, fmt.Errorf("no response within %s", t.o.Timeout))
	defer cancel()
	stream, err := t.dial(ctx, server)
	if err != nil {
		return nil, err
	}
	watched := client.Watch(stream)
	stream = lease.Of(t.link).Conn(watched) // even a CONNECT would take the session from the next leader
	connack, reader, err := client.Handshake(ctx, stream, t.connectPacket(server, g, will))
	if err != nil {
		stream.Close() // the handshake error is the one to report
		return nil, fmt.Errorf("connect to %s: %w", server.Address, err)
	}
	reader.AllowAnyRefusal()
	return t.newConn(stream, watched, reader, connack, g), nil
}

// connectPacket builds the CONNECT packet.
func (t *Target) connectPacket(server *client.Target, g connectParams, will bool) *packets.Connect {
	pk := &packets.Connect{
		Version: g.version, Bridge: g.bridge, ClientID: t.o.ClientID, CleanStart: t.o.CleanStart,
		KeepAlive: uint16(t.o.KeepAlive / time.Second), Username: t.o.Username, Password: []byte(t.o.Password),
	}
	if t.o.CurrentPassword != nil {
		pk.Password = []byte(t.o.CurrentPassword())
	}
	if pk.Username == "" && len(pk.Password) == 0 {
		pk.Username, pk.Password = server.Username, []byte(server.Password)
	}
	if !t.o.CleanStart {
		pk.Properties.SessionExpiryInterval = math.MaxUint32 // never [MQTT-3.1.2.11.2]
		if t.o.SessionExpiry > 0 {
			pk.Properties.SessionExpiryInterval = uint32(min(t.o.SessionExpiry/time.Second, math.MaxUint32))
		}
	}
	pk.Properties.ReceiveMaximum = t.o.ReceiveMaximum
	if will {
		state := t.state(false)
		pk.WillFlag = true
		pk.Will = packets.Will{Topic: state.Topic, Payload: state.Payload, QoS: g.stateQoS, Retain: g.retain}
	}
	return pk
}

// sendsState reports whether the connection state is also published on the remote broker.
func (t *Target) sendsState() bool { return !t.o.NoState && !t.o.StateHere }
