package interop

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testport"
)

// framed speaks WebSocket.
type framed struct{ net.Conn }

func (f framed) Write(p []byte) (int, error) { return len(p), wsutil.WriteClientBinary(f.Conn, p) }
func (f framed) Read(p []byte) (int, error) {
	b, err := wsutil.ReadServerBinary(f.Conn)
	return copy(p, b), err
}

// TestBehindProxies runs the configurations of docs/guides/proxy.md and proves that the
// broker sees the client's address, by TCP and by WebSocket.
func TestBehindProxies(t *testing.T) {
	blocks := documentedProxies(t)
	for name, command := range map[string]func(dir string) (config string, args []string){
		"nginx": func(dir string) (string, []string) {
			return "include /etc/nginx/modules-enabled/*.conf;\nevents {}\nhttp {\naccess_log off;\n" + blocks["nginx"][0] + "}\nstream {\n" + blocks["nginx"][1] + "}\n",
				nginxArgs(dir)
		},
		"haproxy": func(dir string) (string, []string) {
			return blocks["haproxy"][0], []string{"-db", "-f", filepath.Join(dir, "config")}
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := need.Program(t, name)
			behindProxy(t, path, command)
		})
	}
}

// documentedProxies returns the configurations of docs/guides/proxy.md.
func documentedProxies(t *testing.T) map[string][]string {
	t.Helper()
	page, err := os.ReadFile("../../docs/guides/proxy.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := map[string][]string{}
	for _, m := range regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```").FindAllStringSubmatch(string(page), -1) {
		blocks[m[1]] = append(blocks[m[1]], m[2])
	}
	return blocks
}

// TestProxyBeforeMachines proves that haproxy, as docs/guides/proxy.md has it for a cluster, ends the
// connections to a machine that serves nobody any more, and finds another one.
func TestProxyBeforeMachines(t *testing.T) {
	path := need.Program(t, "haproxy")
	config, proxyPort := documentedProxies(t)["haproxy"][1], testport.Address(t)
	machines := map[*mqtttest.Server]*listeners.Websocket{}
	for _, name := range []string{"a", "b"} {
		s := mqtttest.NewServer(t)
		tcp := listeners.NewTCP("tcp", "127.0.0.1:0", &listeners.Config{ProxyProtocol: true, ProxyTrusted: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}})
		web := listeners.NewWebsocket("ws", "127.0.0.1:0", nil)
		if err := errors.Join(s.AddListener(tcp), s.AddListener(web)); err != nil {
			t.Fatal(err)
		}
		machines[s] = web
		_, port, _ := net.SplitHostPort(web.Address()) // it is an address
		config = strings.Replace(config, name+".example:1883 port 8083", tcp.Address()+" port "+port, 1)
	}
	nobody := testport.Address(t)
	_, port, _ := net.SplitHostPort(nobody) // it is an address
	config = strings.NewReplacer("c.example:1883 port 8083", nobody+" port "+port, "bind :1884", "bind "+proxyPort).Replace(config)
	startProxy(t, path, t.TempDir(), config, []string{"-db", "-f", "config"})

	connect := func() (*mqtttest.Client, *mqtttest.Server) {
		c := mqtttest.NewClient(t, serves(t, func() (net.Conn, error) { return new(net.Dialer).DialContext(t.Context(), "tcp", proxyPort) }), packets.V5)
		c.Send(mqtttest.Connect("c"))
		mqtttest.Expect[*packets.Connack](c)
		for s := range machines {
			if _, ok := s.Client("c"); ok {
				return c, s
			}
		}
		t.Fatal("no machine has the client")
		return nil, nil
	}
	c, lost := connect()
	if err := machines[lost].Close(t.Context()); err != nil { // all else goes on, as on a machine that reaches no leader
		t.Fatal(err)
	}
	c.ReceiveUntilClosed()
	if _, s := connect(); s == lost {
		t.Error("the client comes back to the machine that is lost")
	}
}

func behindProxy(t *testing.T, path string, command func(dir string) (string, []string)) {
	t.Helper()
	s := mqtttest.NewServer(t)
	proxies := []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
	tcp := listeners.NewTCP("tcp", "127.0.0.1:0", &listeners.Config{ProxyProtocol: true, ProxyTrusted: proxies})
	web := listeners.NewWebsocket("ws", "127.0.0.1:0", &listeners.Config{ProxyTrusted: proxies})
	if err := s.AddListener(tcp); err != nil {
		t.Fatal(err)
	}
	if err := s.AddListener(web); err != nil {
		t.Fatal(err)
	}
	dir, mqttPort, webPort := t.TempDir(), testport.Address(t), testport.Address(t)
	config, args := command(dir)
	config = strings.NewReplacer(
		"127.0.0.1:1883", tcp.Address(), "127.0.0.1:8083", web.Address(), "listen 1884", "listen "+mqttPort, "bind :1884", "bind "+mqttPort,
		"listen 80;", "listen "+webPort+";", "bind :80\n", "bind "+webPort+"\n",
	).Replace(config)
	startProxy(t, path, dir, config, args)

	from := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	arrives(t, s, "by-tcp", func() (net.Conn, error) { return from.DialContext(t.Context(), "tcp", mqttPort) })
	arrives(t, s, "by-websocket", func() (net.Conn, error) {
		d := ws.Dialer{Protocols: []string{"mqtt"}, NetDial: from.DialContext, Header: ws.HandshakeHeaderHTTP(http.Header{
			"Origin": {"http://" + webPort}, "X-Forwarded-For": {"192.0.2.1"}, "Forwarded": {"for=192.0.2.1"}, // what a client invents
		})}
		conn, _, _, err := d.Dial(t.Context(), "ws://"+webPort+"/mqtt")
		return framed{conn}, err
	})
}

// startProxy runs a proxy, whose configuration is the file config in dir, until the test ends.
func startProxy(t *testing.T, path, dir, config string, args []string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "config"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	proxy := exec.CommandContext(ctx, path, args...)
	proxy.Dir = dir
	proxy.Cancel = func() error { return proxy.Process.Signal(syscall.SIGTERM) } // HAProxy ignores SIGINT if its parent does
	proxy.Stderr = t.Output()
	if err := proxy.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(); _ = proxy.Wait() }) // it was told to end
}

// nginxArgs run nginx in the foreground with the configuration in dir.
func nginxArgs(dir string) []string {
	return []string{"-e", "stderr", "-c", filepath.Join(dir, "config"), "-g", "daemon off; error_log stderr; pid " + filepath.Join(dir, "pid") + ";"}
}

// arrives connects, as soon as the proxy serves, and looks where the broker sees the
// client.
func arrives(t *testing.T, s *mqtttest.Server, clientID string, dial func() (net.Conn, error)) {
	t.Helper()
	conn := serves(t, dial)
	c := mqtttest.NewClient(t, conn, packets.V5)
	c.Send(mqtttest.Connect(clientID))
	if ack := mqtttest.Expect[*packets.Connack](c); ack.Code != packets.CodeSuccess {
		t.Fatal(ack.Code)
	}
	cl, ok := s.Client(clientID)
	if !ok || cl.RemoteIP() != netip.MustParseAddr("127.0.0.2") {
		t.Errorf("%s is seen at %v", clientID, cl.RemoteAddr())
	}
}

// serves dials until somebody is there.
func serves(t *testing.T, dial func() (net.Conn, error)) net.Conn {
	t.Helper()
	conn, err := dial()
	for end := time.Now().Add(30 * time.Second); err != nil && time.Now().Before(end); conn, err = dial() {
		<-time.After(20 * time.Millisecond)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}
