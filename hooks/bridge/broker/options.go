// Package broker is the bridge target for another MQTT broker. One connection carries messages in both
// directions. Outbound messages are sent in order, pipelined, and resent after a reconnect. Inbound messages
// are queued in a session on the remote broker, and are acknowledged once they are stored locally. The
// package depends on the bridge only through package bridge, and knows nothing about the configuration or the
// broker that it runs in.
package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// Direction specifies which way the messages of a Topic are forwarded.
type Direction byte

// The directions.
const (
	Out  Direction = iota // to the remote broker
	In                    // from the remote broker
	Both                  // both ways; a message is not sent back to where it came from
)

// Topic maps topics between the two brokers, like a "topic" line in mosquitto.conf(5). Local+x on this broker
// maps to Remote+x on the remote one, if Pattern matches x.
type Topic struct {
	// Pattern is a Topic Filter without the prefixes. If it is empty, the prefixes are two
	// complete topics that map to each other. With the Direction In it may begin with
	// $share/GROUP/: the bridge joins that Shared Subscription there, and gets its share.
	Pattern   string
	Direction Direction
	// QoS is the maximum QoS for forwarded messages. With 0, messages in transit are lost when the connection
	// fails.
	QoS byte
	// Local and Remote are the prefixes of Pattern on this broker and the remote one.
	Local, Remote string
	// HighPriority gives the outbound messages their own queue, which is sent first.
	HighPriority bool
}

// Options configures a Target. Zero values mean the defaults; URLs, ClientID and Topics are required.
type Options struct {
	// URLs are the addresses of the remote broker, one for each of its nodes: mqtt://host:1883,
	// mqtts://host:8883, ws://host/mqtt, wss://host/mqtt, quic://host:14567 or unix:///path. If one is
	// unreachable, the next is tried. The first is preferred: the bridge fails back to it as soon as it
	// accepts a connection.
	URLs []string
	// RoundRobin treats all URLs equally: there is no failback, and each reconnect starts with the URL after
	// the one last used.
	RoundRobin bool
	// TLS is used for mqtts, wss and quic. With nil, the system's certificate authorities are trusted.
	TLS *tls.Config
	// DialQUIC is required for quic URLs; set it to Dial from package listeners/quic. Programs that leave it
	// nil do not link QUIC.
	DialQUIC func(ctx context.Context, address string, from net.IP, config *tls.Config) (net.Conn, error)
	// LocalAddress is the local IP address to connect from. With "", the system chooses.
	LocalAddress string
	// Compression offers WebSocket's compression, permessage-deflate (RFC 7692). All URLs must be ws or wss. If the remote
	// broker declines, the connection is not compressed.
	Compression bool

	// ClientID identifies the bridge to the remote broker, and must be unique there.
	ClientID string
	// Username and Password are sent if either is set. Otherwise the URL's credentials are used.
	Username, Password string
	// CurrentPassword, if not nil, replaces Password. It is called for each connection attempt.
	CurrentPassword func() string

	// Version is the MQTT version. The default is 5.0, with a fallback to 3.1.1 if the broker rejects 5.0.
	// EndLoop overrides it.
	Version packets.Version
	// Ordinary makes MQTT 3 connect as an ordinary client. By default the connection identifies itself as a
	// bridge, as try_private does in mosquitto.conf(5), so that messages are not echoed back and retained
	// messages stay retained; if that is refused, it connects as an ordinary client.
	Ordinary bool
	// CleanStart makes the remote broker discard the subscriptions when the connection closes, so messages
	// are missed until the next connection.
	CleanStart bool
	// SessionExpiry is how long an MQTT 5.0 broker keeps the session after a disconnect; 0 means forever.
	SessionExpiry time.Duration

	// Topics lists what is forwarded. The first entry that matches a message applies.
	Topics []Topic
	// OfflineQueue specifies which messages are queued while there is no connection; by default, all.
	OfflineQueue OfflineQueue
	// RetainedSync specifies whether retained messages are synchronized after a reconnect.
	RetainedSync RetainedSync
	// NoRetain sends retained messages as ordinary ones. MQTT 5.0 brokers announce it
	// themselves if they do not support them.
	NoRetain bool
	// NoUnsubscribe skips the UNSUBSCRIBE for outgoing-only topics, which removes
	// subscriptions left by an earlier configuration.
	NoUnsubscribe bool

	// Inflight is the maximum number of unacknowledged outbound messages; default 1000. The remote broker's
	// Receive Maximum applies if it is lower.
	Inflight int
	// MaximumRate is the most messages to send per second; 0 means no limit.
	MaximumRate int
	// ReceiveMaximum is how many unacknowledged messages an MQTT 5.0 broker may send; 0: 65535.
	ReceiveMaximum uint16
	// MaximumPacketSize is the largest packet to send, in bytes. With 0, only the remote broker's limit
	// applies.
	MaximumPacketSize uint32

	// StateTopic holds a retained "1" on both brokers while the connection is up, and "0"
	// otherwise; "": $SYS/broker/connection/CLIENTID/state. StateHere publishes it only
	// locally, NoState nowhere.
	StateTopic string
	StateHere  bool
	NoState    bool

	// KeepAlive is the MQTT Keep Alive interval; default one minute, at least 5 s.
	KeepAlive time.Duration
	// Timeout limits one connection attempt, and the wait for an acknowledgment; default 30 s.
	Timeout time.Duration
	// RestartBase and RestartCap are the minimum and maximum reconnect backoff; default 1 s and 30 s. The
	// backoff has jitter, so that many bridges do not reconnect at once. If the two are equal, the delay is
	// constant.
	RestartBase, RestartCap time.Duration
	// Idle, if not 0, connects only while there is something to send, and disconnects
	// after being idle for this long. Incoming messages wait for the next connection.
	Idle time.Duration
	// Once disables reconnecting after a connection ends.
	Once bool
}

// withDefaults returns a validated copy with the defaults applied.
func (o *Options) withDefaults() (Options, error) {
	out := *o
	if out.ClientID == "" {
		return out, errors.New("bridge: ClientID is required and must be unique on the remote broker")
	}
	setDefault(&out.Inflight, 1000)
	setDefault(&out.ReceiveMaximum, 65535) // without the property, Mosquitto applies its own limit
	setDefault(&out.StateTopic, "$SYS/broker/connection/"+out.ClientID+"/state")
	setDefault(&out.KeepAlive, time.Minute)
	setDefault(&out.Timeout, 30*time.Second)
	setDefault(&out.RestartBase, time.Second)
	setDefault(&out.RestartCap, max(30*time.Second, out.RestartBase))
	switch {
	case out.Version != 0 && (out.Version < packets.V31 || out.Version > packets.V5):
		return out, fmt.Errorf("bridge: Version: unknown MQTT version %s; use 3.1, 3.1.1 or 5.0", out.Version)
	case out.Inflight < 1 || out.Inflight > MaximumInflight:
		return out, fmt.Errorf("bridge: Inflight is %d; must be 1 to %d", out.Inflight, MaximumInflight)
	case out.KeepAlive < 5*time.Second || out.KeepAlive > 65535*time.Second:
		return out, fmt.Errorf("bridge: KeepAlive is %s; must be 5 s to 65535 s", out.KeepAlive)
	case !out.NoState && topics.ValidName(out.StateTopic) != nil:
		return out, fmt.Errorf("bridge: StateTopic: %q: %w", out.StateTopic, topics.ValidName(out.StateTopic))
	case out.SessionExpiry < 0 || out.Timeout < 0 || out.Idle < 0 || out.RestartBase < 0:
		return out, errors.New("bridge: durations must not be negative")
	case out.OfflineQueue > QueueNone || out.OfflineQueue != QueueAll && out.Idle > 0:
		return out, errors.New("bridge: OfflineQueue must be one of its constants, and QueueAll if Idle is set")
	case out.MaximumRate < 0 || out.RetainedSync > SyncNever:
		return out, errors.New("bridge: MaximumRate must not be negative, and RetainedSync must be one of its constants")
	case out.RestartCap < out.RestartBase:
		return out, fmt.Errorf("bridge: RestartCap (%s) is less than RestartBase (%s)", out.RestartCap, out.RestartBase)
	case out.LocalAddress != "" && net.ParseIP(out.LocalAddress) == nil:
		return out, fmt.Errorf("bridge: LocalAddress: %q is not a valid IP address", out.LocalAddress)
	}
	return out, nil
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// parseURLs parses the remote broker's addresses.
func (o *Options) parseURLs() ([]client.Target, error) {
	if len(o.URLs) == 0 {
		return nil, errors.New("bridge: URLs: the remote broker's URL is required, for example mqtt://host:1883")
	}
	var all []client.Target
	for _, url := range o.URLs {
		t, err := client.ParseURL(url)
		if err != nil {
			return nil, fmt.Errorf("bridge: %w", err)
		}
		if t.DialQUIC = o.DialQUIC; t.Scheme == "quic" && o.DialQUIC == nil {
			return nil, errors.New("bridge: DialQUIC is required for a quic:// URL; set it to Dial from package listeners/quic")
		}
		if t.Compress = o.Compression; t.Compress && !t.IsWebSocket() {
			return nil, fmt.Errorf("bridge: Compression needs WebSocket; use a ws:// or wss:// URL for %s", t.Address)
		}
		all = append(all, t)
	}
	return all, nil
}
