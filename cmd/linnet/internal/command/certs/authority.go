package certs

import (
	"crypto"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/internal/clientcert"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// certMaker makes certificates in a directory.
type certMaker struct {
	dir   string
	until time.Time
	rsa   bool
	std   cli.Streams
	ca    *x509.Certificate
	key   crypto.Signer

	permitted []string // the hosts to which a new CA is restricted, if any

	addressNames bool // see authority.AddAddressNames
}

func (m *certMaker) exists(name string) bool {
	_, err := os.Lstat(filepath.Join(m.dir, name))
	return err == nil
}

// loadOrCreateCA loads the CA, or creates one that is valid for ten years.
func (m *certMaker) loadOrCreateCA() error {
	if m.exists("ca.pem") || m.exists("ca.key") {
		if m.permitted != nil {
			return fmt.Errorf("certs: %s already has a CA, which cannot be changed; omit --restrict-ca, or use another --dir", m.dir)
		}
		return m.loadCA()
	}
	template := authority.CATemplate(authority.DirectoryPrefix)
	if m.permitted != nil {
		restrict(template, m.permitted)
	}
	saved := m.until
	m.until = time.Now().AddDate(10, 0, 0)
	defer func() { m.until = saved }()
	return m.issue("ca", template)
}

func (m *certMaker) loadCA() error {
	keyFile := filepath.Join(m.dir, "ca.key")
	if _, err := os.Stat(keyFile); err != nil {
		return fmt.Errorf("certs: cannot load the CA: %w; its private key is required for signing, so restore the key or use another --dir", err)
	}
	pair, err := pemfile.Pair(filepath.Join(m.dir, "ca.pem"), keyFile)
	if err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	if time.Now().After(pair.Leaf.NotAfter) {
		return fmt.Errorf("certs: the CA in %s expired on %s; create a new one with another --dir", m.dir, pair.Leaf.NotAfter.Local().Format(time.DateOnly))
	}
	m.ca = pair.Leaf
	m.key, _ = pair.PrivateKey.(crypto.Signer) // all keys of crypto/tls are
	return nil
}

func (m *certMaker) server(hosts []string) error {
	if len(hosts) == 0 {
		hosts = []string{"localhost", "127.0.0.1", "::1"}
	}
	template := authority.HostTemplate(hosts, x509.ExtKeyUsageServerAuth)
	m.applyAddressNames(template)
	if err := m.issue("server", template); err != nil {
		return err
	}
	m.printHosts(template)
	return nil
}

const addressNamesUsage = "also list IPv4 addresses as DNS names, which Mbed TLS 2 and BearSSL need, but some Python clients reject"

func isAddress(name string) bool { return net.ParseIP(name) != nil }

// applyAddressNames adds or removes the DNS names that are addresses.
func (m *certMaker) applyAddressNames(template *x509.Certificate) {
	if m.addressNames {
		authority.AddAddressNames(template, m.ca)
	} else {
		template.DNSNames = slices.DeleteFunc(template.DNSNames, isAddress)
	}
}

func (m *certMaker) printHosts(cert *x509.Certificate) {
	cli.Eprintf(m.std.Err, "The server certificate is valid for: %s\n", cli.Plain(strings.Join(pemfile.Hosts(cert), ", ")))
	if slices.ContainsFunc(cert.DNSNames, isAddress) {
		cli.Eprintf(m.std.Err, "If a Python client reports \"Invalid DNS pattern\", run: linnet certs renew --dir %s --address-names=false\n", cli.Plain(m.dir))
	}
	if m.addressNames && slices.ContainsFunc(cert.IPAddresses, func(ip net.IP) bool { return ip.To4() != nil && !slices.Contains(cert.DNSNames, ip.String()) }) {
		cli.Eprintf(m.std.Err, "linnet: warning: with this restricted CA, Mbed TLS 2 and BearSSL cannot verify an IP address; for such devices, create a CA with another --dir\n")
	}
}

// edge issues the certificate of an edge node, which cannot serve as any host's.
func (m *certMaker) edge(name string) error {
	return m.issue(name, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{cluster.EdgeDNSName}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		KeyUsage: x509.KeyUsageDigitalSignature,
	})
}

// issue generates a key and a signed certificate, and writes both. If there is no CA yet, the certificate is
// self-signed and becomes the CA.
func (m *certMaker) issue(name string, template *x509.Certificate) error {
	key, err := authority.NewKey(m.rsa)
	if err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	signer := m.key
	if m.ca == nil {
		signer = key
	}
	der, err := m.sign(template, key.Public(), signer)
	if err != nil {
		return err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	if err := m.write(filepath.Join(m.dir, name+".key"), "PRIVATE KEY", private); err != nil {
		return err
	}
	if err := m.deliver(filepath.Join(m.dir, name+".pem"), template, der); err != nil {
		return err
	}
	if m.ca == nil {
		m.key = key
		m.ca, err = x509.ParseCertificate(der)
	}
	return err
}

// clockSkew is how far certificates and revocation lists are backdated.
const clockSkew = clientcert.Backdating

// sign completes a template with a serial number and the validity, and signs it.
func (m *certMaker) sign(template *x509.Certificate, key crypto.PublicKey, signer crypto.Signer) (der []byte, err error) {
	if m.rsa && !template.IsCA {
		template.KeyUsage |= x509.KeyUsageKeyEncipherment // for RSA key exchange
	}
	if m.ca != nil {
		avoidConstrainedName(template, m.ca)
	}
	if der, err = authority.Sign(template, key, m.until, m.ca, signer); err != nil {
		return nil, fmt.Errorf("certs: %w", err)
	}
	return der, checkConstraints(m.ca, der)
}

// deliver writes a certificate to a file. A client certificate is recorded first, so that it can always be revoked.
func (m *certMaker) deliver(path string, template *x509.Certificate, der []byte) error {
	if !template.IsCA && kindOf(template) == "client" {
		if err := recordIssued(m.dir, template.SerialNumber, der); err != nil {
			return fmt.Errorf("certs: %w", err)
		}
	}
	return m.write(path, "CERTIFICATE", der)
}

// write creates a file, which must not exist, for its owner and for a service that needs it.
func (m *certMaker) write(path, kind string, der []byte) error {
	file, err := wholefile.CreatePrivate(path)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("certs: %s already exists; remove it or use another --dir; to renew a server certificate, use linnet certs renew", path)
	}
	if err == nil {
		err = errors.Join(pem.Encode(file, &pem.Block{Type: kind, Bytes: der}), file.Close())
	}
	if err == nil && filepath.Base(path) != "ca.key" { // the broker does not need the CA's key
		err = wholefile.Share(path)
	}
	if err == nil {
		_, err = fmt.Fprintln(m.std.Out, path)
	}
	if err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	return nil
}
