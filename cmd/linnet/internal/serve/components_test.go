package serve

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testcert"
)

// fullConfig uses most components. DIR is the test's directory, and URL is its HTTP server.
const fullConfig = `
data_dir: DIR/data
admin: {address: '127.0.0.1:0', users: [{name: ann, password: a-long-enough-password}]}
listeners:
  - {id: ws, protocol: ws, address: '127.0.0.1:0'}
  - {id: tls, protocol: tls, address: '127.0.0.1:0', tls: {cert_file: CERT, key_file: KEY}}
access: {user_database: true, acl_file: DIR/empty, order: {}, jwt: {secret: 0123456789abcdef0123456789abcdef}}
webhooks: [{url: URL, tls: {}}]
bridges: [{name: post, filters: [a], http: {url: URL}, queue: {}, refused: {}}, {name: disk, filters: [a], file: {directory: DIR/out}}]
rules: [{name: copy, filters: [a], to: [{publish: b}], queue: {}, state: {}}]
history: [{name: recent, filters: [a]}]
consumers: [{name: workers, filter: a, queue: {}, refused: {}}]
tracing: {endpoint: URL}
alarms: {webhook: {url: URL}}
emqx: {enabled: true}
notices: {enabled: true}
limits: {flapping: {}, byte_rate: {}}
store: {}
capabilities: {}
delayed: {}
log: {}
metrics: {}
queues: {}
sessions: {}
sys: {}
tenants: {}
`

// installation is a directory and a configuration for it, which a test varies.
type installation struct {
	dir      string
	settings map[string]any
}

func newInstallation(t *testing.T) *installation {
	t.Helper()
	target := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(target.Close)
	in := &installation{dir: filepath.ToSlash(t.TempDir())}
	cert, key := testcert.Authority("ca").Issue(testcert.ForHosts("localhost")).Write(in.dir, "server")
	in.write(t, "empty", "")
	in.write(t, "garbage", "{[ garbage\n")
	in.set(t, strings.NewReplacer("URL", target.URL, "CERT", cert, "KEY", key).Replace(fullConfig))
	return in
}

func (in *installation) write(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join(in.dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// set replaces top-level settings.
func (in *installation) set(t *testing.T, text string) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(strings.ReplaceAll(text, "DIR", in.dir)), &in.settings); err != nil {
		t.Fatal(err)
	}
}

func (in *installation) load() (*config.Config, error) {
	text, err := json.Marshal(in.settings)
	if err != nil {
		return nil, err
	}
	cfg, err := config.Parse("test", text)
	if err != nil {
		return nil, err
	}
	return cfg, cfg.Validate()
}

// files lists all files and directories with their modification times.
func (in *installation) files(t *testing.T) (all []string) {
	t.Helper()
	err := filepath.Walk(in.dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			all = append(all, fmt.Sprint(path, info.Size(), info.ModTime()))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// compare checks the configuration and starts it, and returns the check's error.
func (in *installation) compare(t *testing.T) error {
	t.Helper()
	cfg, err := in.load()
	if err != nil {
		t.Fatal(err)
	}
	before := in.files(t)
	checked := inspect(cfg).err()
	if after := in.files(t); !slices.Equal(before, after) {
		t.Errorf("the check changed the files from %q to %q", before, after)
	}
	if started := startAndStop(cfg); (checked == nil) != (started == nil) {
		t.Errorf("the check returned %v, but the start returned %v", checked, started)
	}
	return checked
}

func startAndStop(cfg *config.Config) (err error) {
	load := func() (*config.Config, error) { return cfg, nil }
	in := &instance{process: &process{load: load, starts: newStarts(), std: cli.Streams{Err: io.Discard}}, config: cfg}
	defer func() { err = errors.Join(err, in.close()) }()
	if err := in.start(hostStage); err != nil {
		return err
	}
	if err := in.startBroker(mqttStage, managementStage); err != nil {
		return err
	}
	if err := in.serve(); err != nil {
		return err
	}
	if in.api == nil {
		err = errors.New("the management API is disabled")
	}
	return errors.Join(err, in.broker.Close())
}

func TestCheckAndStartRefuse(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ settings, damaged, want string }{
		"another engine":       {"store: {engine: bolt}", "data/store/MANIFEST-1", "uses the pebble engine"},
		"shared subscription":  {"webhooks: [{url: 'http://127.0.0.1:1', filters: [$share/g/a]}]", "data/other", "webhooks[0]"},
		"no Redis URL":         {"store: {engine: redis, redis_url_file: DIR/url}", "url", "store.redis_url"},
		"log is a directory":   {"log: {file: DIR/logs}", "logs/old", "is a directory"},
		"API keys":             {"{}", "data/api-keys.json", "api-keys.json"},
		"secret":               {"{}", "data/admin-secret", "too short"},
		"bans":                 {"{}", "data/bans.json", "bans.json"},
		"data is a file":       {"{}", "data", "not a directory"},
		"Mosquitto's database": {"store: {mosquitto_db: DIR/old.db}", "old.db", "store.mosquitto_db"},
		"initial users":        {"access: {user_database: true, initial_users_file: DIR/users.json}", "users.json", "initial_users_file"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := newInstallation(t)
			in.set(t, tt.settings)
			in.write(t, tt.damaged, "{[ garbage\n")
			if err := in.compare(t); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %v, want an error with %q", err, tt.want)
			}
		})
	}
}

// schema is the part of a JSON Schema that random values are derived from.
type schema struct {
	Type             any
	Enum             []any
	Minimum, Maximum json.Number
	Items            *schema
	Properties       map[string]*schema
}

// setting is a key of a mapping in a configuration.
type setting struct {
	*schema
	in        map[string]any
	key, path string
}

var (
	addressKey = regexp.MustCompile(`(url|address|endpoint|server|proxy)(_file)?$`) // stay with the test's own server
	pathKey    = regexp.MustCompile(`(file|dir|directory|_db)$`)
)

// settingsOf lists the possible settings of all mappings in a value.
func (s *schema) settingsOf(value any, path string) (all []setting) {
	switch v := value.(type) {
	case []any:
		for i, element := range v {
			all = append(all, s.Items.settingsOf(element, config.Element(path, i))...)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(s.Properties)) {
			if p := s.Properties[key]; p.Properties != nil || p.Items != nil && p.Items.Properties != nil {
				all = append(all, p.settingsOf(v[key], path+"."+key)...)
			} else if !addressKey.MatchString(key) {
				all = append(all, setting{p, v, key, path + "." + key})
			}
		}
	}
	return all
}

func (s *setting) randomValue(r *rand.Rand, dir string) any {
	values := []any{"a", "a/#", "#", "$share/g/a", "$SYS/#", "$delayed/1/a", "${topic}", "${", "(", "a b", "A: b", "*", "0s", "1s", "9999d", "0", "1", "1KiB", "100MiB", strings.Repeat("a", 300)}
	switch {
	case pathKey.MatchString(s.key):
		values = []any{dir, dir + "/" + s.path + ".empty", dir + "/garbage", dir + "/garbage/below", dir + "/" + s.path + "/missing"}
	case s.Enum != nil:
		values = slices.DeleteFunc(slices.Clone(s.Enum), func(v any) bool { return v == config.Redis })
	case s.Type == "boolean":
		values = []any{true, false}
	case s.Type == "integer":
		values = []any{s.Minimum, s.Maximum, 1}
	}
	value := values[r.IntN(len(values))]
	if s.Items != nil {
		return []any{value}
	}
	return value
}

// The settings come from the schema, so the test also covers those that are added later.
func TestCheckAndStartAgree(t *testing.T) {
	t.Parallel()
	var root schema
	if err := json.Unmarshal([]byte(config.Schema()), &root); err != nil {
		t.Fatal(err)
	}
	seeds, refused := need.Seeds(t, 5, 13, 1000), 0
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r, in := rand.New(rand.NewPCG(seed, 0)), newInstallation(t)
			all := root.settingsOf(in.settings, "")
			for range min(10, 10*seed) { // most results are invalid, so seed 0 changes nothing
				s := all[r.IntN(len(all))]
				before, had := s.in[s.key]
				in.write(t, s.path+".empty", "") // its own, since a log would fill a file that another setting reads
				s.in[s.key] = s.randomValue(r, in.dir)
				if _, err := in.load(); err == nil {
					t.Logf("%s: %.80s", s.path, fmt.Sprint(s.in[s.key]))
				} else if s.in[s.key] = before; !had {
					delete(s.in, s.key)
				}
			}
			if in.compare(t) != nil {
				refused++
			}
		})
	}
	t.Logf("%d of %d configurations were refused", refused, len(seeds))
	if (refused == 0 || refused == len(seeds)) && !need.FewSeeds() {
		t.Error("the seeds must produce both valid and invalid configurations")
	}
}
