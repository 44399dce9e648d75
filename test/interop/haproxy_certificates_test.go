package interop

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth/tlsid"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testcert"
	"github.com/linnetmq/linnet/test/testport"
)

// TestProxyPassesCertificates uses HAProxy as docs/guides/proxy.md describes for client certificates: the broker knows
// each client by the name in its certificate.
func TestProxyPassesCertificates(t *testing.T) {
	path := need.Program(t, "haproxy")
	dir, proxyPort, ca := t.TempDir(), testport.Address(t), testcert.Authority("clients")
	own := ca.Issue(testcert.ForHosts("127.0.0.1"))
	if err := os.WriteFile(filepath.Join(dir, "server.pem"), []byte(own.PEM()+own.KeyPEM()), 0o600); err != nil {
		t.Fatal(err)
	}
	ca.Write(dir, "ca")
	s := mqtttest.NewBareServer(t, nil, new(tlsid.Hook))
	l := listeners.NewTCP("tcp", "127.0.0.1:0", &listeners.Config{
		ProxyProtocol: true, ProxyCertificates: true, ProxyTrusted: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
	})
	if err := s.AddListener(l); err != nil {
		t.Fatal(err)
	}
	config := fmt.Sprintf(`listen mqtt
	mode tcp
	timeout connect 1m
	timeout client 1m
	timeout server 1m
	bind %s ssl crt server.pem ca-file ca.pem verify required
	server linnet %s send-proxy-v2-ssl-cn
`, proxyPort, l.Address())
	startProxy(t, path, dir, config, []string{"-db", "-f", "config"})

	dialer := &tls.Dialer{Config: &tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{ca.Issue(testcert.ForHosts("pump7")).TLS()}}}
	for _, v := range []packets.Version{packets.V31, packets.V311, packets.V5} {
		clientID := fmt.Sprintf("device-%d", v)
		c := mqtttest.NewClient(t, serves(t, func() (net.Conn, error) { return dialer.DialContext(t.Context(), "tcp", proxyPort) }), v)
		c.Send(&packets.Connect{Version: v, ClientID: clientID, CleanStart: true})
		if ack := mqtttest.Expect[*packets.Connack](c); ack.Code.Failed() {
			t.Fatalf("%q is refused: %v", clientID, ack.Code)
		}
		client, ok := s.Client(clientID)
		if !ok || client.Username() != "pump7" {
			t.Errorf("%q is not connected as pump7", clientID)
		}
	}
}
