package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/linnetmq/linnet/internal/bindaddr"
)

// The rules for clients that send no username.
const (
	Everybody = "everybody"
	Loopback  = "loopback"
	Nobody    = "nobody"
)

// Listener is one address at which clients are accepted.
type Listener struct {
	ID               string // unique; in log lines
	Protocol         string // one of the constants
	Address          string // host:port, or the path of the Unix socket
	Anonymous        string // one of the constants, "": as Access says
	Tenant           string
	Operators        bool // clients without a source of tenants are operators
	MountPoint       string
	MountPointInACL  bool
	IgnoreUsers      bool   // clients are treated as having no credentials
	PasswordFile     string // overrides the one in Access, as does the next
	ACLFile          string
	ClientIDs        string
	UsernameAsID     bool     // the username replaces the client ID
	Backends         []string // that authenticate its clients; none: all
	Path             string   // of a WebSocket
	Origins          []string
	Compression      bool // of WebSocket messages
	TLS              Certificates
	ProxyProtocol    bool
	ProxyTrusted     []string
	HandshakeTimeout time.Duration
	AddressFamily    string        // see package bindaddr
	TCPKeepAlive     time.Duration // 0: no probes
	Durability       string        // "": as Store says
	KeepConnections  string
	PacketSize       uint32   // the largest that a client may send; 0: as Capabilities says
	MaximumQoS       byte     // if Capabilities does not say less
	Versions         []string // of MQTT; none: all that Capabilities allows
	Connections      int      // at a time; 0: as Limits says
	Connects         Rate     // per address; 0, also for the next two: as Limits says
	Messages         Rate     // per client
	Bytes            Rate     // per client
	UnixMode         string   // octal
}

// Certificates are the TLS settings of a listener. The files are PEM.
type Certificates struct {
	CertFile, KeyFile string
	ACME              ACME              // replaces CertFile and KeyFile
	CertPEM           string            // likewise, with KeyPEM
	KeyPEM            Secret            // always inline
	InternalCA        bool              // the broker's CA supplies what the other settings do not
	Hosts             []string          // of the certificate from the broker's CA; none: those of this host
	Others            []CertificatePair // by the server name that a client asks for
	ChainFile         string            // intermediate certificates, if CertFile does not include them
	CAFile            string            // CAs for client certificates
	CADirectory       string            // adds to ChainFile and CAFile
	IntermediateCRLs  bool              // CRLFile may have lists of CAs that only clients present
	VerifyClient      string            // Optional, Required, "": they are not asked
	Identity          string            // which part of their certificate is the username; "": none
	TenantFrom        string            // the field that names the tenant
	IgnoreUsername    bool              // of a CONNECT; else one that is not Identity is refused
	RequireUser       bool              // Identity must name a user of the user database
	CRLFile           string            // of revoked certificates
	MinimumVersion    string            // "1.2", "1.3"
	OldDevices        bool              // also accept insecure TLS versions and ciphers
	ALPN              []string          // accepted protocol names; nil: the default
	RecordSize        uint32            // the most plaintext in a record; 0: as the client asks
	TicketsInMemory   bool              // do not persist the session ticket keys
}

// CertificatePair is a certificate and its key.
type CertificatePair struct{ CertFile, KeyFile string }

// Whether clients present a certificate, and which part of it is their username.
const (
	Optional = "optional"
	Required = "required"

	CommonName = "common_name"
	SANDNS     = "san_dns"
	SANEmail   = "san_email"
	SANURI     = "san_uri"
	Subject    = "subject"
)

// Given reports whether any certificate setting is given.
func (c *Certificates) Given() bool {
	return c.CertFile != "" || c.KeyFile != "" || c.ChainFile != "" || c.CAFile != "" || c.CADirectory != "" || c.VerifyClient != "" || c.CRLFile != "" ||
		len(c.Others) > 0 || c.Identity != "" || c.ACME.Enabled() || c.InternalCA || c.IsPasted() || len(c.Hosts) > 0
}

// IsPasted reports whether the certificate or its key is in the configuration itself.
func (c *Certificates) IsPasted() bool { return c.CertPEM != "" || c.KeyPEM.Given() }

// IsInternal reports whether the broker's CA signs the server's certificate.
func (c *Certificates) IsInternal() bool {
	return c.InternalCA && c.CertFile == "" && c.KeyFile == "" && !c.IsPasted() && !c.ACME.Enabled()
}

// UsesFiles reports whether the server's certificate is in CertFile and KeyFile.
func (c *Certificates) UsesFiles() bool { return !c.ACME.Enabled() && !c.IsPasted() && !c.IsInternal() }

// TrustsInternalCA reports whether client certificates are verified against the broker's CA.
func (c *Certificates) TrustsInternalCA() bool {
	return c.InternalCA && c.VerifyClient != "" && c.CAFile == ""
}

// HasForeignIdentities reports whether usernames come from certificates that the broker has not issued. It knows
// nothing about them, while each of its own belongs to a user of the user database.
func (c *Certificates) HasForeignIdentities() bool { return c.Identity != "" && !c.TrustsInternalCA() }

// The default ports and paths.
const (
	DefaultHost   = "0.0.0.0"
	DefaultWSPath = "/mqtt"
	DefaultData   = "linnet-data"
	DefaultAdmin  = "127.0.0.1:8081"
)

func defaultListeners() []Listener {
	return []Listener{NewListener("mqtt", TCP, ""), NewListener("websocket", WebSocket, "")}
}

// NewListener returns a listener with the defaults of its protocol.
func NewListener(id, protocol, address string) Listener {
	var l Listener
	l.keys().reset()
	l.ID, l.Protocol, l.Address = id, protocol, address
	l.complete()
	return l
}

// complete fills in the defaults that depend on the protocol.
func (l *Listener) complete() {
	l.Address = cmp.Or(l.Address, l.ProtocolInfo().address)
	if l.IsWebSocket() {
		l.Path = cmp.Or(l.Path, DefaultWSPath)
	}
}

// IsWebSocket reports whether MQTT is spoken over WebSocket here.
func (l *Listener) IsWebSocket() bool { return l.Protocol == WebSocket || l.Protocol == WebSockets }

// OverUDP reports whether the listener's port is one of UDP.
func (l *Listener) OverUDP() bool {
	return l.Protocol == QUIC || l.Protocol == CoAP || l.Protocol == CoAPs
}

// Secure reports whether the listener speaks TLS or DTLS.
func (l *Listener) Secure() bool {
	return slices.Contains([]string{TLS, WebSockets, QUIC, CoAPs}, l.Protocol) || !l.ForClients() && l.TLS.Given()
}

// ForClients reports whether the listener accepts MQTT or CoAP clients.
func (l *Listener) ForClients() bool { return l.Protocol != HTTP && l.Protocol != Sources }

// collides reports whether the addresses of two listeners conflict. One without
// a host, or with 0.0.0.0, takes the port on every address.
func (l *Listener) collides(other Listener) bool {
	if l.Protocol == Unix || other.Protocol == Unix {
		return l.Protocol == other.Protocol && l.Address == other.Address
	}
	host, port, err := net.SplitHostPort(l.Address)
	there, same, wrong := net.SplitHostPort(other.Address)
	if err != nil || wrong != nil || port != same || port == "0" || l.OverUDP() != other.OverUDP() {
		return false
	}
	if a, b := bindaddr.Only(host, l.AddressFamily), bindaddr.Only(there, other.AddressFamily); a != b && a != "" && b != "" {
		return false
	}
	every := []string{"", "0.0.0.0", "::"}
	loopback := []string{"localhost", "127.0.0.1"}
	sameHost := host == there || slices.Contains(loopback, host) && slices.Contains(loopback, there)
	return sameHost || slices.Contains(every, host) || slices.Contains(every, there)
}

// ValidPort returns an error unless the port is a valid port number; 0 lets the system
// choose one.
func ValidPort(port string) error {
	if n, err := strconv.Atoi(port); err != nil || n < 0 || n > 65535 {
		return fmt.Errorf("invalid port %q; use a number from 0 to 65535", port)
	}
	return nil
}

// OfListeners are the settings of listeners that have their own; nil if none has.
func OfListeners[T any](c *Config, own func(l *Listener) (setting T, has bool)) (all map[string]T) {
	for i := range c.Listeners {
		setting, has := own(&c.Listeners[i])
		if has && all == nil {
			all = map[string]T{}
		}
		if has {
			all[c.Listeners[i].ID] = setting
		}
	}
	return all
}

// TrustedProxies are the networks of proxy_trusted.
func (l *Listener) TrustedProxies() (all []netip.Prefix, err error) {
	for _, text := range l.ProxyTrusted {
		network, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, fmt.Errorf("invalid trusted proxy %q; use a network such as 10.0.0.0/8", text)
		}
		all = append(all, network)
	}
	return all, nil
}

// UnixPermissions returns the permissions of a listener's socket, 0 if it names none.
func (l *Listener) UnixPermissions() (os.FileMode, error) {
	if l.UnixMode == "" {
		return 0, nil
	}
	mode, err := strconv.ParseUint(l.UnixMode, 8, 32)
	if err != nil {
		return 0, fmt.Errorf("invalid socket mode %q; use permission bits such as 0660", l.UnixMode)
	}
	return os.FileMode(mode), nil
}

// IsOptional reports whether a listener exists only by default, so that another program may
// be using its address.
func (c *Config) IsOptional(l *Listener) bool {
	return l.Protocol == WebSocket && !c.ListenerRequested(l.ID) || l.ID == AdminID && l.Address == DefaultAdmin
}
