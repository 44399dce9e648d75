package outbound

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/internal/pemfile"
)

// TLS says how a client verifies a server, and identifies itself to it. The zero value trusts the system's CAs.
type TLS struct {
	CAFile, CADirectory string
	CertFile, KeyFile   string
	Verify              string // host (the default), common_name, authority or none
	ALPN                string
	MinimumVersion      string // 1.2 (the default) or 1.3
}

// Config reads the files. An error begins with the name of the setting. addresses lists the IP addresses that
// may be dialed, which only Verify common_name needs: crypto/tls does not tell a verifier about them.
func (t TLS) Config(addresses ...string) (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if t.MinimumVersion == "1.3" {
		c.MinVersion = tls.VersionTLS13
	}
	if t.ALPN != "" {
		c.NextProtos = []string{t.ALPN}
	}
	authorities, err := pemfile.AuthoritiesInAll(t.CAFile, t.CADirectory)
	if err != nil {
		return nil, fmt.Errorf("ca_file: %w", err)
	}
	if authorities != nil {
		c.RootCAs = pemfile.Pool(authorities)
	}
	if t.CertFile != "" {
		pair, err := pemfile.Pair(t.CertFile, t.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("cert_file: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
		c.GetClientCertificate = renewable(&pair, t.CertFile, t.KeyFile)
	}
	c.InsecureSkipVerify = t.Verify != "" && t.Verify != "host" //nolint:gosec // the operator has chosen it
	if c.InsecureSkipVerify && t.Verify != "none" {
		c.VerifyConnection = func(state tls.ConnectionState) error {
			if err := verifyAuthority(state.PeerCertificates, c.RootCAs); err != nil || t.Verify == "authority" {
				return err
			}
			if state.ServerName != "" {
				return verifyName(state.PeerCertificates[0], state.ServerName)
			}
			return verifyName(state.PeerCertificates[0], addresses...)
		}
	}
	return c, nil
}

func verifyAuthority(chain []*x509.Certificate, roots *x509.CertPool) error {
	if len(chain) == 0 {
		return errors.New("the server presented no certificate")
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: pemfile.Pool(chain[1:])})
	return err
}

// verifyName checks that a certificate is for one of the hosts. The common name counts only if there are no
// alternative names (RFC 6125, 6.4.4).
func verifyName(c *x509.Certificate, hosts ...string) error {
	named, legacy := *c, len(c.DNSNames)+len(c.IPAddresses) == 0
	if legacy {
		named.DNSNames, named.Subject.CommonName = []string{c.Subject.CommonName}, ""
	}
	err := errors.New("tls.verify common_name requires a host name in the address")
	for _, host := range hosts {
		if err = named.VerifyHostname(host); err == nil || legacy && strings.EqualFold(host, c.Subject.CommonName) {
			return nil
		}
	}
	return err
}
