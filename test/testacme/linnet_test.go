//go:build unix

package testacme

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/program"
	"github.com/linnetmq/linnet/test/testport"
)

const timeout = 4 * time.Minute

// node is a linnet process with a TLS listener.
type node struct {
	*brokerproc.Process
	t            *testing.T
	ca           *CA
	dir, address string
}

func newNode(t *testing.T, ca *CA) *node {
	return &node{t: t, ca: ca, dir: t.TempDir(), address: testport.Address(t)}
}

// configure writes the configuration. Its listener and its management API have the same acme section.
func (n *node) configure(acme, rest string) {
	text := fmt.Sprintf("admin: {address: '127.0.0.1:0', tls: {%[2]s}}\nlisteners:\n- {protocol: tls, address: %[1]q, tls: {%[2]s}}\n%[3]s",
		n.address, n.ca.Section(acme), rest)
	if err := os.WriteFile(filepath.Join(n.dir, "linnet.yaml"), []byte(text), 0o600); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) env() []string { return []string{"LINNET_DATA_DIR=" + filepath.Join(n.dir, "data")} }

func (n *node) start() {
	p, err := brokerproc.Start(n.t.Context(), brokerproc.Options{Command: []string{program.Linnet(n.t), "-c", "linnet.yaml"}, Dir: n.dir, Env: n.env()})
	if err != nil {
		n.t.Fatal(err)
	}
	n.Process = p
	n.t.Cleanup(func() {
		if <-p.Done(); n.t.Failed() {
			n.t.Logf("log of %s:\n%s", n.address, p.Log())
		}
	})
}

func (n *node) await(check func() error) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), timeout)
	defer cancel()
	if err := n.Await(ctx, check); err != nil {
		n.t.Fatal(err)
	}
}

// awaitOutput repeats a command until its output contains want.
func (n *node) awaitOutput(want string, args ...string) {
	n.t.Helper()
	n.await(func() error { _, err := os.Stat(filepath.Join(n.dir, "data", "admin-url")); return err })
	n.await(func() error {
		cmd := exec.Command(program.Linnet(n.t), args...)
		cmd.Dir, cmd.Env = n.dir, append(os.Environ(), n.env()...)
		if out, _ := cmd.CombinedOutput(); !strings.Contains(string(out), want) {
			return fmt.Errorf("linnet %s printed %q, want %q", args, out, want)
		}
		return nil
	})
}

// awaitCertificate connects without a server name until it gets a certificate for name other than old.
func (n *node) awaitCertificate(name string, old *x509.Certificate) (leaf *x509.Certificate) {
	n.t.Helper()
	n.await(func() error {
		conn, err := tls.Dial("tcp", n.address, &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			return err
		}
		defer conn.Close()
		chain := conn.ConnectionState().PeerCertificates
		if leaf = chain[0]; leaf.Equal(old) {
			return errors.New("the certificate has not been renewed")
		}
		return n.ca.Verify(chain, 0, name)
	})
	return leaf
}

func TestRenewalKeepsConnections(t *testing.T) {
	t.Parallel()
	ca := Start(t, map[string]any{"certificateValidityPeriod": 4})
	n := newNode(t, ca)
	n.configure("domains: [mqtt.test], http_address: "+ca.HTTPAddress, "")
	n.start()
	n.awaitCertificate("mqtt.test", nil)
	conn, err := tls.Dial("tcp", n.address, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	c := mqtttest.NewClient(t, conn, packets.V5)
	c.Send(mqtttest.Connect("device"))
	mqtttest.ExpectWithin[*packets.Connack](c, timeout)
	n.awaitCertificate("mqtt.test", conn.ConnectionState().PeerCertificates[0])
	c.Send(new(packets.Pingreq))
	mqtttest.ExpectWithin[*packets.Pingresp](c, timeout)
}

// The operator learns from the management API, which has no certificate either, why the order fails.
func TestFailureReloadAndRestart(t *testing.T) {
	t.Parallel()
	ca := Start(t, nil)
	n := newNode(t, ca)
	n.address = ca.TLSAddress
	n.configure("domains: [mqtt.test], key_type: rsa, http_address: "+testport.Address(t), "")
	n.start()
	n.awaitOutput("port 80 reaches", "alarms", "--json")

	const corrected = "domains: [mqtt.test], key_type: rsa, http_address: off"
	n.configure(corrected, "")
	n.Process.Process.Signal(syscall.SIGHUP)
	first := n.awaitCertificate("mqtt.test", nil)
	if first.PublicKeyAlgorithm != x509.RSA {
		t.Errorf("the key is %s, want RSA", first.PublicKeyAlgorithm)
	}
	n.awaitOutput("port 80 reaches", "alarms", "--past", "--json")
	n.awaitOutput("is valid until", "config", "check", "linnet.yaml")

	n.Kill()
	n.configure(corrected, "- {protocol: quic, address: '127.0.0.1:0', tls: {"+ca.Section(corrected)+"}}")
	n.start()
	if !n.awaitCertificate("mqtt.test", nil).Equal(first) {
		t.Error("the restart replaced the certificate")
	}
}

// The CA reaches only the edge node, which never orders.
func TestCluster(t *testing.T) {
	t.Parallel()
	ca := Start(t, nil)
	peers := []string{testport.Address(t), testport.Address(t), testport.Address(t)}
	second := func(address string) string {
		return fmt.Sprintf("- {id: second, protocol: wss, address: %q, tls: {%s}}\n", address, ca.Section("domains: [alpn.test], http_address: off"))
	}
	edge := newNode(t, ca)
	edge.configure("domains: [mqtt.test], http_address: "+ca.HTTPAddress, second(ca.TLSAddress)+"cluster: {join: ["+strings.Join(peers, ", ")+"]}")
	edge.start()
	var nodes []*node
	for _, peer := range peers {
		n := newNode(t, ca)
		n.configure("domains: [mqtt.test], http_address: "+testport.Address(t),
			second("127.0.0.1:0")+fmt.Sprintf("cluster: {address: %s, machines: [%s]}", peer, strings.Join(peers, ", ")))
		n.start()
		nodes = append(nodes, n)
	}
	wss := *edge
	wss.address = ca.TLSAddress
	wss.awaitCertificate("alpn.test", nil)
	var shared *x509.Certificate
	edge.await(func() error {
		shared = edge.awaitCertificate("mqtt.test", nil)
		if slices.ContainsFunc(nodes, func(n *node) bool { return !n.awaitCertificate("mqtt.test", nil).Equal(shared) }) {
			return errors.New("the nodes have different certificates")
		}
		return nil
	})
	for _, n := range nodes {
		n.await(func() error { _, err := os.Stat(filepath.Join(n.dir, "data", "acme.json")); return err })
	}

	// Without the edge node no order can succeed. Each node fails once, so one of them is the leader.
	edge.Kill()
	for i, n := range nodes {
		n.Kill()
		next := nodes[(i+1)%len(nodes)]
		next.awaitOutput(`"name":"cluster"`, "alarms", "--json") // only a leader answers this
		if !next.awaitCertificate("mqtt.test", nil).Equal(shared) {
			t.Error("the failover replaced the certificate")
		}
		n.start()
	}
}
