package certificates

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/internal/textfile"
)

// Chain is a server certificate from a file or from pasted text.
type Chain struct {
	Key    string // its setting under tls
	Source string // the file, or cert_pem

	Certificates []*x509.Certificate // as the listener sends them; never empty
	essential    int                 // how many of them fail a check by their dates; see Check
	damage       error
	dir, caFile  string // where its root may be; both may be ""
}

// Chains reads the server certificates of a listener. It omits those that cannot be read, which fail to load.
func Chains(l *config.Listener) (all []Chain) {
	add := func(c Chain, text []byte, intermediates []*x509.Certificate) {
		var sent tls.Certificate
		for _, cert := range pemfile.CertificatesIn(text) {
			sent.Certificate = append(sent.Certificate, cert.Raw)
		}
		if sent.Certificate == nil {
			return
		}
		pemfile.CompleteChain(&sent, intermediates)
		c.Certificates, _ = x509.ParseCertificates(slices.Concat(sent.Certificate...)) // each was parsed before
		c.damage, c.caFile = pemfile.CheckIntact(text), l.TLS.CAFile
		all = append(all, c)
	}
	addFile := func(key, file string) {
		text, _ := textfile.ReadUnchecked(file)
		intermediates, _ := pemfile.AuthoritiesInAll(l.TLS.ChainFile, l.TLS.CADirectory)
		add(Chain{Key: key, Source: file, dir: filepath.Dir(file), essential: len(pemfile.CertificatesIn(text))}, text, intermediates)
	}
	if l.TLS.UsesFiles() {
		addFile("cert_file", l.TLS.CertFile)
	} else {
		add(Chain{Key: "cert_pem", Source: "cert_pem", essential: 1}, []byte(l.TLS.CertPEM), nil)
	}
	for i, other := range l.TLS.Others {
		addFile(fmt.Sprintf("certificates[%d].cert_file", i), other.CertFile)
	}
	return all
}

// Inspect returns why clients reject a chain, and why they might. It assumes that they trust the system's CAs, the root
// certificates in the same directory, and the CA for client certificates.
func (c *Chain) Inspect() (failures, warnings []string) {
	failures, warnings = InspectDates(c.Source, c.Certificates)
	if c.damage != nil {
		warnings = append(warnings, c.Source+": "+c.damage.Error())
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	candidates := []string{c.caFile}
	if c.dir != "" {
		for _, ending := range []string{"*.pem", "*.crt"} {
			beside, _ := filepath.Glob(filepath.Join(c.dir, ending)) // they are only candidates
			candidates = append(candidates, beside...)
		}
	}
	for _, name := range candidates {
		for _, ca := range pemfile.Certificates(name) {
			if ca.IsCA && isSelfIssued(ca) {
				roots.AddCert(ca)
			}
		}
	}
	isFromOwnRoot := strings.HasPrefix(c.Certificates[0].Issuer.CommonName, authority.DirectoryPrefix)
	if issuer := pemfile.MissingIssuer(c.Certificates, roots); issuer != "" && !isFromOwnRoot {
		warnings = append(warnings, fmt.Sprintf("%s: clients can verify this certificate only if they know %s; append that CA certificate to the file, unless it is a root that they trust", c.Source, issuer))
	}
	return failures, warnings
}

// Check is Inspect for "linnet config check". The dates of intermediates from cert_pem or a chain file give only warnings: clients
// may have another path to their root, and release 0.6 passes such a configuration.
func (c *Chain) Check() (failures, warnings []string) {
	all, warnings := c.Inspect()
	failures, _ = InspectDates(c.Source, c.Certificates[:c.essential])
	return failures, append(warnings, slices.DeleteFunc(all, func(text string) bool { return slices.Contains(failures, text) })...)
}

// InspectDates compares the dates of certificates with today's.
func InspectDates(source string, all []*x509.Certificate) (failures, warnings []string) {
	for _, cert := range all {
		about, end := source+": the certificate of "+cert.Subject.String(), cert.NotAfter.Format(time.DateOnly)
		switch {
		case time.Now().After(cert.NotAfter):
			failures = append(failures, about+" expired on "+end+"; renew it")
		case time.Now().Before(cert.NotBefore):
			failures = append(failures, about+" is not valid before "+cert.NotBefore.Format(time.DateOnly)+"; check the system clock, or wait")
		case time.Until(cert.NotAfter) < ExpiryWarningPeriod:
			warnings = append(warnings, about+" expires on "+end)
		}
	}
	return failures, warnings
}

func isSelfIssued(c *x509.Certificate) bool { return bytes.Equal(c.RawIssuer, c.RawSubject) }
