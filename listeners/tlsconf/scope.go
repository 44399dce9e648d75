package tlsconf

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"slices"
)

// scope says which certificates a revocation list covers. The list says nothing
// about whether others are revoked.
type scope struct {
	unusable string // why it covers none; "" if the other fields apply
	issuingDistributionPoint
}

// issuingDistributionPoint is the extension of RFC 5280, 5.2.5.
type issuingDistributionPoint struct {
	Point          distributionPointName `asn1:"optional,tag:0"`
	OnlyUsers      bool                  `asn1:"optional,tag:1"`
	OnlyCAs        bool                  `asn1:"optional,tag:2"`
	OnlyReasons    asn1.BitString        `asn1:"optional,tag:3"`
	Indirect       bool                  `asn1:"optional,tag:4"`
	OnlyAttributes bool                  `asn1:"optional,tag:5"`
}

type distributionPointName struct {
	FullName     []asn1.RawValue  `asn1:"optional,tag:0"`
	RelativeName pkix.RDNSequence `asn1:"optional,tag:1"`
}

// Extensions of lists and of their entries that are understood, here or by crypto/x509.
var (
	oidCRLNumber      = asn1.ObjectIdentifier{2, 5, 29, 20}
	oidReasonCode     = asn1.ObjectIdentifier{2, 5, 29, 21}
	oidScope          = asn1.ObjectIdentifier{2, 5, 29, 28}
	oidAuthorityKeyID = asn1.ObjectIdentifier{2, 5, 29, 35}
)

// scopeOf reads the extensions of a list. One that is critical and not understood
// makes the list useless to prove that a certificate is good (RFC 5280, 5.2 and 5.3).
func scopeOf(l *x509.RevocationList) (s scope) {
	for _, e := range l.Extensions {
		if e.Id.Equal(oidScope) {
			if rest, err := asn1.Unmarshal(e.Value, &s.issuingDistributionPoint); err != nil || len(rest) > 0 {
				s.unusable = "has an unreadable scope"
			}
		}
	}
	critical := func(all []pkix.Extension, known ...asn1.ObjectIdentifier) {
		for _, e := range all {
			if e.Critical && !slices.ContainsFunc(known, e.Id.Equal) {
				s.unusable = fmt.Sprintf("has the unsupported critical extension %v", e.Id)
			}
		}
	}
	critical(l.Extensions, oidCRLNumber, oidScope, oidAuthorityKeyID)
	for i := range l.RevokedCertificateEntries {
		critical(l.RevokedCertificateEntries[i].Extensions, oidReasonCode)
	}
	return s
}

// omits says why the list does not cover a certificate, "" if it does; see RFC
// 5280, 6.3.3 (b) (2).
func (s *scope) omits(c *x509.Certificate) string {
	switch {
	case s.unusable != "":
		return s.unusable
	case s.OnlyUsers && c.IsCA:
		return "covers only end-entity certificates"
	case s.OnlyCAs && !c.IsCA:
		return "covers only CA certificates"
	case s.OnlyAttributes:
		return "covers only attribute certificates"
	case s.OnlyReasons.BitLength > 0:
		return "covers only some revocation reasons"
	case s.Indirect:
		return "is an indirect CRL, which is not supported"
	case !s.Point.names(c.CRLDistributionPoints):
		return "covers only certificates with a different distribution point"
	}
	return ""
}

// names reports whether the name is one of those in a certificate, or there is none.
func (n *distributionPointName) names(points []string) bool {
	const uri = 6 // of GeneralName
	if len(n.FullName) == 0 {
		return len(n.RelativeName) == 0
	}
	return slices.ContainsFunc(n.FullName, func(name asn1.RawValue) bool {
		return name.Class == asn1.ClassContextSpecific && name.Tag == uri && slices.Contains(points, string(name.Bytes))
	})
}
