package serve

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// prepareCertificates is the component that reloads and watches the certificates of the listeners and the API.
func prepareCertificates(p *plan) startFunc {
	cfg, b := p.config, p.broker
	for i := range cfg.Listeners {
		p.loadCertificates(config.Element("listeners", i)+".tls", &cfg.Listeners[i])
	}
	if cfg.Admin.Address != "" {
		p.loadCertificates("admin.tls", new(cfg.Admin.Listener()))
	}
	return func() (running, error) {
		return running{
			reload: func(next *config.Config) (change, error) {
				r, err := b.certs.Prepare(next, b.access, b.log)
				return change{commit: neverFails(r.Apply), disconnects: r.Refuses}, err
			},
			serve:  func() func() { return b.certs.Watch(b.log) },
			alarms: []alarms.Source{b.certs.Alarms}, metrics: []prometheus.Collector{b.certs}, manage: b.certs.Manage,
		}, nil
	}
}

// loadCertificates reads a listener's files without its ticket keys and saved revocation lists, which a start writes.
func (p *plan) loadCertificates(key string, l *config.Listener) {
	if !l.Secure() {
		return
	}
	p.inspect(func() { p.inspectCertificates(key, l) })
	where := key
	if p.config.FileName == "" && p.config.Imported == nil { // flags have no keys
		where = "listener " + l.ID
	}
	if !l.ForClients() && slices.ContainsFunc(pemfile.Certificates(l.TLS.CAFile), authority.IsFromBroker) {
		p.fail(key+".client_ca_file", errors.New("this is a broker's own CA, whose revocations apply only to client protocols; use another CA here"))
	}
	if source, err := certificates.Load(l, nil, slog.New(slog.DiscardHandler)); err != nil {
		p.fail(where, err)
	} else if err := certificates.CheckCRLs(source); err != nil {
		p.warn(key+".crl_file", "%v", err)
	}
}

// inspectCertificates checks the dates of a listener's certificates.
func (p *plan) inspectCertificates(key string, l *config.Listener) {
	if l.TLS.UsesFiles() {
		p.inspectChain(key+".cert_file", l.TLS.CertFile, l.TLS.CAFile)
	} else if pair, err := pemfile.PairIn(l.TLS.CertPEM, l.TLS.KeyPEM.Inline()); err == nil {
		p.inspectDates(key, "cert_pem", []*x509.Certificate{pair.Leaf})
	}
	for i, other := range l.TLS.Others {
		p.inspectChain(fmt.Sprintf("%s.certificates[%d].cert_file", key, i), other.CertFile, l.TLS.CAFile)
	}
	if l.TLS.VerifyClient != "" {
		p.inspectDates(key+".client_ca_file", l.TLS.CAFile, pemfile.Certificates(l.TLS.CAFile))
	}
}

// inspectChain checks a certificate and its chain. It assumes that clients trust the system's CAs, the root
// certificates in the same directory, and the CA for client certificates.
func (p *plan) inspectChain(key, file, authorities string) {
	sent := pemfile.Certificates(file)
	p.inspectDates(key, file, sent)
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	candidates := []string{authorities}
	for _, ending := range []string{"*.pem", "*.crt"} {
		beside, _ := filepath.Glob(filepath.Join(filepath.Dir(file), ending)) // the pattern is valid
		candidates = append(candidates, beside...)
	}
	for _, name := range candidates {
		for _, a := range pemfile.Certificates(name) {
			if a.IsCA && bytes.Equal(a.RawIssuer, a.RawSubject) {
				roots.AddCert(a)
			}
		}
	}
	if issuer := pemfile.MissingIssuer(sent, roots); issuer != "" {
		p.warn(key, "%s: clients can verify this certificate only if they know %s; append that CA certificate to the file, unless it is a root that they trust", file, issuer)
	}
}

// inspectDates compares certificates' dates with today's.
func (p *plan) inspectDates(key, file string, all []*x509.Certificate) {
	for _, cert := range all {
		name, end := cert.Subject.String(), cert.NotAfter
		switch {
		case time.Now().After(end):
			p.fail(key, fmt.Errorf("%s: the certificate of %s expired on %s; renew it", file, name, end.Format(time.DateOnly)))
		case time.Now().Before(cert.NotBefore):
			p.fail(key, fmt.Errorf("%s: the certificate of %s is not valid before %s; check the system clock, or wait", file, name, cert.NotBefore.Format(time.DateOnly)))
		case time.Until(end) < certificates.ExpiryWarningPeriod:
			p.warn(key, "%s: the certificate of %s expires on %s", file, name, end.Format(time.DateOnly))
		}
	}
}
