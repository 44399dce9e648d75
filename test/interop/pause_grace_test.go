//go:build unix

package interop

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pion/dtls/v3"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testcert"
	"github.com/linnetmq/linnet/test/testport"
)

// A broker is stopped, as on a paused virtual machine, for longer than a Will delay, a session's expiry, a rule's
// silence and a DTLS handshake. Clients that act soon afterward lose nothing.
func TestGraceAfterPause(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	const timeout = 4 // seconds
	cert := testcert.Local()
	certFile, keyFile := cert.Write(t.TempDir(), "local")
	address := testport.Address(t)
	broker := startLinnet(t, t.TempDir(), fmt.Sprintf(`admin: {address: off}
access: {anonymous: everybody}
rules: [{name: lost, filters: [sensor/+], silence: %[1]ds, to: [{publish: 'alarm/silent/${topic[1]}'}]}]
listeners: [{address: %[2]q}, {address: '127.0.0.1:0', protocol: coaps, handshake_timeout: %[1]ds, tls: {cert_file: %[3]q, key_file: %[4]q}}]
`, timeout, address, certFile, keyFile))
	if _, err := broker.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	connect := func(id string) *mqtttest.Client {
		c := mqtttest.NewClient(t, serves(t, func() (net.Conn, error) { return net.Dial("tcp", address) }), packets.V5)
		pk := &packets.Connect{Version: packets.V5, ClientID: id, WillFlag: true, Will: packets.Will{Topic: "alarm/will/" + id}}
		pk.Properties.SessionExpiryInterval, pk.Will.Properties.WillDelayInterval = timeout, timeout
		c.Send(pk)
		c.Connack = mqtttest.ExpectWithin[*packets.Connack](c, time.Minute)
		return c
	}
	watcher := connect("watcher")
	watcher.Subscribe("alarm/#", 0)
	for id, c := range map[string]*mqtttest.Client{"back": connect("back"), "gone": connect("gone")} {
		c.Publish("sensor/"+id, "1", 1, false)
		c.Close()
	}
	interruptDTLS(t, "127.0.0.1"+regexp.MustCompile(`coaps://[^:]+(:\d+)`).FindStringSubmatch(broker.Log())[1], cert, func() {
		<-time.After(time.Second / 4) // for the timers to start
		broker.Process.Signal(syscall.SIGSTOP)
		<-time.After((timeout + 3) * time.Second)
		broker.Process.Signal(syscall.SIGCONT)
		<-time.After(time.Second / 4) // for the overdue timers to fire
	})
	back := connect("back")
	if back.Publish("sensor/back", "2", 1, false); !back.Connack.SessionPresent {
		t.Error("the session has expired")
	}
	for alarms, began := 0, time.Now(); alarms < 2; {
		topic := mqtttest.ExpectWithin[*packets.Publish](watcher, time.Minute).Topic
		if strings.HasSuffix(topic, "/gone") {
			alarms++
		} else if topic != "alarm/silent/back" || time.Since(began) < timeout*time.Second/2 { // later it is silent again
			t.Errorf("received %s", topic)
		}
	}
}

// interruptDTLS performs a handshake, and calls during before the client's last flight.
func interruptDTLS(t *testing.T, address string, cert *testcert.Certificate, during func()) {
	t.Helper()
	remote, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := dtls.DialWithOptions("udp", remote, dtls.WithRootCAs(cert.Pool()), dtls.WithServerName("localhost"),
		dtls.WithVerifyConnection(func(*dtls.State) error { during(); return nil }))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		t.Errorf("DTLS: %v", err)
	}
}
