package tlsconf

import (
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

// revocations maps the DER subject of an issuer to its CRLs. Several CAs may have the same subject.
type revocations map[string][]*revocationList

// loadCRLs reads revocation lists and verifies their signatures.
func loadCRLs(file string, authorities []*x509.Certificate, fromIntermediates bool) (revocations, error) {
	text, err := textfile.ReadUnchecked(file)
	if err != nil {
		return nil, fmt.Errorf("load revocation list: %w", err)
	}
	all := revocations{}
	for i, der := range pemfile.DER(text, "X509 CRL") {
		l, err := parseCRL(der)
		if err == nil {
			err = l.findSigner(authorities)
		}
		if err != nil && (!fromIntermediates || !errors.Is(err, errUnknownIssuer)) {
			return nil, textfile.About(fmt.Errorf("load revocation list: %s: list %d: %w", file, i+1, err), file)
		}
		issuer := string(l.signed.RawIssuer)
		all[issuer] = append(all[issuer], l)
	}
	if len(all) == 0 {
		return nil, textfile.About(fmt.Errorf("load revocation list: %s contains no CRL in PEM or DER format", file), file)
	}
	return all, nil
}

// withKey returns the lists of one CA.
func withKey(lists []*revocationList, keyID string) []*revocationList {
	return slices.DeleteFunc(slices.Clone(lists), func(l *revocationList) bool { return l.keyID != keyID })
}

// carryOver copies the lists from before that r would replace with older or expired ones. A stale file then
// locks no client out, and undoes no revocation.
func (r revocations) carryOver(before revocations, now time.Time) (kept bool) {
	for issuer, all := range r {
		for _, l := range before[issuer] {
			lists := withKey(all, l.keyID)
			expired := len(lists) > 0 && !slices.ContainsFunc(lists, func(l *revocationList) bool { return l.validAt(now) })
			if l.validAt(now) && expired || l.supersedes(lists) {
				r[issuer] = append(r[issuer], l)
				kept = true
			}
		}
	}
	return kept
}

// KeepsPreviousCRL reports whether the file has an older revocation list than it had before, or an expired one.
// The previous list then stays in effect; after a restart, only with Options.SavedCRLFile.
func (s *Source) KeepsPreviousCRL() bool { return s.current.Load().keepsCRL }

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
		for _, l := range r[issuer] {
			lists := withKey(r[issuer], l.keyID)
			if l == lists[0] && !slices.ContainsFunc(lists, func(l *revocationList) bool { return l.until.IsZero() }) {
				last := slices.MaxFunc(lists, func(a, b *revocationList) int { return a.until.Compare(b.until) })
				all = append(all, CRL{last.issuer, last.issued, last.until})
			}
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
	for i := range chain {
		if err := r.verifyOne(chain[i:], now); err != nil && (i == 0 || !errors.Is(err, errNoList)) {
			return err
		}
	}
	return nil
}

// verifyOne requires a list in effect that covers the first certificate of a chain, and none that
// revokes it, even one that is otherwise unusable.
func (r revocations) verifyOne(chain []*x509.Certificate, now time.Time) error {
	c := chain[0]
	lists := slices.DeleteFunc(slices.Clone(r[string(c.RawIssuer)]), func(l *revocationList) bool { return !l.isFromIssuerOf(chain) })
	missing := fmt.Errorf("%w %q", errNoList, c.Issuer)
	var outdated error
	covered := false
	for _, list := range lists {
		if list.revokes(serial(c.SerialNumber), lists) {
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
