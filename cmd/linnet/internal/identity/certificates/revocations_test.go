package certificates

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"
)

func TestCheckDates(t *testing.T) {
	t.Parallel()
	now := time.Now()
	valid, expired := &x509.Certificate{NotAfter: now.Add(time.Second)}, &x509.Certificate{NotAfter: now.Add(-time.Second)}
	for name, tt := range map[string]struct {
		chain   []*x509.Certificate
		refused bool
	}{
		"no certificate": {nil, false},
		"valid":          {[]*x509.Certificate{valid, valid}, false},
		"expired":        {[]*x509.Certificate{expired, valid}, true},
		"expired CA":     {[]*x509.Certificate{valid, expired}, true},
	} {
		state := &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{tt.chain}}
		if err := new(Set).CheckDates("tls", state, now); (err != nil) != tt.refused {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
