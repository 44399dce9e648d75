package interop

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth/tlsid"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testcert"
	"github.com/linnetmq/linnet/test/testport"
)

// TestProxyBeforeMembers runs the file of docs/scale/members.md, with the words of docs/guides/proxy.md for
// certificates: each identifier always reaches the same broker, under the name of its certificate.
func TestProxyBeforeMembers(t *testing.T) {
	path := need.Program(t, "haproxy")
	page, err := os.ReadFile("../../docs/scale/members.md")
	if err != nil {
		t.Fatal(err)
	}
	dir, proxyPort, ca := t.TempDir(), testport.Address(t), testcert.Authority("clients")
	own := ca.Issue(testcert.ForHosts("127.0.0.1"))
	if err := os.WriteFile(filepath.Join(dir, "server.pem"), []byte(own.PEM()+own.KeyPEM()), 0o600); err != nil {
		t.Fatal(err)
	}
	ca.Write(dir, "ca")
	config := strings.NewReplacer(
		":8883", proxyPort, "/etc/haproxy/server.pem", "server.pem ca-file ca.pem verify required", "send-proxy-v2", "send-proxy-v2-ssl-cn",
	).Replace(regexp.MustCompile("(?s)```haproxy\n(.*?)```").FindStringSubmatch(string(page))[1])
	brokers := map[string]*mqtttest.Server{}
	for _, name := range []string{"a", "b", "c"} {
		brokers[name] = mqtttest.NewBareServer(t, nil, new(tlsid.Hook))
		l := listeners.NewTCP("tcp", "127.0.0.1:0", &listeners.Config{
			ProxyProtocol: true, ProxyCertificates: true, ProxyTrusted: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
		})
		if err := brokers[name].AddListener(l); err != nil {
			t.Fatal(err)
		}
		health := listeners.NewWebsocket("ws", "127.0.0.1:0", nil)
		if err := brokers[name].AddListener(health); err != nil {
			t.Fatal(err)
		}
		_, port, _ := net.SplitHostPort(health.Address())
		config = strings.Replace(config, name+".example:1883 port 8083", l.Address()+" port "+port, 1)
	}
	startProxy(t, path, dir, config, []string{"-db", "-f", "config"})

	dialer := &tls.Dialer{Config: &tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{ca.Issue(testcert.ForHosts("pump7")).TLS()}}}
	connect := func(clientID string, v packets.Version) {
		c := mqtttest.NewClient(t, serves(t, func() (net.Conn, error) { return dialer.DialContext(t.Context(), "tcp", proxyPort) }), v)
		c.Send(&packets.Connect{Version: v, ClientID: clientID, CleanStart: true})
		if ack := mqtttest.Expect[*packets.Connack](c); ack.Code.Failed() {
			t.Fatalf("%q is refused: %v", clientID, ack.Code)
		}
	}
	used := map[string]int{}
	for i := range 20 {
		clientID := fmt.Sprint("device-", i)
		for _, v := range []packets.Version{packets.V31, packets.V311, packets.V5} {
			connect(clientID, v)
		}
		var at []string
		for name, s := range brokers {
			if c, ok := s.Client(clientID); ok && c.Username() == "pump7" {
				at = append(at, name)
				used[name]++
			}
		}
		if len(at) != 1 {
			t.Errorf("%s is connected to %q", clientID, at)
		}
	}
	if len(used) != len(brokers) {
		t.Errorf("the clients are at %v", used)
	}
	connect("", packets.V311)
	connect("", packets.V5)
}
