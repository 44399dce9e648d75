package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/peerconn"
	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/testcert"
)

func identityOf(t *testing.T, ca *testcert.Certificate, about *x509.Certificate) *peerconn.Credentials {
	t.Helper()
	dir := t.TempDir()
	cert, key := ca.Issue(about).Write(dir, "node")
	authority, _ := ca.Write(dir, "ca")
	conf, err := peerconn.LoadCredentials(cert, key, authority)
	if err != nil {
		t.Fatal(err)
	}
	return conf
}

func edgeCertificate(name string) *x509.Certificate {
	return &x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{EdgeDNSName}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
}

func openEdge(t *testing.T, network Network, conf *peerconn.Credentials, join ...string) *Edge {
	t.Helper()
	e, err := OpenEdge(EdgeOptions{Join: join, Name: "edge", TLS: conf, Network: network, Status: func(*EdgeStatus) {}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	return e
}

// awaitEdge waits until the edge node follows the given leader, or until it has none for a reason with that text.
func awaitEdge(t *testing.T, e *Edge, want string) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(2 * time.Minute); ; <-tick.C {
		leader, err := e.knownLeader()
		if leader == want || err != nil && !strings.Contains(want, ":") && strings.Contains(err.Error(), want) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the edge node has the leader %q, %v; want %s", leader, err, want)
		}
	}
}

// An edge node that knows one data node finds the others, and follows the leader when that one is gone.
func TestEdgeFollowsTheLeader(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, nil)
		g.start(0, 1, 2)
		t.Cleanup(func() { g.stop(0, 1, 2) })
		first, _ := g.lead()
		e := openEdge(t, g.network, nil, g.opts[first].Address)
		awaitEdge(t, e, g.opts[first].Address)
		for s := g.nodes[first].Status(); s.Spare() < 1; s = g.nodes[first].Status() {
			<-time.After(10 * time.Millisecond)
		}
		if err := g.nodes[first].TransferLeadership(); err != nil {
			t.Log(err) // the others then hold an election
		}
		g.stop(first)
		next, _ := g.lead()
		awaitEdge(t, e, g.opts[next].Address)
	})
}

func TestWhoMayJoin(t *testing.T) {
	t.Parallel()
	ca := testcert.Authority("cluster")
	open := func(t *testing.T, allow bool) (n *Node, network Network, address string) {
		o := newGroup(t, t.TempDir(), 1, nil).opts[0]
		o.Timeout, o.TLS = 0, identityOf(t, ca, testcert.ForHosts(host))
		if !allow {
			o.Machines = []string{"other.invalid:7401"}
			o.dial = func(context.Context, string, kind) (net.Conn, error) { return nil, errors.New("unreachable") }
		}
		n, err := Open(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Close() })
		return n, o.Network, o.Address
	}
	// refused reports whether a data node closes a connection of some kind without accepting it.
	refused := func(t *testing.T, network Network, conf *peerconn.Credentials, address string, k kind) bool {
		conn, err := withHandshake(newPort(network, conf).dial, anyCluster)(t.Context(), address, k)
		if err != nil {
			return true
		}
		defer conn.Close()
		conn.SetReadDeadline(time.Now().Add(time.Minute))
		_, err = conn.Read(make([]byte, 1))
		return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
	}
	t.Run("not by default", func(t *testing.T) {
		t.Parallel()
		faketime.Test(t, func(t *testing.T) {
			_, network, address := open(t, false)
			conf := identityOf(t, ca, edgeCertificate("edge"))
			awaitEdge(t, openEdge(t, network, conf, address), "cluster.allow_join")
			if !refused(t, network, conf, address, kindMux) || !refused(t, network, conf, address, kindLink) {
				t.Error("an edge node can connect clients")
			}
		})
	})
	t.Run("not a device or a member", func(t *testing.T) {
		t.Parallel()
		faketime.Test(t, func(t *testing.T) {
			_, network, address := open(t, true)
			conf := identityOf(t, ca, testcert.ForHosts("member.example", "*.linnet.invalid"))
			if _, err := OpenEdge(EdgeOptions{Join: []string{address}, TLS: conf}); err == nil || !strings.Contains(err.Error(), "certs --edge") {
				t.Errorf("OpenEdge returned %v, want a hint", err)
			}
			for _, k := range []kind{kindJoin, kindLink, kindMux} {
				if !refused(t, network, conf, address, k) {
					t.Errorf("a connection of kind %c was accepted", k)
				}
			}
		})
	})
	t.Run("no access to the store, and none after a revocation", func(t *testing.T) {
		t.Parallel()
		faketime.Test(t, func(t *testing.T) {
			n, network, address := open(t, true)
			if _, err := n.Lead(t.Context()); err != nil {
				t.Fatal(err)
			}
			conf := identityOf(t, ca, edgeCertificate("edge"))
			e := openEdge(t, network, conf, address)
			awaitEdge(t, e, address)
			for _, k := range []kind{kindRaft, kindReport, kindProposal} {
				if !refused(t, network, conf, address, k) {
					t.Errorf("a connection of kind %c was accepted", k)
				}
			}
			if err := n.SetRevoked("edge", true); err != nil {
				t.Fatal(err)
			}
			awaitEdge(t, e, "revoked")
			if !refused(t, network, conf, address, kindLink) {
				t.Error("a revoked node can open a link")
			}
			awaitEdge(t, openEdge(t, network, identityOf(t, ca, edgeCertificate("other")), address), address)
			awaitEdge(t, openEdge(t, network, identityOf(t, ca, edgeCertificate("")), address), "no common name")
			if err := n.SetRevoked("edge", false); err != nil {
				t.Fatal(err)
			}
			awaitEdge(t, e, address)
		})
	})
}

func TestDiscoveryChecksTheName(t *testing.T) {
	t.Parallel()
	ca := testcert.Authority("cluster")
	conf := discoveryTLS(identityOf(t, ca, edgeCertificate("edge")).ClientConfig(), "nodes.example")
	for _, tt := range []struct {
		ca   *testcert.Certificate
		host string
		ok   bool
	}{
		{ca, "nodes.example", true},
		{ca, "a.nodes.example", true},
		{ca, "member.example", false},
		{ca, "a.othernodes.example", false},
		{testcert.Authority("other"), "a.nodes.example", false},
	} {
		cert := tt.ca.Issue(testcert.ForHosts(tt.host)).Certificate
		if err := conf.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert}}); (err == nil) != tt.ok {
			t.Errorf("%s: %v, want accepted: %t", tt.host, err, tt.ok)
		}
	}
}

func TestListenerMismatches(t *testing.T) {
	got := listenerMismatches(map[string]string{"same": "a", "differs": "a", "unused": "a"}, map[string]string{"same": "a", "differs": "b", "extra": "a"})
	if len(got) != 2 || !strings.Contains(got[0], `"differs" has {b}, but {a}`) || !strings.Contains(got[1], `no listener "extra"`) {
		t.Errorf("the mismatches are %q", got)
	}
}
