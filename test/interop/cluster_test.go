//go:build unix

package interop

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testport"
)

type clusterNode struct {
	*brokerproc.Process
	dir, config, mqtt, web, admin string
}

// get returns the body of a successful response, and otherwise an error.
func (n *clusterNode) get(address, path string) (string, error) {
	secret, _ := os.ReadFile(filepath.Join(n.dir, "data", "admin-secret"))
	request, _ := http.NewRequest(http.MethodGet, "http://"+address+path, nil)
	request.SetBasicAuth("admin", strings.TrimSpace(string(secret)))
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = errors.New(response.Status)
	}
	return string(body), err
}

// await waits until a page of the management API contains a text.
func (n *clusterNode) await(t *testing.T, path, text string) (body string) {
	t.Helper()
	if err := n.Await(t.Context(), func() (err error) {
		if body, err = n.get(n.admin, path); err == nil && !strings.Contains(body, text) {
			err = fmt.Errorf("%s lacks %s", path, text)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return body
}

// login retries until the cluster has accepted or rejected the password.
func (n *clusterNode) login(t *testing.T, user, password string) (c *client.Client) {
	t.Helper()
	if err := n.Await(t.Context(), func() (err error) {
		if c, err = client.Dial(t.Context(), client.Options{URL: "mqtt://" + n.mqtt, Username: user, Password: []byte(password)}); errors.Is(err, packets.ErrBadUsernameOrPassword) {
			return nil
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return c
}

// Every node is restarted, with a new password for one of two users.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	password, hash, _ := passwd.NewSecret()
	_, otherHash, _ := passwd.NewSecret()
	start := func(n *clusterNode, bob string) {
		os.WriteFile(filepath.Join(n.dir, "users"), []byte("ann:"+hash+"\nbob:"+bob+"\n"), 0o600)
		n.Process = startLinnet(t, n.dir, n.config)
	}
	var nodes []*clusterNode
	peers := []string{testport.Address(t), testport.Address(t), testport.Address(t)}
	for _, peer := range peers {
		n := &clusterNode{dir: t.TempDir(), mqtt: testport.Address(t), web: testport.Address(t), admin: testport.Address(t)}
		n.config = fmt.Sprintf("listeners: [{address: %q}, {protocol: ws, address: %q}]\nadmin: {address: %q}\naccess: {password_file: users}\n"+
			"cluster: {address: %q, machines: ['%s']}\n", n.mqtt, n.web, n.admin, peer, strings.Join(peers, "', '"))
		start(n, hash)
		nodes = append(nodes, n)
	}
	nodes[0].await(t, "/readyz", "")
	if status := nodes[0].await(t, "/api/v1/cluster", `"spare":1`); strings.Contains(status, `"leader":"`+peers[0]) {
		slices.Reverse(nodes)
	}
	nodes[0].login(t, "bob", password)
	checkDrain(t, nodes[0], password)
	for _, n := range nodes {
		n.Stop(syscall.SIGTERM, time.Minute)
		start(n, otherHash)
		n.await(t, "/readyz", "")
		n.await(t, "/api/v1/cluster", `"spare":1`)
	}
	if nodes[0].login(t, "ann", password) == nil || nodes[0].login(t, "bob", password) != nil {
		t.Error("the unchanged password must be accepted, and the changed one refused")
	}
	if metrics := nodes[0].await(t, "/metrics", "linnet_logins_total"); !strings.Contains(metrics, `"verified"} 0`) {
		t.Error("the new leader has hashed a password that was verified before")
	}
}

// checkDrain stops a follower that has clients.
func checkDrain(t *testing.T, n *clusterNode, password string) {
	t.Helper()
	var all []*client.Client
	for range 150 {
		all = append(all, n.login(t, "ann", password))
	}
	n.Process.Process.Signal(syscall.SIGTERM)
	<-all[0].Done()
	_, health := n.get(n.web, "/healthz")
	conn, refused := net.DialTimeout("tcp", n.mqtt, mqtttest.Patience)
	if refused == nil {
		conn.Close()
	}
	draining, notified := slices.ContainsFunc(all, func(c *client.Client) bool { return c.Err() == nil }), 0
	for _, c := range all {
		if <-c.Done(); errors.Is(c.Err(), packets.ErrServerShuttingDown) {
			notified++
		}
	}
	if n.Wait(); strings.Contains(n.Log(), "cluster leader lost") {
		t.Log("the host is so busy that the leader has changed, which ends a drain")
	} else if notified != len(all) || refused == nil || draining && health != nil {
		t.Errorf("%d of %d clients got a DISCONNECT; a new client: %v; the health check: %v", notified, len(all), refused, health)
	}
}
