package serve

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/access"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/bridges"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/testcert"
)

// platform is a broker with tenants, users, rules and the management API, without sockets, so that it runs in fake time.
type platform struct {
	t            *testing.T
	config       *config.Config
	disk, backup bridgetest.Disk

	server *mqtt.Server
	access *access.Access
	api    *rest.Handler
	plain  *listeners.Memory
}

// One name is a prefix of the other.
var platformTenants = [...]string{"a", "ab"}

const platformSecret = "a secret of at least thirty-two bytes"

func platformSettings(t *testing.T) string {
	t.Helper()
	cert, key := testcert.Local().Write(t.TempDir(), "local")
	return fmt.Sprintf(`
data_dir: %q
listeners:
  - {id: plain, address: "127.0.0.1:1"}
  - {id: tls, address: "127.0.0.1:2", protocol: tls, tls: {cert_file: %q, key_file: %q, client_ca_file: %[2]q, verify_client: required, identity: common_name}}
access: {user_database: true, jwt: {secret: %[4]s}}
tenants: {enabled: true, from: [jwt]}
limits: {memory_budget: 2MiB}
delayed: {maximum_messages: 100}
rules:
  - {name: previous, filters: [+/in/+], per: "topic[2]", value: "previous(payload, 0)", state: {maximum_keys: 30, idle_timeout: 10s},
     to: [{publish: "${topic[0]}/out/previous", within: [+/out/+], qos: 1}]}
  - {name: latest, filters: [+/in/+], value: 'latest(topic[0] + "/in/code") ?? 0', state: {maximum_keys: 30},
     to: [{publish: "${topic[0]}/out/latest", within: [+/out/+], qos: 1}]}
  - {name: sum, filters: [+/in/+], window: 30s, value: "window.sum(payload)", state: {maximum_keys: 30},
     to: [{publish: "${topic[0]}/out/sum", within: [+/out/+], qos: 1}]}
  - {name: later, filters: [+/in/y, +/flood], to: [{publish: "$delayed/12/${topic[0]}/out/later", within: [+/out/+], qos: 1}]}
  - {name: collect, filters: [+/raw], to: [{publish: "staged/${topic[0]}", qos: 1}]}
  - {name: ingest, filters: [staged/+], to: [{publish: "ingest/${topic[1]}/refusing", qos: 1}, {publish: "ingest/${topic[1]}/dropping", qos: 1}]}
  - {name: receipts, filters: [+/cmd], events: [acknowledged, dropped], value: 'string(payload) + " " + event',
     to: [{publish: "${topic[0]}/out/receipt", within: [+/out/+], qos: 1}]}
  - {name: lost, filters: [+/cmd], events: [dropped], when: 'receiver contains "valve"',
     to: [{publish: "${topic[0]}/out/lost", within: [+/out/+], qos: 1, retain: true}]}
`, t.TempDir(), cert, key, platformSecret)
}

func newPlatform(t *testing.T, settings string) *platform {
	t.Helper()
	cfg, err := config.Parse("linnet.yaml", []byte(settings))
	p := &platform{t: t, config: cfg, disk: bridgetest.NewDisk()}
	p.check(err)
	p.check(cfg.Validate())
	p.start()
	return p
}

func (p *platform) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *platform) start() {
	log := slog.New(slog.DiscardHandler)
	o := ServerOptions(p.config, log)
	o.Store, o.SysTopicResendInterval = p.disk.Options(p.t).Store, -1
	p.server, p.plain = mqtt.New(o), listeners.NewMemory("plain")
	keys, err := rest.OpenKeys(filepath.Join(p.config.DataDir, "keys"))
	p.check(err)
	p.access, err = access.Add(p.server, p.config, log)
	p.check(err)
	rules := bridges.NewRules(p.server, new(payload.Decoder), log)
	apply, err := rules.Prepare(p.config)
	p.check(err)
	p.check(rules.Start(apply))
	api := rest.Options{Server: p.server, Logger: log, Secret: platformSecret, Keys: keys}
	for _, name := range platformTenants {
		api.Accounts = append(api.Accounts, rest.Account{Name: name, Password: "password", Scopes: []apitypes.Scope{apitypes.ScopeRead}, Tenant: name})
	}
	p.access.Manage(&api)
	p.api, err = rest.New(api)
	p.check(err)
	p.check(p.server.AddListener(p.plain))
	p.check(p.server.Serve())
}

func (p *platform) stop() {
	p.api.Close()
	p.check(p.server.Close())
	p.access.Close()
}

// backUp and restore copy the store, but not the API keys.
func (p *platform) backUp()  { p.backup = p.copyOf(p.disk) }
func (p *platform) restore() { p.disk = p.copyOf(p.backup) }

func (p *platform) copyOf(disk bridgetest.Disk) bridgetest.Disk {
	var batch kv.Batch
	p.check(disk.Range([]byte{0}, []byte{0xff, 0xff}, false, func(key, value []byte) bool {
		batch.Put(key, value)
		return true
	}))
	copied := bridgetest.NewDisk()
	p.check(copied.Apply(&batch, true))
	return copied
}

// call sends a request such as "GET /tenants" with an API key, or as the operator if that is "".
func (p *platform) call(key, request, body string) (status int, text string) {
	method, path, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequest(method, "/api/v1"+path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	r.SetBasicAuth(rest.AdminUser, cmp.Or(key, platformSecret))
	p.api.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func (p *platform) must(request, body string) string {
	p.t.Helper()
	status, text := p.call("", request, body)
	if status >= 300 {
		p.t.Fatalf("%s: %d %s", request, status, text)
	}
	return text
}

// putUser creates or replaces a user. Without a password, it logs in with a certificate.
func (p *platform) putUser(method, name, tenant, password string) {
	p.t.Helper()
	const salt = "twelve bytes"
	path, hash := " /user-database/users", ""
	if method == "PUT" {
		path += "/" + name
	}
	if sum, encode := sha512.Sum512([]byte(password+salt)), base64.StdEncoding.EncodeToString; password != "" {
		hash = fmt.Sprintf(`,"password_hash":"$6$%s$%s"`, encode([]byte(salt)), encode(sum[:]))
	}
	p.must(method+path, fmt.Sprintf(`{"username":%q,"tenant":%q,"rules":[{"allow":true,"action":"all","topic":"#"}]%s}`, name, tenant, hash))
}

// reserve closes the topics under reserved/ to all tenants.
func (p *platform) reserve() {
	p.must("POST /user-database/roles", `{"name":"r","rules":[{"allow":false,"action":"all","topic":"reserved/#"}]}`)
	p.must("POST /user-database/groups", `{"name":"g","roles":[{"name":"r"}]}`)
	p.must("POST /user-database/import?merge=true", `{"settings":{"enforced_group":"g"}}`)
}

// createKey returns a confined API key, and a dashboard login with it.
func (p *platform) createKey(tenant string) (token string, cookie []byte) {
	var key struct{ Token string }
	p.check(json.Unmarshal([]byte(p.must("POST /keys", fmt.Sprintf(`{"name":"portal","scopes":["admin"],"tenant":%q}`, tenant))), &key))
	login, err := p.api.LogIn(httptest.NewRequest("POST", "/", nil), "", key.Token)
	p.check(err)
	return key.Token, login.Seal("cookie")
}

func (p *platform) accountWorks(name string) bool {
	_, err := p.api.LogIn(httptest.NewRequest("POST", "/", nil), name, "password")
	return err == nil
}

func platformToken(tenant string, lifetime time.Duration) string {
	encode, now := base64.RawURLEncoding.EncodeToString, time.Now()
	claims := fmt.Appendf(nil, `{"sub":"everybody","tenant":%q,"iat":%d,"exp":%d,"acl":[{"permission":"allow","action":"all","topic":"#"}]}`, tenant, now.Unix(), now.Add(lifetime).Unix())
	text, mac := encode([]byte(`{"alg":"HS256"}`))+"."+encode(claims), hmac.New(sha256.New, []byte(platformSecret))
	mac.Write([]byte(text))
	return text + "." + encode(mac.Sum(nil))
}

// verifiedConn is a connection on which TLS has verified a certificate for a name.
type verifiedConn struct {
	net.Conn
	name string
}

func (c verifiedConn) ConnectionState() tls.ConnectionState {
	chain := []*x509.Certificate{{Subject: pkix.Name{CommonName: c.name}, NotAfter: time.Now().Add(time.Hour)}}
	return tls.ConnectionState{HandshakeComplete: true, PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
}

// connect sends the CONNECT of a durable session, with a certificate if the password is "".
func (p *platform) connect(clientID, username, password string) *mqtttest.Client {
	pk := mqtttest.Login(clientID, username, password)
	var conn net.Conn
	if password == "" {
		near, far := net.Pipe()
		conn, pk = near, mqtttest.Connect(clientID)
		go p.server.EstablishConnection("tls", verifiedConn{far, username}) //arch:ok it ends with the connection
	} else {
		var err error
		conn, err = p.plain.Dial(p.t.Context())
		p.check(err)
	}
	p.t.Cleanup(func() { conn.Close() })
	pk.Version, pk.CleanStart, pk.KeepAlive, pk.Properties.SessionExpiryInterval = packets.V5, false, 0, 3600
	c := mqtttest.NewClient(p.t, conn, packets.V5)
	c.Send(pk)
	return c
}

// fillSharedGroup has the tenant "greedy" put all that it can into a consumer group of the operator, which has no worker.
func (p *platform) fillSharedGroup() {
	greedy := p.server.Tenants().Get("greedy")
	_, err := p.server.AddConsumerGroup("jobs", mqtt.ConsumerGroupOptions{Filter: "+/job", MaximumBytes: 200_000, QueuePolicy: mqtt.RejectPublish})
	if !errors.Is(err, mqtt.ErrConsumerGroupExists) {
		p.check(err)
	}
	for size := 16 << 10; size > 0; size /= 4 {
		for err = nil; err == nil; {
			err = greedy.Publish(&packets.Publish{Topic: "job", Payload: make([]byte, size), QoS: 1})
		}
		for range 5 { // these cannot be refused
			p.check(greedy.Publish(&packets.Publish{Topic: "job", Payload: make([]byte, size)}))
		}
	}
}

// passTime also waits for the broker's timers of the same instant. The memory budget is checked every 100 ms, and would otherwise
// be checked anywhere within the caller's next burst, which decides how much of that is accepted.
func passTime(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// ingestGroups are the operator's consumer groups that get each tenant's topic raw, through two rules and outside its topics.
var ingestGroups = map[string]mqtt.QueuePolicy{"refusing": mqtt.RejectPublish, "dropping": mqtt.DropNewest}

// ingest has a tenant publish to raw, and returns how many more messages each of the ingestGroups has then.
func (p *platform) ingest(tenant string, sizes ...int) map[string]int {
	added := map[string]int{}
	for name, policy := range ingestGroups {
		_, err := p.server.AddConsumerGroup(name, mqtt.ConsumerGroupOptions{Filter: "ingest/+/" + name, MaximumBytes: 100_000, QueuePolicy: policy})
		if !errors.Is(err, mqtt.ErrConsumerGroupExists) {
			p.check(err)
		}
	}
	count := func(sign int) {
		for _, g := range p.server.ConsumerGroups() {
			if _, ok := ingestGroups[g.Name()]; ok {
				added[g.Name()] += sign * g.Info().Messages
			}
		}
	}
	count(-1)
	for _, size := range sizes {
		forged := packets.Properties{User: []packets.UserProperty{{Key: "linnet-route", Value: fmt.Sprint("for:", size)}}}
		p.check(p.server.Tenants().Get(tenant).Publish(&packets.Publish{Topic: "raw", Payload: make([]byte, size), QoS: 1, Properties: forged}))
		synctest.Wait()
	}
	passTime(100 * time.Millisecond)
	count(1)
	return added
}

// useEverything has the tenant "greedy" use up the keys of the rules, the delayed messages, the queue of its
// consumer group, the memory budget and the failed logins.
func (p *platform) useEverything(round int) {
	greedy := p.server.Tenants().Get("greedy")
	_, err := p.server.AddConsumerGroup("full", mqtt.ConsumerGroupOptions{Tenant: "greedy", Filter: "out/#", MaximumBytes: 1000, QueuePolicy: mqtt.RejectPublish})
	if !errors.Is(err, mqtt.ErrConsumerGroupExists) {
		p.check(err)
	}
	for range 110 {
		p.check(greedy.Publish(&packets.Publish{Topic: "flood", Payload: []byte("1")}))
	}
	for i := range 50 {
		p.check(greedy.Publish(&packets.Publish{Topic: fmt.Sprint("in/", round, "-", i), Payload: []byte("1")}))
	}
	for i := range 6 { // subscribers that do not read
		if greedy.Info().Restricted { // a new connection would free the buffer of the old one
			break
		}
		if c := p.connect(fmt.Sprint(i), "everybody", platformToken("greedy", time.Hour)); !mqtttest.Expect[*packets.Connack](c).Code.Failed() {
			c.Subscribe("video", 0)
		}
	}
	for range 16 {
		p.check(greedy.Publish(&packets.Publish{Topic: "video", Payload: make([]byte, 32<<10)}))
	}
	passTime(time.Second)
	for range 55 {
		p.connect("expired", "everybody", platformToken("greedy", -time.Hour))
	}
	synctest.Wait()
	if greedy.HasMemoryFor(1) {
		p.t.Error("the greedy tenant has not exhausted the memory budget")
	}
}
