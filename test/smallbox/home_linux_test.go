//go:build acceptance

//acceptance:part smallbox

package smallbox

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/testcert"
	"github.com/linnetmq/linnet/test/testport"
)

const (
	devices = 50
	states  = 500 // retained topics
	rounds  = 288 // updates of each: four hours at ten messages per second
	timeout = 5 * time.Minute
)

// home is a broker with default limits, and with Argon2id passwords, which need the most memory.
type home struct {
	*box
	dir, address, admin string
	ca                  *testcert.Certificate
}

// Nothing is killed, every device logs in at its first attempt, and no message is lost.
func TestHome(t *testing.T) {
	h := &home{box: newBox(t), dir: t.TempDir(), address: testport.Address(t), admin: testport.Address(t), ca: testcert.Authority("home")}
	h.configure()
	h.step("start", h.start)
	h.step("aging", h.age)
	defer every(10*time.Second, func() { h.run("healthcheck", "http://"+h.admin+"/healthz") })() // as the image does
	h.step("logins, dashboard and backup at once", func() {
		var wg sync.WaitGroup
		defer wg.Wait()
		clients := make([]*mqtttest.Client, devices)
		for i := range clients {
			clients[i] = h.dial()
		}
		for i, c := range clients {
			sendConnect(c, i)
		}
		wg.Go(h.browse)
		wg.Go(func() {
			if archive := h.request(http.MethodPost, "/api/v1/backup/export"); !bytes.Contains(archive, []byte("MANIFEST")) {
				t.Errorf("the backup of %d bytes has no store", len(archive))
			}
		})
		for i, c := range clients {
			h.expectAccepted(c)
			c.Send(&packets.Publish{Topic: fmt.Sprint("event/", i), QoS: 1, PacketID: 1})
			mqtttest.ExpectWithin[*packets.Puback](c, timeout)
		}
	})
	h.step("the hub returns", h.collect)
}

func (h *home) configure() {
	hash, err := passwd.Hash(passwd.Argon2id, []byte("secret"))
	h.check(err)
	var users []byte
	for i := range devices + 1 {
		users = fmt.Appendf(users, "device%d:%s\n", i, hash)
	}
	h.check(os.WriteFile(h.dir+"/users", users, 0o600))
	cert, key := h.ca.Issue(testcert.ForHosts("127.0.0.1")).Write(h.dir, "broker")
	h.check(os.WriteFile(h.dir+"/linnet.yaml", fmt.Appendf(nil, `data_dir: data
access: {password_file: users}
admin: {address: %q}
listeners: [{protocol: tls, address: %q, tls: {cert_file: %q, key_file: %q}}]
`, h.admin, h.address, cert, key), 0o600))
}

func (h *home) start() {
	p, err := brokerproc.Start(h.Context(), brokerproc.Options{Command: h.command("-c", "linnet.yaml"), Dir: h.dir})
	h.check(err)
	h.Cleanup(every(50*time.Millisecond, func() { h.sample(p.Process.Pid) }))
	h.Cleanup(func() {
		<-p.Done()
		if h.Failed() {
			h.Log(p.Log())
		}
	})
	h.check(p.AwaitListening(h.Context(), "tcp", h.address))
}

func (h *home) run(args ...string) {
	line := h.command(args...)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Dir = h.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		h.Errorf("%v: %v: %s", args, err, out)
	}
}

func (h *home) dial() *mqtttest.Client {
	conn, err := tls.Dial("tcp", h.address, &tls.Config{RootCAs: h.ca.Pool()})
	h.check(err)
	h.Cleanup(func() { conn.Close() })
	return mqtttest.NewClient(h, conn, packets.V311)
}

func sendConnect(c *mqtttest.Client, device int) {
	name := fmt.Sprint("device", device)
	c.Send(&packets.Connect{Version: packets.V311, ClientID: name, Username: name, UsernameFlag: true, Password: []byte("secret"), PasswordFlag: true})
}

func (h *home) expectAccepted(c *mqtttest.Client) {
	if ack := mqtttest.ExpectWithin[*packets.Connack](c, timeout); ack.Code.Failed() {
		h.Fatalf("login refused: %v", ack.Code)
	}
}

func (h *home) connectHub() *mqtttest.Client {
	hub := h.dial()
	sendConnect(hub, devices)
	h.expectAccepted(hub)
	return hub
}

// age lets the store's buffers reach their full size, and leaves the hub offline.
func (h *home) age() {
	hub := h.connectHub()
	hub.Subscribe("event/#", 1)
	var updates []byte
	for i := range states {
		pk := packets.Publish{Topic: fmt.Sprint("state/", i), Payload: fmt.Appendf(nil, "%0100d%0100d", rand.Uint64(), rand.Uint64()), Retain: true}
		updates, _ = pk.Append(updates, packets.V311)
	}
	for range rounds {
		hub.Write(updates)
		hub.Send(&packets.Publish{Topic: "state/0", Payload: []byte("on"), Retain: true, QoS: 1, PacketID: 1})
		mqtttest.ExpectWithin[*packets.Puback](hub, timeout)
	}
	hub.Close()
}

// collect receives the event of each device, and all states.
func (h *home) collect() {
	hub, seen := h.connectHub(), map[string]bool{}
	receiveUntil := func(topics int) {
		for len(seen) < topics {
			pk := mqtttest.ExpectWithin[*packets.Publish](hub, timeout)
			seen[pk.Topic] = true
			if pk.QoS > 0 {
				hub.Send(&packets.Puback{PacketID: pk.PacketID})
			}
		}
	}
	receiveUntil(devices)
	hub.Subscribe("state/#", 0)
	receiveUntil(devices + states)
}

// browse sends the requests of the dashboard's main pages.
func (h *home) browse() {
	for _, file := range []string{"", "dashboard/style.css", "dashboard/start.js", "dashboard/api.js"} {
		h.request(http.MethodGet, "/"+file)
	}
	for _, route := range []string{"stats", "stats/series", "stats/clients", "health", "alarms", "store", "clients", "topics/tree", "retained"} {
		h.request(http.MethodGet, "/api/v1/"+route)
	}
}

func (h *home) request(method, path string) []byte {
	secret, _ := os.ReadFile(h.dir + "/data/admin-secret")
	r, _ := http.NewRequest(method, "http://"+h.admin+path, http.NoBody)
	r.SetBasicAuth("admin", string(bytes.TrimSpace(secret)))
	response, err := (&http.Client{Timeout: timeout}).Do(r)
	if err != nil {
		h.Error(err)
		return nil
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		h.Errorf("%s: %s, %v: %.200s", path, response.Status, err, body)
	}
	return body
}
