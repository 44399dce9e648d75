package config

import (
	"slices"
	"strings"
)

// The protocols a Listener can have.
const (
	TCP        = "tcp"
	TLS        = "tls"
	WebSocket  = "ws"
	WebSockets = "wss"
	Unix       = "unix"
	QUIC       = "quic"
	CoAP       = "coap"
	CoAPs      = "coaps"
	HTTP       = "http"
	Sources    = "sources"
)

// Protocol is what a listener speaks.
type Protocol struct {
	Name    string // one of the constants
	Meaning string // in words, for people
	Scheme  string // of the URLs that the commands understand
	id      string // for its first listener without an ID
	address string // the default; "" if a listener must have its own
}

// protocols is the table of protocols.
var protocols = []Protocol{
	{TCP, "MQTT", "mqtt", "mqtt", "0.0.0.0:1883"},
	{TLS, "MQTT over TLS", "mqtts", "mqtts", "0.0.0.0:8883"},
	{WebSocket, "WebSocket", "ws", "websocket", "0.0.0.0:8083"},
	{WebSockets, "WebSocket over TLS", "wss", "websockets", "0.0.0.0:8084"},
	{Unix, "MQTT on a Unix socket", "unix", "unix", ""},
	{QUIC, "MQTT over QUIC", "quic", "quic", "0.0.0.0:14567"},
	{CoAP, "CoAP", "coap", "coap", "0.0.0.0:5683"},
	{CoAPs, "CoAP over DTLS", "coaps", "coaps", "0.0.0.0:5684"},
	{HTTP, "statistics, health", "http", "http", "127.0.0.1:8080"},
	{Sources, "HTTP sources", "http", "sources", "0.0.0.0:8090"},
}

// ProtocolInfo returns what is known of the listener's protocol; the zero value if it is unknown.
func (l *Listener) ProtocolInfo() Protocol {
	i := slices.IndexFunc(protocols, func(p Protocol) bool { return p.Name == l.Protocol })
	if i < 0 {
		return Protocol{}
	}
	p := protocols[i]
	if !l.ForClients() && l.Secure() {
		p.Scheme = "https"
	}
	return p
}

func protocolNames() (names []string) {
	for _, p := range protocols {
		names = append(names, p.Name)
	}
	return names
}

// defaultAddresses describes the default address of each protocol.
func defaultAddresses() string {
	var all []string
	for _, p := range protocols {
		if p.address != "" {
			all = append(all, p.address+" for "+p.Name)
		}
	}
	return strings.Join(all, ", ")
}
