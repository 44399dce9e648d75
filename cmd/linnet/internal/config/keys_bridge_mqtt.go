package config

import (
	"math"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"
)

// BridgeMQTT is an MQTT broker that a bridge connects to.
type BridgeMQTT struct {
	Addresses    []string // URLs
	RoundRobin   bool
	LocalAddress string
	Compression  bool
	TLS          ClientTLS

	ClientID       string
	Username       string
	Password       Secret
	Version        string // "5.0", "3.1.1", "3.1"; "auto": the newest that works
	Private        bool
	CleanStart     bool
	SessionExpiry  time.Duration // 0: never
	KeepAlive      time.Duration
	Timeout        time.Duration
	RetryMinimum   time.Duration
	RetryMaximum   time.Duration
	Start          string // automatic, lazy or once
	IdleTimeout    time.Duration
	ReceiveMaximum uint16
	MaximumPacket  uint32 // 0: as the other broker says
	Topics         []BridgeTopic
	OfflineQueue   string // all, except_qos0 or none
	SyncRetained   string // auto, always or never
	MaximumRate    int    // messages per second; 0: see Rate; -1: unlimited
	QueueBurst     int64
	Retain         bool
	Unsubscribe    bool
	State          string // both, here or off
	StateTopic     string
}

// BridgeTopic is what a bridge shares with an MQTT broker.
type BridgeTopic struct {
	Filter        string
	Direction     string // out, in or both
	QoS           byte
	Local, Remote string // prefixes
	Priority      string // normal or high
}

func (m *BridgeMQTT) keys() Keys {
	ks := Keys{
		{
			"addresses", Words(&m.Addresses, "URLs such as mqtt://host:1883", nil),
			"URLs of the remote broker: mqtt://host:1883, mqtts://host:8883, ws://host/mqtt, wss://host/mqtt, quic://host:14567 or unix:///path. The bridge " +
				"uses the first reachable address and fails back when an earlier one becomes reachable again.",
		},
		{"round_robin", Boolean(&m.RoundRobin, false), "Treat all addresses as equal. The bridge does not fail back, and each reconnect starts with " +
			"the next address in the list."},
		{
			"topics", ListOf("topic", &m.Topics, (*BridgeTopic).keys, func() []BridgeTopic { return nil }),
			"Topics to bridge. The first entry that matches a message applies.",
		},
		{"client_id", AnyText(&m.ClientID, "", "a string"), "Client ID on the remote broker, where it must be unique. Default: the host name, a dot and the bridge name. " +
			"The host name is stored when it is first used, so the ID stays the same on another host."},
		{"username", AnyText(&m.Username, "", "a string"), "Username on the remote broker."},
	}
	ks = append(ks, secret("password", &m.Password, "Password for username. A file is read again for each connection attempt.")...)
	ks = append(ks, Keys{
		{"tls", Group(m.TLS.keys()), "TLS settings for mqtts, wss and quic."},
		{"local_address", Checked(&m.LocalAddress, "", "an IP address", validIP), "Local IP address to connect from. Default: chosen by the operating system."},
		{"compression", Boolean(&m.Compression, false), "Compress the connection, if the remote broker accepts that (ws and wss addresses only)."},
		{"version", Choice(&m.Version, "auto", "auto", "5.0", "3.1.1", "3.1"), "MQTT version. auto tries 5.0 and falls back to 3.1.1 if the remote broker refuses it."},
		{
			"announce", Boolean(&m.Private, true),
			"With MQTT 3.x, identify the connection as a bridge (Mosquitto's try_private). Many brokers then do not echo messages back and preserve the retain " +
				"flag. If the remote broker refuses, the bridge connects as an ordinary client.",
		},
		{"clean_start", Boolean(&m.CleanStart, false), "Use a clean session. The remote broker then discards the subscriptions on disconnect, so " +
			"messages published while the bridge is disconnected are not received."},
		{
			"session_expiry", or(Duration(&m.SessionExpiry, 0, time.Second, math.MaxUint32*time.Second, time.Second), &m.SessionExpiry, "never").defaulting("never"),
			"How long a remote MQTT 5.0 broker keeps the session of a disconnected bridge.",
		},
		{"keep_alive", Duration(&m.KeepAlive, time.Minute, 5*time.Second, 65535*time.Second, time.Second), "Keep Alive interval, used to detect a dead connection."},
		{"timeout", Duration(&m.Timeout, 30*time.Second, time.Millisecond, time.Hour, 1), "Timeout for each connection attempt, and for an acknowledgment."},
		{"retry_minimum", Duration(&m.RetryMinimum, time.Second, time.Millisecond, time.Hour, 1), "Minimum delay between connection attempts. The delay " +
			"increases with random jitter, so that many bridges do not reconnect at the same time."},
		{"retry_maximum", Duration(&m.RetryMaximum, 30*time.Second, time.Millisecond, 2*time.Hour, 1), "Maximum delay between connection attempts. If it equals " +
			"retry_minimum, the delay is constant."},
		{
			"start", Choice(&m.Start, "automatic", "automatic", "lazy", "once"),
			"When to connect. automatic: reconnect whenever the connection is lost. lazy: connect only while there are messages to send. once: do not reconnect.",
		},
		{"idle_timeout", Duration(&m.IdleTimeout, time.Minute, time.Second, day, 1), "With start: lazy, how long an idle connection stays open."},
		{"receive_maximum", Number(&m.ReceiveMaximum, math.MaxUint16, 1, math.MaxUint16), "Maximum number of messages that a remote MQTT 5.0 broker " +
			"can send before the first is stored locally. Outgoing messages are limited by window."},
		{
			"maximum_packet_size", or(Size(&m.MaximumPacket, 0, 20, MaxPacketSize), &m.MaximumPacket, "off").defaulting("off"),
			"Maximum size of a packet sent to an MQTT 3.x broker; MQTT 5.0 brokers advertise their own limit. Larger messages are dropped, counted and logged.",
		},
		{
			"maximum_rate", bridgeRate(&m.MaximumRate),
			"Maximum number of messages sent per second on a connection; the rest stay queued. Set it below the quota of the remote broker. auto is 90 for AWS IoT Core, and otherwise off.",
		},
		{
			"sync_retained", Choice(&m.SyncRetained, "auto", "auto", "always", "never"),
			"Whether to keep retained messages equal on both brokers after an outage. auto: for inbound topics, only while they have few retained messages. " +
				"never: send no value twice, as for retained commands or on a metered link.",
		},
		{
			"offline_queue", Choice(&m.OfflineQueue, "all", "all", "except_qos0", "none"),
			"Which outbound messages are queued while the bridge is disconnected. If a retained message is discarded, the next connection sends its topic's current value.",
		},
		{
			"queue_burst", or(Size(&m.QueueBurst, 0, 1<<10, 1<<40), &m.QueueBurst, "off").defaulting("off"),
			"Additional room in the queue while the bridge is connected: this many bytes, and one message for each 128 of them.",
		},
		{"retain", Boolean(&m.Retain, true), "Preserve the retain flag on messages sent to the remote broker."},
		{"unsubscribe", Boolean(&m.Unsubscribe, true), "Unsubscribe on the remote broker from outgoing-only topics, to remove subscriptions left by an earlier configuration."},
		{"state", Choice(&m.State, "both", "both", "here", "off"), "Where to publish the connection state (1 or 0) as a retained message. both: on " +
			"both brokers. here: on the local broker only. off: do not publish it."},
		{"state_topic", AnyText(&m.StateTopic, "", "a topic"), "Topic for the connection state. Default: $SYS/broker/connection/CLIENT_ID/state."},
	}...)
	return ks
}

func (t *BridgeTopic) keys() Keys {
	return Keys{
		{
			"filter", AnyText(&t.Filter, "", "a topic filter such as sensors/#"),
			"Topic filter, appended to the prefixes. If it is omitted, local_prefix and remote_prefix are complete topics that map to each other. With " +
				"direction in, a leading $share/GROUP/ joins a shared subscription on the remote broker.",
		},
		{"direction", Choice(&t.Direction, "out", "out", "in", "both"), "Direction of the messages. out: from the local to the remote broker. in: " +
			"from the remote to the local broker. both: in both directions."},
		{"qos", Number(&t.QoS, 1, 0, 2), "Maximum QoS of forwarded messages. With 0, messages in transit are lost if the connection drops."},
		{"priority", Choice(&t.Priority, "normal", "normal", "high"), "With high, outbound messages go to a second queue, which is sent before the backlog " +
			"of the other topics."},
		{"local_prefix", AnyText(&t.Local, "", "a string such as site1/"), "Topic prefix on the local broker, placed before the filter."},
		{"remote_prefix", AnyText(&t.Remote, "", "a string such as site1/"), "Topic prefix on the remote broker, placed before the filter."},
	}
}

func validIP(text string) error {
	_, err := netip.ParseAddr(text)
	return err
}

func (m *BridgeMQTT) validate(v *validation, path string) {
	v.bridgeAddresses(path+".addresses", m.Addresses, "mqtt://host:1883")
	for i, address := range m.Addresses {
		if hasLogin(address) {
			v.add(Element(path+".addresses", i), "a password in the URL would be visible when the configuration is displayed; use username and password_file")
		}
		if scheme, _, _ := strings.Cut(address, "://"); m.Compression && scheme != WebSocket && scheme != WebSockets {
			v.add(Element(path+".addresses", i), "compression needs WebSocket; use a ws:// or wss:// address, or remove compression")
		}
	}
	if len(m.Topics) == 0 {
		v.add(path+".topics", "at least one topic is required, for example [{filter: sensors/#}]")
	}
	if m.Start == "lazy" && m.OfflineQueue != "all" {
		v.add(path+".offline_queue", "must be all with start: lazy, which connects only for queued messages")
	}
	if m.RetryMaximum < m.RetryMinimum {
		v.add(path+".retry_maximum", "must not be less than retry_minimum")
	}
	if (m.TLS.CertFile == "") != (m.TLS.KeyFile == "") {
		v.add(path+".tls", "cert_file and key_file must be set together")
	}
}

// awsIoTAddress matches the URL of an AWS IoT Core endpoint: https://docs.aws.amazon.com/general/latest/gr/iot-core.html.
var awsIoTAddress = regexp.MustCompile(`(?i)\.iot(-fips)?\.[a-z0-9-]+\.amazonaws\.com(\.cn)?([:/]|$)`)

// awsIoTRate is a little below the 100 messages per second that AWS IoT Core accepts on a connection. It discards the rest.
const awsIoTRate = 90

// Rate returns the most messages to send per second, or 0 for no limit.
func (m *BridgeMQTT) Rate() int {
	if m.MaximumRate == 0 && slices.ContainsFunc(m.Addresses, awsIoTAddress.MatchString) {
		return awsIoTRate
	}
	return max(m.MaximumRate, 0)
}

func bridgeRate(p *int) *Scalar {
	rate := or(Number(p, 0, 1, 1_000_000), p, "auto")
	return rate.orZero("off", func() bool { return *p < 0 }, func() { *p = -1 }).defaulting("auto")
}

func (m *BridgeMQTT) forRule(t *RuleTarget, suffix string) (topic string) {
	topics := []BridgeTopic{{Filter: "#", Direction: "out", QoS: 1}}
	if t.Topic == "" { // otherwise it is used as is
		topics = append(outgoing(m.Topics), topics...)
	}
	m.Topics, m.State = topics, "off"
	if m.ClientID != "" {
		m.ClientID += suffix
	}
	return t.Topic
}

// outgoing returns the outbound part of the topics that a bridge shares.
func outgoing(all []BridgeTopic) (out []BridgeTopic) {
	for _, t := range all {
		if t.Direction != "in" {
			t.Direction, t.Priority = "out", "normal" // a rule has its own queue and connection
			out = append(out, t)
		}
	}
	return out
}
