package released

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/crash"
	"github.com/linnetmq/linnet/test/program"
)

// managedDir is the folder of a release that holds brokers with users, tenants, API keys, bans and rules.
const managedDir = "managed"

// predatesManaged reports whether a release was recorded without managedDir.
func predatesManaged(version string) bool {
	return slices.Contains([]string{"0.1.0", "0.2.0", "0.3.0"}, version)
}

// managedDeployments returns a broker and a cluster for each format of the user database, which is 1
// without tenants and 2 with them.
func managedDeployments() []deployment {
	var all []deployment
	for name, l := range map[string]layout{
		"users":           {},
		"users-cluster":   {cluster: true},
		"tenants":         {tenants: true},
		"tenants-cluster": {tenants: true, cluster: true},
	} {
		all = append(all, deployment{name, l.fill, l.check})
	}
	return all
}

// TestManagedData checks that what an operator has set up with a release still has the same effect.
func TestManagedData(t *testing.T) {
	t.Parallel()
	self := program.Linnet(t)
	for _, version := range versions(t) {
		if predatesManaged(version) {
			continue
		}
		for _, d := range managedDeployments() {
			t.Run(version+"/"+d.name, func(t *testing.T) {
				t.Parallel()
				program.SkipSlowRecording(t, version, d.name)
				dir := t.TempDir()
				unpack(t, filepath.Join("testdata", version, managedDir, d.name+".tar.gz"), dir)
				d.check(t, self, dir)
			})
		}
	}
}

// layout selects a variant of the managed deployment.
type layout struct {
	tenants, cluster bool
	file             string // the configuration file, if it is not linnet.yaml
}

func (l layout) configFile() string { return cmp.Or(l.file, "linnet.yaml") }

func (l layout) fill(t *testing.T, program, dir string) {
	t.Helper()
	m := l.create(t, program, dir)
	defer m.kill()
	m.fillUsers()
	m.fillBans()
	m.fillKeys()
	m.fillRules()
	if l.tenants {
		m.fillTenants()
	}
	if err := m.process.Stop(); err != nil { // a kill would lose the rules' latest state
		t.Fatal(err)
	}
}

func (l layout) check(t *testing.T, program, dir string) {
	t.Helper()
	m := l.start(t, program, dir)
	defer m.kill()
	m.checkLogins()
	m.checkACL()
	m.checkUserChanges()
	m.checkBans()
	m.checkKeys()
	m.checkRules()
	if l.tenants {
		m.checkTenantMessages()
		m.checkTenantQuota()
		m.checkTenantKey()
		m.checkSuspendedTenant()
		m.checkTenantDeletion()
	}
}

// nodes returns the working directory of each node.
func (l layout) nodes(dir string) []string {
	all := []string{filepath.Join(dir, "node0")}
	if l.cluster {
		all = append(all, filepath.Join(dir, "node1"), filepath.Join(dir, "node2"))
	}
	return all
}

// create configures and starts a new deployment.
func (l layout) create(t *testing.T, program, dir string) *managed {
	t.Helper()
	config := "access:\n  password_file: passwords\n  user_database: true\n"
	if l.tenants {
		config += "tenants:\n  enabled: true\n  operators: [file-user, file-reader]\n"
	}
	return l.createWith(t, program, dir, config)
}

func (l layout) createWith(t *testing.T, program, dir, config string) *managed {
	t.Helper()
	for _, node := range l.nodes(dir) {
		if err := os.Mkdir(node, 0o700); err != nil {
			t.Fatal(err)
		}
		writeFile(t, filepath.Join(node, l.configFile()), config)
		writeFile(t, filepath.Join(node, "passwords"), "file-user:"+cheapHash("file-user")+"\n")
	}
	m := l.start(t, program, dir)
	writeFile(t, m.tokenFile("admin"), readFile(t, filepath.Join(m.data, "admin-secret")))
	return m
}

// start runs each node in its own working directory, so that the archives contain only relative paths.
func (l layout) start(t *testing.T, program, dir string) *managed {
	t.Helper()
	var processes []*crash.Process
	nodes := l.nodes(dir)
	for i, node := range nodes {
		p := &crash.Process{
			Program: program, Dir: "data", Patience: 2 * time.Minute,
			WorkDir: node,
			Env:     []string{"LINNET_ADMIN_ADDRESS=127.0.0.1:0"},
			Args:    []string{"--config", l.configFile()},
		}
		if l.cluster {
			peers := clusterPeers(t, dir)
			p.Args = append(p.Args, "--cluster", peers[i], "--cluster-peers", strings.Join(peers, ","))
		}
		processes = append(processes, p)
	}
	s := startNodes(t, processes)
	return &managed{server: s, tenants: l.tenants, dir: dir, data: filepath.Join(nodes[slices.Index(processes, s.process)], "data")}
}

// managed is a running broker or cluster with a management API.
type managed struct {
	*server
	tenants bool
	dir     string // the root of the archive
	data    string // the leader's data directory
}

// tokenFile returns the file in which the test saves an API key, or the secret of "admin".
func (m *managed) tokenFile(login string) string { return filepath.Join(m.dir, login+".token") }

// send makes an HTTP request with a saved token.
func (m *managed) send(login, method, path, body string) (status int, header http.Header, text []byte) {
	m.t.Helper()
	request, err := http.NewRequestWithContext(m.t.Context(), method, readFile(m.t, filepath.Join(m.data, "admin-url"))+path, strings.NewReader(body))
	if err != nil {
		m.t.Fatal(err)
	}
	request.SetBasicAuth(login, readFile(m.t, m.tokenFile(login)))
	request.Header.Set("Content-Type", "application/json")
	response, err := (&http.Client{Timeout: time.Minute}).Do(request)
	if err != nil {
		m.t.Fatal(err)
	}
	defer response.Body.Close()
	if text, err = io.ReadAll(response.Body); err != nil {
		m.t.Fatal(err)
	}
	return response.StatusCode, response.Header, text
}

// call sends a request such as "GET /keys" to /api/v1, and requires it to succeed.
func (m *managed) call(login, route, body string) []byte {
	m.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	status, _, text := m.send(login, method, "/api/v1"+path, body)
	if status >= http.StatusMultipleChoices {
		m.t.Fatalf("%s %s as %s: status %d: %s", route, body, login, status, text)
	}
	return text
}

// wantStatus checks the status of a GET under /api/v1.
func (m *managed) wantStatus(login, path string, want int) {
	m.t.Helper()
	if status, _, text := m.send(login, http.MethodGet, "/api/v1"+path, ""); status != want {
		m.t.Errorf("GET %s as %s: status %d, want %d: %s", path, login, status, want, text)
	}
}

// wantFields checks that the response to a GET contains each piece of JSON.
func (m *managed) wantFields(login, path string, fields ...string) {
	m.t.Helper()
	text := string(m.call(login, "GET "+path, ""))
	for _, field := range fields {
		if !strings.Contains(text, field) {
			m.t.Errorf("GET %s as %s lacks %s: %s", path, login, field, text)
		}
	}
}

// createKey creates an API key, saves its token, and returns its ID.
func (m *managed) createKey(name, fields string) string {
	m.t.Helper()
	var key struct{ ID, Token string }
	if err := json.Unmarshal(m.call("admin", "POST /keys", fmt.Sprintf(`{"name":%q,%s}`, name, fields)), &key); err != nil {
		m.t.Fatal(err)
	}
	writeFile(m.t, m.tokenFile(name), key.Token)
	return key.ID
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(text))
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
