package serve

import (
	"crypto/tls"
	"net"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/test/logbuffer"
	"github.com/linnetmq/linnet/test/testcert"
)

// Who comes to the wrong port is told at the first byte, and the log names the right one. Our own
// client says the same.
func TestWrongPorts(t *testing.T) {
	t.Parallel()
	own := testcert.Authority("a").Issue(testcert.ForHosts("localhost"))
	cert, key := own.Write(t.TempDir(), "server")
	cfg := config.Default()
	cfg.Listeners = nil
	for _, protocol := range []string{config.TCP, config.TLS, config.WebSocket, config.WebSockets, config.HTTP} {
		l := config.NewListener(protocol, protocol, "127.0.0.1:0")
		if l.Secure() {
			l.TLS.CertFile, l.TLS.KeyFile = cert, key
		}
		cfg.Listeners = append(cfg.Listeners, l)
	}
	var log *logbuffer.Buffer
	var lines []string
	t.Cleanup(func() { // when the broker has ended
		for _, want := range lines {
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log does not say %q:\n%s", want, log)
			}
		}
	})
	addresses, written := serveConfig(t, cfg)
	log = written
	for _, tt := range []struct{ scheme, at, said, right string }{ // right: what the log names, which repeats no refusal of a listener
		{"mqtt", config.WebSocket, "this port is for WebSocket", config.TCP},
		{"mqtt", config.HTTP, "this port is for HTTP", config.TCP},
		{"mqtt", config.TLS, "this port is for MQTT over TLS", config.TCP},
		{"mqtt", config.WebSockets, "this port is for WebSocket over TLS", config.TCP},
		{"ws", config.TCP, "this port is for MQTT", config.WebSocket},
		{"ws", config.TLS, "this port is for MQTT over TLS", ""},
		{"ws", config.WebSockets, "this port is for WebSocket over TLS", ""},
		{"mqtts", config.TCP, "does not use TLS", config.TLS},
		{"mqtts", config.WebSocket, "does not use TLS", ""},
		{"wss", config.TCP, "does not use TLS", config.TLS},
		{"wss", config.WebSocket, "does not use TLS", ""},
		{"wss", config.HTTP, "does not use TLS", ""},
	} {
		_, err := client.Dial(t.Context(), client.Options{URL: tt.scheme + "://" + addresses[tt.at], TLS: &tls.Config{InsecureSkipVerify: true}})
		if err == nil || !strings.Contains(err.Error(), tt.said) {
			t.Errorf("%s at the port for %s: %v, want %q", tt.scheme, tt.at, err, tt.said)
		}
		if tt.right != "" {
			_, port, _ := net.SplitHostPort(addresses[tt.right]) // of a listener
			lines = append(lines, "is on port "+port)
		}
	}
}
