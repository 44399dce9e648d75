//go:build unix

package testacme

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/linnetmq/linnet/test/testport"
)

// The leader's new listener answers its own challenge, and the edge node's gets the certificate from the leader.
func TestReloadAddsAndRemovesListener(t *testing.T) {
	t.Parallel()
	ca := Start(t, nil)
	leader, edge, peer := newNode(t, ca), newNode(t, ca), testport.Address(t)
	leader.address = ca.TLSAddress
	cluster := map[*node]string{leader: "address: " + peer, edge: "join: [" + peer + "]"}
	write := func(n *node, listener string) {
		text := fmt.Sprintf("admin: {address: 'off'}\ncluster: {%s}\nlisteners:\n- {address: '127.0.0.1:0'}\n%s", cluster[n], listener)
		if err := os.WriteFile(filepath.Join(n.dir, "linnet.yaml"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range []*node{leader, edge} {
		write(n, "")
		n.start()
		n.await(func() error {
			if !strings.Contains(n.Log(), `"msg":"ready"`) {
				return errors.New("the node is not ready")
			}
			return nil
		})
		write(n, fmt.Sprintf("- {protocol: tls, address: %q, tls: {%s}}", n.address, ca.Section("domains: [mqtt.test], http_address: off")))
		n.Process.Process.Signal(syscall.SIGHUP)
		n.awaitCertificate("mqtt.test", nil)
	}
	for _, n := range []*node{edge, leader} {
		write(n, "")
		n.Process.Process.Signal(syscall.SIGHUP)
		n.await(func() error {
			if conn, err := net.Dial("tcp", n.address); err == nil {
				return errors.Join(errors.New("the port is still open"), conn.Close())
			}
			return nil
		})
	}
}
