package config

import (
	"math"
	"net/netip"
	"time"
)

// BridgeMQTT is an MQTT broker that a bridge connects to.
type BridgeMQTT struct {
	Addresses    []string // URLs
	RoundRobin   bool
	LocalAddress string
	TLS          BridgeTLS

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
	Retain         bool
	Unsubscribe    bool
	State          string // both, here or off
	StateTopic     string

	Member string // appended to the client identifier, since each member has its own connection
}

// BridgeTopic is what a bridge shares with an MQTT broker.
type BridgeTopic struct {
	Filter        string
	Direction     string // out, in or both
	QoS           byte
	Local, Remote string // prefixes
}

func (m *BridgeMQTT) keys() Keys {
	ks := Keys{
		{
			"addresses", reload, Words(&m.Addresses, "addresses like mqtt://host:1883", nil),
			"Where the broker is: mqtt://host:1883, mqtts://host:8883, ws://host/mqtt, wss://host/mqtt, quic://host:14567 or unix:///path. Of several the first that answers is used, and left again when one before it does.",
		},
		{"round_robin", reload, Boolean(&m.RoundRobin, false), "Whether all addresses are equal: a connection stays where it is, and the next begins with the address behind it."},
		{
			"topics", reload, ListOf("topic", &m.Topics, (*BridgeTopic).keys, func() []BridgeTopic { return nil }),
			"What is shared. The first that matches a message counts.",
		},
		{"client_id", reload, AnyText(&m.ClientID, "", "a text"), "Client identifier there, which no other client of that broker may have. Not given: the name of this machine, a dot and the name of the bridge."},
		{"username", reload, AnyText(&m.Username, "", "a text"), "User name there."},
	}
	ks = append(ks, secret("password", &m.Password, "Its password.")...)
	ks = append(ks, Keys{
		{"tls", reload, Group(m.TLS.keys()), "Certificates for mqtts, wss and quic."},
		{"local_address", reload, Checked(&m.LocalAddress, "", "an IP address", validIP), "Address of this machine to connect from. Not given: the system's choice."},
		{"version", reload, Choice(&m.Version, "auto", "auto", "5.0", "3.1.1", "3.1"), "Version of MQTT. auto: 5.0, or 3.1.1 with a broker that refuses it."},
		{
			"announce", reload, Boolean(&m.Private, true),
			"Whether MQTT 3 tells that a bridge connects, by which many brokers send nothing back to it and leave retained messages retained. If that is refused, the bridge connects without.",
		},
		{"clean_start", reload, Boolean(&m.CleanStart, false), "Whether the other broker forgets the subscriptions when the connection ends, and so all messages until the next one."},
		{
			"session_expiry", reload, or(Duration(&m.SessionExpiry, 0, time.Second, math.MaxUint32*time.Second, time.Second), &m.SessionExpiry, "never").defaulting("never"),
			"How long a broker of MQTT 5.0 keeps them for a bridge that is away.",
		},
		{"keep_alive", reload, Duration(&m.KeepAlive, time.Minute, 5*time.Second, 65535*time.Second, time.Second), "How long the connection may be silent before it is given up."},
		{"timeout", reload, Duration(&m.Timeout, 30*time.Second, time.Millisecond, time.Hour, 1), "How long an attempt to connect may take."},
		{"retry_minimum", reload, Duration(&m.RetryMinimum, time.Second, time.Millisecond, time.Hour, 1), "Shortest pause between attempts to connect. The pauses grow and are random, so that many bridges do not come back at once."},
		{"retry_maximum", reload, Duration(&m.RetryMaximum, 30*time.Second, time.Millisecond, 2*time.Hour, 1), "Longest pause. If it is the shortest too, all are so long."},
		{
			"start", reload, Choice(&m.Start, "automatic", "automatic", "lazy", "once"),
			"automatic: the connection is made again whenever it ends. lazy: it lasts only while there is something to send. once: it stays away when it has ended.",
		},
		{"idle_timeout", reload, Duration(&m.IdleTimeout, time.Minute, time.Second, day, 1), "With lazy: how long the connection lasts when there is nothing to send."},
		{"receive_maximum", reload, Number(&m.ReceiveMaximum, math.MaxUint16, 1, math.MaxUint16), "Messages that a broker of MQTT 5.0 may send before the first of them is stored here. Those that the bridge sends are bounded by window."},
		{
			"maximum_packet_size", reload, or(Size(&m.MaximumPacket, 0, 20, MaxPacketSize), &m.MaximumPacket, "off").defaulting("off"),
			"Largest packet to send, for a broker of MQTT 3; those of 5.0 say it themselves. What is larger is dropped, counted and logged.",
		},
		{"retain", reload, Boolean(&m.Retain, true), "Whether retained messages are retained there, too."},
		{"unsubscribe", reload, Boolean(&m.Unsubscribe, true), "Whether the bridge ends subscriptions there, as an earlier configuration may have left them, to topics that only go out now."},
		{"state", reload, Choice(&m.State, "both", "both", "here", "off"), "Where a retained message says whether the bridge is connected, 1 or 0: in both brokers, only in this one, or nowhere."},
		{"state_topic", reload, AnyText(&m.StateTopic, "", "a topic"), "Its topic. Not given: $SYS/broker/connection/CLIENT_ID/state."},
	}...)
	return ks
}

func (t *BridgeTopic) keys() Keys {
	return Keys{
		{
			"filter", reload, AnyText(&t.Filter, "", "a topic filter like sensors/#"),
			"Topic filter behind the prefixes. Not given: the prefixes are two whole topics, of which the one here is the other there. With direction in, $share/GROUP/ before it joins a shared subscription there.",
		},
		{"direction", reload, Choice(&t.Direction, "out", "out", "in", "both"), "out: from this broker to the other. in: from there to here."},
		{"qos", reload, Number(&t.QoS, 1, 0, 2), "Highest QoS with which messages go on. With 0, what is on the wire is lost when the connection is."},
		{"local_prefix", reload, AnyText(&t.Local, "", "a text like site1/"), "What topics begin with here, before what the filter matches."},
		{"remote_prefix", reload, AnyText(&t.Remote, "", "a text like site1/"), "What they begin with there."},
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
			v.add(Element(path+".addresses", i), "a password here would be shown with the configuration: write the login in username and password_file")
		}
	}
	if len(m.Topics) == 0 {
		v.add(path+".topics", "nothing is shared: write topics like [{filter: sensors/#}]")
	}
	if m.RetryMaximum < m.RetryMinimum {
		v.add(path+".retry_maximum", "it is less than retry_minimum: make it at least as long")
	}
	if (m.TLS.CertFile == "") != (m.TLS.KeyFile == "") {
		v.add(path+".tls", "a certificate needs both cert_file and key_file: name them")
	}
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
			t.Direction = "out"
			out = append(out, t)
		}
	}
	return out
}
