package config

import (
	"errors"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/bindaddr"
	"github.com/linnetmq/linnet/internal/origin"
	"github.com/linnetmq/linnet/mqtt"
)

// The values of a listener's keep_connections, besides None.
const (
	KeepDurable = "durable"
	KeepAll     = "all"
)

func (l *Listener) keys() Keys { return onNewStack(l.buildKeys) }

func (l *Listener) buildKeys() Keys {
	return Keys{
		{"id", with(neutral, AnyText(&l.ID, "", "a unique name")), "Name that identifies the listener in logs, metrics and stored sessions. Default: derived from the protocol; the first tcp listener is named mqtt."},
		{
			"protocol", with(transport|reconnect|gatewayRestart, Choice(&l.Protocol, TCP, protocolNames()...)),
			"Protocol of the listener. tcp, tls, ws, wss, unix and quic carry MQTT over TCP, TLS, WebSocket, a Unix socket or QUIC (see docs/guides/quic.md). coap " +
				"and coaps carry CoAP, unencrypted or over DTLS (see docs/guides/coap.md). An http listener serves statistics as JSON, and its status 200 can be used as " +
				"a health check. A sources listener accepts HTTP requests from other services (see docs/guides/sources.md).",
		},
		{
			"address", with(neutral|reconnect|gatewayRestart|valuePerNode, AnyText(&l.Address, "", "host:port, or a path for protocol unix")),
			"Host and port to listen on, or the path of a Unix socket. Omit the host (:1883) to listen on all interfaces, and use port 0 to pick a free port. Default: " +
				defaultAddresses() + ".",
		},
		{
			"anonymous", with(grants|withAccess, Choice(&l.Anonymous, "", Everybody, Loopback, Nobody)),
			"Which clients can connect to this listener without credentials. Default: the value of access.anonymous.",
		},
		{
			"ignore_users", with(grants|withAccess, Boolean(&l.IgnoreUsers, false)),
			"Ignore usernames and passwords on this listener. All clients are treated as anonymous, so the anonymous setting decides whether they can connect.",
		},
		{
			"backends", with(grants|withAccess, Words(&l.Backends, Either(userSources), oneOf(userSources...))),
			"Authentication backends for the clients of this listener. They are consulted in the order of access.order.users. Default: all.",
		},
		{
			"password_file", with(grants|withAccess|sameContent, File(&l.PasswordFile, "")),
			"Password file for this listener, used instead of access.password_file. A username identifies the same user on all listeners. " + reloadedDoc,
		},
		{
			"acl_file", with(grants|withAccess|sameContent, File(&l.ACLFile, "")),
			"ACL file for this listener, used instead of access.acl_file. Anything that no ACL rule allows is denied. " + reloadedDoc,
		},
		{
			"client_ids", with(grants|withAccess, Checked(&l.ClientIDs, "", clientIDsWant, validClientIDs)),
			"Pattern that client IDs must match on this listener, used instead of access.client_ids. * allows any client ID.",
		},
		{
			"username_as_client_id", with(grants|reconnect, Boolean(&l.UsernameAsID, false)),
			"Replace each client's ID with its username, so that a user has one session. Clients without a username are refused.",
		},
		{
			"tenant", with(grants|reconnect, Checked(&l.Tenant, "", "1 to 64 ASCII letters, digits, dots, hyphens and underscores", mqtt.ValidTenantName)),
			"Tenant of all clients of this listener. It is created at startup or reload. See docs/scale/tenants.md.",
		},
		{
			"operators", with(grants|reconnect, Boolean(&l.Operators, false)),
			"Treat the clients of this listener as operators, who see the topics of all tenants. This does not apply to logins from a backend that returns tenants.",
		},
		{
			"mount_point", with(grants|reconnect, Checked(&l.MountPoint, "", "a topic prefix such as site1/ or users/%u/", ValidMountPoint)),
			"Prefix that is added to the topics of this listener's clients, and removed from the messages that they receive. %u stands for the username and " +
				"%c for the client ID. See docs/scale/tenants.md.",
		},
		{"mount_point_in_acl", with(grants|reconnect, Boolean(&l.MountPointInACL, false)), "Match ACL rules against topics that include the mount point, as Mosquitto does."},
		{"path", with(neutral|reopen|gatewayRestart, Checked(&l.Path, "", "a path such as /mqtt, or * for any path", ValidPath)), "URL path that WebSocket clients connect to (ws and wss " +
			"only). * accepts any path. Default: /mqtt."},
		{
			"origins", with(transport|reconnect|gatewayRestart, Words(&l.Origins, origin.Want, origin.Valid)),
			`Web origins that can connect, in addition to the origin of the requested host (ws and wss only). "*" allows any origin, and "null" allows pages without an origin.`,
		},
		{
			"compression", with(neutral|reopen|gatewayRestart, Boolean(&l.Compression, false)),
			"Compress the connections of clients that offer permessage-deflate (ws and wss only). It costs CPU time, and browsers always offer it.",
		},
		{"proxy_protocol", with(transport|reconnect|gatewayRestart, Boolean(&l.ProxyProtocol, false)), "Require a PROXY protocol header on every connection, and use the address in it as the client's address."},
		{
			"proxy_trusted", with(transport|reconnect|gatewayRestart, Words(&l.ProxyTrusted, "networks such as 10.0.0.0/8", validNetwork)),
			"Networks of trusted proxies. With proxy_protocol, connections from other addresses are closed; if the list is empty, loopback and private " +
				"addresses are trusted. On ws and wss listeners without proxy_protocol, the address that these " +
				"proxies report in X-Forwarded-For or Forwarded is used as the client's address. WebSocket connections from a loopback address are " +
				"treated as local only if that address is listed here and no other client address is reported.",
		},
		{"handshake_timeout", with(neutral|reopen|gatewayRestart, Duration(&l.HandshakeTimeout, 10*time.Second, time.Millisecond, time.Hour, 1)), "Timeout for each of these steps: the PROXY header, the TLS, " +
			"QUIC or DTLS handshake, and the WebSocket upgrade."},
		{
			"tcp_keep_alive", with(neutral|reopen|gatewayRestart, or(Duration(&l.TCPKeepAlive, 15*time.Second, time.Second, day, 1), &l.TCPKeepAlive, "off")),
			"Idle time before and between TCP keepalive probes, which detect dead peers.",
		},
		{
			"durability", with(neutral, Choice(&l.Durability, "", Fsync, OS, None)),
			"Durability level for acknowledgments to clients of this listener. Default: the value of store.durability.",
		},
		{
			"keep_connections", with(neutral, Choice(&l.KeepConnections, KeepDurable, KeepDurable, KeepAll, None)),
			"Which clients of a cluster's other nodes stay connected when the leader changes. durable: those with a durable session. all: also those with " +
				"a clean session, which is then stored, so that its QoS 1 and 2 messages cost as much as those of a durable one. See docs/scale/cluster.md.",
		},
		{
			"maximum_packet_size", with(neutral, or(Size(&l.PacketSize, 0, 16, MaxPacketSize), &l.PacketSize, "default").defaulting("default")),
			"Maximum size of a packet from a client of this listener. It defaults to capabilities.maximum_packet_size and cannot exceed that value.",
		},
		{
			"protocol_versions", with(neutral, Words(&l.Versions, "MQTT versions: 3.1, 3.1.1 or 5.0", validProtocolVersion)),
			"MQTT versions that this listener accepts. capabilities.minimum_protocol_version applies as well. Default: all.",
		},
		{"maximum_qos", with(neutral, Number(&l.MaximumQoS, 2, 0, 2)), "Highest QoS for clients of this listener. A lower capabilities.maximum_qos takes precedence."},
		{
			"maximum_connections", with(neutral, or(Number(&l.Connections, 0, 1, math.MaxInt32), &l.Connections, "default").defaulting("default")),
			"Maximum number of concurrent connections. Defaults to limits.connections_per_listener.",
		},
		{"connect_rate", with(neutral, Group(l.Connects.keys("CONNECTs", "default"))), "Rate limit for CONNECT packets per IP address on this listener. Defaults to limits.connect_rate."},
		{"message_rate", with(neutral, Group(l.Messages.keys("Messages", "default"))), "Rate limit for the messages that each client of this listener publishes. " +
			"Defaults to limits.message_rate."},
		{"byte_rate", with(neutral, Group(l.Bytes.sizes("default"))), "Rate limit for the bytes that each client of this listener sends. Defaults to limits.byte_rate."},
		{"address_family", with(neutral|reconnect|gatewayRestart, Choice(&l.AddressFamily, "", bindaddr.IPv4, bindaddr.IPv6, bindaddr.Both)), "IP versions that a listener on a TCP port accepts. If it is set, " +
			"address can name a network interface (eth0:1883), and a name stands for all the addresses that it has when the listener opens. Default: 0.0.0.0 and " +
			"[::] both accept IPv4 and IPv6, and a host name stands for one address."},
		{"unix_mode", with(neutral|reconnect|gatewayRestart, Checked(&l.UnixMode, "", "permission bits such as 0660", validMode)), "Permissions of the socket file (unix only). Default: " +
			"determined by the process's umask."},
		{"tls", with(gatewayRestart, Group(l.TLS.keys())), "TLS settings. Required for tls, wss, quic and coaps, and optional for http."},
	}
}

func (c *Certificates) keys() Keys {
	return append(c.managedKeys(), slices.Insert(c.serverKeys(), 6, Key{
		"old_devices", with(transport, Boolean(&c.OldDevices, false)),
		"Also accept TLS 1.0 and 1.1, CBC ciphers and RSA key exchange, for legacy devices. These have known weaknesses, so enable them only on a dedicated listener.",
	}, Key{
		"maximum_record_size", with(neutral|reopen, or(Size(&c.RecordSize, 0, 256, 16<<10), &c.RecordSize, "default").defaulting("default")),
		"Maximum amount of data in each TLS record sent to a client (tls and wss only), for devices with small buffers that cannot ask for a limit. " +
			"By default it is 16KiB, or less if the client asks. See docs/guides/tls.md.",
	}, Key{
		"alpn", with(neutral, Words(&c.ALPN, "protocol names of 1 to 255 bytes, or *", validALPN)),
		`Accepted ALPN protocol names, such as x-amzn-mqtt-ca (tls only). "*" accepts any name. Clients that do not use ALPN are always accepted. Default: mqtt.`,
	}, Key{
		"identity", with(grants|reconnect, without(gatewayRestart, Choice(&c.Identity, "", CommonName, SANDNS, SANEmail, SANURI, Subject))),
		"Field of the client certificate that authenticates the client and becomes its username: the common name, the whole subject, or the first subject alternative name of " +
			"the given type. A CONNECT with a different username is refused unless ignore_username is set. Behind a proxy that terminates TLS, " +
			"the name comes from the PROXY header (see docs/guides/proxy.md). Default: certificates are not used to identify users.",
	}, Key{
		"ignore_username", with(grants|reconnect, without(gatewayRestart, Boolean(&c.IgnoreUsername, false))),
		"Ignore the username and password in CONNECT when identity is set.",
	}, Key{
		"require_user", with(grants|withAccess, without(gatewayRestart, Boolean(&c.RequireUser, false))),
		"Accept a certificate only if the user database has a user with its identity, so that deleting the user locks the certificate out.",
	}, Key{
		"tenant_from", with(grants|reconnect, without(gatewayRestart, Choice(&c.TenantFrom, "", Organization, OrganizationalUnit, CommonName))),
		"Field of the client certificate's subject that names the client's tenant. See docs/scale/tenants.md.",
	}, Key{
		"ticket_keys_in_memory", with(neutral|reopen, Boolean(&c.TicketsInMemory, false)),
		"Hold TLS session ticket keys in memory only, instead of storing them in the data directory. Clients then cannot resume TLS sessions after a " +
			"restart or failover. See docs/scale/sizing.md.",
	})...)
}

// serverKeys are the keys of a listener for programs that are not MQTT clients.
func (c *Certificates) serverKeys() Keys {
	return Keys{
		{"cert_file", with(neutral, File(&c.CertFile, "")), "PEM file with the server certificate and its intermediate certificates."},
		{"key_file", with(neutral, File(&c.KeyFile, "")), "PEM file with the private key for the certificate."},
		{"chain_file", with(neutral, File(&c.ChainFile, "")), "PEM file with intermediate certificates that are missing from cert_file. Unrelated certificates in it are ignored."},
		{"client_ca_file", with(transport|sameContent, File(&c.CAFile, "")), "CA certificates used to verify client certificates (mTLS): a PEM file, or a directory prepared with openssl rehash."},
		{"ca_directory", with(transport|sameContent, File(&c.CADirectory, "")), "Directory of CA certificates, prepared with openssl rehash, that count as part of both chain_file and client_ca_file."},
		{"verify_client", with(transport, Choice(&c.VerifyClient, "", Optional, Required)), "Whether a client certificate signed by one of those CAs is required or " +
			"optional (mTLS). Default: no client certificate is requested."},
		{"crl_file", with(grants|transport|sameContent, File(&c.CRLFile, "")), "File with the certificate revocation lists (CRLs) of the client CAs, in PEM or DER. Clients are refused " +
			"if the CRL of their issuer is missing or out of date. Connected clients are disconnected when their certificate is revoked."},
		{"intermediate_crls", with(transport, Boolean(&c.IntermediateCRLs, false)), "Allow CRLs in crl_file from intermediate CAs that clients present, and that are not in client_ca_file."},
		{"minimum_version", with(transport, Choice(&c.MinimumVersion, "1.2", "1.2", "1.3")), "Minimum TLS version."},
		{
			"certificates", with(neutral, ListOf("certificate", &c.Others, (*CertificatePair).keys, func() []CertificatePair { return nil })),
			"Additional server certificates, each with cert_file and key_file, selected by the server name (SNI) that the client requests. The main cert_file " +
				"is used if the client sends no name or none matches.",
		},
		{"acme", with(neutral, Group(c.ACME.keys())), "Obtain and renew the certificate automatically, from Let's Encrypt or another ACME CA, instead of using cert_file and key_file. See docs/guides/tls.md."},
	}
}

func (p *CertificatePair) keys() Keys {
	return Keys{
		{"cert_file", File(&p.CertFile, ""), "PEM file with the certificate and its intermediate certificates."},
		{"key_file", File(&p.KeyFile, ""), "PEM file with the private key for the certificate."},
	}
}

var (
	errPath    = errors.New("invalid path")
	errNetwork = errors.New("invalid network")
	errMode    = errors.New("invalid file mode")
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
		return errors.New("a name must be 1 to 255 bytes long")
	}
	return nil
}

func validProtocolVersion(text string) error {
	if text != "3.1" && text != "3.1.1" && text != "5.0" {
		return errors.New("use 3.1, 3.1.1 or 5.0")
	}
	return nil
}
