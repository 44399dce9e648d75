package authority

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/linnetmq/linnet/internal/clientcert"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// MaxNameLength is ub-common-name of RFC 5280, appendix A.1.
const MaxNameLength = 64

// ValidSubjectField reports whether a string can be a certificate's common name, organization or unit.
func ValidSubjectField(text string) bool {
	return utf8.RuneCountInString(text) <= MaxNameLength && utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}

// MaxDays is the longest validity that can be requested.
const MaxDays = 36500

// IsFileName reports whether a certificate's files can be named after it.
func IsFileName(name string) bool {
	return name != "ca" && name != "server" && name != "" && filepath.Base(name) == name && name[0] != '.'
}

// SerialText formats a serial number as OpenSSL does.
func SerialText(n *big.Int) string { return fmt.Sprintf("%X", n.Bytes()) }

// ParseSerial parses a hexadecimal serial number, which may have colons.
func ParseSerial(text string) (n *big.Int, ok bool) {
	n, ok = new(big.Int).SetString(strings.ReplaceAll(text, ":", ""), 16)
	return n, ok && n.Sign() >= 0
}

// NewKey generates a key for ECDSA P-256, or for RSA with 2048 bits.
func NewKey(useRSA bool) (crypto.Signer, error) {
	if useRSA {
		return rsa.GenerateKey(rand.Reader, 2048)
	}
	return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
}

// CATemplate describes a CA whose name begins with a prefix, and is unique.
func CATemplate(prefix string) *x509.Certificate {
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: prefix + rand.Text()[:8]}, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
}

// HostTemplate describes a certificate for at least one host name or IP address.
func HostTemplate(hosts []string, usage ...x509.ExtKeyUsage) *x509.Certificate {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: hosts[0]}, ExtKeyUsage: usage, KeyUsage: x509.KeyUsageDigitalSignature}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return template
}

// AddAddressNames also lists a template's IPv4 addresses as DNS names, where its CA permits that. It departs from RFC 5280, but
// Mbed TLS 2 and BearSSL compare only those: https://github.com/Mbed-TLS/mbedtls/issues/5082
// Python's service_identity, which aioquic 1.9 and Twisted use, rejects such a certificate for all its hosts (DNSPattern in hazmat.py).
func AddAddressNames(template, ca *x509.Certificate) {
	for _, ip := range template.IPAddresses {
		name := ip.String()
		permitted := len(ca.PermittedDNSDomains) == 0 || slices.Contains(ca.PermittedDNSDomains, name)
		if ip.To4() != nil && permitted && !slices.Contains(template.DNSNames, name) {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
}

// ClientTemplate describes the certificate of a user.
func ClientTemplate(name string) *x509.Certificate {
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		KeyUsage: x509.KeyUsageDigitalSignature,
	}
}

// Sign completes a template with a serial number and the validity, and signs it. It keeps a NotBefore that is set. ca is nil for
// a self-signed certificate.
func Sign(template *x509.Certificate, key crypto.PublicKey, until time.Time, ca *x509.Certificate, signer crypto.Signer) (der []byte, err error) {
	from := template.NotBefore
	if clientcert.SetIssued(template, time.Now()); !from.IsZero() {
		template.NotBefore = from
	}
	if template.NotAfter = until; ca == nil {
		ca = template
	}
	if ca.NotAfter.Before(until) {
		template.NotAfter = ca.NotAfter
	}
	if der, err = x509.CreateCertificate(rand.Reader, template, ca, key, signer); err != nil {
		return nil, fmt.Errorf("sign %s: %w", template.Subject.CommonName, err)
	}
	return der, nil
}

// Requests returns the certificate signing requests in PEM or DER text.
func Requests(text []byte) (der [][]byte) {
	return pemfile.DER(text, "CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST") // RFC 7468, section 7
}

// RequestedKey returns the key of a request in PEM or DER, whose signature proves that the sender has the private key
// (RFC 2986, section 3). Errors call the request by name.
func RequestedKey(name string, text []byte) (crypto.PublicKey, error) {
	requests := Requests(text)
	if len(requests) != 1 {
		return nil, fmt.Errorf("%s must contain exactly one certificate signing request, which starts with -----BEGIN CERTIFICATE REQUEST-----", name)
	}
	request, err := x509.ParseCertificateRequest(requests[0])
	if err != nil {
		return nil, fmt.Errorf("%s is not a supported certificate signing request; create one with openssl req -new: %w", name, err)
	}
	weak := false
	switch key := request.PublicKey.(type) {
	case *rsa.PublicKey:
		weak = key.N.BitLen() < 2048
	case *ecdsa.PublicKey:
		weak = key.Params().BitSize < 256
	}
	if weak {
		return nil, fmt.Errorf("%s: the key is too short; use ECDSA P-256, or RSA with at least 2048 bits", name)
	}
	if err := request.CheckSignature(); err != nil {
		return nil, fmt.Errorf("%s: invalid signature; create the request again: %w", name, err)
	}
	return request.PublicKey, nil
}
