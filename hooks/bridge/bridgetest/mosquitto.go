package bridgetest

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testport"
)

// Mosquitto is a Mosquitto process whose sessions survive a Restart.
type Mosquitto struct {
	t       *testing.T
	program string
	dir     string
	address string
	process *exec.Cmd
}

// StartMosquitto starts Mosquitto with the given lines of mosquitto.conf. The test is skipped if Mosquitto is
// not installed.
func StartMosquitto(t *testing.T, settings string) *Mosquitto {
	t.Helper()
	program := need.Program(t, "mosquitto")
	m := &Mosquitto{t: t, program: program, dir: t.TempDir(), address: testport.Address(t)}
	_, port, _ := net.SplitHostPort(m.address)
	text := fmt.Sprintf("listener %s 127.0.0.1\nallow_anonymous true\npersistence true\npersistence_location %s/\nuser root\n%s",
		port, m.dir, settings)
	if err := os.WriteFile(filepath.Join(m.dir, "conf"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	m.Start()
	t.Cleanup(m.Kill)
	return m
}

// URL returns the broker's address.
func (m *Mosquitto) URL() string { return "mqtt://" + m.address }

// Start starts the process again after Kill.
func (m *Mosquitto) Start() {
	m.t.Helper()
	m.process = exec.Command(m.program, "-c", filepath.Join(m.dir, "conf")) //nolint:gosec,noctx // Mosquitto, which Kill ends
	if err := m.process.Start(); err != nil {
		m.t.Fatal(err)
	}
}

// Restart stops the process gracefully, as a service manager would, and starts it again.
func (m *Mosquitto) Restart() {
	m.t.Helper()
	if err := m.process.Process.Signal(os.Interrupt); err != nil {
		m.t.Fatal(err)
	}
	_ = m.process.Wait() // the error only reports the signal
	m.Start()
}

// Kill terminates the process with SIGKILL. Changes since the last Restart are lost.
func (m *Mosquitto) Kill() {
	_ = m.process.Process.Kill() // it may have exited already
	_ = m.process.Wait()         // the error only reports the signal
}

// Dial connects a test client with a CONNECT packet, as soon as Mosquitto accepts connections.
func (m *Mosquitto) Dial(pk *packets.Connect) *mqtttest.Client {
	m.t.Helper()
	conn := connectWithRetry(m.t, func() (net.Conn, error) { return new(net.Dialer).DialContext(m.t.Context(), "tcp", m.address) })
	c := mqtttest.NewClient(m.t, conn, pk.Version)
	c.Send(pk)
	if c.Connack = mqtttest.Expect[*packets.Connack](c); c.Connack.Code.Failed() {
		m.t.Fatalf("Mosquitto refuses the client: %v", c.Connack.Code)
	}
	return c
}

// Connect is only for Linnet's own tests, as its types are internal; Mosquitto.Dial and package mqtttest
// supersede it. It connects a client as soon as the broker accepts connections.
func Connect(t *testing.T, url string, o client.Options) *client.Client {
	t.Helper()
	o.URL = url
	return connectWithRetry(t, func() (*client.Client, error) { return client.Dial(t.Context(), o) })
}

// connectWithRetry retries until it connects. The connection is closed when the test ends.
func connectWithRetry[C io.Closer](t *testing.T, connect func() (C, error)) C {
	t.Helper()
	deadline := time.After(mqtttest.Patience)
	for {
		c, err := connect()
		if err == nil {
			t.Cleanup(func() { _ = c.Close() })
			return c
		}
		select {
		case <-deadline:
			t.Fatal(err)
		case <-time.After(10 * time.Millisecond):
		}
	}
}
