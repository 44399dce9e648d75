package brokerca

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/access"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/acme"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	secret = "a secret of at least thirty-two bytes"
	// The second listener trusts a copy of the CA's certificate.
	ownListener     = "  - {id: own, protocol: tls, address: '127.0.0.1:0', tls: {internal_ca: true, verify_client: optional, identity: common_name}}\n"
	fileListener    = "  - {id: file, protocol: tls, address: '127.0.0.1:0', tls: {internal_ca: true, client_ca_file: %q, verify_client: required, identity: common_name}}\n"
	proxiedListener = "  - {id: proxied, address: '127.0.0.1:0', proxy_protocol: true, proxy_trusted: [127.0.0.1/32], operators: true, tls: {identity: common_name, require_user: true}}\n"
)

// broker has the parts that decide about device certificates.
type broker struct {
	t       *testing.T
	disk    bridgetest.Disk
	server  *mqtt.Server
	service *Service
	api     *rest.Handler
	keys    *rest.Keys
	stop    func()
	dataDir string // created if it is ""
	apiKey  string // for requests; "" for the admin secret
	last    *httptest.ResponseRecorder
	access  *access.Access
}

func (b *broker) check(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// open starts everything but the listeners.
func (b *broker) open(listenerLines string) (*config.Config, *certificates.Set) {
	log, certs := slog.New(slog.DiscardHandler), new(certificates.Set)
	cfg, err := config.Parse("linnet.yaml", []byte("access: {user_database: true}\ntenants: {enabled: true, create_on_login: true}\nlisteners:\n"+listenerLines))
	b.check(err)
	b.check(cfg.Validate())
	b.server = mqtt.New(&mqtt.Options{Store: b.disk.Options(b.t).Store, Tenants: true, Logger: log})
	a, err := access.Add(b.server, cfg, log)
	b.check(err)
	b.service = &Service{CA: authority.New(b.server, log), Listeners: new(acme.Manager), Users: a.UserDatabase, Accepting: certs.Accepting, Log: log}
	if b.dataDir == "" {
		b.dataDir = b.t.TempDir()
	}
	b.service.IsShadowed, b.service.AcceptsDate, b.service.DataDir = a.IsShadowed, a.AcceptsCertificateDate, b.dataDir
	b.check(b.service.AddTo(b.server))
	apply, err := b.service.Prepare(cfg)
	b.check(err)
	apply()
	o := rest.Options{Server: b.server, Logger: log, Secret: secret}
	o.Keys, err = rest.OpenKeys(filepath.Join(b.dataDir, "keys"))
	b.check(err)
	b.keys, b.access = o.Keys, a
	a.Manage(&o)
	b.service.Manage(&o)
	b.api, err = rest.New(o)
	b.check(err)
	b.stop = func() {
		b.api.Close()
		b.check(b.server.Close())
		a.Close()
	}
	return cfg, certs
}

func (b *broker) start(listenerLines string) {
	cfg, certs := b.open(listenerLines)
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		if !l.Secure() {
			proxied := &listeners.Config{ProxyProtocol: true, ProxyCertificates: true, ProxyTrusted: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}}
			b.check(b.server.AddListener(listeners.NewTCP(l.ID, l.Address, proxied)))
			continue
		}
		live, err := certificates.NewWithTickets(nil, l, nil, b.service.Listeners, func() {}, b.service.Log)
		b.check(err)
		certs.Put(l.ID, live)
		b.check(b.server.AddListener(listeners.NewTLS(l.ID, l.Address, &listeners.Config{TLSConfig: live.Config()})))
	}
	b.check(b.server.Serve())
}

// call sends a request such as "GET /certificates", and decodes a successful response into out, which may be nil.
func (b *broker) call(request, body string, out any) int {
	b.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequest(method, "/api/v1"+path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	r.SetBasicAuth(rest.AdminUser, secret)
	if b.apiKey != "" {
		r.Header.Set("Authorization", "Bearer "+b.apiKey)
	}
	b.last = w
	if b.api.ServeHTTP(w, r); out != nil && w.Code < http.StatusMultipleChoices {
		b.check(json.Unmarshal(w.Body.Bytes(), out))
	}
	return w.Code
}

// must is call for a request that succeeds.
func (b *broker) must(request, body string, out any) {
	b.t.Helper()
	if status := b.call(request, body, out); status >= http.StatusMultipleChoices {
		b.t.Fatalf("%s: status %d: %s", request, status, b.last.Body)
	}
}

func (b *broker) copyOf(disk bridgetest.Disk) bridgetest.Disk {
	var batch kv.Batch
	b.check(disk.Range([]byte{0}, []byte{0xff, 0xff}, false, func(key, value []byte) bool {
		batch.Put(key, value)
		return true
	}))
	copied := bridgetest.NewDisk()
	b.check(copied.Apply(&batch, true))
	return copied
}

// device is a certificate that was issued at some time, with its connections by listener.
type device struct {
	apitypes.IssuedCertificate
	clients map[string]*mqtttest.Client
}

func (d *device) byFile() string {
	return fmt.Sprintf(`{"username":%q,"certificate":%q}`, d.Username, d.Certificate)
}

func (d *device) bySerial() string {
	return fmt.Sprintf(`{"username":%q,"serial":%q}`, d.Username, d.Serial)
}

// with returns a set that has an element, and leaves the original unchanged.
func with(set []string, element string) []string {
	if slices.Contains(set, element) {
		return set
	}
	return append(slices.Clone(set), element)
}

// dialAsProxy sends a PROXY header of version 2, with the common name of a verified certificate.
func (b *broker) dialAsProxy(d *device, l mqtt.Listener) net.Conn {
	conn, err := new(net.Dialer).DialContext(b.t.Context(), "tcp", l.Address())
	b.check(err)
	withLength := func(s string) string { return string([]byte{0, byte(len(s))}) + s }
	const start, addresses = "\r\n\r\n\x00\r\nQUIT\n\x21\x11", "\x7f\x00\x00\x01\x7f\x00\x00\x01\x10\x00\x10\x01"
	_, err = conn.Write([]byte(start + withLength(addresses+"\x20"+withLength("\x07\x00\x00\x00\x00\x22"+withLength(d.Username)))))
	b.check(err)
	return conn
}

func (b *broker) dial(d *device, l mqtt.Listener) net.Conn {
	if l.ID() == "proxied" {
		return b.dialAsProxy(d, l)
	}
	pair, err := tls.X509KeyPair([]byte(d.Certificate), []byte(d.PrivateKey))
	b.check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(d.CACertificate))
	conn, err := (&tls.Dialer{Config: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}}).DialContext(b.t.Context(), "tcp", l.Address())
	b.check(err)
	return conn
}

// connect returns nil if the login is refused. With a username, it also sends a password.
func (b *broker) connect(d *device, l mqtt.Listener, username string) *mqtttest.Client {
	conn := b.dial(d, l)
	b.t.Cleanup(func() { conn.Close() })
	c := mqtttest.NewClient(b.t, conn, packets.V5)
	pk := mqtttest.Connect(l.ID() + d.Serial)
	if username != "" {
		pk = mqtttest.Login(pk.ClientID, username, "password")
	}
	pk.Version = packets.V5
	c.Send(pk)
	if mqtttest.Expect[*packets.Connack](c).Code.Failed() {
		return nil
	}
	c.Ping() // the use of the certificate is recorded after the CONNACK
	return c
}

// modelUser is what the promise in the package's documentation depends on.
type modelUser struct {
	exists, disabled bool
	reused           bool // an earlier user with the name was deleted, and may have a certificate from the proxy's CA
	serials          []string
	issued           []string // also to earlier users with the name
	deleted          []string // those that only a deletion has revoked
}

// tenantOf has the users of the model. "" stands for an operator.
var tenantOf = map[string]string{"pump": "acme", "pump2": ""}

func userJSON(name string, disabled bool) string {
	return fmt.Sprintf(`{"username":%q,"tenant":%q,"operator":%t,"disabled":%t}`, name, tenantOf[name], tenantOf[name] == "", disabled)
}

type history struct {
	broker
	listeners      string
	users, earlier map[string]modelUser // earlier is in the backup
	backup         bridgetest.Disk
	devices        []*device
}

// startHistory creates the tenant first, because a certificate from an earlier second than its tenant is not readmitted.
func startHistory(t *testing.T, listenerLines string) *history {
	t.Helper()
	h := &history{t: t, disk: bridgetest.NewDisk(), users: map[string]modelUser{}, listeners: listenerLines}
	h.start(listenerLines)
	h.must("POST /tenants", `{"name":"acme"}`, nil)
	return h
}

// play does one event to the broker and to the model.
func (h *history) play(r *rand.Rand, event string) {
	name := slices.Sorted(maps.Keys(tenantOf))[r.IntN(len(tenantOf))]
	u := h.users[name]
	expect := func(succeeds bool, request, body string, out any) {
		if status := h.call(request, body, out); (status < http.StatusMultipleChoices) != succeeds {
			h.t.Fatalf("%s: status %d: %s", request, status, h.last.Body)
		}
	}
	switch event {
	case "import", "disable":
		u.exists, u.disabled = true, event == "disable"
		expect(true, "POST /user-database/import", `{"user":`+userJSON(name, u.disabled)+"}", nil)
	case "replace":
		expect(true, "PUT /user-database/users/"+name, userJSON(name, false), nil)
		u.exists, u.disabled = true, false
	case "delete":
		expect(u.exists, "DELETE /user-database/users/"+name, "", nil)
		u = modelUser{reused: u.exists || u.reused, issued: u.issued, deleted: slices.Concat(u.deleted, u.serials)}
	case "issue":
		d := &device{clients: map[string]*mqtttest.Client{}}
		if expect(u.exists, "POST /certificates", `{"username":"`+name+`"}`, &d.IssuedCertificate); u.exists {
			h.devices, u.serials = append(h.devices, d), append(slices.Clone(u.serials), d.Serial)
			u.issued = with(u.issued, d.Serial)
		}
	case "revoke":
		found := len(u.serials) > 0
		for _, d := range h.devices { // verify has had them all try, so the broker knows those that a restore has lost
			if d.Username == name && !slices.Contains(u.issued, d.Serial) {
				found, u.issued = true, with(u.issued, d.Serial)
			}
		}
		expect(found, "DELETE /certificates?username="+name, "", nil)
		u.serials = nil
	case "revoke one":
		d := h.devices[r.IntN(len(h.devices))]
		name, u = d.Username, h.users[d.Username]
		expect(slices.Contains(u.serials, d.Serial) || !slices.Contains(u.issued, d.Serial), "DELETE /certificates?serial="+strings.ToLower(d.Serial), "", nil)
		u.issued = with(u.issued, d.Serial)
		u.serials = slices.DeleteFunc(slices.Clone(u.serials), func(s string) bool { return s == d.Serial })
	case "readmit":
		d := h.devices[r.IntN(len(h.devices))]
		name, u = d.Username, h.users[d.Username]
		expect(u.exists, "POST /certificates/readmit", d.byFile(), nil)
		if u.exists {
			u.serials, u.issued = with(u.serials, d.Serial), with(u.issued, d.Serial)
			u.deleted = slices.DeleteFunc(slices.Clone(u.deleted), func(s string) bool { return s == d.Serial })
		}
	default:
		h.restart(event)
		return
	}
	h.users[name] = u
}

func (h *history) restart(event string) {
	for _, d := range h.devices {
		for id, c := range d.clients {
			c.Send(&packets.Disconnect{})
			delete(d.clients, id)
		}
	}
	switch h.stop(); event {
	case "backup":
		h.backup, h.earlier = h.copyOf(h.disk), maps.Clone(h.users)
	case "restore":
		h.disk, h.users = h.copyOf(h.backup), maps.Clone(h.earlier)
	}
	h.start(h.listeners)
}

// verify compares what every certificate can do on every listener, and the list, with the model.
func (h *history) verify() {
	for _, d := range h.devices {
		u := h.users[d.Username]
		for _, l := range h.server.Listeners() {
			valid := slices.Contains(u.serials, d.Serial) && !u.disabled
			if l.ID() == "proxied" {
				valid = u.exists && !u.disabled && !u.reused && len(u.serials) == len(u.issued)
			}
			if c := d.clients[l.ID()]; c != nil && valid {
				c.Ping()
				continue
			} else if c != nil {
				c.ExpectDisconnect(packets.ErrNotAuthorized)
			}
			if d.clients[l.ID()] = h.connect(d, l, ""); (d.clients[l.ID()] != nil) != valid {
				h.t.Fatalf("certificate %s of %s on listener %s: want valid: %t", d.Serial, d.Username, l.ID(), valid)
			} else if !valid {
				delete(d.clients, l.ID())
			}
		}
	}
	reasons := h.refusedReasons()
	for _, d := range h.devices {
		if reasons[d.Serial] == apitypes.RefusedUserDeleted && !slices.Contains(h.users[d.Username].deleted, d.Serial) {
			h.t.Fatalf("certificate %s of %s was revoked on purpose, but seems to be lost with its user", d.Serial, d.Username)
		}
	}
	for cl := range h.server.Clients() {
		if cl.Tenant() != tenantOf[cl.Username()] {
			h.t.Fatalf("%s has the tenant %q", cl.Username(), cl.Tenant())
		}
	}
	for name := range tenantOf {
		var page apitypes.DeviceCertificateList
		h.call("GET /certificates?username="+name, "", &page)
		if !slices.EqualFunc(page.Certificates, h.users[name].serials, func(c apitypes.DeviceCertificate, serial string) bool { return c.Serial == serial }) {
			h.t.Fatalf("%s has %v, want %v", name, page.Certificates, h.users[name].serials)
		}
	}
}

// useAllListeners applies at the next restart.
func (h *history) useAllListeners() {
	var ca apitypes.BrokerCA
	file := filepath.Join(h.t.TempDir(), "ca.pem")
	h.must("GET /certificates/ca", "", &ca)
	h.check(os.WriteFile(file, []byte(ca.Certificate), 0o600))
	h.listeners = ownListener + fmt.Sprintf(fileListener, file) + proxiedListener
}

func TestEachEventInTheLifeOfACertificate(t *testing.T) {
	t.Parallel()
	h := startHistory(t, ownListener)
	defer func() { h.stop() }()
	h.useAllListeners()
	for _, event := range []string{
		"import", "issue", "backup", "issue", "disable", "replace", "revoke one", "readmit", "restart", "revoke", "restore", "delete",
	} {
		t.Log(event)
		h.play(rand.New(rand.NewPCG(0, 0)), event) // always the same user
		h.verify()
	}
}

// A certificate from before its tenant was created may belong to an earlier customer. Its date has only whole seconds.
func TestCertificateOlderThanItsTenantIsNotReadmitted(t *testing.T) {
	t.Parallel()
	for age, want := range map[time.Duration]int{time.Second / 2: http.StatusOK, time.Second: http.StatusUnprocessableEntity} {
		s := newSite(t)
		s.runAt(t, firstDay, func() {
			s.must("POST /user-database/users", userJSON("pump", false), nil)
			d := s.issue("pump", 0)
			<-time.After(age)
			s.must("POST /tenants", `{"name":"acme"}`, nil)
			s.must("DELETE /certificates?username=pump", "", nil)
			if got := s.call("POST /certificates/readmit", d.byFile(), nil); got != want {
				s.t.Errorf("%v older: status %d, want %d: %s", age, got, want, s.last.Body)
			}
		})
	}
}

// Without tls.identity, a certificate only lets a client try a password. That must be its own user's, or revoking it would not disconnect it.
func TestCertificateIsValidOnlyForItsUser(t *testing.T) {
	t.Parallel()
	b, d := &broker{t: t, disk: bridgetest.NewDisk()}, new(device)
	b.start(strings.Replace(ownListener, ", identity: common_name", "", 1))
	defer b.stop()
	for _, name := range []string{"pump", "other"} {
		b.call("POST /user-database/users", `{"username":"`+name+`","operator":true,"password":"password"}`, nil)
	}
	b.call("POST /certificates", `{"username":"pump"}`, &d.IssuedCertificate)
	if l := b.server.Listeners()[0]; b.connect(d, l, "other") != nil || b.connect(d, l, "pump") == nil {
		t.Error("want only the certificate's own user to connect")
	}
}

func TestRequestsThatAreRefused(t *testing.T) {
	t.Parallel()
	b := &broker{t: t, disk: bridgetest.NewDisk()}
	b.open(ownListener)
	defer b.stop()
	long := strings.Repeat("x", authority.MaxNameLength+1)
	for _, user := range []string{`"pump"`, `"` + long + `"`, `"typist","login_method":"password"`, `"busy"`} {
		b.call("POST /user-database/users", `{"username":`+user+`}`, nil)
	}
	for range userdb.MaximumCertificates {
		b.call("POST /certificates", `{"username":"busy"}`, nil)
	}
	for _, tt := range []struct {
		request, body string
		status        int
	}{
		{"POST /certificates", `{"username":"pump","rsa":true,"days":1}`, 201},
		{"POST /certificates", `{"username":"nobody"}`, 404},
		{"POST /certificates", `{"username":"typist"}`, 422},
		{"POST /certificates", `{"username":"busy"}`, 422},
		{"POST /certificates", `{"username":"` + long + `"}`, 422},
		{"POST /certificates", `{"username":"pump","csr":"text"}`, 422},
		{"POST /certificates", `{"username":"pump","days":-1}`, 422},
		{"POST /certificates/check", `{"certificate":"text"}`, 422},
		{"POST /certificates/readmit", `{"username":"pump"}`, 422},
		{"POST /certificates/readmit", `{"username":"pump","certificate":"text"}`, 422},
		{"POST /certificates/readmit", `{"username":"pump","serial":"00"}`, 422},
		{"POST /certificates/readmit", `{"username":"pump","serial":"01"}`, 404},
		{"DELETE /certificates", "", 422},
		{"DELETE /certificates?serial=xyz", "", 422},
		{"DELETE /certificates?serial=01", "", 404},
		{"DELETE /certificates?username=pump&serial=01", "", 404},
	} {
		if got := b.call(tt.request, tt.body, nil); got != tt.status {
			t.Errorf("%s %s: %d, want %d", tt.request, tt.body, got, tt.status)
		}
	}
	var first, second apitypes.DeviceCertificateList
	b.call("GET /certificates?limit=1", "", &first)
	b.call("GET /certificates?limit=1&cursor="+first.Next, "", &second)
	if len(first.Certificates) != userdb.MaximumCertificates || len(second.Certificates) != 1 || second.Next != "" {
		t.Errorf("pages: %v, %v", first, second)
	}
}

func TestRevokingALostCertificateAppliesBehindAProxy(t *testing.T) {
	t.Parallel()
	h := startHistory(t, ownListener+proxiedListener)
	defer func() { h.stop() }()
	for _, event := range []string{"import", "backup", "issue", "restore", "revoke"} {
		h.play(rand.New(rand.NewPCG(0, 0)), event) // always the same user
		h.verify()
	}
}

func TestReusedNameBehindAProxyNeedsALoginMethod(t *testing.T) {
	t.Parallel()
	h := startHistory(t, ownListener+proxiedListener)
	defer func() { h.stop() }()
	for _, event := range []string{"import", "issue", "delete", "import", "readmit"} {
		h.play(rand.New(rand.NewPCG(0, 0)), event) // always the same user
		h.verify()
	}
	name := h.devices[0].Username
	h.must("PUT /user-database/users/"+name, strings.Replace(userJSON(name, false), "{", `{"login_method":"any",`, 1), nil)
	u := h.users[name]
	u.reused = false
	h.users[name] = u
	h.verify()
}

func TestDeletionDoesNotHideARevocation(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.runAt(t, firstDay, func() {
		for name, want := range map[string]string{"stolen": apitypes.RefusedRevoked, "good": apitypes.RefusedUserDeleted} {
			s.must("POST /user-database/users", userJSON(name, false), nil)
			d := s.issue(name, 0)
			s.admits(d)
			s.call("DELETE /certificates?username=stolen", "", nil)
			s.must("DELETE /user-database/users/"+name, "", nil)
			s.admits(d)
			if got := s.refusedReasons()[d.Serial]; got != want {
				t.Errorf("%s: %q, want %q", name, got, want)
			}
		}
	})
}
