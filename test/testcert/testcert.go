// Package testcert creates certificates for tests, in memory and as files: CA, server, client and expired
// certificates, and revocation lists. Errors can only result from a bug in the test, and panic.
package testcert

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// Certificate is a certificate with its private key. A CA certificate can issue others.
type Certificate struct {
	*x509.Certificate
	Key *ecdsa.PrivateKey
}

// Authority creates a self-signed CA certificate.
func Authority(name string) *Certificate {
	return (*Certificate)(nil).Issue(authority(name))
}

// Below creates an intermediate CA that is signed by c.
func (c *Certificate) Below(name string) *Certificate { return c.Issue(authority(name)) }

func authority(name string) *x509.Certificate {
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
}

// Local returns a self-signed server and client certificate for localhost. It is created once.
var Local = sync.OnceValue(func() *Certificate {
	about := ForHosts("localhost", "127.0.0.1", "::1")
	about.IsCA, about.BasicConstraintsValid, about.KeyUsage = true, true, x509.KeyUsageDigitalSignature|x509.KeyUsageCertSign
	return (*Certificate)(nil).Issue(about)
})

// ForHosts returns a template for a server and client certificate with the given names or addresses. The
// first one is the common name.
func ForHosts(hosts ...string) *x509.Certificate {
	about := &x509.Certificate{
		Subject: pkix.Name{CommonName: hosts[0]}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			about.IPAddresses = append(about.IPAddresses, ip)
		} else {
			about.DNSNames = append(about.DNSNames, host)
		}
	}
	return about
}

// Issue creates a certificate that is signed by c, or self-signed if c is nil. By default it has a generated
// serial number and is valid for a hundred years, including on the fake clock of testing/synctest.
func (c *Certificate) Issue(about *x509.Certificate) *Certificate {
	template, key := *about, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	if template.SerialNumber == nil {
		template.SerialNumber = must(rand.Int(rand.Reader, big.NewInt(1<<62)))
	}
	if template.NotAfter.IsZero() {
		template.NotBefore, template.NotAfter = time.Unix(0, 0), time.Now().AddDate(100, 0, 0)
	}
	issuer := c
	if c == nil {
		issuer = &Certificate{&template, key}
	}
	der := must(x509.CreateCertificate(rand.Reader, &template, issuer.Certificate, &key.PublicKey, issuer.Key))
	return &Certificate{must(x509.ParseCertificate(der)), key}
}

// TLS returns the certificate for a tls.Config.
func (c *Certificate) TLS() tls.Certificate {
	return tls.Certificate{Certificate: [][]byte{c.Raw}, PrivateKey: c.Key, Leaf: c.Certificate}
}

// Pool returns a pool with this certificate alone.
func (c *Certificate) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(c.Certificate)
	return pool
}

// PEM returns the certificate in PEM format.
func (c *Certificate) PEM() string { return encode("CERTIFICATE", c.Raw) }

// KeyPEM returns the key in PEM format.
func (c *Certificate) KeyPEM() string {
	return encode("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(c.Key)))
}

// Write writes name.pem and name.key to a directory, and returns their paths.
func (c *Certificate) Write(dir, name string) (cert, key string) {
	cert, key = filepath.Join(dir, name+".pem"), filepath.Join(dir, name+".key")
	for path, text := range map[string]string{cert: c.PEM(), key: c.KeyPEM()} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			panic(err)
		}
	}
	return cert, key
}

// Revoke returns a revocation list in DER format that is valid until the given time. Extensions can limit its
// scope.
func (c *Certificate) Revoke(until time.Time, extensions []pkix.Extension, serials ...*big.Int) []byte {
	var entries []x509.RevocationListEntry
	for _, n := range serials {
		entries = append(entries, x509.RevocationListEntry{SerialNumber: n, RevocationTime: time.Unix(1, 0)})
	}
	return must(x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number: big.NewInt(1), ThisUpdate: time.Unix(1, 0), NextUpdate: until, RevokedCertificateEntries: entries, ExtraExtensions: extensions,
	}, c.Certificate, c.Key))
}

// ListPEM converts a revocation list from Revoke to PEM format.
func ListPEM(der []byte) string { return encode("X509 CRL", der) }

func encode(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
