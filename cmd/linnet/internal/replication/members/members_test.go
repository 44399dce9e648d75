package members

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/test/testcert"
)

// member is a server with its Set, whose port is bound.
type member struct {
	*Set
	cfg     atomic.Pointer[config.Config]
	clients mqtt.Listener
	fetches atomic.Bool // what ApplyIngestRole has found last
}

// newMember makes one, with a certificate for host if there is an authority. Clients then speak TLS, too.
func newMember(t *testing.T, name string, ca *testcert.Certificate, host string, hooks ...any) *member {
	t.Helper()
	cfg := config.Default()
	cfg.DataDir = t.TempDir()
	cfg.Members.Name, cfg.Members.Address, cfg.Members.Listen = name, host+":1", "127.0.0.1:0"
	var forClients listeners.Config
	if ca != nil {
		own := ca.Issue(testcert.ForHosts(host))
		cfg.Members.CertFile, cfg.Members.KeyFile = own.Write(cfg.DataDir, name)
		cfg.Members.CAFile, _ = ca.Write(cfg.DataDir, "ca")
		forClients.TLSConfig = &tls.Config{Certificates: []tls.Certificate{own.TLS()}, ClientCAs: ca.Pool(), ClientAuth: tls.VerifyClientCertIfGiven}
	}
	log := slog.New(slog.DiscardHandler)
	s, err := New(cfg, log)
	if err != nil {
		t.Fatal(err)
	}
	s.interval = 20 * time.Millisecond
	m := &member{Set: s, clients: listeners.NewTCP("mqtt", "127.0.0.1:0", &forClients)}
	m.cfg.Store(cfg)
	srv := mqtt.New(&mqtt.Options{Logger: log, Members: s.Options(cfg)})
	t.Cleanup(func() { srv.Close() })
	for _, hook := range hooks {
		if err := srv.AddHook(hook, nil); err != nil {
			t.Fatal(err)
		}
	}
	err = errors.Join(srv.AddHook(new(auth.AllowHook), nil), srv.AddListener(m.clients), s.Attach(srv, Program{
		Config: m.cfg.Load,
		ApplyIngestRole: func() error {
			m.fetches.Store(s.IsIngestLeader())
			return nil
		},
	}))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func (m *member) entry() config.Member {
	return config.Member{Name: m.name, Addresses: []string{m.Address()}}
}

// knows reloads the member with other members.
func (m *member) knows(t *testing.T, others ...config.Member) {
	t.Helper()
	next := *m.cfg.Load()
	next.Members.Others = others
	apply, err := m.Prepare(&next)
	if err == nil {
		err = apply()
	}
	if err != nil {
		t.Fatal(err)
	}
	m.cfg.Store(&next)
}

func serve(t *testing.T, all ...*member) {
	t.Helper()
	for _, m := range all {
		if err := m.server.Serve(); err != nil {
			t.Fatal(err)
		}
	}
}

// join has members know each other, and returns when they are linked.
func join(t *testing.T, all ...*member) {
	t.Helper()
	var list []config.Member
	for _, m := range all {
		list = append(list, m.entry())
	}
	for _, m := range all {
		m.knows(t, list...)
	}
	serve(t, all...)
	linked(t, all...)
}

func linked(t *testing.T, all ...*member) {
	t.Helper()
	for _, m := range all {
		m.await(t, "links", func() bool {
			return !slices.ContainsFunc(m.State().Members, func(o rest.Member) bool { return o.State != rest.MemberHere && o.State != rest.MemberLinked })
		})
	}
}

// await looks after each report of the member.
func (m *member) await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for end := time.After(time.Minute); ; {
		_, later := m.latest()
		if done() {
			return
		}
		select {
		case <-later:
		case <-end:
			text, _ := json.Marshal(m.State())
			t.Fatalf("member %s waits in vain for %s: %s", m.name, what, text)
		}
	}
}

func (m *member) awaitProblem(t *testing.T, want string) {
	t.Helper()
	m.await(t, want, func() bool {
		return slices.ContainsFunc(m.State().Members, func(o rest.Member) bool { return strings.Contains(strings.Join(o.Problems, "\n"), want) })
	})
}

func (m *member) connect(t *testing.T, conf *tls.Config, pk *packets.Connect) (*mqtttest.Client, *packets.Connack, net.Conn) {
	t.Helper()
	conn, err := net.Dial("tcp", m.clients.Address())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() }) // and the garbage collector does not do it before
	if conf != nil {
		conn = tls.Client(conn, conf)
	}
	c := mqtttest.NewClient(t, conn, packets.V5)
	c.Send(pk)
	return c, mqtttest.ExpectWithin[*packets.Connack](c, time.Minute), conn
}

// handOn connects a client whose session is at another member, and returns it as that one sees it, too.
// On a slow machine the answer to who has the session may come too late: then it tries again.
func (m *member) handOn(t *testing.T, home *member, conf *tls.Config, pk *packets.Connect) (c *mqtttest.Client, conn net.Conn, there *mqtt.Client) {
	t.Helper()
	m.await(t, "a client that is handed on", func() bool {
		var ack *packets.Connack
		c, ack, conn = m.connect(t, conf, pk)
		there, _ = home.server.Client(pk.ClientID)
		return ack.SessionPresent && there != nil && there.RemoteAddr() == conn.LocalAddr().String()
	})
	return c, conn, there
}

// A client's own end is not mistaken for that of the member which has handed it on, nor the other way round.
func TestWhoHasLeft(t *testing.T) {
	t.Parallel()
	for name, ca := range map[string]*testcert.Certificate{"plain": nil, "tls": testcert.Authority("members")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var conf *tls.Config
			if ca != nil {
				conf = &tls.Config{RootCAs: ca.Pool(), ServerName: "127.0.0.1"}
			}
			a, b := newMember(t, "a", ca, "127.0.0.1"), newMember(t, "b", ca, "127.0.0.1")
			ends := new(endings)
			if err := a.server.AddHook(ends, nil); err != nil {
				t.Fatal(err)
			}
			join(t, a, b)
			pk := &packets.Connect{Version: packets.V5, ClientID: "pump"}
			pk.Properties.SessionExpiryInterval = 3600
			a.connect(t, conf, pk)
			for _, interrupted := range []bool{false, true} {
				_, conn, there := b.handOn(t, a, conf, pk)
				if interrupted {
					b.server.Close()
				} else {
					conn.Close()
				}
				a.await(t, "the end", func() bool {
					why, ended := ends.Load(there)
					if err, _ := why.(error); ended && errors.Is(err, mqtt.ErrInterrupted) != interrupted {
						t.Errorf("interrupted %t: %v", interrupted, err)
					}
					return ended
				})
			}
		})
	}
}

// endings has why each client has ended.
type endings struct{ sync.Map }

func (e *endings) OnDisconnect(cl *mqtt.Client, err error, _ bool) { e.Store(cl, err) }

func TestClientIsProxied(t *testing.T) {
	t.Parallel()
	ca := testcert.Authority("members")
	a, b := newMember(t, "a", ca, "127.0.0.1"), newMember(t, "b", ca, "127.0.0.1")
	join(t, a, b)
	anonymous := &tls.Config{RootCAs: ca.Pool(), ServerName: "127.0.0.1"}
	named := anonymous.Clone()
	named.Certificates = []tls.Certificate{ca.Issue(testcert.ForHosts("pump7")).TLS()}
	pk := &packets.Connect{Version: packets.V5, ClientID: "pump"}
	pk.Properties.SessionExpiryInterval = 3600
	c, _, _ := a.connect(t, named, pk)
	c.Subscribe("orders", 1)
	publisher, _, _ := b.connect(t, anonymous, mqtttest.Connect("publisher"))

	for want, conf := range map[string]*tls.Config{"pump7": named, "": anonymous} {
		c, conn, there := b.handOn(t, a, conf, pk)
		got := ""
		if cert := conninfo.Certificate(there.Conn()); cert != nil {
			got = cert.Subject.CommonName
		}
		if got != want || there.RemoteAddr() != conn.LocalAddr().String() || there.Listener() != "mqtt" {
			t.Errorf("certificate of %q from %s at %s, want %q from %s at mqtt", got, there.RemoteAddr(), there.Listener(), want, conn.LocalAddr())
		}
		publisher.Publish("orders", "for "+want, 1, false)
		for string(c.Message().Payload) != "for "+want { // the one before may come again
		}
	}
	b.await(t, "the sums", func() bool { return b.State().Totals.Connected == 2 })
}

// A client from elsewhere does not become a local one by being handed on over loopback.
func TestProxiedClientInfo(t *testing.T) {
	t.Parallel()
	local := conninfo.Address{Net: "tcp", Text: "127.0.0.1:1883"}
	for _, tt := range []struct {
		p     conninfo.Info
		local bool
	}{
		{conninfo.Info{Remote: local, Local: local}, true},
		{conninfo.Info{Remote: conninfo.Address{Net: "unix", Text: "@"}, Local: conninfo.Address{Net: "unix", Text: "/run/linnet"}}, true},
		{conninfo.Info{Remote: conninfo.Address{Net: "tcp", Text: "192.0.2.7:5"}, Local: local, CertificateName: "pump7"}, false},
		{conninfo.Info{Remote: local, Local: local, Elsewhere: "a proxy"}, false},
	} {
		conn, err := wrapProxied(&tt.p, nil)
		if err != nil {
			t.Fatal(err)
		}
		again := conninfo.Of("", conn)
		if (conninfo.Elsewhere(conn) == "") != tt.local || again.Remote != tt.p.Remote || again.CertificateName != tt.p.CertificateName {
			t.Errorf("%+v has become %+v", tt.p, again)
		}
	}
}

func TestWhoGetsIn(t *testing.T) {
	t.Parallel()
	ca, foreign := testcert.Authority("members"), testcert.Authority("foreign")
	for _, tt := range []struct {
		name         string
		caA, caB     *testcert.Certificate
		hostB        string
		listed, asks string // the name that a has for b, and b for a
		want         string
	}{
		{"unknown name", nil, nil, "127.0.0.1", "c", "a", `has no peer named "b"`},
		{"wrong address", nil, nil, "127.0.0.1", "b", "a2", "this address belongs to member a"},
		{"certificate of another host", ca, ca, "c.example", "b", "a", "matches none of the addresses that member a has for member b"},
		{"another authority", ca, foreign, "127.0.0.1", "b", "a", "CA in members.ca_file"},
		{"certificates on one side", nil, ca, "127.0.0.1", "b", "a", "on both or neither"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			a, b := newMember(t, "a", tt.caA, "127.0.0.1"), newMember(t, "b", tt.caB, tt.hostB)
			a.knows(t, config.Member{Name: tt.listed, Addresses: b.entry().Addresses})
			b.knows(t, config.Member{Name: tt.asks, Addresses: a.entry().Addresses})
			serve(t, a, b)
			b.awaitProblem(t, tt.want)
			if l := a.links()[tt.listed]; l.Linked {
				t.Error("it was let in")
			}
		})
	}
}

// call greets the member's port as member b.
func (m *member) call(t *testing.T, conf *tls.Config, h hello) (net.Conn, error) {
	t.Helper()
	conn, err := net.Dial("tcp", m.Address())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(time.Minute))
	if conf != nil {
		conn = tls.Client(conn, conf)
	}
	h.Version, h.From, h.To = wireVersion, "b", m.name
	if err := sendHello(conn, &h); err != nil {
		return nil, err
	}
	return confirmConn(conn)
}

func TestPortChecksCertificates(t *testing.T) {
	t.Parallel()
	ca := testcert.Authority("members")
	a := newMember(t, "a", ca, "127.0.0.1")
	a.knows(t, config.Member{Name: "b", Addresses: []string{"127.0.0.1:1"}})
	serve(t, a)
	for _, tt := range []struct {
		name string
		cert tls.Certificate
		in   bool
	}{
		{"its own", ca.Issue(testcert.ForHosts("127.0.0.1")).TLS(), true},
		{"none", tls.Certificate{}, false},
		{"another host", ca.Issue(testcert.ForHosts("pump7")).TLS(), false},
		{"another authority", testcert.Authority("members").Issue(testcert.ForHosts("127.0.0.1")).TLS(), false},
	} {
		conf := &tls.Config{RootCAs: ca.Pool(), ServerName: "127.0.0.1"}
		conf.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &tt.cert, nil }
		for _, h := range []hello{{Purpose: forLink}, {Purpose: forReports}, {Purpose: forClient, Client: &conninfo.Info{Listener: "mqtt"}}} {
			if _, err := a.call(t, conf, h); (err == nil) != tt.in {
				t.Errorf("%s, for %s: %v", tt.name, h.Purpose, err)
			}
		}
	}
}

func TestRemovedMemberGetsNoMoreReports(t *testing.T) {
	t.Parallel()
	a := newMember(t, "a", nil, "127.0.0.1")
	api, err := rest.New(rest.Options{Server: a.server, Logger: a.log, Secret: "a secret that nobody sends"})
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()
	a.SetAPI(api)
	a.knows(t, config.Member{Name: "b", Addresses: []string{"127.0.0.1:1"}})
	serve(t, a)
	var streams []net.Conn
	for _, h := range []hello{{Purpose: forReports}, {Purpose: forQuestion, Question: &rest.MemberQuestion{URI: "/api/v1/events", Scope: rest.ScopeRead}}} {
		conn, err := a.call(t, nil, h)
		var head answerHead
		if err == nil {
			err = readFrame(conn, &head)
		}
		if err != nil || h.Question != nil && head.Status != 200 {
			t.Fatalf("%s: %+v, %v", h.Purpose, head, err)
		}
		streams = append(streams, conn)
	}
	a.knows(t)
	for i, conn := range streams {
		if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("stream %d goes on", i)
		}
	}
}

// The server can read a dialed link as it reads those that it has accepted.
func TestDialedTLSHasRawTransport(t *testing.T) {
	t.Parallel()
	ca := testcert.Authority("members")
	a, b := newMember(t, "a", ca, "127.0.0.1"), newMember(t, "b", ca, "127.0.0.1")
	join(t, a, b)
	conn, err := b.dialAddress(t.Context(), a.Address(), &hello{Version: wireVersion, From: "b", To: "a", Purpose: forReports})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	below := conn.(*tls.Conn).NetConn()
	if _, ok := below.(interface {
		Divert(other io.ReadWriteCloser)
	}); !ok {
		t.Errorf("%T is below TLS", below)
	}
}

func TestDashboardAsksForWhatIsThere(t *testing.T) {
	t.Parallel()
	a := newMember(t, "a", nil, "127.0.0.1")
	a.knows(t, config.Member{Name: "b", Addresses: []string{"127.0.0.1:1"}})
	registry := prometheus.NewRegistry()
	registry.MustRegister(a.Set)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	there := map[string]bool{}
	for _, f := range families {
		there[f.GetName()] = true
	}
	dashboard, err := os.ReadFile("../../../../../deploy/grafana/linnet.json")
	asked := regexp.MustCompile(`\blinnet_member\w+`).FindAllString(string(dashboard), -1)
	if len(asked) == 0 || slices.ContainsFunc(asked, func(name string) bool { return !there[name] }) {
		t.Errorf("the dashboard asks for %q, there are %v: %v", asked, there, err)
	}
}

func TestPortServesNoClients(t *testing.T) {
	t.Parallel()
	a := newMember(t, "a", nil, "127.0.0.1")
	serve(t, a)
	conn, err := net.Dial("tcp", a.Address())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	connect, _ := mqtttest.Connect("c").Append(nil, packets.V5)
	conn.Write(connect[:4])
	var w welcome
	if err := readFrame(conn, &w); err != nil || w.Refusal != errNoMember.Error() {
		t.Errorf("%+v, %v", w, err)
	}
}

// The machines of a cluster that do not lead refuse connections, or are silent.
func TestFindsTheMachineThatServes(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	a, b, other := newMember(t, "a", nil, "127.0.0.1"), newMember(t, "b", nil, "127.0.0.1"), newMember(t, "x", nil, "127.0.0.1")
	a.knows(t, b.entry())
	b.knows(t, config.Member{Name: "a", Addresses: []string{silent.Addr().String(), other.Address(), a.Address()}})
	serve(t, a, b, other)
	linked(t, a, b)
}

func TestOneMoreAndOneLess(t *testing.T) {
	t.Parallel()
	a, b, c := newMember(t, "a", nil, "127.0.0.1"), newMember(t, "b", nil, "127.0.0.1"), newMember(t, "c", nil, "127.0.0.1")
	join(t, a, b)
	c.knows(t, a.entry(), b.entry())
	serve(t, c)
	a.knows(t, b.entry(), c.entry())
	a.awaitProblem(t, "no link to b")
	a.await(t, "c to lack only b", func() bool { return slices.Equal(a.State().Members[2].Unlinked, []string{"b"}) })
	a.awaitProblem(t, "configuration differs from member a in members")
	b.knows(t, a.entry(), c.entry())
	linked(t, a, b, c)

	c.server.Close()
	a.awaitProblem(t, "start the member, or remove it from members.others")
	a.knows(t, b.entry())
	if s := a.State(); len(s.Members) != 2 || len(a.links()) != 1 {
		t.Errorf("%+v", s)
	}
	next := *a.cfg.Load()
	next.Members.Others = []config.Member{{Name: "d", Addresses: []string{"d.example:7402"}}}
	if _, err := a.Prepare(&next); err == nil {
		t.Error("a member elsewhere is taken without certificates")
	}
}

func TestIngestLeadershipMoves(t *testing.T) {
	t.Parallel()
	a, b := newMember(t, "a", nil, "127.0.0.1"), newMember(t, "b", nil, "127.0.0.1")
	b.peerTimeout = time.Second
	join(t, a, b)
	holder, heir := a, b
	a.await(t, "the intake", func() bool { // on a slow machine b may have lost patience
		if b.fetches.Load() && !a.fetches.Load() {
			holder, heir = b, a
		}
		return a.fetches.Load() != b.fetches.Load()
	})
	const key = "kafka/orders/0000000000000007"
	if err := holder.server.Notebook(sourcesBucket).Write(t.Context(), mqtt.Note{Key: key, Value: []byte("far")}); err != nil {
		t.Fatal(err)
	}
	heir.await(t, "the position", func() bool {
		value, _ := heir.server.Notebook(sourcesBucket).Get(key)
		return string(value) == "far" || heir.fetches.Load()
	})
	holder.server.Close()
	heir.await(t, "the intake", heir.fetches.Load)
	heir.await(t, "an alarm", func() bool {
		return slices.ContainsFunc(heir.Alarms(), func(a rest.Alarm) bool { return a.Name == "member_away" && a.Subject == holder.name })
	})
}

func TestPositionsAreAdopted(t *testing.T) {
	t.Parallel()
	a := newMember(t, "a", nil, "127.0.0.1")
	a.knows(t, config.Member{Name: "b", Addresses: []string{"127.0.0.1:1"}})
	book := a.server.Notebook(sourcesBucket)
	for _, key := range []string{"kafka/ahead/09", "kafka/behind/01", "kafka/behind/02"} {
		book.Write(t.Context(), mqtt.Note{Key: key, Value: []byte("own")})
	}
	a.peerByName("b").recordReport(&report{Positions: map[string]position{
		"1": {"kafka/ahead/08", []byte("b")}, "2": {"kafka/behind/05", []byte("b")}, "3": {"kafka/new/01", []byte("b")}, "4": {"http/x/1", []byte("b")},
	}})
	if err := a.adoptPositions(); err != nil {
		t.Fatal(err)
	}
	var got []string
	book.Range("", "", func(key string, value []byte) bool {
		got = append(got, key+"="+string(value))
		return true
	})
	if want := []string{"kafka/ahead/09=own", "kafka/behind/05=b", "kafka/new/01=b"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestDeserves(t *testing.T) {
	t.Parallel()
	heard := func(name string, turn uint64, has bool) claim {
		return claim{name: name, epoch: turn, leader: has, reachable: true}
	}
	away := claim{name: "a", epoch: 9, leader: true}
	for _, tt := range []struct {
		name   string
		own    claim
		others []claim
		want   bool
	}{
		{"first by name", claim{name: "b"}, []claim{heard("c", 0, false)}, true},
		{"not first", claim{name: "b"}, []claim{heard("a", 0, false)}, false},
		{"had it last", claim{name: "b", epoch: 2}, []claim{heard("a", 1, false)}, true},
		{"another has not let go", claim{name: "b", epoch: 2}, []claim{heard("a", 1, true)}, false},
		{"both have it, the later stays", claim{name: "b", epoch: 2, leader: true}, []claim{heard("a", 1, true)}, true},
		{"both have it, the earlier yields", claim{name: "a", epoch: 1, leader: true}, []claim{heard("b", 2, true)}, false},
		{"too early to say", claim{name: "b"}, []claim{{name: "c", unknown: true}}, false},
		{"a member is added", claim{name: "b", leader: true}, []claim{{name: "c", unknown: true}}, true},
		{"the other of two is away", claim{name: "b"}, []claim{away}, true},
		{"one of three is away", claim{name: "b"}, []claim{away, heard("c", 0, false)}, true},
		{"cut off from two", claim{name: "b", leader: true}, []claim{away, {name: "c"}}, false},
	} {
		if got := shouldLead(tt.own, tt.others); got != tt.want {
			t.Errorf("%s: %t", tt.name, got)
		}
	}
}

func TestRestartOfAMemberRaisesNoAlarmOfLosses(t *testing.T) {
	t.Parallel()
	if n := avoidable(map[string]int64{"not_connected": 1, "expired": 2, "queue_full": 4, "not_stored": 8}); n != 12 {
		t.Errorf("%d losses are worth an alarm, want 12", n)
	}
}

func TestQueueBytes(t *testing.T) {
	t.Parallel()
	for _, tt := range [][4]int64{{10 << 30, 100 << 30, 2, 10 << 30}, {10 << 30, 8 << 30, 2, 2 << 30}, {10 << 30, 0, 2, minQueueBytes}, {1 << 10, 0, 0, 1 << 10}} {
		if got := queueBytes(tt[0], tt[1], int(tt[2])); got != tt[3] {
			t.Errorf("%v: %d", tt, got)
		}
	}
}

func TestReadNote(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "\x00\x00", "\x00\x00\x00\x09{}", "\x00\x00\x00\x02[]", "GET / HTTP/1.1\r\n"} {
		if err := readFrame(strings.NewReader(text), new(hello)); err == nil {
			t.Errorf("%q is taken for a note", text)
		}
	}
	r := bytes.NewBufferString("\x00\x00\x00\x0b{\"later\":1}rest")
	if err := readFrame(r, new(hello)); err != nil || r.String() != "rest" {
		t.Errorf("%v, %q is left", err, r)
	}
}

func TestPieces(t *testing.T) {
	t.Parallel()
	sent := bytes.Repeat([]byte("0123456789"), 20_000)
	near, far := net.Pipe()
	defer far.Close()
	go func() {
		c := &chunkWriter{Conn: near}
		c.Write(sent)
		c.Write(nil)
		c.Write(sent[:1])
		c.CloseWrite()
	}()
	if got, err := io.ReadAll(newChunkReader(far)); err != nil || string(got) != string(sent)+"0" {
		t.Errorf("%d of %d bytes, %v", len(got), len(sent)+1, err)
	}
	for _, text := range []string{"", "\x00", "\x00\x02a", "\x00\x01a"} {
		if _, err := io.ReadAll(newChunkReader(strings.NewReader(text))); !errors.Is(err, mqtt.ErrInterrupted) {
			t.Errorf("%q: %v", text, err)
		}
	}
}
