package placeholder

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"net/netip"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
)

// part is an attribute of a subject.
func part(id asn1.ObjectIdentifier, value string) pkix.AttributeTypeAndValue {
	return pkix.AttributeTypeAndValue{Type: id, Value: value}
}

var (
	commonNameID = asn1.ObjectIdentifier{2, 5, 4, 3}
	unitID       = asn1.ObjectIdentifier{2, 5, 4, 11}
	countryID    = asn1.ObjectIdentifier{2, 5, 4, 6}
	emailID      = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1}
)

// named is a client with a certificate of a subject.
func named(t *testing.T, common string, parts ...pkix.RelativeDistinguishedNameSET) *auth.Request {
	t.Helper()
	raw, err := asn1.Marshal(pkix.RDNSequence(parts))
	if err != nil {
		t.Fatal(err)
	}
	return &auth.Request{Certificate: &x509.Certificate{RawSubject: raw, Subject: pkix.Name{CommonName: common}}}
}

func TestSubject(t *testing.T) {
	t.Parallel()
	for want, parts := range map[string][]pkix.RelativeDistinguishedNameSET{
		"":                         {},
		"CN=pump-7,OU=Hall 2,C=DE": {{part(countryID, "DE")}, {part(unitID, "Hall 2")}, {part(commonNameID, "pump-7")}},
		"CN=a+OU=b":                {{part(commonNameID, "a"), part(unitID, "b")}},
		`CN=\#a\,b\+c\"\\\<\>\;=`:  {{part(commonNameID, `#a,b+c"\<>;=`)}},
		`CN=\ a b\ `:               {{part(commonNameID, " a b ")}},
		`CN=M\C3\BCller\7E\00`:     {{part(commonNameID, "Müller~\x00")}},
		"EMAILADDRESS=a@b":         {{part(emailID, "a@b")}},
		"1.2.3=x":                  {{part(asn1.ObjectIdentifier{1, 2, 3}, "x")}},
	} {
		if got := Value("cert_subject", named(t, "", parts...)); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestValue(t *testing.T) {
	t.Parallel()
	full := named(t, "pump-7", pkix.RelativeDistinguishedNameSET{part(commonNameID, "pump-7")})
	full.Username, full.ClientID, full.Listener = "ann", "c", "tls"
	full.Remote = mqtt.Remote{AddrPort: netip.MustParseAddrPort("192.0.2.7:4711")}
	for name, want := range map[string]string{
		"username": "ann", "clientid": "c", "listener": "tls", "peerhost": "192.0.2.7", "peerport": "4711", "cert_common_name": "pump-7", "cert_subject": "CN=pump-7",
	} {
		if got := Value(name, full); got != want || !Is(name) || !strings.Contains(Known, "${"+name+"}") {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
		if got := Value(name, new(auth.Request)); got != "" {
			t.Errorf("of nobody %s is %q", name, got)
		}
	}
	for _, odd := range []string{"a\x00b", "a\xffb"} {
		if got := Value("cert_common_name", named(t, odd)); got != "" {
			t.Errorf("%q is %q", odd, got)
		}
	}
}

func TestUnknown(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"client_attrs.group": "${client_attrs.group} is not supported: clients have no attributes; use " + Known,
		"usename":            "${usename} is not supported: unknown placeholder; use " + Known,
	} {
		if got := Unknown(name, Known).Error(); got != want || Is(name) {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
