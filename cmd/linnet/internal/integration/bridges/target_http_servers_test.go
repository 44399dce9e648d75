//go:build acceptance

//acceptance:part http

package bridges

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/testcert"
	"github.com/linnetmq/linnet/test/testport"
)

// realServer is a program on this machine that speaks HTTP. scripts/acceptance-http.sh says where it is.
type realServer struct {
	t       *testing.T
	dir     string
	address string // scheme, host and port
	login   string // the value of Authorization
}

// annLogin is that of the user ann with the password secret.
const annLogin = "Basic YW5uOnNlY3JldA=="

func newRealServer(t *testing.T, scheme, variable string) (s *realServer, program string) {
	t.Helper()
	if program = os.Getenv(variable); program == "" {
		t.Fatalf("%s is not set: run make acceptance", variable)
	}
	dir, err := os.MkdirTemp("", "linnet-http") //nolint:usetesting // another user must reach it
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return &realServer{t: t, dir: dir, address: scheme + "://" + testport.Address(t)}, program
}

func (s *realServer) port() string { return s.address[strings.LastIndexByte(s.address, ':')+1:] }

func (s *realServer) write(name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o644); err != nil {
		s.t.Fatal(err)
	}
}

// start runs the program until the test ends, not as root, and waits until a path answers.
func (s *realServer) start(cmd *exec.Cmd, ready string) {
	s.t.Helper()
	const nobody = 65534
	log := filepath.Join(s.t.TempDir(), "log")
	out, err := os.Create(log)
	if err != nil {
		s.t.Fatal(err)
	}
	defer out.Close()
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = s.dir, out, out, &syscall.SysProcAttr{Setpgid: true}
	if os.Getuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
		err = exec.Command("chown", "-R", fmt.Sprint(nobody), s.dir).Run()
	}
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		s.t.Fatal(err)
	}
	var failure error
	ended := make(chan struct{})
	go func() { failure = cmd.Wait(); close(ended) }()
	s.t.Cleanup(func() { syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL); <-ended })
	for _, err := s.try("GET", ready, ""); err != nil; _, err = s.try("GET", ready, "") {
		select {
		case <-ended:
			text, _ := os.ReadFile(log)
			s.t.Fatalf("%v\n%s", failure, text)
		case <-time.After(time.Second):
		}
	}
}

func (s *realServer) try(method, path, body string) (string, error) {
	r, _ := http.NewRequest(method, s.address+path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	if s.login != "" {
		r.Header.Set("Authorization", s.login)
	}
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: testcert.Local().Pool()}, DisableKeepAlives: true}}
	resp, err := client.Do(r)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= 300 {
		err = fmt.Errorf("%s: %s: %s", path, resp.Status, text)
	}
	return string(text), err
}

// ask wants an answer with some words in it.
func (s *realServer) ask(method, path, body string, words ...string) string {
	s.t.Helper()
	text, err := s.try(method, path, body)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, word := range words {
		if !strings.Contains(text, word) {
			s.t.Errorf("have %s\nwant %s", text, word)
		}
	}
	return text
}

// forward runs a recipe with the readings, and then with many of one topic, of which none may replace another.
func (s *realServer) forward(name, refusal string, files map[string]string) {
	s.t.Helper()
	text := pageConfig(s.t, targetsPage, name, s.address, files)
	forward(s.t, text, readings[0]) // it decides that temp is a number
	if status := forward(s.t, text, readings[1:]...); status.Dropped["refused"]+int64(status.Deferred) != 1 || !strings.Contains(status.LastError, refusal) {
		s.t.Errorf("%+v", status)
	}
	many := make([]string, 5000)
	for i := range many {
		many[i] = fmt.Sprintf(`sensors/hall/many|{"n":%d}`, i)
	}
	forward(s.t, text, many...)
}

func TestRealInfluxDB(t *testing.T) {
	s, program := newRealServer(t, "http", "LINNET_TEST_INFLUXD")
	s.write("influxdb.conf", fmt.Sprintf(`reporting-enabled = false
bind-address = "127.0.0.1:%s"
[meta]
dir = "meta"
[data]
dir = "data"
wal-dir = "wal"
[http]
bind-address = "127.0.0.1:%s"
auth-enabled = true
`, testport.For(t), s.port()))
	s.start(exec.Command(program, "-config", "influxdb.conf"), "/ping")
	query := func(q string, words ...string) {
		s.ask("POST", "/query?db=sensors&q="+url.QueryEscape(q), "", words...)
	}
	query("CREATE USER ann WITH PASSWORD 'secret' WITH ALL PRIVILEGES")
	s.login = annLogin
	query("CREATE DATABASE sensors")
	s.forward("influxdb", "field type conflict", map[string]string{"influxdb-login": "Authorization: " + s.login})
	query("SELECT * FROM climate", `["time","fan_on","note","room","temp"]`, `true,null,"hall",21.5]`, `null,"x\" y=1\\n\\","a b,c=d",7]`, `null,null,"cellar",9]`)
	query("SELECT count(n) FROM many", ",5000]")
}

func TestRealElasticsearch(t *testing.T) {
	s, archive := newRealServer(t, "https", "LINNET_TEST_ELASTICSEARCH_ZIP")
	if out, err := exec.Command("sh", "-c", `cd "$0" && unzip -q "$1" && mv elasticsearch-*/* . && chmod +x bin/*`, s.dir, archive).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	s.write("config/cert.pem", testcert.Local().PEM())
	s.write("config/key.pem", testcert.Local().KeyPEM())
	s.write("config/elasticsearch.yml", fmt.Sprintf(`discovery.type: single-node
network.host: 127.0.0.1
http.port: %s
transport.port: %s
cluster.routing.allocation.disk.threshold_enabled: false
xpack.security.enabled: true
xpack.security.http.ssl: {enabled: true, certificate: cert.pem, key: key.pem}
`, s.port(), testport.For(t)))
	if out, err := exec.Command(filepath.Join(s.dir, "bin", "elasticsearch-users"), "useradd", "ann", "-p", "secret", "-r", "superuser").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	s.login = annLogin // this distribution lacks a module that API keys need
	cmd := exec.Command(filepath.Join(s.dir, "bin", "elasticsearch"))
	cmd.Env = append(os.Environ(), "ES_JAVA_OPTS=-Xms512m -Xmx512m -XX:TieredStopAtLevel=1")
	s.start(cmd, "/_cluster/health?wait_for_status=yellow")
	s.forward("elasticsearch", "failed to parse field [payload.temp]", map[string]string{
		"elasticsearch-login": "Authorization: " + s.login, "elasticsearch-ca.pem": testcert.Local().PEM(),
	})
	s.ask("POST", "/mqtt-*/_refresh", "")
	s.ask("GET", "/mqtt-*/_search?q=payload.temp:>0", "", `"value":3,`, `"fan": {"on": true}`, `"note": "x\" y=1\n\\"`, `{"temp":9}`)
	s.ask("GET", "/mqtt-*/_count", "", `"count":5003,`)
}
