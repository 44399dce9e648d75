package tlsconf

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/internal/textfile"
)

// clientAuth configures the verification of client certificates.
func (s *Source) clientAuth(next *loaded) error {
	if s.o.ClientAuth == NoClientCert {
		return nil
	}
	authorities, err := pemfile.AuthoritiesIn(s.o.ClientCAFile)
	if err != nil {
		return err
	}
	next.authorities = authorities
	c := next.config
	c.ClientCAs, c.ClientAuth = pemfile.Pool(authorities), tls.RequireAndVerifyClientCert
	if s.o.ClientAuth == OptionalClientCert {
		c.ClientAuth = tls.VerifyClientCertIfGiven
	}
	// A session ticket would let a client resume after its certificate was revoked.
	c.SessionTicketsDisabled = true
	if s.o.CRLFile == "" {
		return nil
	}
	if next.crls, err = loadCRLs(s.o.CRLFile, authorities); err != nil {
		return err
	}
	if before := s.current.Load(); before != nil && next.crls.carryOver(before.crls, time.Now()) {
		s.log.Warn("new revocation list is outdated; keeping the previous list", "file", s.o.CRLFile)
	}
	c.VerifyConnection = func(state tls.ConnectionState) error {
		return next.crls.verify(state.VerifiedChains, time.Now())
	}
	return nil
}

// Recheck returns an error if a connected client would now be rejected: its certificate has been revoked, its
// CA is no longer trusted, or it presented no certificate and one is now required. It does not recheck the
// validity dates of the certificate or of the revocation lists.
func (s *Source) Recheck(state *tls.ConnectionState) error {
	now, chains := s.current.Load(), state.VerifiedChains
	switch now.config.ClientAuth {
	case tls.NoClientCert:
		return nil
	case tls.RequireAndVerifyClientCert:
		if len(chains) == 0 {
			return errors.New("the client presented no certificate, and one is now required")
		}
	default:
		if len(chains) == 0 {
			return nil
		}
	}
	trusted := slices.DeleteFunc(slices.Clone(chains), func(chain []*x509.Certificate) bool { return !now.trusts(chain) })
	if len(trusted) == 0 {
		return fmt.Errorf("the CA of %q is no longer trusted", chains[0][0].Subject)
	}
	if now.crls == nil {
		return nil
	}
	return now.crls.verify(trusted, time.Time{})
}

// trusts reports whether a chain contains a trusted CA, possibly as another certificate for the same key.
func (l *loaded) trusts(chain []*x509.Certificate) bool {
	return slices.ContainsFunc(chain, func(c *x509.Certificate) bool {
		return slices.ContainsFunc(l.authorities, func(a *x509.Certificate) bool {
			return bytes.Equal(a.RawSubject, c.RawSubject) && bytes.Equal(a.RawSubjectPublicKeyInfo, c.RawSubjectPublicKeyInfo)
		})
	})
}

// revocations maps the DER subject of an issuer to its CRLs.
type revocations map[string][]*revocationList

// revocationList is a parsed CRL.
type revocationList struct {
	scope
	issuer  string
	issued  time.Time
	until   time.Time // zero: forever
	serials map[string]struct{}
}

// loadCRLs reads revocation lists and verifies their signatures.
func loadCRLs(file string, authorities []*x509.Certificate) (revocations, error) {
	text, err := textfile.ReadPEM(file)
	if err != nil {
		return nil, fmt.Errorf("load revocation list: %w", err)
	}
	all := revocations{}
	for i, der := range pemfile.DER(text, "X509 CRL") {
		l, err := x509.ParseRevocationList(der)
		if err == nil {
			err = verifySignature(l, authorities)
		}
		if err != nil {
			return nil, fmt.Errorf("load revocation list: %s: list %d: %w", file, i+1, err)
		}
		all.add(l)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("load revocation list: %s contains no CRL in PEM or DER format", file)
	}
	return all, nil
}

// verifySignature checks that one of the CAs signed l.
func verifySignature(l *x509.RevocationList, authorities []*x509.Certificate) error {
	err := errors.New("its issuer is not in the CA file")
	for _, a := range authorities {
		if bytes.Equal(a.RawSubject, l.RawIssuer) {
			if err = l.CheckSignatureFrom(a); err == nil {
				return nil
			}
			err = fmt.Errorf("it may be from another CA with the same name: %w", err)
		}
	}
	return err
}

func (r revocations) add(l *x509.RevocationList) {
	list := &revocationList{scope: scopeOf(l), issuer: l.Issuer.String(), issued: l.ThisUpdate, until: l.NextUpdate, serials: map[string]struct{}{}}
	for i := range l.RevokedCertificateEntries {
		list.serials[serial(l.RevokedCertificateEntries[i].SerialNumber)] = struct{}{}
	}
	r[string(l.RawIssuer)] = append(r[string(l.RawIssuer)], list)
}

// validAt reports whether the list has not expired at now.
func (l *revocationList) validAt(now time.Time) bool { return l.until.IsZero() || !l.until.Before(now) }

// carryOver copies unexpired lists from before, for issuers that have no unexpired list in r. A stale file
// then locks no client out, and the certificates that it revokes stay revoked.
func (r revocations) carryOver(before revocations, now time.Time) (kept bool) {
	for issuer, lists := range r {
		for _, l := range before[issuer] {
			if l.validAt(now) && !slices.ContainsFunc(lists, func(l *revocationList) bool { return l.validAt(now) }) {
				r[issuer] = append(r[issuer], l)
				kept = true
			}
		}
	}
	return kept
}

// CRL is the validity of an issuer's certificate revocation list.
type CRL struct {
	Issuer                 string
	ThisUpdate, NextUpdate time.Time
}

// CRLs returns the revocation list of each issuer that is valid longest, sorted by expiry. It omits lists that
// never expire.
func (s *Source) CRLs() []CRL { return s.current.Load().crls.latest() }

func (r revocations) latest() (all []CRL) {
	for _, issuer := range slices.Sorted(maps.Keys(r)) {
		if !slices.ContainsFunc(r[issuer], func(l *revocationList) bool { return l.until.IsZero() }) {
			last := slices.MaxFunc(r[issuer], func(a, b *revocationList) int { return a.until.Compare(b.until) })
			all = append(all, CRL{last.issuer, last.issued, last.until})
		}
	}
	slices.SortStableFunc(all, func(a, b CRL) int { return a.NextUpdate.Compare(b.NextUpdate) })
	return all
}

// outdated names an issuer that no longer has a list in effect.
func (r revocations) outdated(now time.Time) error {
	if all := r.latest(); len(all) > 0 && all[0].NextUpdate.Before(now) {
		return fmt.Errorf("the revocation list of %q expired at %s; get a new one from the CA", all[0].Issuer, all[0].NextUpdate.Format(time.RFC3339))
	}
	return nil
}

func serial(n *big.Int) string { return n.Text(16) }

// verify returns nil if there is a chain without a revoked certificate, or no chain, which crypto/tls
// handles.
func (r revocations) verify(chains [][]*x509.Certificate, now time.Time) error {
	var err error
	for _, chain := range chains {
		if err = r.verifyChain(chain, now); err == nil {
			return nil
		}
	}
	return err
}

// errNoList means that it is unknown whether a certificate is revoked.
var errNoList = errors.New("no revocation list from the issuer")

// verifyChain requires a list in effect that covers the client's certificate,
// and respects those about the others. At the zero time every list is in effect.
func (r revocations) verifyChain(chain []*x509.Certificate, now time.Time) error {
	for i, c := range chain {
		if err := r.verifyOne(c, now); err != nil && (i == 0 || !errors.Is(err, errNoList)) {
			return err
		}
	}
	return nil
}

// verifyOne requires a list in effect that covers the certificate, and none that
// revokes it, even one that is otherwise unusable.
func (r revocations) verifyOne(c *x509.Certificate, now time.Time) error {
	missing := fmt.Errorf("%w %q", errNoList, c.Issuer)
	var outdated error
	covered := false
	for _, list := range r[string(c.RawIssuer)] {
		if _, revoked := list.serials[serial(c.SerialNumber)]; revoked {
			return fmt.Errorf("the certificate %s of %q is revoked", serial(c.SerialNumber), c.Subject)
		}
		switch why := list.omits(c); {
		case why != "":
			missing = fmt.Errorf("%w %q covers the certificate: one list %s; add the CA's full list to the CRL file", errNoList, c.Issuer, why)
		case !list.validAt(now):
			outdated = fmt.Errorf("the revocation list of %q expired at %s", c.Issuer, list.until.Format(time.RFC3339))
		default:
			covered = true
		}
	}
	switch {
	case covered:
		return nil
	case outdated != nil:
		return outdated
	}
	return missing
}
