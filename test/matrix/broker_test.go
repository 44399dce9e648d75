package matrix

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/internal/redisclient"
	"github.com/linnetmq/linnet/test/crash"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
	"github.com/linnetmq/linnet/test/testcert"
	"github.com/linnetmq/linnet/test/testdb"
	"github.com/linnetmq/linnet/test/testport"
)

var otherProgram = flag.String("program", "", "`path` of the linnet to test, instead of one built from this code")

const (
	root    = "root" // a user whom no control restricts
	timeout = time.Minute
)

// All users have the same password. It is random, so its hash is a fast one.
var password, passwordHash, _ = passwd.NewSecret()

const configuration = `
listeners:
  - {protocol: tcp}
  - {protocol: quic, address: "127.0.0.1:0", tls: {cert_file: DIR/local.pem, key_file: DIR/local.key}}
  - {protocol: wss, address: "127.0.0.1:0", compression: true, tls: {cert_file: DIR/local.pem, key_file: DIR/local.key}}
  - {protocol: coap, address: "127.0.0.1:0"}
  - {protocol: sources, address: "SOURCES"}
admin: {address: "127.0.0.1:0"}
access: {password_file: DIR/users, acl_file: DIR/acl}
sessions: {will_restart_delay: WINDOW}
sparkplug: true
history: [{name: h, filters: [HISTORY]}]
sources:
  - {name: post, http: {username: root, password_file: DIR/password}, publish: "m/${query.user}/1"}
bridges: [BRIDGE]
rules:
  - {name: queued, filters: [queued/for/+], separate_queues: true, to: [{bridge: back}]}
  - {name: now, filters: [now/for/+], to: [{publish: "m/${topic[2]}/1"}]}
  - {name: outcome, filters: [outcome/for/+], events: [dropped], to: [{publish: "m/${topic[2]}/1"}]}
  - {name: later, filters: [later/for/+], to: [{publish: "$delayed/1/m/${topic[2]}/1"}]}
  - {name: envelope, filters: [envelope/for/+], envelope: true, value: '{topic: "m/" + topic[2] + "/1", payload: "xx"}', to: [{publish: "${topic}", within: ["m/#"]}]}
emqx:
  enabled: true
  subscriptions: [{filter: "m/${clientid}/#", qos: 1}]
`

// broker is the program with one cell for each way.
type broker struct {
	t       *testing.T
	ctl     *control
	dir     string
	cells   []*cell
	process *crash.Process
	redis   redisclient.Conn // nil unless the store is there

	certificates map[string]tls.Certificate // from the broker's CA, by user
	proxied      string                     // the address of the listener behind a proxy, if any

	edgeURLs               map[string]string // of the edge node, if there is one
	urls                   map[string]string // by scheme
	admin, sources, secret string
}

// newBroker starts a broker whose history keeps the given filters. window is how long Wills wait after a restart.
func newBroker(t *testing.T, ctl *control, cells []*cell, history string, window time.Duration) *broker {
	t.Helper()
	b := &broker{t: t, ctl: ctl, dir: t.TempDir(), cells: cells, sources: testport.Address(t)}
	testcert.Local().Write(b.dir, "local")
	users := root + ":" + passwordHash + "\n"
	for _, c := range cells {
		if c.b = b; !ctl.onlyRoot {
			users += c.user + ":" + passwordHash + "\n"
		}
	}
	text := configuration + "  " + ctl.emqx + "\n" + ctl.config + "\n"
	if ctl.userDatabase {
		text = strings.Replace(text, "password_file: DIR/users, acl_file: DIR/acl", "user_database: true", 1)
		b.storeUsers(cells)
	}
	if ctl.ldap {
		text = strings.Replace(text, "password_file: DIR/users, acl_file: DIR/acl", b.startLDAP(), 1)
		b.storeUsers(nil)
	}
	if ctl.dynamicSecurity {
		text = strings.Replace(text, "password_file: DIR/users, acl_file: DIR/acl", "user_database: true, dynamic_security: {enabled: true, import: DIR/dynsec.json}", 1)
		b.writeDynamicSecurity()
	}
	if ctl.hasOwnListener("") {
		text = ctl.withListeners(text)
	}
	if strings.Contains(ctl.name, behindProxy) {
		text = b.withProxiedListener(text)
	}
	if ctl.retention != 0 {
		text = withRetain(text)
	}
	if ctl.hasPrefix() {
		text = ctl.withPrefix(text)
	}
	if ctl.late != nil {
		text += fmt.Sprintf("store: {engine: redis, redis_url: %q}\n", b.startRedis())
	}
	b.write("linnet.yaml", strings.NewReplacer("BRIDGE", b.bridgeToSource("back"), "DIR", b.dir, "SOURCES", b.sources, "HISTORY", history, "WINDOW", window.String()).Replace(text))
	b.write("users", users)
	b.write("nobody", "")
	b.write("password", password)
	b.writeACL(true)
	path := *otherProgram
	if ctl.customHook {
		path = program.Custom(t)
	} else if path == "" {
		path = program.Linnet(t)
	}
	b.process = &crash.Process{Program: path, Dir: filepath.Join(b.dir, "data"), Patience: timeout}
	b.process.Args = []string{"--config", filepath.Join(b.dir, "linnet.yaml"), "--wsport", "127.0.0.1:0"} // a Process turns that listener off
	if ctl.onDelivery {
		b.process.Env = []string{"MATRIX_ON_DELIVERY=1"}
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the end of the broker's log:\n%s", b.process.Log())
		}
		_ = b.process.End() // it may have ended
	})
	if ctl.edge {
		b.startEdge()
	}
	b.start()
	if ctl.tenant != "" {
		b.createTenants()
	}
	b.await("the end marker", func() bool { return b.publish(endTopic, false) == accepted })
	if ctl.early != nil {
		ctl.early(b)
	}
	return b
}

func (b *broker) write(name, text string) {
	if err := os.WriteFile(filepath.Join(b.dir, name), []byte(text), 0o600); err != nil {
		b.t.Fatal(err)
	}
}

// commonRules allow the users nothing but what the test needs.
const commonRules = "allow username root 3 #\nallow username * 2 " + endTopic + ",$sparkplug/#\n"

// writeACL writes rules that allow the users their own topics, or not. No rule names a prefix.
func (b *broker) writeACL(allowed bool) {
	rules := commonRules
	if allowed {
		rules += "allow username * 3 m/%u/#,moved/%u/#,spBv1.0/%u/#\n"
	}
	b.write("acl", rules)
}

func (b *broker) start() {
	if _, err := b.process.Start(b.t.Context()); err != nil {
		b.t.Fatal(err)
	}
	b.urls, b.admin = loggedURLs(b.process.Log())
	maps.Copy(b.urls, b.edgeURLs)
	secret, err := os.ReadFile(filepath.Join(b.process.Dir, "admin-secret"))
	if err != nil {
		b.t.Fatal(err)
	}
	b.secret = strings.TrimSpace(string(secret))
	if b.ctl.started != nil {
		b.ctl.started(b)
	}
}

// loggedURLs returns the URLs of the listeners, by scheme, and that of the management API.
func loggedURLs(log string) (urls map[string]string, admin string) {
	urls = map[string]string{}
	for line := range strings.Lines(log) {
		var ready struct {
			URLs  []string
			Admin string
		}
		_ = json.Unmarshal([]byte(line), &ready) // the first line may be cut off
		admin = cmp.Or(strings.TrimSuffix(ready.Admin, "/"), admin)
		for _, text := range slices.Backward(ready.URLs) { // the first of each scheme counts
			if u, err := url.Parse(text); err == nil {
				urls[u.Scheme] = text
			}
		}
	}
	return urls, admin
}

func (b *broker) restart() {
	if err := b.process.Stop(); err != nil {
		b.t.Fatal(err)
	}
	for _, c := range b.cells {
		c.disconnect()
	}
	b.start()
}

func (b *broker) startRedis() (address string) {
	need.Program(b.t, "redis-server")
	address = testport.Address(b.t)
	_, port, _ := strings.Cut(address, ":")
	cmd := exec.CommandContext(context.WithoutCancel(b.t.Context()), "redis-server", "--bind", "127.0.0.1", "--port", port, "--dir", b.dir, "--save", "",
		"--appendonly", "yes", "--appendfsync", "always")
	if err := cmd.Start(); err != nil {
		b.t.Fatal(err)
	}
	b.redis = testdb.RedisClient(b.t, "redis://"+address)
	b.t.Cleanup(func() {
		_ = b.redis.Close()    // nothing is pending
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()         // it was killed
	})
	b.await("redis-server", func() bool { return b.redis.Do(b.t.Context(), "ping").Err() == nil })
	return "redis://" + address
}

func (b *broker) setRedisMemory(bytes string) {
	if err := b.redis.Do(b.t.Context(), "config", "set", "maxmemory", bytes).Err(); err != nil {
		b.t.Fatal(err)
	}
}

// poll reports whether a condition becomes true before the deadline.
func poll(deadline time.Time, done func() bool) bool {
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for !done() {
		if now := <-ticker.C; now.After(deadline) {
			return done()
		}
	}
	return true
}

func (b *broker) await(what string, done func() bool) {
	if !poll(time.Now().Add(timeout), done) {
		b.t.Fatalf("waited in vain for %s", what)
	}
}

// request sends a request to the management API, with the administrator's secret if key is "".
func (b *broker) request(key, method, path string, body any) *http.Response {
	var content io.Reader = http.NoBody
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			b.t.Fatal(err)
		}
		content = bytes.NewReader(text)
	}
	r, err := http.NewRequestWithContext(b.t.Context(), method, b.admin+"/api/v1"+path, content)
	if err != nil {
		b.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	if r.SetBasicAuth("admin", b.secret); key != "" {
		r.Header.Set("Authorization", "Bearer "+key)
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		b.t.Fatal(err)
	}
	return answer
}

func (b *broker) call(key, method, path string, body any) (ok bool, text []byte) {
	answer := b.request(key, method, path, body)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	return err == nil && answer.StatusCode < http.StatusMultipleChoices, text
}

func (b *broker) mustCall(method, path string, body any) []byte {
	ok, text := b.call("", method, path, body)
	if !ok {
		b.t.Fatalf("%s %s: %s", method, path, text)
	}
	return text
}

// key creates an API key.
func (b *broker) key(scope string) string {
	var key struct{ Token string }
	body := map[string]any{"name": scope, "scopes": []string{scope}}
	if b.ctl.tenant != "" && scope != "metrics" { // metrics cover the whole broker
		body["tenant"] = b.ctl.tenant
	}
	if err := json.Unmarshal(b.mustCall(http.MethodPost, "/keys", body), &key); err != nil {
		b.t.Fatal(err)
	}
	return key.Token
}

// publish publishes as the administrator.
func (b *broker) publish(topic string, retain bool) answer { return b.publishWith("", topic, retain) }

func (b *broker) publishWith(key, topic string, retain bool) answer {
	if topic[0] != '$' && !strings.Contains(topic, "/for/") { // rules read the latter
		topic = b.prefixFor(key) + topic
	}
	ok, _ := b.call(key, http.MethodPost, "/publish", map[string]any{"topic": topic, "payload": payload, "qos": 1, "retain": retain})
	return answerOf(ok)
}

func (b *broker) hasDelayed() bool {
	var page struct{ Total int }
	if err := json.Unmarshal(b.mustCall(http.MethodGet, "/delayed", nil), &page); err != nil {
		b.t.Fatal(err)
	}
	return page.Total > 0
}
