//go:build unix

package interop

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/gobwas/ws"

	"github.com/linnetmq/linnet/listeners/quic"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
	"github.com/linnetmq/linnet/test/testcert"
	"github.com/linnetmq/linnet/test/testport"
)

// startLinnet runs the program in dir until the test ends.
func startLinnet(t *testing.T, dir, config string) *brokerproc.Process {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "linnet.yaml"), []byte("data_dir: data\n"+config), 0o600); err != nil {
		t.Fatal(err)
	}
	p, err := brokerproc.Start(context.WithoutCancel(t.Context()), brokerproc.Options{Command: []string{program.Linnet(t), "serve", "-c", "linnet.yaml"}, Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if p.Kill(); t.Failed() {
			t.Log(p.Log())
		}
	})
	return p
}

// handshake performs the steps of a protocol that come before CONNECT.
func handshake(protocol string, conn net.Conn, secure *tls.Config) (_ net.Conn, err error) {
	switch protocol {
	case "proxy":
		_, err = conn.Write([]byte("PROXY TCP4 127.0.0.1 127.0.0.1 5000 1883\r\n"))
	case "tls", "wss":
		c := tls.Client(conn, secure)
		conn, err = c, c.Handshake()
	}
	if err == nil && (protocol == "ws" || protocol == "wss") {
		_, _, err = ws.Dialer{Protocols: []string{"mqtt"}}.Upgrade(conn, &url.URL{Scheme: "ws", Host: "h", Path: "/mqtt"})
		conn = framed{conn}
	}
	return conn, err
}

// The broker is stopped for longer than its timeouts. Meanwhile, connected clients ping, and others try to finish
// their handshakes.
func TestPausedBroker(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	const timeout = 6 * time.Second // for a Keep Alive of 4 s
	dir, cert, addresses := t.TempDir(), testcert.Local(), map[string]string{}
	certFile, keyFile := cert.Write(dir, "local")
	files := fmt.Sprintf(", tls: {cert_file: %q, key_file: %q}", certFile, keyFile)
	config := fmt.Sprintf("admin: {address: off}\naccess: {anonymous: everybody}\nlimits: {connect_timeout: %v}\nlisteners:\n", timeout)
	for name, settings := range map[string]string{
		"tcp": "tcp", "proxy": "tcp, proxy_protocol: true", "ws": "ws", "tls": "tls" + files, "wss": "wss" + files, "quic": "quic" + files, "unix": "unix",
	} {
		if addresses[name] = testport.Address(t); name == "unix" {
			addresses[name] = filepath.Join(dir, "s")
		} else if name == "quic" {
			addresses[name] = "127.0.0.1:0"
		}
		config += fmt.Sprintf("- {address: %q, handshake_timeout: %v, protocol: %s}\n", addresses[name], timeout, settings)
	}
	broker, secure := startLinnet(t, dir, config), &tls.Config{RootCAs: cert.Pool(), ServerName: "127.0.0.1"}
	if _, err := broker.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	addresses["quic"] = "127.0.0.1" + regexp.MustCompile(`quic://[^:]+(:\d+)`).FindStringSubmatch(broker.Log())[1]
	dial := func(protocol string) net.Conn {
		return serves(t, func() (net.Conn, error) {
			switch protocol {
			case "quic":
				return quic.Dial(t.Context(), addresses[protocol], nil, secure)
			case "unix":
				return net.Dial("unix", addresses[protocol])
			}
			return net.Dial("tcp", addresses[protocol])
		})
	}
	connect := func(protocol string, conn net.Conn) *mqtttest.Client {
		conn, err := handshake(protocol, conn, secure)
		if err != nil {
			t.Fatalf("%s: %v", protocol, err)
		}
		c := mqtttest.NewClient(t, conn, packets.V5)
		c.Send(&packets.Connect{Version: packets.V5, CleanStart: true, KeepAlive: 4})
		mqtttest.ExpectWithin[*packets.Connack](c, time.Minute)
		return c
	}
	var connected []*mqtttest.Client
	opened := map[string]net.Conn{}
	for protocol := range addresses {
		opened[protocol] = dial(protocol)
		for range 3 {
			connected = append(connected, connect(protocol, dial(protocol)))
		}
	}
	silent := connect("tcp", dial("tcp"))

	broker.Process.Signal(syscall.SIGSTOP)
	<-time.After(timeout / 2)
	var wg sync.WaitGroup
	defer wg.Wait()
	for protocol, conn := range opened {
		wg.Go(func() { connect(protocol, conn) })
	}
	for _, c := range connected {
		c.Send(&packets.Pingreq{})
	}
	<-time.After(timeout * 2 / 3)
	broker.Process.Signal(syscall.SIGCONT)
	for _, c := range connected {
		mqtttest.Expect[*packets.Pingresp](c)
		c.Ping()
	}
	silent.ExpectDisconnectWithin(packets.ErrKeepAliveTimeout, time.Minute)
}
