package config

import (
	"cmp"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
)

// ACME describes a certificate that the broker obtains and renews itself. The zero value disables that. Empty
// fields stand for their defaults; see WithDefaults.
type ACME struct {
	Domains        []string
	Email          string
	DirectoryURL   string
	CAFile         string // verifies the directory's HTTPS certificate
	HTTPAddress    string // host:port, or "off"
	DNSCommand     []string
	DNSWait        time.Duration
	KeyType        string
	PreferredChain string // the common name of a root
	Profile        string
	EABKeyID       string // external account binding
	EABKey         Secret
}

// LetsEncrypt is the default ACME directory.
const LetsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

// The ACME challenge types, by their names in the protocol, and the key types.
const (
	HTTP01    = "http-01"
	TLSALPN01 = "tls-alpn-01"
	DNS01     = "dns-01"

	ECDSA = "ecdsa"
	RSA   = "rsa"
)

// maxACMEDomains is the most names that Let's Encrypt puts into a certificate.
const maxACMEDomains = 100

func (a *ACME) keys() Keys {
	eabKey := secret("eab_hmac_key", &a.EABKey, "HMAC key for external account binding, in base64url as the CA provides it.")
	return append(Keys{
		{
			"domains", Words(&a.Domains, "host names such as mqtt.example.com, without a port, and in Punycode if they are not ASCII", ValidDomain),
			"Names that the certificate is valid for. Setting this enables ACME and accepts the CA's terms of service. A wildcard requires dns_command.",
		},
		{"email", Checked(&a.Email, "", "an email address", validMail), "Contact address of the account. Some CAs require one."},
		{"directory_url", Checked(&a.DirectoryURL, "", "an https URL", validDirectoryURL), "URL of the CA's ACME directory. Default: Let's Encrypt."},
		{"ca_file", File(&a.CAFile, ""), "CA certificates that verify the HTTPS server at directory_url. Default: the system's CAs."},
		{
			"http_address", with(valuePerNode, Checked(&a.HTTPAddress, "", "host:port, or off", validChallengeAddress)),
			"Address on which HTTP-01 challenges are answered. The CA connects to port 80. With off, the TLS listeners answer TLS-ALPN-01 challenges " +
				"instead, for which the CA connects to port 443. Default: :80, unless dns_command is set.",
		},
		{
			"dns_command", Words(&a.DNSCommand, "strings: an executable and its arguments", nil),
			"Command that creates and deletes TXT records for DNS-01 challenges. It runs without a shell, with three more arguments: present or cleanup, " +
				"the record's name, and its value.",
		},
		{
			"dns_wait", or(Duration(&a.DNSWait, 0, time.Millisecond, time.Hour, 1), &a.DNSWait, "default").defaulting("default"),
			"Time for new TXT records to reach all authoritative name servers, before the CA checks them. Defaults to 1m.",
		},
		{"key_type", Choice(&a.KeyType, "", ECDSA, RSA), "Type of the certificate's key: ECDSA P-256, or RSA 2048 for legacy devices. Default: ecdsa."},
		{
			"preferred_chain", AnyText(&a.PreferredChain, "", "the common name of a root certificate"),
			"Root to choose if the CA offers several chains. A change to this root raises no alarm. Default: the root of the previous certificate, or else the CA's default.",
		},
		{"profile", AnyText(&a.Profile, "", "a profile name"), "Certificate profile that the CA offers, such as shortlived. A change orders a new certificate. Default: the CA chooses."},
		{"eab_key_id", AnyText(&a.EABKeyID, "", "a key identifier"), "Key ID for external account binding (EAB), if the CA requires it."},
	}, eabKey...)
}

// Enabled reports whether a certificate is requested.
func (a *ACME) Enabled() bool { return len(a.Domains) > 0 }

// Challenge returns the challenge type that the settings select.
func (a *ACME) Challenge() string {
	switch {
	case len(a.DNSCommand) > 0:
		return DNS01
	case a.HTTPAddress == "off":
		return TLSALPN01
	}
	return HTTP01
}

// WithDefaults returns a copy with the defaults filled in, and each domain once, in lower case.
func (a *ACME) WithDefaults() ACME {
	full := *a
	full.DirectoryURL, full.HTTPAddress = cmp.Or(a.DirectoryURL, LetsEncrypt), cmp.Or(a.HTTPAddress, ":80")
	full.KeyType, full.DNSWait = cmp.Or(a.KeyType, ECDSA), cmp.Or(a.DNSWait, time.Minute)
	full.Domains = nil
	for _, name := range a.Domains {
		if name = strings.ToLower(strings.TrimSuffix(name, ".")); !slices.Contains(full.Domains, name) {
			full.Domains = append(full.Domains, name)
		}
	}
	return full
}

// ACMESection is an enabled acme section, with its defaults filled in.
type ACMESection struct {
	Key string // its path in the configuration
	ACME
}

// ACMESections returns the enabled acme sections of the listeners and the management API.
func (c *Config) ACMESections() (all []ACMESection) {
	for i := range c.Listeners {
		if a := &c.Listeners[i].TLS.ACME; a.Enabled() {
			all = append(all, ACMESection{Element("listeners", i) + ".tls.acme", a.WithDefaults()})
		}
	}
	if a := &c.Admin.TLS.ACME; a.Enabled() && c.Admin.Address != "" {
		all = append(all, ACMESection{"admin.tls.acme", a.WithDefaults()})
	}
	return all
}

var domainPattern = regexp.MustCompile(`^(\*\.)?([[:alnum:]](-*[[:alnum:]])*(\.|$))+$`)

// ValidDomain returns an error unless a certificate can be ordered for the host name or IP address.
func ValidDomain(name string) error {
	if net.ParseIP(name) == nil && (len(name) > 253 || !domainPattern.MatchString(name)) {
		return errNotAllowed
	}
	return nil
}

// validDirectoryURL requires HTTPS (RFC 8555, 6.1).
func validDirectoryURL(text string) error {
	if u, err := url.Parse(text); err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil {
		return errNotAllowed
	}
	return nil
}

func validChallengeAddress(text string) error {
	if text == "off" {
		return nil
	}
	return validHostPort(text)
}

// acme validates the acme section of the TLS settings at path.
func (v *validation) acme(path string, c *Certificates) {
	a := &c.ACME
	path += ".acme"
	switch {
	case !a.Enabled() && !isDefault(Group(a.keys())):
		v.add(path+".domains", "at least one domain is required, for example [mqtt.example.com]")
	case !a.Enabled():
	case c.CertFile != "" || c.KeyFile != "":
		v.add(path, "replaces cert_file and key_file; remove them, or move them under certificates to serve them for other names")
	case len(a.Domains) > maxACMEDomains:
		v.add(path+".domains", "%d domains are listed; the maximum is %d", len(a.Domains), maxACMEDomains)
	case a.Challenge() != DNS01 && slices.ContainsFunc(a.Domains, func(d string) bool { return strings.HasPrefix(d, "*") }):
		v.add(path+".domains", "a wildcard requires the DNS-01 challenge; set dns_command, or list each name")
	case a.Challenge() != HTTP01 && slices.ContainsFunc(a.Domains, func(d string) bool { return net.ParseIP(d) != nil }):
		v.add(path+".domains", "an IP address requires the HTTP-01 challenge; set http_address, or use a host name")
	case a.Challenge() == DNS01 && a.HTTPAddress != "" && a.HTTPAddress != "off":
		v.add(path+".http_address", "has no effect if dns_command is set; remove one of them")
	case a.Challenge() != DNS01 && a.DNSWait != 0:
		v.add(path+".dns_wait", "has no effect unless dns_command is set")
	case (a.EABKeyID != "") != a.EABKey.Given():
		v.add(path+".eab_key_id", "eab_key_id and eab_hmac_key must be set together")
	}
}

// challengeAddresses rejects addresses for HTTP-01 challenges that could not be bound.
func (v *validation) challengeAddresses() {
	taken := append(slices.Clone(v.c.Listeners), Listener{ID: AdminID, Address: v.c.Admin.Address})
	var earlier []Listener
	for _, s := range v.c.ACMESections() {
		if s.Challenge() != HTTP01 {
			continue
		}
		own := Listener{ID: s.Key, Address: s.HTTPAddress}
		if i := slices.IndexFunc(taken, own.collides); i >= 0 {
			v.add(s.Key+".http_address", "%s conflicts with listener %s; choose another address, or use another challenge (see docs/guides/tls.md)", own.Address, taken[i].ID)
		}
		if i := slices.IndexFunc(earlier, own.collides); i >= 0 && earlier[i].Address != own.Address {
			v.add(s.Key+".http_address", "%s conflicts with %s in %s; use the same address in both", own.Address, earlier[i].Address, earlier[i].ID)
		}
		earlier = append(earlier, own)
	}
}
