// Package testacme runs Pebble, the ACME test server of Let's Encrypt, with a DNS server that resolves every name
// to 127.0.0.1. Both listen on loopback only. Its own tests run linnet against them.
package testacme

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testcert"
	"github.com/linnetmq/linnet/test/testport"
)

// CA is a running Pebble. It offers each certificate with two chains, and rarely reuses a validation.
type CA struct {
	DirectoryURL, CAFile    string
	HTTPAddress, TLSAddress string // where it looks for HTTP-01 and TLS-ALPN-01 responses
	Records                 string // a directory; a file NAME/VALUE in it is a TXT record
	Roots                   [2]*x509.Certificate
}

// Start starts a CA that runs until the test ends. settings are added to Pebble's configuration.
func Start(t testing.TB, settings map[string]any) *CA {
	t.Helper()
	need.Program(t, "pebble")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("start pebble, from the Debian package of that name: %v", err)
		}
	}
	dir, address, management := t.TempDir(), testport.Address(t), testport.Address(t)
	httpPort, tlsPort := testport.Number(t), testport.Number(t)
	ca := &CA{
		DirectoryURL: "https://" + address + "/dir", Records: t.TempDir(),
		HTTPAddress: fmt.Sprint("127.0.0.1:", httpPort), TLSAddress: fmt.Sprint("127.0.0.1:", tlsPort),
	}
	authority := testcert.Authority("directory")
	ca.CAFile, _ = authority.Write(dir, "ca")
	cert, key := authority.Issue(testcert.ForHosts("127.0.0.1")).Write(dir, "server")
	all := map[string]any{
		"listenAddress": address, "managementListenAddress": management, "certificate": cert, "privateKey": key,
		"httpPort": httpPort, "tlsPort": tlsPort, "certificateValidityPeriod": 90 * 24 * 60 * 60,
	}
	maps.Copy(all, settings)
	text, err := json.Marshal(map[string]any{"pebble": all})
	must(err)
	must(os.WriteFile(filepath.Join(dir, "pebble.json"), text, 0o600))

	dns, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", "127.0.0.1:0")
	must(err)
	var wg sync.WaitGroup
	wg.Go(func() { ca.serveDNS(dns) })
	t.Cleanup(func() { _ = dns.Close(); wg.Wait() })

	p, err := brokerproc.Start(t.Context(), brokerproc.Options{
		Command: []string{"pebble", "-config", "pebble.json", "-dnsserver", dns.LocalAddr().String()}, Dir: dir, LogFile: filepath.Join(dir, "log"),
		Env: []string{"PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0", "PEBBLE_ALTERNATE_ROOTS=1"},
	})
	must(err)
	t.Cleanup(func() { <-p.Done() })
	must(p.AwaitListening(t.Context(), "tcp", address))
	must(p.AwaitListening(t.Context(), "tcp", management))
	for i := range ca.Roots {
		ca.Roots[i], err = download(t.Context(), fmt.Sprintf("https://%s/roots/%d", management, i), authority.Pool())
		must(err)
	}
	return ca
}

// Section returns an acme section for this CA in YAML, with additional settings.
func (ca *CA) Section(settings string) string {
	return fmt.Sprintf("acme: {directory_url: %q, ca_file: %q, %s}", ca.DirectoryURL, ca.CAFile, settings)
}

// Verify checks a server's chain against one of the roots, as of the time when it was issued.
func (ca *CA) Verify(chain []*x509.Certificate, root int, name string) error {
	o := x509.VerifyOptions{DNSName: name, Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: chain[0].NotBefore}
	o.Roots.AddCert(ca.Roots[root])
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(o)
	return err
}

func download(ctx context.Context, url string, trusted *x509.CertPool) (*x509.Certificate, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: trusted, MinVersion: tls.VersionTLS12}}).RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, err
	}
	if block, _ := pem.Decode(text); block != nil {
		return x509.ParseCertificate(block.Bytes)
	}
	return nil, fmt.Errorf("%s: %s", url, resp.Status)
}

// serveDNS answers queries until conn is closed.
func (ca *CA) serveDNS(conn net.PacketConn) {
	for packet := make([]byte, 1500); ; {
		n, from, err := conn.ReadFrom(packet)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if m.Unpack(packet[:n]) != nil || len(m.Questions) != 1 {
			continue
		}
		m.Response, m.Authoritative = true, true
		q := m.Questions[0]
		answer := func(body dnsmessage.ResourceBody) {
			m.Answers = append(m.Answers, dnsmessage.Resource{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: body})
		}
		if q.Type == dnsmessage.TypeA {
			answer(&dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}})
		}
		if values, err := os.ReadDir(filepath.Join(ca.Records, q.Name.String())); err == nil && q.Type == dnsmessage.TypeTXT {
			for _, value := range values {
				answer(&dnsmessage.TXTResource{TXT: []string{value.Name()}})
			}
		}
		if response, err := m.Pack(); err == nil {
			_, _ = conn.WriteTo(response, from) // Pebble reports a missing response
		}
	}
}
