package config

import (
	"slices"
	"strings"
)

// maxHosts bounds the names in a certificate from the broker's CA, which is part of every full handshake.
const maxHosts = 100

// managedKeys are the TLS settings that need no files.
func (c *Certificates) managedKeys() Keys {
	return Keys{
		{
			"internal_ca", with(transport, Boolean(&c.InternalCA, false)),
			"Use the broker's own CA. It signs and renews the server certificate, unless you specify another. With verify_client and without client_ca_file, " +
				`the listener accepts the device certificates from "linnet certs add". See docs/guides/tls.md.`,
		},
		{
			"hosts", with(neutral, Words(&c.Hosts, "host names or IP addresses, without a port", ValidDomain)),
			"Names and addresses that the server certificate from the broker's CA is valid for. Required in a cluster. Default: the host's name and IPv4 addresses, and localhost.",
		},
		{"cert_pem", with(neutral, AnyText(&c.CertPEM, "", "certificates in PEM")), "The server certificate and its intermediate certificates in PEM, instead of cert_file."},
		{"key_pem", with(neutral, inlineSecret(&c.KeyPEM)), "Private key for cert_pem, in PEM. The value is never logged or displayed."},
	}
}

// managedCertificates validates the settings of managedKeys. path is that of the section tls.
func (v *validation) managedCertificates(path string, l *Listener) {
	c, cfg := &l.TLS, v.c
	switch {
	case c.IsPasted() && (c.CertPEM == "" || !c.KeyPEM.Given()):
		v.add(path+".cert_pem", "cert_pem and key_pem must be set together")
	case c.IsPasted() && (c.CertFile != "" || c.KeyFile != "" || c.ACME.Enabled()):
		v.add(path+".cert_pem", "replaces cert_file, key_file and acme; remove them")
	case strings.Contains(c.CertPEM, "PRIVATE KEY"):
		v.add(path+".cert_pem", "contains a private key, but this setting is not secret; move the key to key_pem")
	case len(c.Hosts) > 0 && !c.IsInternal():
		v.add(path+".hosts", "applies only to a server certificate from the broker's CA; set internal_ca, and no other certificate")
	case len(c.Hosts) > maxHosts:
		v.add(path+".hosts", "%d hosts are listed; the maximum is %d", len(c.Hosts), maxHosts)
	case !c.IsInternal() && !c.TrustsInternalCA():
	case c.TrustsInternalCA() && !l.ForClients():
		v.add(path+".verify_client", "device certificates from the broker's CA are valid only for client protocols; set client_ca_file")
	case c.TrustsInternalCA() && (c.CRLFile != "" || c.CADirectory != "" || c.TenantFrom != ""):
		v.add(path+".internal_ca", "the user database has the revocations and tenants of these certificates; remove crl_file, ca_directory and tenant_from, or set client_ca_file")
	case c.TrustsInternalCA() && !slices.Contains([]string{"", CommonName}, c.Identity):
		v.add(path+".identity", "certificates from the broker's CA have the username in their common name; use %s", CommonName)
	case cfg.Cluster.IsEdge(): // it gets the certificates from the leader
	case !cfg.canHaveCA():
		v.add(path+".internal_ca", "the broker's CA requires a store; use acme, cert_pem or cert_file")
	case c.IsInternal() && cfg.Cluster.Address != "" && len(c.Hosts) == 0:
		v.add(path+".hosts", "all nodes of a cluster serve the same certificate; list the names by which clients reach any of them")
	}
}

// canHaveCA reports whether the broker could keep a CA: it needs a store.
func (c *Config) canHaveCA() bool { return c.Store.Engine != None }
