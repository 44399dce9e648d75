package delivery

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// TestOtherProtocolsAreNamed: none is waited for until the time for the CONNECT is
// over, and the log says what to change.
func TestOtherProtocolsAreNamed(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, sent, want string }{
		{"PROXY header", "PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n", "set proxy_protocol"},
		{"PROXY header, version 2", "\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c", "set proxy_protocol"},
		{"TLS", "\x16\x03\x01\x02\x00", "connect to a TLS port"},
		{"HTTP", "GET / HTTP/1.1\r\n\r\n", "MQTT over WebSocket"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var text strings.Builder
			s := mqtttest.NewServerWith(t, &mqtt.Options{Logger: slog.New(slog.NewTextHandler(&text, nil))})
			c := mqtttest.NewClient(t, s.Conn(t), packets.V5)
			c.Write([]byte(tt.sent))
			c.ExpectClosed()
			s.Close()
			if !strings.Contains(text.String(), tt.want) {
				t.Errorf("no %q in\n%s", tt.want, text.String())
			}
		})
	}
}
