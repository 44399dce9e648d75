package wrongport

import (
	"bytes"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/packets"
)

func TestOf(t *testing.T) {
	t.Parallel()
	for first, want := range map[string]Protocol{
		"\x10": MQTT, "\x10\x0c\x00\x04MQTT": MQTT, "GET / HTTP/1.1\r\n": HTTP, "POST": HTTP, "\x16\x03\x01\x02\x00": TLS,
		"": "", "G": "", "\x16": "", "\x16\x00\x00": "", "\x50\x02\x00\x01": "", "PRI": HTTP, "PRO": "", "PROXY TCP4 192.0.2.1 ": "", "PROPFIND": HTTP, "\xe0\x00": "",
	} {
		if got := Of([]byte(first)); got != want {
			t.Errorf("%q: have %q, want %q", first, got, want)
		}
	}
}

func TestExplain(t *testing.T) {
	t.Parallel()
	port := func(protocol string) string {
		return map[string]string{"tcp": "1883", "tls": "8883", "ws": "8083", "wss": "8084", "http": "8080"}[protocol]
	}
	for _, tt := range []struct {
		speech Protocol
		here   string
		want   string
	}{
		{MQTT, "ws", "this port is for WebSocket without TLS; MQTT without TLS is on port 1883"},
		{MQTT, "http", "this port is for HTTP; MQTT without TLS is on port 1883"},
		{MQTT, "tls", "this port is for MQTT over TLS; MQTT without TLS is on port 1883"},
		{HTTP, "tcp", "this port is for MQTT without TLS; WebSocket without TLS is on port 8083"},
		{HTTP, "wss", "this port is for WebSocket over TLS; WebSocket without TLS is on port 8083"},
		{HTTP, "https", "this port is for HTTPS; HTTP is on port 8080"},
		{TLS, "tcp", "this port is for MQTT without TLS; MQTT over TLS is on port 8883"},
		{TLS, "ws", "this port is for WebSocket without TLS; WebSocket over TLS is on port 8084"},
		{TLS, "http", "this port is for HTTP"},
	} {
		if got := Explain(tt.speech, tt.here, port); got != tt.want {
			t.Errorf("%s at %s: %s, want %s", tt.speech, tt.here, got, tt.want)
		}
	}
}

func TestAnswer(t *testing.T) {
	t.Parallel()
	for _, v := range []packets.Version{packets.V31, packets.V311, packets.V5} {
		connect, err := (&packets.Connect{Version: v, ClientID: "c", Properties: packets.Properties{}}).Append(nil, v)
		if err != nil {
			t.Fatal(err)
		}
		r := packets.NewReader(bytes.NewReader(Answer(connect, "elsewhere")), 0)
		r.SetVersion(v)
		pk, err := r.ReadPacket()
		ack, ok := pk.(*packets.Connack)
		if err != nil || !ok || !ack.Code.Failed() || v == packets.V5 && ack.Properties.ReasonString != "elsewhere" {
			t.Errorf("version %s: %+v, %v", v, pk, err)
		}
	}
	for _, first := range []string{"GET / HTTP/1.1\r\n\r\n", "\x16\x03\x01\x02\x00"} {
		if got := string(Answer([]byte(first), "elsewhere")); !strings.HasPrefix(got, "HTTP/1.1 400 ") || !strings.HasSuffix(got, "\r\n\r\nelsewhere\n") {
			t.Errorf("%q is answered by %q", first, got)
		}
	}
	for _, first := range []string{"\x10", "\x10\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff", "\x10\x80"} {
		if got := Answer([]byte(first), "elsewhere"); len(got) == 0 {
			t.Errorf("%q has no answer", first)
		}
	}
}
