package tlsid

import (
	"cmp"
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"slices"
	"strings"
)

// attributeNames are OpenSSL's short names. Package pkix knows fewer, and spells some differently.
var attributeNames = map[string]string{
	"2.5.4.3": "CN", "2.5.4.4": "SN", "2.5.4.5": "serialNumber", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "street",
	"2.5.4.10": "O", "2.5.4.11": "OU", "2.5.4.12": "title", "2.5.4.13": "description", "2.5.4.15": "businessCategory", "2.5.4.17": "postalCode",
	"2.5.4.41": "name", "2.5.4.42": "GN", "2.5.4.43": "initials", "2.5.4.44": "generationQualifier", "2.5.4.46": "dnQualifier",
	"2.5.4.65": "pseudonym", "2.5.4.72": "role", "2.5.4.97": "organizationIdentifier", "1.2.840.113549.1.9.1": "emailAddress",
	"1.2.840.113549.1.9.2": "unstructuredName", "0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC",
}

// attributeSET is a relative distinguished name. The suffix tells package asn1 that it is a set.
type attributeSET []struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// subjectOf formats a subject as "openssl x509 -subject -nameopt RFC2253" does, or returns "" if it is malformed.
func subjectOf(cert *x509.Certificate) string {
	var names []attributeSET
	if _, err := asn1.Unmarshal(cert.RawSubject, &names); err != nil {
		return ""
	}
	var parts []string
	for _, set := range slices.Backward(names) {
		var pairs []string
		for _, a := range slices.Backward(set) {
			name, text := attributeNames[a.Type.String()], ""
			if _, err := asn1.Unmarshal(a.Value.FullBytes, &text); err == nil && name != "" {
				pairs = append(pairs, name+"="+escapeValue(text))
			} else {
				pairs = append(pairs, fmt.Sprintf("%s=#%X", cmp.Or(name, a.Type.String()), a.Value.FullBytes))
			}
		}
		parts = append(parts, strings.Join(pairs, "+"))
	}
	return strings.Join(parts, ",")
}

// escapeValue follows RFC 2253, section 2.4, and also escapes the bytes outside printable ASCII.
func escapeValue(text string) string {
	var b strings.Builder
	for i, c := range []byte(text) {
		switch {
		case c < ' ' || c > '~':
			fmt.Fprintf(&b, `\%02X`, c)
		case strings.IndexByte(`,+"\<>;`, c) >= 0, c == '#' && i == 0, c == ' ' && (i == 0 || i == len(text)-1):
			b.Write([]byte{'\\', c})
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}
