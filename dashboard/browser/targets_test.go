package browser

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testdb"
	"github.com/linnetmq/linnet/test/testport"
)

// forwarded is the payload that a new bridge must deliver.
const forwarded = "from the form"

// startServer runs a third-party server until the test ends, and waits until it accepts connections.
func startServer(t *testing.T, server *exec.Cmd, address string) {
	t.Helper()
	log, err := os.CreateTemp(t.TempDir(), "log")
	noError(t, err)
	defer log.Close()
	server.Stdout, server.Stderr, server.SysProcAttr = log, log, &syscall.SysProcAttr{Setpgid: true}
	noError(t, server.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-server.Process.Pid, syscall.SIGKILL) // it may have exited
		_ = server.Wait()
	})
	retryFor(t, 10*patience, func() (bool, string) {
		c, err := net.Dial("tcp", address)
		if err == nil {
			_ = c.Close() // nothing was sent
		}
		text, _ := os.ReadFile(log.Name())
		return err == nil, fmt.Sprintf("%v\n%s", err, text)
	})
}

// forwardByForm fills in the form of a bridge with pairs of a label and a value, tests and saves it, and publishes a message.
func forwardByForm(t *testing.T, target string, fields ...string) *broker {
	t.Helper()
	b := startBroker(t)
	p := logIn(t, b)
	p.open("#/bridge")
	p.fill("Target", target)
	p.has("Name", "to-"+target)
	for pair := range slices.Chunk(fields, 2) {
		p.fill(pair[0], pair[1])
	}
	p.click("Test connection")
	p.until("a successful test", `all('[aria-label=Test] .good').length > 0`)
	p.click("Save")
	p.see(".state", "Healthy. The target is connected.")
	b.api("POST", "publish", `{"topic":"sensors/a","payload":"`+forwarded+`","qos":1}`, nil)
	p.until("one forwarded message", `/Forwarded\s+1\b/.test(named('section', 'to-`+target+`').innerText)`)
	return b
}

func TestFormOfFileBridge(t *testing.T) {
	t.Parallel()
	b := forwardByForm(t, "file")
	files, err := filepath.Glob(filepath.Join(b.data, "bridge-files", "sensors", "*"))
	if err != nil || len(files) != 1 {
		t.Fatalf("the files are %q: %v", files, err)
	}
	if text, err := os.ReadFile(files[0]); !strings.Contains(string(text), forwarded) {
		t.Errorf("the file has %q: %v", text, err)
	}
}

func TestFormOfSQLBridge(t *testing.T) {
	t.Parallel()
	urls := map[string]string{"postgresql": "postgres://mqtt:any@%s/postgres", "mysql": "mysql://mqtt:any@%s/mqtt"}
	for _, server := range testdb.All()[:2] { // the third is Redis
		t.Run(server.Name, func(t *testing.T) {
			server.Use(t)
			t.Cleanup(server.End)
			noError(t, server.Run("CREATE TABLE readings (topic text, value text)"))
			forwardByForm(t, "sql", "URL", fmt.Sprintf(urls[server.Name], server.Address()), "Statement", "INSERT INTO readings VALUES (${topic}, ${payload})")
			if rows, err := server.Rows(t.Context(), "SELECT * FROM readings"); !slices.Equal(rows, []string{"sensors/a " + forwarded}) {
				t.Errorf("the table has %q: %v", rows, err)
			}
		})
	}
}

func TestFormOfMQTTBridge(t *testing.T) {
	t.Parallel()
	port := testport.For(t)
	address := "127.0.0.1:" + port
	startServer(t, exec.Command(need.Program(t, "mosquitto"), "-p", port), address)
	received := make(chan string, 10)
	c, err := client.Dial(t.Context(), client.Options{URL: "mqtt://" + address, OnMessage: func(m *packets.Publish) { received <- string(m.Payload) }})
	noError(t, err)
	defer c.Close()
	_, err = c.Subscribe(t.Context(), packets.Properties{}, packets.Subscription{Filter: "sensors/a"})
	noError(t, err)
	forwardByForm(t, "mqtt", "Addresses", "mqtt://"+address)
	retryFor(t, patience, func() (bool, string) { return len(received) > 0, "no message" })
	if got := <-received; got != forwarded {
		t.Errorf("Mosquitto got %q", got)
	}
}
