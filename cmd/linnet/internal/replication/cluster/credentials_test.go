package cluster

import (
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/peerconn"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testcert"
)

// certFiles is the directory with one node's certificate files.
type certFiles string

func newCertFiles(t *testing.T, count int, ca *testcert.Certificate) (all []certFiles) {
	for range count {
		f := certFiles(t.TempDir())
		f.trust(ca)
		f.use(ca.Issue(testcert.ForHosts(host)))
		all = append(all, f)
	}
	return all
}

func (f certFiles) path(name string) string { return filepath.Join(string(f), name) }

func (f certFiles) use(c *testcert.Certificate) {
	cert, key := c.Write(string(f), "new")
	os.Rename(cert, f.path("node.pem"))
	os.Rename(key, f.path("node.key"))
}

func (f certFiles) trust(authorities ...*testcert.Certificate) {
	var all []byte
	for _, ca := range authorities {
		all = append(all, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw})...)
	}
	os.WriteFile(f.path("new"), all, 0o600)
	os.Rename(f.path("new"), f.path("ca.pem"))
}

func (f certFiles) load(t *testing.T) *peerconn.Credentials {
	t.Helper()
	c, err := peerconn.LoadCredentials(f.path("node.pem"), f.path("node.key"), f.path("ca.pem"))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// awaitBlocker waits until the leader names a reason against a restart that contains want, or none if want is empty.
func (g *group) awaitBlocker(want string) {
	g.t.Helper()
	eventually(g.t, "the restart blocker "+want, func() bool {
		leader, _ := g.lead()
		s := g.nodes[leader].Status()
		got := strings.Join(s.RestartBlockers(), "\n")
		return strings.Contains(got, want) && (got == "") == (want == "")
	})
}

// Each mistake in a rotation is reported while the old connections still work, and a complete one survives a failover.
func TestRotateCA(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	withFounders(t, []int{0, 1}, func(t *testing.T, founder int) {
		old, next := testcert.Authority("old"), testcert.Authority("next")
		files := newCertFiles(t, 4, old)
		g := newGroupFoundedBy(t, founder, t.TempDir(), 3, func(i int, o *Options) {
			quick(i, o)
			o.TLS = files[i].load(t)
		})
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		files[3].use(old.Issue(edgeCertificate("edge")))
		e := openEdge(t, g.network, files[3].load(t), g.opts[0].Address)
		g.awaitBlocker("")
		eventually(t, "the edge node", func() bool { return len(g.nodes[0].edges.list()) == 1 })

		files[0].use(next.Issue(testcert.ForHosts(host)))
		g.awaitBlocker("add its CA to that file")
		files[0].trust(old, next)
		g.awaitBlocker("not signed by the CA")
		eventually(t, "the edge node's problem", func() bool { return len(e.connectionProblems()) > 0 })
		for _, f := range files {
			f.trust(old, next)
		}
		for _, f := range files[1:3] {
			f.use(next.Issue(testcert.ForHosts(host)))
		}
		files[3].use(next.Issue(edgeCertificate("edge")))
		for _, f := range files {
			f.trust(next)
		}
		g.awaitBlocker("")
		eventually(t, "a healthy edge node", func() bool { return len(e.connectionProblems()) == 0 })
		g.stop(g.write("a", 1))
		o := g.opts[g.read("a", 1)]
		outdated := newCertFiles(t, 1, old)[0]
		outdated.trust(old, next)
		if _, err := probe(t.Context(), withHandshake(newPort(o.Network, outdated.load(t)).dial, anyCluster), &o, o.Address); err == nil {
			t.Error("a certificate of the removed CA is still accepted")
		}
	})
}
