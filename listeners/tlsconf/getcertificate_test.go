package tlsconf_test

import (
	"crypto/tls"
	"testing"

	"github.com/linnetmq/linnet/listeners/tlsconf"
	"github.com/linnetmq/linnet/test/testcert"
)

func TestGetCertificateServesAllOtherNames(t *testing.T) {
	t.Parallel()
	cert, key := testcert.Authority("ca").Issue(testcert.ForHosts("file.test")).Write(t.TempDir(), "file")
	supplied := new(tls.Certificate)
	s, err := tlsconf.New(tlsconf.Options{
		Certificates:   []tlsconf.Pair{{CertFile: cert, KeyFile: key}},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return supplied, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"": true, "other.test": true, "file.test": false} {
		hello := &tls.ClientHelloInfo{ServerName: name}
		c, _ := s.Config().GetConfigForClient(hello)
		if got, err := c.GetCertificate(hello); err != nil || (got == supplied) != want || len(c.Certificates) > 0 {
			t.Errorf("%q: supplied %t, %v", name, got == supplied, err)
		}
	}
}
