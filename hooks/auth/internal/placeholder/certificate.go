package placeholder

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/linnetmq/linnet/hooks/auth"
)

// commonName returns the common name of the client's certificate. One that is not a valid
// username counts as missing.
func commonName(r *auth.Request) string {
	if r.Certificate == nil {
		return ""
	}
	name := r.Certificate.Subject.CommonName
	if !utf8.ValidString(name) || strings.ContainsRune(name, 0) {
		return ""
	}
	return name
}

// attributes maps the OIDs of subject attributes to their names.
var attributes = map[string]string{
	"2.5.4.3": "CN", "2.5.4.4": "SN", "2.5.4.5": "SERIALNUMBER", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET",
	"2.5.4.10": "O", "2.5.4.11": "OU", "2.5.4.12": "TITLE", "2.5.4.42": "GIVENNAME", "2.5.4.43": "INITIALS",
	"2.5.4.44": "GENERATIONQUALIFIER", "2.5.4.65": "PSEUDONYM",
	"0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC", "1.2.840.113549.1.9.1": "EMAILADDRESS",
}

// subject returns the subject of the client's certificate as EMQX writes it, which is
// RFC 4514 with everything but printable ASCII escaped: CN=pump-7,OU=Hall 2,O=Example.
// https://github.com/emqx/esockd/blob/master/src/esockd_ssl.erl
func subject(r *auth.Request) string {
	var parts pkix.RDNSequence
	if r.Certificate == nil {
		return ""
	}
	if _, err := asn1.Unmarshal(r.Certificate.RawSubject, &parts); err != nil {
		return "" // cannot happen: the certificate was already parsed
	}
	list := make([]string, len(parts))
	for i, part := range parts {
		together := make([]string, len(part))
		for j, a := range part {
			name := a.Type.String()
			if known := attributes[name]; known != "" {
				name = known
			}
			together[j] = name + "=" + escape(fmt.Sprint(a.Value))
		}
		list[i] = strings.Join(together, "+")
	}
	slices.Reverse(list)
	return strings.Join(list, ",")
}

// escape escapes a value so that it cannot be taken for a separator [RFC 4514, 2.4].
func escape(value string) string {
	var b strings.Builder
	for i := range len(value) {
		c := value[i]
		switch {
		case c < ' ' || c >= '~':
			fmt.Fprintf(&b, `\%02X`, c)
			continue
		case strings.IndexByte(`"+,;<>\`, c) >= 0, i == 0 && (c == ' ' || c == '#'), i == len(value)-1 && c == ' ':
			b.WriteByte('\\')
		}
		b.WriteByte(c)
	}
	return b.String()
}
