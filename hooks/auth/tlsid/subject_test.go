package tlsid

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"testing"
)

func TestSubjectAsOpenSSLWritesIt(t *testing.T) {
	t.Parallel()
	raw, err := asn1.Marshal(pkix.Name{
		Country: []string{"AT"}, Organization: []string{"Müller, Inc."}, CommonName: "#d+e ",
		ExtraNames: []pkix.AttributeTypeAndValue{{Type: asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1}, Value: "a@b.c"}},
	}.ToRDNSequence())
	const want = `emailAddress=a@b.c,CN=\#d\+e\ ,O=M\C3\BCller\, Inc.,C=AT`
	if got := subjectOf(&x509.Certificate{RawSubject: raw}); got != want || err != nil {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
