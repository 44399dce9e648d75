package config

import (
	"errors"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/origin"
)

func (l *Listener) keys() Keys {
	return Keys{
		{"id", restart, AnyText(&l.ID, "", "a unique name"), "Its name in log lines and figures. Not given: the protocol's, mqtt for the first of tcp."},
		{
			"protocol", restart, Choice(&l.Protocol, TCP, protocolNames()...),
			"What is spoken: MQTT over TCP, TLS, WebSocket (ws, wss), a Unix socket or QUIC (docs/quic.md); CoAP, plain or over DTLS (coap, coaps, docs/coap.md); http, statistics in JSON whose answer 200 is also a sign of health; or sources, posts of other services, see docs/sources.md.",
		},
		{
			"address", restart, AnyText(&l.Address, "", "host:port, or a path for protocol unix"),
			"Address of this machine and port, :1883 for every address, port 0 for a free one; of a Unix socket its path. " +
				"Not given: " + defaultAddresses() + ".",
		},
		{
			"anonymous", reload, Choice(&l.Anonymous, "", Everybody, Loopback, Nobody),
			"Who is admitted here without credentials. Not given: as access.anonymous says.",
		},
		{
			"ignore_users", restart, Boolean(&l.IgnoreUsers, false),
			"Whether user names and passwords do not count here: everybody is a client without credentials, which anonymous decides about.",
		},
		{
			"password_file", restart, File(&l.PasswordFile, ""),
			"File of users for clients of this listener, in place of access.password_file. The same name is the same user at every listener. " + reloadedDoc,
		},
		{
			"acl_file", restart, File(&l.ACLFile, ""),
			"File of access rules for clients of this listener, in place of access.acl_file. What no rule allows is refused here. " + reloadedDoc,
		},
		{
			"client_ids", restart, Checked(&l.ClientIDs, "", clientIDsWant, validClientIDs),
			"Which client identifiers a user may have here, in place of access.client_ids; * for every one.",
		},
		{"path", restart, Checked(&l.Path, "", "a path like /mqtt, or * for every path", ValidPath), "Of ws and wss: the path that clients ask for. Not given: /mqtt. * stands for every path."},
		{
			"origins", restart, Words(&l.Origins, origin.Want, origin.Valid),
			`Of ws and wss: web origins whose pages may connect, besides those of the host that was asked. "*" lets every page in, "null" those without an origin.`,
		},
		{"proxy_protocol", restart, Boolean(&l.ProxyProtocol, false), "Whether every connection begins with a PROXY protocol header, whose address counts as the client's."},
		{
			"proxy_trusted", restart, Words(&l.ProxyTrusted, "networks like 10.0.0.0/8", validNetwork),
			"Networks of the proxies. With proxy_protocol others are closed; not given, every peer is believed, which is right only where nobody else reaches the listener. " +
				"Of ws and wss without proxy_protocol: the address that these proxies name in X-Forwarded-For or Forwarded counts as the client's. " +
				"WebSockets from loopback addresses count as clients of this machine only where these are listed here, and no other client is named.",
		},
		{"handshake_timeout", restart, Duration(&l.HandshakeTimeout, 10*time.Second, time.Millisecond, time.Hour, 1), "Time for the PROXY header, the handshake of TLS, QUIC or DTLS, and the WebSocket upgrade, each."},
		{
			"tcp_keep_alive", restart, or(Duration(&l.TCPKeepAlive, 15*time.Second, time.Second, day, 1), &l.TCPKeepAlive, "off"),
			"Idle time before and between the TCP probes that find dead peers.",
		},
		{
			"durability", restart, Choice(&l.Durability, "", Fsync, OS, None),
			"What acknowledgements to clients of this listener wait for. Not given: as store.durability says.",
		},
		{
			"maximum_packet_size", restart, or(Size(&l.PacketSize, 0, 16, MaxPacketSize), &l.PacketSize, "default").defaulting("default"),
			"The largest packet a client of this listener may send; default: as capabilities.maximum_packet_size says, which it cannot exceed.",
		},
		{"maximum_qos", restart, Number(&l.MaximumQoS, 2, 0, 2), "The highest QoS of clients of this listener, if capabilities.maximum_qos is not lower."},
		{
			"maximum_connections", restart, or(Number(&l.Connections, 0, 1, math.MaxInt32), &l.Connections, "default").defaulting("default"),
			"Connections at a time; default: as limits.connections_per_listener says.",
		},
		{"connect_rate", restart, Group(l.Connects.keys("CONNECTs", "default")), "CONNECTs from an address to this listener; default: as limits.connect_rate says."},
		{"message_rate", restart, Group(l.Messages.keys("Messages", "default")), "Messages that a client of this listener publishes; default: as limits.message_rate says."},
		{"byte_rate", restart, Group(l.Bytes.sizes("default")), "Bytes that a client of this listener sends; default: as limits.byte_rate says."},
		{"unix_mode", restart, Checked(&l.UnixMode, "", "permission bits like 0660", validMode), "Of unix: permission of the socket's file. Not given: as the process's umask says."},
		{"tls", reload, Group(l.TLS.keys()), "Certificates, for tls, wss, quic, coaps and, where wanted, http."},
	}
}

func (c *Certificates) keys() Keys {
	return slices.Insert(c.serverKeys(), 5, Key{
		"old_devices", reload, Boolean(&c.OldDevices, false),
		"Whether TLS 1.0 and 1.1, CBC ciphers and RSA key exchange are accepted as well, which devices without updates need. They can be attacked: use a listener of its own.",
	}, Key{
		"alpn", reload, Words(&c.ALPN, "protocol names of 1 to 255 bytes, or *", validALPN),
		`For protocol tls: the ALPN names that are accepted, such as x-amzn-mqtt-ca; "*" accepts any. Clients that offer no name are always accepted. Default: mqtt.`,
	}, Key{
		"identity", restart, Choice(&c.Identity, "", CommonName, SANDNS, SANEmail, SANURI),
		"What of a client's certificate is its user name, by which it is admitted: the common name, or the first alternative name of a kind. " +
			"A CONNECT with another user name is refused, unless ignore_username says otherwise. Behind a proxy that ends TLS it is the name in the PROXY header, see docs/proxy.md. " +
			"Not given: a certificate says nothing about the user.",
	}, Key{
		"ignore_username", restart, Boolean(&c.IgnoreUsername, false),
		"Whether the user name and password of a CONNECT do not count beside identity.",
	}, Key{
		"ticket_keys_in_memory", restart, Boolean(&c.TicketsInMemory, false),
		"Whether the keys of session tickets stay out of the data directory. Clients then cannot resume their TLS sessions after a restart or a failover. See docs/reconnects.md.",
	})
}

// serverKeys are the keys of a listener for programs that are not MQTT clients.
func (c *Certificates) serverKeys() Keys {
	return Keys{
		{"cert_file", reload, File(&c.CertFile, ""), "PEM file with the server's certificate and those that lead to its authority."},
		{"key_file", reload, File(&c.KeyFile, ""), "PEM file with the certificate's private key."},
		{"chain_file", reload, File(&c.ChainFile, ""), "PEM file with certificates that lead from the server's to its authority, for those that cert_file lacks. Others in it do not matter."},
		{"client_ca_file", reload, File(&c.CAFile, ""), "PEM file with the authorities of clients' certificates, or a directory with such files, named by their hash as OpenSSL wants it."},
		{"verify_client", reload, Choice(&c.VerifyClient, "", Optional, Required), "Whether clients must show a certificate of those authorities, or may. Not given: they are not asked for one."},
		{"crl_file", reload, File(&c.CRLFile, ""), "File with those authorities' lists of revoked certificates, in PEM or DER. Clients whose issuer has no list there, or an outdated one, are refused; those whose certificate is revoked while they are connected are disconnected."},
		{"minimum_version", reload, Choice(&c.MinimumVersion, "1.2", "1.2", "1.3"), "The oldest version of TLS that is accepted."},
		{
			"certificates", reload, ListOf("certificate", &c.Others, (*CertificatePair).keys, func() []CertificatePair { return nil }),
			"Further certificates, each with cert_file and key_file, offered by the server name that a client asks for; who asks for none, or for one that no certificate has, gets cert_file.",
		},
	}
}

func (p *CertificatePair) keys() Keys {
	return Keys{
		{"cert_file", reload, File(&p.CertFile, ""), "PEM file with the certificate and those that lead to its authority."},
		{"key_file", reload, File(&p.KeyFile, ""), "PEM file with its private key."},
	}
}

var (
	errPath    = errors.New("not a path")
	errNetwork = errors.New("not a network")
	errMode    = errors.New("not a file mode")
)

// ValidPath returns an error unless a WebSocket can have the path.
func ValidPath(text string) error {
	if text != "*" && !strings.HasPrefix(text, "/") {
		return errPath
	}
	return nil
}

func validNetwork(text string) error {
	if _, err := netip.ParsePrefix(text); err != nil {
		return errNetwork
	}
	return nil
}

func validMode(text string) error {
	if n, err := strconv.ParseUint(text, 8, 32); err != nil || n > 0o777 {
		return errMode
	}
	return nil
}

// validALPN checks the length of a protocol name (RFC 7301, 3.1).
func validALPN(name string) error {
	if name == "" || len(name) > 255 {
		return errors.New("a name has 1 to 255 bytes")
	}
	return nil
}
