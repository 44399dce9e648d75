package cluster

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/peerconn"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/logbuffer"
	"github.com/linnetmq/linnet/test/memnet"
	"github.com/linnetmq/linnet/test/testcert"
)

// authority signs certificates for tests, and writes them to a directory.
type authority struct {
	*testcert.Certificate
	dir string
}

func newAuthority(t *testing.T) *authority {
	a := &authority{testcert.Authority("ca"), t.TempDir()}
	a.Write(a.dir, "ca")
	return a
}

// node writes NAME.pem and NAME.key.
func (a *authority) node(name, hostName string) {
	a.Issue(testcert.ForHosts(hostName)).Write(a.dir, name)
}

// Machines with certificates of one authority form a cluster. Another authority's, and one
// that names no machine, do not get in.
func TestCertificates(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		ours, peers := newAuthority(t), newAuthority(t)
		ours.node("machine", host)
		ours.node("client", "192.0.2.1")
		peers.node("machine", host)
		use := func(a *authority, name string) func(*Options) {
			return func(o *Options) {
				conf, err := peerconn.LoadCredentials(filepath.Join(a.dir, name+".pem"), filepath.Join(a.dir, name+".key"), filepath.Join(ours.dir, "ca.pem"))
				if err != nil {
					t.Fatal(err)
				}
				o.TLS = conf
			}
		}
		log := new(logbuffer.Buffer)
		g := newGroup(t, t.TempDir(), 3, func(i int, o *Options) {
			quick(i, o)
			use(ours, "machine")(o)
			o.Logger = slog.New(slog.NewTextHandler(log, nil))
		})
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		leader := g.write("a", 1)
		old := testcert.ForHosts(host)
		old.NotAfter = time.Now().Add(-time.Minute)
		ours.Issue(old).Write(ours.dir, "old")
		for name, stranger := range map[string]struct {
			use func(*Options)
			why string
		}{
			"another authority": {use(peers, "machine"), "not signed by the CA"}, "no machine's name": {use(ours, "client"), "does not match any cluster node"},
			"expired": {use(ours, "old"), "expired or"}, "no certificate": {func(o *Options) { o.TLS = nil }, ""},
		} {
			o := g.opts[leader]
			o.Timeout = time.Minute // for the refusal to come
			stranger.use(&o)
			_, err := probe(t.Context(), withHandshake(o.plainDial, anyCluster), &o, o.Address)
			if timeout, ok := errors.AsType[net.Error](err); err == nil || ok && timeout.Timeout() {
				t.Errorf("%s: %v; want the connection to be refused", name, err)
			}
			if got := fmt.Sprint(err); !strings.Contains(got, stranger.why) {
				t.Errorf("%s: the machine says %q, want %q", name, got, stranger.why)
			}
			eventually(t, name+" in the other machine's log", func() bool { return strings.Contains(log.String(), stranger.why) })
		}
	})
}

// Machines whose certificates end while they run say so to whoever wants to reach the one that leads,
// also after a restart, when none does.
func TestCertificatesExpire(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		a := newAuthority(t)
		about := testcert.ForHosts(host)
		shown := newCertFiles(t, 3, a.Certificate)
		about.NotAfter = time.Now().Add(-time.Minute)
		ended := a.Issue(about)
		g := newGroup(t, t.TempDir(), 3, func(i int, o *Options) {
			quick(i, o)
			o.TLS = shown[i].load(t)
		})
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		leader := g.write("a", 1)
		expect := func(from int, want string) {
			t.Helper()
			eventually(t, want, func() bool {
				_, conn, err := g.nodes[from].DialLeader(t.Context())
				if err == nil {
					_ = conn.Close()
				}
				_, ok := errors.AsType[CertificateError](err)
				return ok && strings.Contains(err.Error(), want)
			})
		}
		one, two := (leader+1)%3, (leader+2)%3
		shown[one].use(ended)
		expect(one, "rejected this node's certificate as expired")
		shown[leader].use(ended)
		expect(two, "the peer's certificate has expired")
		shown[two].use(ended)
		g.stop(leader) // the others have a connection still, but none to elect one of them
		expect(one, "expired or")
		g.stop(0, 1, 2)
		g.start(0, 1, 2)
		expect(leader, "expired or")
	})
}

// A certificate that was renewed counts without a restart. Until both of its files are there the
// old one does.
func TestRenewedCertificate(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		a := newAuthority(t)
		a.node("machine", host)
		file := func(name string) string { return filepath.Join(a.dir, name) }
		for _, name := range []string{"machine.pem", "machine.key"} { // or a quick renewal has the same times
			if err := os.Chtimes(file(name), time.Time{}, time.Now().Add(-time.Hour)); err != nil {
				t.Fatal(err)
			}
		}
		var o Options
		var err error
		if o.TLS, err = peerconn.LoadCredentials(file("machine.pem"), file("machine.key"), file("ca.pem")); err != nil {
			t.Fatal(err)
		}
		serial := func() string {
			c, err := o.TLS.ClientConfig().GetClientCertificate(nil)
			if err != nil {
				t.Fatal(err)
			}
			return c.Leaf.SerialNumber.String()
		}
		pair, err := tls.LoadX509KeyPair(file("machine.pem"), file("machine.key"))
		if err != nil {
			t.Fatal(err)
		}
		old := pair.Leaf.SerialNumber.String()
		if err := os.WriteFile(file("machine.pem"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := serial(); got != old || time.Until(o.TLS.Expires()) <= 0 {
			t.Errorf("while one file is new: certificate %s until %s, want %s", got, o.TLS.Expires(), old)
		}
		a.node("machine", host)
		eventually(t, "the new certificate", func() bool { return serial() != old })
	})
}

// A machine that was a broker of its own is not let into a cluster.
func TestRefuseAnotherStore(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 2, nil) // the stranger's answer has Options.Timeout to come
		for i := range g.opts {
			g.opts[i].Machines = g.opts[i].Machines[:1]
		}
		store, err := pebble.Open(pebble.Options{Dir: Replica(g.opts[1].Dir)})
		if err != nil {
			t.Fatal(err)
		}
		put(t, store, "before", 1)
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		defer g.stop(0, 1)
		g.start(0)
		g.write("a", 1)
		g.start(1)
		leader, stranger := g.nodes[0], g.opts[1].Address
		if err := leader.Add(t.Context(), stranger); !errors.Is(err, errOwnStore) {
			t.Errorf("Add = %v, want %v", err, errOwnStore)
		}
		o := &peer{address: stranger}
		if err := leader.exchange(o); err != nil {
			t.Fatal(err)
		}
		defer o.conn.Close()
		if leader.reconcileMembership(leader.leadingTerm(), []*peer{o}) {
			t.Error("a machine with a store of its own is joining")
		}
	})
}

// Connections that say nothing keep out only others of their host, and nobody waits for them.
func TestTooManyHandshakes(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		p := newPort(new(memnet.Network), nil)
		if err := p.listen(t.Context(), "127.0.0.1:7401", "a", nil, admitAll, nil); err != nil {
			t.Fatal(err)
		}
		defer p.close()
		// dial connects while so many greetings of a host are under way.
		dial := func(from string) net.Conn {
			p.mu.Lock()
			p.handshakes = map[string]int{from: maxHandshakes}
			p.mu.Unlock()
			conn, err := p.network.Dial(t.Context(), p.listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
			return conn
		}
		conn := dial("127.0.0.1")
		_ = conn.SetReadDeadline(time.Now().Add(handshakeTimeout / 2))
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("one more connection of the same host: %v, want its end", err)
		}
		if _, err := dial("another").Write([]byte{byte(kindReport)}); err != nil {
			t.Fatal(err)
		}
		if _, err := p.queues[kindReport].Accept(); err != nil {
			t.Errorf("a connection of another host: %v", err)
		}
	})
}

// An operator sees each machine, adds and removes some, and lets the last one go on alone.
func TestOperate(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 4, nil) // one machine leads until all are stopped
		four := g.opts[0].Machines
		for i := range g.opts {
			g.opts[i].Machines = four[:3]
		}
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2, 3)
		leader := g.write("a", 10)
		g.start(3) // before, it could begin the cluster with all four
		n, follower := g.nodes[leader], (leader+1)%3

		byLeader := func(what string, do func() error) {
			t.Helper()
			if err := do(); err != nil {
				t.Fatalf("%s: %v", what, err)
			}
		}
		if err := g.nodes[follower].Remove(t.Context(), four[leader]); !strings.Contains(err.Error(), four[leader]) {
			t.Errorf("a follower that is to remove a machine says %v, want the leader's name", err)
		}
		if err := n.Remove(t.Context(), four[leader]); err == nil {
			t.Error("a leader removes itself")
		}
		for node, want := range map[string]string{four[leader]: "already the leader", four[3]: ErrNoMachine.Error()} {
			if _, err := n.Successor(node); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s is to lead: %v, want %s", node, err, want)
			}
		}
		byLeader("add", func() error { return n.Add(t.Context(), four[3]) })
		eventually(t, "the fourth machine's vote", func() bool {
			s := n.Status()
			i := slices.IndexFunc(s.Machines, func(m Machine) bool { return m.Address == four[3] })
			return i > 0 && s.Machines[i].Vote && !s.Machines[i].Filling && s.Machines[i].Behind == 0 && s.Leader == four[leader]
		})
		byLeader("remove", func() error { return n.Remove(t.Context(), four[follower]) })
		if err := n.Add(t.Context(), four[follower]); err == nil || !strings.Contains(err.Error(), "move its data directory aside") {
			t.Errorf("a machine with data is added: %v", err)
		}

		g.stop(0, 1, 2, 3)
		for i := range g.opts {
			quick(i, &g.opts[i])
		}
		if err := Force(t.Context(), g.opts[3], agree); err != nil {
			t.Fatal(err)
		}
		g.start(3)
		g.read("a", 10)
		g.write("alone", 1)
		g.start(leader) // which had been given up
		if _, err := g.nodes[leader].Lead(t.Context()); !errors.Is(err, errSuperseded) {
			t.Errorf("a machine that was given up: %v", err)
		}
		g.stop(leader)
		if _, err := Open(t.Context(), g.opts[leader]); !errors.Is(err, errSuperseded) {
			t.Errorf("it starts again: %v", err)
		}
		if err := os.RemoveAll(g.opts[leader].Dir); err != nil {
			t.Fatal(err)
		}
		g.opts[3].Machines = []string{four[leader]}
		g.stop(3)
		g.start(3, leader)
		eventually(t, "a second machine", func() bool { return len(g.nodes[3].voters()) == 2 })
	})
}

// A machine that is gone leaves the cluster when the others' options do not name it any more,
// and the one in its place joins.
func TestReplaceWithAnotherNode(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 4, quick)
		four := g.opts[0].Machines
		for i := range g.opts {
			g.opts[i].Machines = four[:3]
		}
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2, 3)
		g.write("a", 10)
		g.stop(0, 1, 2)
		for i := range g.opts {
			g.opts[i].Machines = four[1:]
		}
		g.start(1, 2, 3)
		eventually(t, "the new machine in place of the old one", func() bool {
			leader := g.read("a", 10)
			voters := g.nodes[leader].voters()
			slices.Sort(voters)
			return slices.Equal(voters, slices.Sorted(slices.Values(four[1:])))
		})
	})
}

// A dead machine gives way to a new one, and the leader serves all the time.
func TestReplaceADeadNode(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 4, nil)
		four := g.opts[0].Machines
		for i := range 3 {
			g.opts[i].Machines = four[:3]
		}
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2, 3)
		leader, term := g.lead()
		dead, n := (leader+1)%3, g.nodes[leader]
		g.write("a", 10)
		g.stop(dead)
		left := slices.DeleteFunc(slices.Clone(four), func(m string) bool { return m == four[dead] })
		g.opts[3].Machines = slices.Clone(left)
		g.start(3)
		eventually(t, "the new machine is taken", func() bool { return n.Add(t.Context(), four[3]) == nil })
		eventually(t, "its vote", func() bool { return len(n.voters()) == 4 })
		if err := n.Remove(t.Context(), four[dead]); err != nil {
			t.Fatal(err)
		}
		voters := n.voters()
		slices.Sort(voters)
		if slices.Sort(left); !slices.Equal(voters, left) || term.Err() != nil {
			t.Errorf("the machines are %v, want %v; the term has ended: %v", voters, left, term.Err())
		}
		g.write("b", 10)
	})
}

func TestOlderNodeIsNotToldToReset(t *testing.T) {
	t.Parallel()
	r := &report{Release: "0.7.0", Unfit: `the stored change consumers/g does not fit this node's own settings; fix those, or run "linnet config reset consumers/g"`}
	if got := r.whyUnfit("0.8.0"); strings.Contains(got, "reset") || r.whyUnfit(r.Release) != r.Unfit {
		t.Error(got)
	}
}

func TestStatusWhileTheReplicaIsReplaced(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, nil)
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		n := g.nodes[(g.write("a", 1)+1)%3]
		n.Status()
		n.state.mu.Lock()
		defer n.state.mu.Unlock()
		if own := n.Status().Machines[0]; own.Free == 0 {
			t.Errorf("the free space is unknown: %+v", own)
		}
	})
}
