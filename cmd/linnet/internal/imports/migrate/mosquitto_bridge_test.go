package migrate

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// bridgeOf is the bridge that a mosquitto.conf leads to.
func bridgeOf(t *testing.T, text string) *config.Bridge {
	t.Helper()
	cfg, err := Import(Mosquitto, "f", []byte("connection cloud\naddress h\ntopic t\n"+text))
	if err != nil {
		t.Fatal(err)
	}
	if len(cfg.Bridges) != 1 || len(cfg.Imported.Missing) > 0 {
		t.Fatalf("%d bridges, missing %q", len(cfg.Bridges), cfg.Imported.Missing)
	}
	return &cfg.Bridges[0]
}

// The table of mosquitto.conf(5), "topic", and its words.
func TestMosquittoTopics(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		text string
		want config.BridgeTopic
	}{
		{"#", config.BridgeTopic{Filter: "#", Direction: "out", Priority: "normal"}},
		{"# both # all", config.BridgeTopic{Filter: "#", Direction: "both", Priority: "normal"}},
		{"a/+ IN 2", config.BridgeTopic{Filter: "a/+", Direction: "in", Priority: "normal", QoS: 2}},
		{"# both 2 local/ remote/", config.BridgeTopic{Filter: "#", Direction: "both", Priority: "normal", QoS: 2, Local: "local/", Remote: "remote/"}},
		{`a out 1 "" remote/`, config.BridgeTopic{Filter: "a", Direction: "out", Priority: "normal", QoS: 1, Remote: "remote/"}},
		{`a out 1 local/ ""`, config.BridgeTopic{Filter: "a", Direction: "out", Priority: "normal", QoS: 1, Local: "local/"}},
		{`"" in 0 local remote`, config.BridgeTopic{Direction: "in", Priority: "normal", Local: "local", Remote: "remote"}},
		{`"living room/#" out 1`, config.BridgeTopic{Filter: "living room/#", Direction: "out", Priority: "normal", QoS: 1}},
	} {
		cfg, err := Import(Mosquitto, "f", []byte("connection c\naddress h\ntopic "+tt.text+"\n"))
		if err != nil {
			t.Errorf("%s: %v", tt.text, err)
		} else if got := cfg.Bridges[0].MQTT.Topics[0]; got != tt.want {
			t.Errorf("%s: have %+v, want %+v", tt.text, got, tt.want)
		}
	}
}

func TestMosquittoBridgeSettings(t *testing.T) {
	t.Parallel()
	b := bridgeOf(t, `topic x in 1 a/ b/
remote_clientid id
remote_username me
remote_password my secret
keepalive_interval 3
restart_timeout 10 60 5
start_type lazy
idle_timeout 5
round_robin true
try_private false
notifications_local_only true
notification_topic state
cleansession true
bridge_protocol_version mqttv50
bridge_attempt_unsubscribe false
bridge_outgoing_retain false
bridge_bind_address 127.0.0.1
bridge_max_packet_size 1000
bridge_receive_maximum 7
bridge_session_expiry_interval 60
bridge_cafile ca
bridge_certfile cert
bridge_keyfile key
bridge_insecure true
bridge_alpn mqtt
bridge_tls_version tlsv1.3
threshold 5
local_clientid l
bridge_tcp_keepalive 1 2 3
`)
	want := config.BridgeMQTT{
		Addresses: []string{"mqtts://h:1883"}, RoundRobin: true, LocalAddress: "127.0.0.1", ClientID: "id", Username: "me", Password: config.NewSecret("my secret"),
		Version: "5.0", CleanStart: true, SessionExpiry: time.Minute, KeepAlive: 5 * time.Second, Timeout: 30 * time.Second,
		RetryMinimum: 10 * time.Second, RetryMaximum: time.Minute, Start: "lazy", IdleTimeout: 5 * time.Second, ReceiveMaximum: 7, MaximumPacket: 1000,
		Topics: []config.BridgeTopic{{Filter: "x", Direction: "in", Priority: "normal", QoS: 1, Local: "a/", Remote: "b/"}, {Filter: "t", Direction: "out", Priority: "normal"}},
		State:  "here", StateTopic: "state", SyncRetained: "auto", OfflineQueue: "all",
		TLS: config.ClientTLS{CAFile: "ca", CertFile: "cert", KeyFile: "key", Verify: "authority", ALPN: "mqtt", MinimumVersion: "1.3"},
	}
	if !reflect.DeepEqual(b.MQTT, want) {
		t.Errorf("have %+v\nwant %+v", b.MQTT, want)
	}
	b = bridgeOf(t, "notifications false\nrestart_timeout 20\n")
	if m := &b.MQTT; m.State != "off" || m.RetryMinimum != 20*time.Second || m.RetryMaximum != m.RetryMinimum || m.Version != "auto" {
		t.Errorf("have %+v", m)
	}
}

func TestMosquittoBridgeAddresses(t *testing.T) {
	t.Parallel()
	cfg, err := Import(Mosquitto, "f", []byte("connection c d\naddresses a b:1884 ::1:1885 # more\ntopic t\n"))
	if err != nil {
		t.Fatal(err)
	}
	b := cfg.Bridges[0]
	if got := strings.Join(b.MQTT.Addresses, " "); got != "mqtt://a:1883 mqtt://b:1884 mqtt://[::1]:1885" || b.Name != "c-d" {
		t.Errorf("%s is at %s", b.Name, got)
	}
	for text, want := range map[string]string{
		"address h\n":                              "after a connection line",
		"connection c\naddress h:0\ntopic t\n":     `"h:0" is not valid`,
		"connection c\naddress h\naddress i\n":     "list all addresses on one line",
		"connection c\naddress h\ntopic t up\n":    `"up" is not valid`,
		"connection c\naddress h\ntopic t out 3\n": `"3" is not valid`,
		"connection c\naddress h\n":                "mqtt.topics: at least one topic is required",
		"connection c\ntopic t\n":                  "mqtt.addresses: at least one address is required",
		"connection c\nbridge_cafil x\n":           "did you mean bridge_cafile",
	} {
		if _, err := Import(Mosquitto, "f", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// What waits for a bridge is not in the sessions that are taken over.
func TestMosquittoBridgeQueue(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "mosquitto.db"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := Import(Mosquitto, "f", []byte("persistence true\npersistence_location "+dir+"\nconnection c\naddress h\ntopic t\n"))
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(cfg.Imported.Unstored, " "); !strings.Contains(got, "Let its bridges connect and deliver them before you stop it") {
		t.Errorf("the warnings are %q", got)
	}
}

func TestMosquittoOverlappingTopicsKeepTheirQoS(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"topic a/# both 0; topic a/b/# out 1":               "t:0 a/b/#:1 a/#:0 a/b/#:1",
		"topic a/# out 0; topic a out 1":                    "t:0 a:1 a/#:0 a:1",
		"topic a/+/c out 0; topic +/b/# out 1":              "t:0 a/b/c:1 a/+/c:0 +/b/#:1",
		"topic a/# out 0; topic a/+ out 1; topic a/b out 2": "t:0 a/b:2 a/+:1 a/#:0 a/b:2 a/+:1 a/b:2",
		"topic a/b out 1; topic # out 0 a/ r/":              "r/b:1 r/#:0 t:0 a/b:1",
		"topic a/b out 0; topic a/# out 1":                  "t:0 a/b:0 a/#:1",
		"topic a/# in 0; topic a/b out 1":                   "t:0 a/#:0 a/b:1",
	} {
		var entries []string
		for _, topic := range bridgeOf(t, strings.ReplaceAll(text, "; ", "\n")).MQTT.Topics {
			entries = append(entries, fmt.Sprintf("%s%s:%d", topic.Remote, topic.Filter, topic.QoS))
		}
		if got := strings.Join(entries, " "); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestMosquittoBridgeVersion(t *testing.T) {
	t.Parallel()
	const echo, overlap = `topic "" out 1 ping r; topic "" in 1 pong r; `, "topic a/+ both; topic +/b in; "
	for _, tt := range []struct{ text, want string }{
		{overlap, "3.1.1"},
		{"topic a/# both; topic a/b in", "auto"},
		{"topic a/# in 0; topic a/b in 1", "3.1.1"},
		{overlap + "bridge_protocol_version mqttv50", "5.0"},
		{echo + "try_private false", "3.1.1"},
		{echo, "auto"},
		{"topic a/# both; topic a/b out; topic b in; try_private false", "auto"},
	} {
		if got := bridgeOf(t, strings.ReplaceAll(tt.text, "; ", "\n")).MQTT.Version; got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.text, got, tt.want)
		}
	}
}

func TestMosquittoUpgradedQoSIsQueued(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ text, want string }{
		{"upgrade_outgoing_qos true", "all"},
		{"upgrade_outgoing_qos false", "except_qos0"},
		{"upgrade_outgoing_qos true\nqueue_qos0_messages false", "except_qos0"},
		{"queue_qos0_messages false\nupgrade_outgoing_qos true", "except_qos0"},
	} {
		if got := bridgeOf(t, "max_queued_messages 100\n"+tt.text).MQTT.OfflineQueue; got != tt.want {
			t.Errorf("%q: got %s, want %s", tt.text, got, tt.want)
		}
	}
}

func TestMosquittoForwardedStateIsReported(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		`topic u/# out 1 "" site/`:                     true,
		`topic u/# in 1 "" site/`:                      false,
		"topic u/# out":                                false,
		"topic u/# out\nnotifications_local_only true": true,
	} {
		cfg, err := Import(Mosquitto, "f", []byte("connection cloud\naddress h\nnotification_topic u/state\n"+text))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(cfg.Imported.Warnings, " "); strings.Contains(got, "forwards notification_topic") != want {
			t.Errorf("%q: warnings: %s", text, got)
		}
	}
}
