package tlsconf

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"sync/atomic"
	"time"
)

// Reason codes of entries (RFC 5280, 5.3.1).
const (
	certificateHold = 6
	removeFromCRL   = 8
)

// revocationList is a parsed CRL.
type revocationList struct {
	scope
	issuer  string
	keyID   string // distinguishes issuers with the same name
	number  *big.Int
	issued  time.Time
	until   time.Time      // zero: forever
	reasons map[string]int // by serial number

	der    []byte
	signed *x509.RevocationList             // only what its signature check needs
	signer atomic.Pointer[x509.Certificate] // nil until the signature has been verified
}

// parseCRL parses a list of version 1 or 2. It does not verify the signature.
func parseCRL(der []byte) (*revocationList, error) {
	converted, signed := asVersion2(der)
	l, err := x509.ParseRevocationList(converted)
	if err != nil {
		return nil, err
	}
	if signed == nil {
		signed = l.RawTBSRevocationList
	}
	list := &revocationList{
		scope: scopeOf(l), issuer: l.Issuer.String(), keyID: string(l.AuthorityKeyId), number: l.Number, issued: l.ThisUpdate, until: l.NextUpdate,
		reasons: map[string]int{}, der: der,
		signed: &x509.RevocationList{RawIssuer: l.RawIssuer, RawTBSRevocationList: signed, Signature: l.Signature, SignatureAlgorithm: l.SignatureAlgorithm},
	}
	for i := range l.RevokedCertificateEntries {
		e := &l.RevokedCertificateEntries[i]
		list.reasons[serial(e.SerialNumber)] = e.ReasonCode
	}
	return list, nil
}

// asVersion2 inserts the version field that crypto/x509 requires and a version 1 list lacks (RFC 5280, 5.1), and
// returns the original signed part. It returns any other input unchanged.
func asVersion2(der []byte) (converted, signed []byte) {
	var list struct{ Signed, Algorithm, Signature asn1.RawValue }
	if _, err := asn1.Unmarshal(der, &list); err != nil || bytes.HasPrefix(list.Signed.Bytes, []byte{asn1.TagInteger}) {
		return der, nil
	}
	signed = list.Signed.FullBytes
	list.Signed.FullBytes, list.Signed.Bytes = nil, slices.Concat([]byte{asn1.TagInteger, 1, 1}, list.Signed.Bytes)
	converted, err := asn1.Marshal(list)
	if err != nil {
		return der, nil
	}
	return converted, signed
}

var errUnknownIssuer = errors.New("its issuer is not in the CA file")

// findSigner checks that one of the CAs signed the list.
func (l *revocationList) findSigner(authorities []*x509.Certificate) error {
	err := errUnknownIssuer
	for _, a := range authorities {
		if bytes.Equal(a.RawSubject, l.signed.RawIssuer) {
			if err = l.signed.CheckSignatureFrom(a); err == nil {
				l.signer.Store(a)
				l.keyID = string(a.RawSubjectPublicKeyInfo)
				return nil
			}
			err = fmt.Errorf("it may be from another CA with the same name: %w", err)
		}
	}
	return err
}

// isFromIssuerOf reports whether the same key signed the list and the first certificate of a verified chain
// (RFC 5280, 6.3.3 (f)).
func (l *revocationList) isFromIssuerOf(chain []*x509.Certificate) bool {
	signer, issuer := l.signer.Load(), chain[min(1, len(chain)-1)]
	switch {
	case !bytes.Equal(issuer.RawSubject, chain[0].RawIssuer): // the chain ends with a trusted intermediate CA
		return signer != nil && chain[0].CheckSignatureFrom(signer) == nil
	case signer != nil:
		return bytes.Equal(signer.RawSubjectPublicKeyInfo, issuer.RawSubjectPublicKeyInfo)
	case l.signed.CheckSignatureFrom(issuer) != nil:
		return false
	}
	l.signer.Store(issuer)
	return true
}

// validAt reports whether the list has not expired at now.
func (l *revocationList) validAt(now time.Time) bool { return l.until.IsZero() || !l.until.Before(now) }

// isNewerThan compares two lists of one CA. The time comes before the CRL number (RFC 5280, 5.2.3), which
// version 1 lacks and a restored CA repeats.
func (l *revocationList) isNewerThan(other *revocationList) bool {
	byNumber := 0
	if l.number != nil && other.number != nil {
		byNumber = l.number.Cmp(other.number)
	}
	return cmp.Or(l.issued.Compare(other.issued), byNumber) > 0
}

// supersedes reports whether lists has one with the same scope, and only older ones.
func (l *revocationList) supersedes(lists []*revocationList) (found bool) {
	for _, other := range lists {
		if reflect.DeepEqual(l.scope, other.scope) {
			if found = true; !l.isNewerThan(other) {
				return false
			}
		}
	}
	return found
}

// revokes reports whether the list revokes a serial number. A newer delta CRL among lists can end a hold.
func (l *revocationList) revokes(serial string, lists []*revocationList) bool {
	reason, listed := l.reasons[serial]
	if reason == certificateHold {
		return !slices.ContainsFunc(lists, func(delta *revocationList) bool {
			return delta.reasons[serial] == removeFromCRL && delta.isNewerThan(l)
		})
	}
	return listed && reason != removeFromCRL
}
