package serve

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	token "github.com/go-jose/go-jose/v4/jwt"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/crypto/bcrypt"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/test/logbuffer"
	"github.com/linnetmq/linnet/test/testdb"
)

var (
	yamlBlocks  = regexp.MustCompile("(?s)```yaml\n(.*?)```")
	databaseURL = regexp.MustCompile(`url: .*`)
)

// backendPage returns the guide to authentication backends.
func backendPage(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../../../docs/guides/databases.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// Every configuration of that page admits a user of a real server.
func TestDocumentedDatabases(t *testing.T) {
	t.Parallel()
	page := backendPage(t)
	hash, err := bcrypt.GenerateFromPassword([]byte("right"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	for _, server := range testdb.All() {
		t.Run(server.Name, func(t *testing.T) {
			t.Parallel()
			t.Cleanup(server.End)
			server.Use(t)
			if err := server.Put(testdb.Account{Name: "ann", Password: string(hash), Filters: map[string]int{"a/#": 3}}); err != nil {
				t.Fatal(err)
			}
			n := 0
			for _, block := range yamlBlocks.FindAllStringSubmatch(page, -1) {
				if !strings.Contains(block[1], "\n  "+server.Name+":") {
					continue
				}
				n++
				cfg, err := config.Parse("the manual", databaseURL.ReplaceAllLiteral([]byte(block[1]), []byte("url: "+server.URL())))
				if err != nil {
					t.Fatal(err)
				}
				admits(t, cfg)
			}
			if n == 0 {
				t.Error("the page has no configuration")
			}
		})
	}
}

// So do those for HTTP services.
func TestDocumentedServices(t *testing.T) {
	t.Parallel()
	service := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q struct {
			User, Username, Password, Topic string
			Acc                             int
		}
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			t.Error(err)
		}
		answer := "0"
		switch {
		case r.URL.Path == "/user" && (q.Username != "ann" || q.Password != "right"),
			r.URL.Path == "/acl" && !strings.HasPrefix(q.Topic, "a/"), r.URL.Path == "/superuser":
			w.WriteHeader(http.StatusForbidden)
		case r.URL.Path == "/authn" && q.Password == "right", r.URL.Path == "/authz" && strings.HasPrefix(q.Topic, "a/"):
			answer = `{"result":"allow"}`
		case strings.HasPrefix(r.URL.Path, "/auth"):
			answer = `{"result":"deny"}`
		case r.URL.Path == "/rights":
			answer = `{"a/#":3}`
		case q.User == "ann" && q.Password == "right":
			answer = "1"
		}
		_, _ = io.WriteString(w, answer) // the test fails if nobody listens
	}))
	t.Cleanup(service.Close)
	authority := filepath.Join(t.TempDir(), "ca.pem")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: service.Certificate().Raw})
	if err := os.WriteFile(authority, certificate, 0o600); err != nil {
		t.Fatal(err)
	}
	page := backendPage(t)
	n := 0
	for _, block := range yamlBlocks.FindAllStringSubmatch(page, -1) {
		if !strings.Contains(block[1], "\n  http:") {
			continue
		}
		n++
		cfg, err := config.Parse("the manual", []byte(strings.ReplaceAll(block[1], "https://users.example.com", service.URL)))
		if err != nil {
			t.Fatal(err)
		}
		cfg.Access.HTTP.CAFile = authority
		admits(t, cfg)
	}
	if n != 3 {
		t.Errorf("the page has %d configurations, want 3", n)
	}
}

// So does the one for tokens, which here come from a key set of the test's own.
func TestDocumentedTokens(t *testing.T) {
	t.Parallel()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	key := jose.JSONWebKey{Key: private, KeyID: "k", Algorithm: "ES256"}
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key.Public()}}) // the test fails if nobody listens
	}))
	t.Cleanup(service.Close)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	signed, err := token.Signed(signer).Claims(map[string]any{
		"sub": "ann", "iss": service.URL, "aud": "mqtt", "client_id": "c", "exp": time.Now().Add(time.Hour).Unix(), "acl": map[string]int{"a/#": 3},
	}).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	page := backendPage(t)
	for _, block := range yamlBlocks.FindAllStringSubmatch(page, -1) {
		if !strings.Contains(block[1], "\n  jwt:") {
			continue
		}
		cfg, err := config.Parse("the manual", []byte(strings.ReplaceAll(block[1], "https://login.example.com", service.URL)))
		if err != nil {
			t.Fatal(err)
		}
		admitsWith(t, cfg, signed)
		return
	}
	t.Error("the page has no configuration")
}

// admits tries a broker with the user ann, who may do everything below a.
func admits(t *testing.T, cfg *config.Config) {
	t.Helper()
	admitsWith(t, cfg, "right")
}

func admitsWith(t *testing.T, cfg *config.Config, password string) {
	t.Helper()
	if err := cfg.Validate(); err != nil {
		t.Fatal(err)
	}
	cfg.Listeners = []config.Listener{config.NewListener("mqtt", config.TCP, "127.0.0.1:0")}
	addresses, log := serveConfig(t, cfg)
	if c := login(t, addresses["mqtt"], "c", "ann", "wrong"); c.Connack.Code != packets.ErrBadUsernameOrPassword {
		t.Errorf("with a wrong password: %v: %s", c.Connack.Code, log)
	}
	c := login(t, addresses["mqtt"], "c", "ann", password)
	if c.Connack.Code.Failed() {
		t.Fatalf("%v: %s", c.Connack.Code, log)
	}
	for topic, want := range map[string]packets.Code{"a/b": packets.CodeNoMatchingSubscribers, "b": packets.ErrNotAuthorized} {
		c.Send(&packets.Publish{Topic: topic, QoS: 1, PacketID: c.PacketID()})
		if ack := mqtttest.Expect[*packets.Puback](c); ack.Code != want {
			t.Errorf("publish to %s: %v, want %v: %s", topic, ack.Code, want, log)
		}
	}
}

// A database that is away is told of in health, metrics, log and explanations, and clients
// learn that the server is not available.
func TestDatabaseOutageIsReported(t *testing.T) {
	t.Parallel()
	cfg, err := config.Parse("f", []byte("access: {postgresql: {url: 'postgres://a@/a?host="+t.TempDir()+"'}}\nlisteners: [{id: mqtt, address: '127.0.0.1:0'}]"))
	if err != nil {
		t.Fatal(err)
	}
	log := new(logbuffer.Buffer)
	b := serving(t, cfg, slog.New(slog.NewTextHandler(log, nil)))
	for _, version := range []packets.Version{packets.V311, packets.V5} {
		pk := &packets.Connect{Version: version, ClientID: "c", CleanStart: true, UsernameFlag: true, Username: "ann", PasswordFlag: true, Password: []byte("x")}
		if got := present(t, b.Listeners()[0].Address(), pk).Connack.Code; got != packets.ErrServerUnavailable {
			t.Errorf("%v: the answer is %v", version, got)
		}
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(b.access.Collectors()...)
	figures, err := registry.Gather()
	if err != nil || len(figures) != 5 {
		t.Fatal(figures, err)
	}
	for _, family := range figures {
		if up := family.GetMetric()[0].GetGauge().GetValue(); family.GetName() == "linnet_access_source_up" && up != 0 {
			t.Errorf("the metric says %v", up)
		}
	}
	e, err := b.access.Explain(t.Context(), rest.AccessQuestion{Action: "connect", ClientID: "c", Username: "ann"})
	// The line is written by whoever found the source away first, after the others are answered.
	for end := time.Now().Add(30 * time.Second); !strings.Contains(log.String(), "source=postgresql") && time.Now().Before(end); {
		<-time.After(10 * time.Millisecond)
	}
	for what, text := range map[string]string{
		"authentication backend postgresql has been unreachable since": fmt.Sprint(b.access.Alarms()),
		`source=postgresql`:  log.String(),
		"server unavailable": fmt.Sprint(e, err),
	} {
		if !strings.Contains(text, what) {
			t.Errorf("%q is not in %s", what, text)
		}
	}
}

// The configuration allows the formats that there are.
func TestPasswordFormats(t *testing.T) {
	t.Parallel()
	for _, format := range passwd.Formats() {
		text := "access: {redis: {url: 'redis://localhost', password_hash: " + format + "}}"
		if _, err := config.Parse("f", []byte(text)); err != nil {
			t.Error(err)
		}
	}
	if !slices.Contains(passwd.Formats(), config.Default().Access.Redis.Hash) {
		t.Error("the default is none of them")
	}
}
