package serve

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
	"github.com/linnetmq/linnet/test/testport"
)

// The samples of other brokers' documents, imported, make a broker that takes
// messages at each of its listeners. Only ports and the places of files are
// changed.
func TestImportedSamplesRun(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	for _, tt := range []struct {
		broker, file string
		schemes      []string
	}{
		{migrate.HMQ, "hmq.json", []string{"mqtt", "mqtts", "wss"}},
		{migrate.GMQTT, "gmqtt.yaml", []string{"mqtt", "ws"}},
		{migrate.GMQTT, "gmqtt-api.yaml", []string{"mqtt"}},
		{migrate.Comqtt, "comqtt.yaml", []string{"mqtt", "ws", "http"}},
		{migrate.Comqtt, "comqtt-closed.yaml", []string{"mqtts", "wss", "quic"}},
		{migrate.Mosquitto, "mosquitto.conf", []string{"mqtt", "mqtts", "ws", "unix"}},
	} {
		t.Run(tt.file, func(t *testing.T) {
			t.Parallel()
			if slices.Contains(tt.schemes, "unix") {
				need.Unix(t, "socket paths in URLs")
			}
			dir := t.TempDir()
			if err := writeCertificates(dir); err != nil {
				t.Fatal(err)
			}
			text, err := os.ReadFile("../imports/migrate/testdata/import/" + tt.file)
			if err != nil {
				t.Fatal(err)
			}
			imported, err := migrate.Import(tt.broker, tt.file, text)
			if err != nil {
				t.Fatal(err)
			}
			name := filepath.Join(dir, "linnet.yaml")
			relocate(t, imported, dir)
			hash, err := passwd.Hash(passwd.Argon2id, []byte("secret"))
			if err != nil {
				t.Fatal(err)
			}
			for name, text := range map[string]string{
				"acl.conf": "allow clientid * 1 a\n", "ledger.yml": comqttBlacklist, "users": "joe:" + hash + "\n",
			} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.WriteFile(name, []byte(imported.File()), 0o600); err != nil {
				t.Fatal(err)
			}
			urls := runFile(t, name)
			if tt.broker == migrate.GMQTT {
				askGMQTT(t, imported)
			}
			var schemes []string
			for _, u := range urls {
				scheme, _, _ := strings.Cut(u, ":")
				schemes = append(schemes, scheme)
				publish(t, u, dir)
			}
			if !slices.Equal(schemes, tt.schemes) {
				t.Errorf("schemes %q, want %q", schemes, tt.schemes)
			}
		})
	}
}

// comqttBlacklist is a file such as comqtt's blacklist-path names.
const comqttBlacklist = `auth:
  - {client: comqtt_7e8af7a4, allow: false}
  - {remote: "192.0.2.66:*", allow: false}
  - {remote: "127.0.0.1:*", allow: true}
acl:
  - remote: 127.0.0.1:*
  - filters: {$SYS/#: 0, /#: 0, '#': 0, +: 0, +/+: 0}
`

// relocate gives a configuration free ports, files of a directory and a log that
// can be seen. The CPU profile is left out: a process has one at a time.
func relocate(t *testing.T, cfg *config.Config, dir string) {
	t.Helper()
	shared := cfg.AdminAt()
	cfg.Admin.Address = "127.0.0.1:0"
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		l.Address = "127.0.0.1:0"
		if l == shared {
			l.Address = "127.0.0.1:" + testport.For(t)
			cfg.Admin.Address = l.Address
		}
		switch l.Protocol {
		case config.Unix:
			l.Address = testport.Socket(t)
		case config.WebSocket, config.WebSockets:
			if l != shared { // for the API's users, the import itself must set it
				l.ProxyTrusted = []string{"127.0.0.0/8"} // there is no proxy, so rules of this machine fit
			}
		}
		if l.Secure() {
			l.TLS.CertFile, l.TLS.KeyFile = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
		}
		for _, file := range []*string{&l.TLS.CAFile, &l.TLS.ChainFile} {
			if *file != "" {
				*file = filepath.Join(dir, "ca.pem")
			}
		}
	}
	if shared == nil {
		cfg.Admin.ProxyTrusted = []string{"127.0.0.0/8"} // likewise
	}
	if cfg.Store.Engine == config.Redis {
		cfg.Store = config.Default().Store
	}
	if cfg.Access.ACLFile != "" {
		cfg.Access.ACLFile = filepath.Join(dir, "acl.conf")
	}
	if cfg.Access.LedgerFile != "" {
		cfg.Access.LedgerFile = filepath.Join(dir, "ledger.yml")
	}
	if cfg.Access.PasswordFile != "" {
		cfg.Access.PasswordFile = filepath.Join(dir, "users")
	}
	cfg.DataDir = filepath.Join(dir, "data")
	cfg.Log.Output, cfg.Log.File = "both", filepath.Join(dir, "logs", "linnet.log")
	cfg.Log.Format = "json"
	cfg.Profile.CPUFile = ""
	if cfg.Profile.MemoryFile != "" {
		cfg.Profile.MemoryFile = filepath.Join(dir, "memory")
	}
}

// askGMQTT asks for a page of gmqtt's REST interface, with a login: that of the
// first start, those of its users, and those that were not taken over.
func askGMQTT(t *testing.T, cfg *config.Config) {
	t.Helper()
	secret, err := os.ReadFile(filepath.Join(cfg.DataDir, datadir.SecretFile))
	if err != nil {
		t.Fatal(err)
	}
	users, local, err := cfg.Admin.Credentials()
	if err != nil {
		t.Fatal(err)
	}
	users["admin"] = strings.TrimSpace(string(secret))
	url, err := os.ReadFile(filepath.Join(cfg.DataDir, datadir.URLFile))
	if err != nil {
		t.Fatal(err)
	}
	if l := cfg.Listener("websocket"); l != nil && strings.TrimSpace(string(url)) != "http://"+l.Address {
		t.Errorf("the API is at %s, want the port of the WebSocket listener, %s", url, l.Address)
	}
	ask := func(name, password string, want int) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, strings.TrimSpace(string(url))+"/clients", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		r.SetBasicAuth(name, password)
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != want {
			t.Errorf("GET /clients as %s: status %d, want %d", name, answer.StatusCode, want)
		}
	}
	for name, password := range users {
		ask(name, password, http.StatusOK)
	}
	for name, password := range local { // the test is of this machine
		ask(name, password, http.StatusOK)
	}
	ask("admin", "wrong", http.StatusUnauthorized)
	ask("nobody", "guest", http.StatusUnauthorized)
}

// runFile runs a broker with a configuration file until the test ends, and
// returns the URLs that it says it has.
func runFile(t *testing.T, name string) []string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	ready := make(chan []string, 1)
	logged := &readyLog{ready: ready}
	done := make(chan error, 1)
	go func() {
		done <- Run(ctx, func() (*config.Config, error) {
			cfg, err := migrate.Load(name, nil)
			if err != nil {
				return nil, err
			}
			return cfg, cfg.Validate()
		}, cli.Streams{Err: logged}, nil)
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	select {
	case urls := <-ready:
		return urls
	case err := <-done:
		done <- nil
		t.Fatalf("the broker ended: %v\n%s", err, logged)
	}
	return nil
}

// readyLog keeps log lines and finds the URLs in the one that says "ready".
type readyLog struct {
	mu    sync.Mutex
	b     bytes.Buffer
	ready chan<- []string
}

func (l *readyLog) Write(batch []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range bytes.Lines(batch) {
		var event struct {
			Msg  string
			URLs []string
		}
		if json.Unmarshal(line, &event) == nil && event.Msg == "ready" {
			l.ready <- event.URLs
		}
	}
	return l.b.Write(batch)
}

func (l *readyLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// publish publishes a message at a URL, or asks for a page.
func publish(t *testing.T, address, dir string) {
	t.Helper()
	u, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	args := []string{"pub", "-L", address, "-t", "a", "-m", "x", "-q", "1", "-u", "joe", "-P", "secret"}
	switch u.Scheme {
	case "http":
		args = []string{"healthcheck", address}
	case "mqtts", "wss", "quic":
		args = append(args, "--cafile", dir+"/ca.pem", "--cert", dir+"/client.pem", "--key", dir+"/client.key")
	}
	if out, err := exec.CommandContext(t.Context(), program.Linnet(t), args...).CombinedOutput(); err != nil {
		t.Errorf("%s: %v: %s", address, err, out)
	}
}
