package outbound

import (
	"crypto/tls"
	"net"
	"os"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/test/testcert"
)

// presentedName returns the host name in the certificate that a client sends to a server that trusts ca, or "".
func presentedName(t *testing.T, client *tls.Config, ca *testcert.Certificate) string {
	t.Helper()
	near, far := net.Pipe()
	var dialer sync.WaitGroup
	defer dialer.Wait()
	defer far.Close()
	dialer.Go(func() {
		if err := tls.Client(near, client).Handshake(); err != nil {
			t.Error(err)
		}
	})
	server := tls.Server(far, &tls.Config{
		Certificates: []tls.Certificate{testcert.Local().TLS()}, ClientAuth: tls.RequestClientCert, ClientCAs: ca.Pool(), SessionTicketsDisabled: true,
	})
	if err := server.Handshake(); err != nil {
		t.Fatal(err)
	}
	if chain := server.ConnectionState().PeerCertificates; len(chain) > 0 {
		return chain[0].DNSNames[0]
	}
	return ""
}

func TestRenewedClientCertificate(t *testing.T) {
	t.Parallel()
	ca, dir := testcert.Authority("fleet"), t.TempDir()
	second, third := ca.Issue(testcert.ForHosts("second")), ca.Issue(testcert.ForHosts("third"))
	cert, key := ca.Issue(testcert.ForHosts("first")).Write(dir, "site")
	client, err := TLS{CertFile: cert, KeyFile: key, Verify: "none"}.Config()
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ name, file, text, want string }{
		{"only the certificate is renewed", cert, second.PEM(), "first"},
		{"its key follows", key, second.KeyPEM(), "second"},
		{"the certificate is truncated", cert, "", "second"},
		{"only the key is renewed", key, third.KeyPEM(), "second"},
		{"its certificate follows", cert, third.PEM(), "third"},
	} {
		if err := os.WriteFile(step.file, []byte(step.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := presentedName(t, client, ca); got != step.want {
			t.Errorf("%s: presented %q, want %q", step.name, got, step.want)
		}
	}
	if err := os.Remove(key); err != nil {
		t.Fatal(err)
	}
	if got := presentedName(t, client, ca); got != "third" {
		t.Errorf("without a key file: presented %q, want the last valid certificate", got)
	}
	if got := presentedName(t, client, testcert.Authority("other")); got != "" {
		t.Errorf("presented %q to a server that asks for another CA", got)
	}
}
