// Package pemfile reads certificates and keys in the forms that people save them, with errors that name the
// problem and its fix.
package pemfile

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/linnetmq/linnet/internal/textfile"
)

// Certificates returns the certificates in a PEM file, none if it cannot be read.
func Certificates(file string) []*x509.Certificate {
	text, err := textfile.ReadUnchecked(file)
	if err != nil {
		return nil
	}
	return CertificatesIn(text)
}

// Authorities returns the certificates in a PEM file, all of which must be valid.
func Authorities(file string) (all []*x509.Certificate, err error) {
	text, err := textfile.ReadUnchecked(file)
	if err != nil {
		return nil, fmt.Errorf("load CA certificates: %w", err)
	}
	for _, b := range blocksIn(text) {
		if b.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(b.Bytes)
		if err != nil {
			return nil, textfile.About(fmt.Errorf("load CA certificates: %s: certificate %d: %w", file, len(all)+1, err), file)
		}
		all = append(all, c)
	}
	if len(all) == 0 {
		return nil, textfile.About(fmt.Errorf("load CA certificates: %s contains no PEM certificate", file), file)
	}
	return all, nil
}

// hashedName matches the names by which OpenSSL finds certificates in a directory, see openssl-rehash(1).
var hashedName = regexp.MustCompile(`^[0-9a-f]{8}\.[0-9]+$`)

// AuthoritiesIn returns the certificates in a file or a directory.
func AuthoritiesIn(path string) ([]*x509.Certificate, error) {
	entries, err := os.ReadDir(path)
	if err != nil {
		return Authorities(path) // it is a file, or the error is reported there
	}
	var all []*x509.Certificate
	for _, e := range entries {
		if !hashedName.MatchString(e.Name()) {
			continue
		}
		some, err := Authorities(filepath.Join(path, e.Name()))
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	if len(all) == 0 {
		return nil, textfile.About(fmt.Errorf("load CA certificates: %s contains no files with hashed names; create them with openssl rehash %s", path, path), path)
	}
	return all, nil
}

// AuthoritiesInAll is like AuthoritiesIn, for each path that is not empty.
func AuthoritiesInAll(paths ...string) (all []*x509.Certificate, err error) {
	for _, path := range paths {
		if path == "" {
			continue
		}
		some, err := AuthoritiesIn(path)
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}

// PoolIn returns a pool of the certificates in a file or a directory.
func PoolIn(path string) (*x509.CertPool, error) {
	all, err := AuthoritiesIn(path)
	if err != nil {
		return nil, err
	}
	return Pool(all), nil
}

// Pool returns a pool of the given certificates.
func Pool(all []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range all {
		pool.AddCert(c)
	}
	return pool
}

// MissingIssuer returns the name of the intermediate CA whose certificate is missing from a server's chain,
// or "" if clients that trust the roots can verify the chain without it. Only the root itself may be left out
// (RFC 5246, section 7.4.2).
func MissingIssuer(chain []*x509.Certificate, roots *x509.CertPool) string {
	if len(chain) == 0 {
		return ""
	}
	last := chain[len(chain)-1]
	if bytes.Equal(last.RawIssuer, last.RawSubject) {
		return ""
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: Pool(chain[1:]), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
		return last.Issuer.String()
	}
	return ""
}

// DER returns the content of the PEM blocks with the given labels. Input that is not PEM is assumed to be DER.
func DER(text []byte, labels ...string) (all [][]byte) {
	if !bytes.Contains(text, []byte("-----BEGIN")) && len(text) > 0 {
		return [][]byte{text}
	}
	for _, b := range blocksIn(text) {
		if slices.Contains(labels, b.Type) {
			all = append(all, b.Bytes)
		}
	}
	return all
}

// blocksIn accepts the line endings of RFC 7468, which include a CR alone.
func blocksIn(text []byte) (all []*pem.Block) {
	for block, rest := pem.Decode(textfile.Lines(text)); block != nil; block, rest = pem.Decode(rest) {
		all = append(all, block)
	}
	return all
}

// CertificatesIn returns the valid certificates in PEM text.
func CertificatesIn(text []byte) (all []*x509.Certificate) {
	for _, b := range blocksIn(text) {
		if c, err := x509.ParseCertificate(b.Bytes); err == nil {
			all = append(all, c)
		}
	}
	return all
}

// CheckIntact returns an error if PEM text has a certificate that parsers silently skip.
func CheckIntact(text []byte) error {
	count := func(marker string) int { return bytes.Count(text, []byte(marker+" CERTIFICATE-")) }
	if marked, read := max(count("BEGIN"), count("END")), len(CertificatesIn(text)); read < marked {
		return fmt.Errorf("only %d of its %d certificates can be read; copy them again, with each BEGIN and END marker complete and alone on its line", read, marked)
	}
	return nil
}

// Hosts returns the names and addresses that a certificate is valid for, each once.
func Hosts(cert *x509.Certificate) []string {
	hosts := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		if !slices.Contains(hosts, ip.String()) {
			hosts = append(hosts, ip.String())
		}
	}
	return hosts
}
