package tlsconf

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"encoding/asn1"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A revocation list admits only clients of whom it tells (RFC 5280, 5.2 and 5.2.5).
func TestScopesOfRevocationLists(t *testing.T) {
	t.Parallel()
	scope := func(point issuingDistributionPoint) []pkix.Extension {
		der, err := asn1.Marshal(point)
		if err != nil {
			t.Fatal(err)
		}
		return []pkix.Extension{{Id: oidScope, Critical: true, Value: der}}
	}
	at := func(uri string) issuingDistributionPoint {
		name := asn1.RawValue{Class: asn1.ClassContextSpecific, Tag: 6, Bytes: []byte(uri)}
		return issuingDistributionPoint{Point: distributionPointName{FullName: []asn1.RawValue{name}}}
	}
	other := func(critical bool) []pkix.Extension {
		return []pkix.Extension{{Id: asn1.ObjectIdentifier{2, 5, 29, 27}, Critical: critical, Value: []byte{2, 1, 1}}}
	}
	for _, tt := range []struct {
		name       string
		extensions []pkix.Extension
		want       string // of the refusal, "" where the list is enough
	}{
		{"a full one", nil, ""},
		{"authorities only", scope(issuingDistributionPoint{OnlyCAs: true}), "one list covers only CA certificates; add the CA's full list"},
		{"users only", scope(issuingDistributionPoint{OnlyUsers: true}), ""},
		{"attribute certificates only", scope(issuingDistributionPoint{OnlyAttributes: true}), "only attribute certificates"},
		{"some reasons only", scope(issuingDistributionPoint{OnlyReasons: asn1.BitString{Bytes: []byte{0x40}, BitLength: 2}}), "some revocation reasons"},
		{"several issuers", scope(issuingDistributionPoint{Indirect: true}), "indirect CRL"},
		{"its distribution point", scope(at("http://ca.example/1.crl")), ""},
		{"another distribution point", scope(at("http://ca.example/2.crl")), "a different distribution point"},
		{"an unreadable scope", []pkix.Extension{{Id: oidScope, Critical: true, Value: []byte{1}}}, "unreadable scope"},
		{"a change to another list", other(true), "critical extension 2.5.29.27"},
		{"an unknown extension that is not critical", other(false), ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			ca := newAuthority(t, dir, "ca")
			ca.sign("server", "server.example")
			ca.sign("good", "good.example")
			bad := ca.sign("bad", "bad.example")
			soon := time.Now().Add(time.Hour)
			ca.revokeWith(tt.extensions, "ca.crl", soon, bad)
			check := func(client, want string) {
				t.Helper()
				s := mustNew(t, Options{
					Certificates: []Pair{pairIn(dir, "server")}, ClientAuth: RequireClientCert,
					ClientCAFile: filepath.Join(dir, "ca.pem"), CRLFile: filepath.Join(dir, "ca.crl"),
				})
				_, _, err, _ := shake(t, s.Config(), &tls.Config{InsecureSkipVerify: true, Certificates: keyPair(t, dir, client)})
				if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
					t.Errorf("%s: %v, want %q", client, err, want)
				}
			}
			check("good", tt.want)
			check("bad", "is revoked")

			// Beside a full list it takes nothing away.
			part, err := os.ReadFile(filepath.Join(dir, "ca.crl"))
			if err != nil {
				t.Fatal(err)
			}
			ca.revoke("full.crl", soon)
			full, err := os.ReadFile(filepath.Join(dir, "full.crl"))
			if err != nil {
				t.Fatal(err)
			}
			writeFile(t, filepath.Join(dir, "ca.crl"), string(part)+string(full))
			check("good", "")
			check("bad", "is revoked")
		})
	}
}
