package edge

import (
	"crypto/x509"
	"testing"
)

func TestOnlyEqualIssuersAreShared(t *testing.T) {
	var l Downlink
	issuer := func(name string) *x509.Certificate {
		chain := []*x509.Certificate{{Raw: []byte("device")}, {Raw: []byte(name)}}
		l.shareIssuers(chain)
		return chain[1]
	}
	if first, second := issuer("a"), issuer("a"); first != second {
		t.Error("two clients have their own copies of one CA certificate")
	}
	if got := string(issuer("b").Raw); got != "b" {
		t.Errorf("a client of CA b has the issuer %s", got)
	}
}
