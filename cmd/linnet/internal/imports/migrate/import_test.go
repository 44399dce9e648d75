package migrate

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/test/golden"
)

// Each file of testdata/import leads to the file beside it, which can be read
// and says the same.
func TestImport(t *testing.T) {
	t.Parallel()
	names, err := filepath.Glob("testdata/import/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, ".golden") {
			continue
		}
		base := filepath.Base(name)
		t.Run(base, func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			broker, _, _ := strings.Cut(strings.TrimSuffix(base, filepath.Ext(base)), "-")
			imported, err := Import(broker, base, text)
			if err != nil {
				t.Fatal(err)
			}
			file := imported.File()
			if broker != Mosquitto || runtime.GOOS != "windows" { // derived paths have backslashes there
				golden.Check(t, name+".golden", file)
			}
			again, err := config.Parse("file", []byte(file))
			if err != nil {
				t.Fatal(err)
			}
			if changes := config.Changes(imported, again); len(changes) > 0 {
				t.Errorf("%v differ in the file", changes)
			}
			if err := again.Validate(); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestImportRefuses(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ broker, text, want string }{
		{"vernemq", "", `cannot import from "vernemq"; use hmq, gmqtt, comqtt, mosquitto or emqx`},
		{HMQ, `{"prot": "1"}`, `f:1: unknown key "prot"; did you mean "port"?`},
		{HMQ, `{"tlsPort": "1"}`, "f: tlsPort and wsTLS require tlsInfo"},
		{GMQTT, "max_inflight_message: 1", "f:1:1: max_inflight_message: unknown setting; did you mean max_inflight_messages?"},
		{GMQTT, "logging: false\nDefaults to 20. Set to 0 for no maximum.\nlistener: []\n", "f:3:1: invalid YAML: could not find expected ':'"},
		{GMQTT, "listener: [{protocol: coap}]", `f:1:23: listener[0].protocol: "coap" is not valid; use mqtt, websocket or websockets`},
		{GMQTT, "listener: [{addr: ':1', certfile: c}]", "the configuration imported from f is not valid: listeners[0].tls.key_file"},
		{GMQTT, "http_server: {user: [guarded]}", "f:1:21: http_server.user: found a list, expected a mapping of names to passwords"},
		{GMQTT, "http_server: {user: {ann: [guarded]}}", "f:1:22: http_server.user.ann: expected a mapping of names to passwords"},
		{GMQTT, "http_server: {user: {ann: guarded, ann: guarded}}", "f:1:36: http_server.user.ann: duplicate name"},
		{Comqtt, "mqtt: {tpc: ':1'}", "f:1:8: mqtt.tpc: unknown setting; did you mean tcp?"},
		{Comqtt, "log: {level: info}", `f:1:14: log.level: "info" is not valid; use an integer from -100 to 100`},
		{Mosquitto, "port x\nport\nallow_anonymous perhaps\n", "3 errors in the configuration:\n  f:1:1: port: \"x\" is not valid; use an integer from 1 to 65535\n  f:2:1: port: the value is missing\n"},
		{Mosquitto, "persistent_client_expiration 3\n", `f:1:1: persistent_client_expiration: "3" is not valid`},
		{Mosquitto, "listener 1883\nprotocol http\n", `f:2:1: protocol: "http" is not valid`},
		{Mosquitto, "lisstener 1883\n", "f:1:1: lisstener: unknown Mosquitto setting; did you mean listener?"},
		{Mosquitto, "data_dir: linnet-data\n", "f:1:1: data_dir:: unknown Mosquitto setting"},
		{Mosquitto, "allow_anonymous true\nper_listener_settings true\n", "f:2:1: per_listener_settings: must appear before"},
		{Mosquitto, "password_file a\npassword_file b\n", "f:2:1: password_file: already set to a"},
		{Mosquitto, "password_file b\xfcro\n", "f:1:1: password_file: the value is not valid UTF-8"},
		{Mosquitto, "plugin_use a\n", "f:1:1: plugin_use: a is not defined by an earlier plugin_load"},
		{Mosquitto, "listener 0\n", "f:1:1: listener: port 0 selects a Unix socket"},
		{Mosquitto, "include_dir none\n", "f:1:1: include_dir: open none: "},
		{Mosquitto, "include_dir import_test.go\n", "f:1:1: include_dir: "}, // it exists, but cannot be listed
		{Mosquitto, "listener 1883\nwebsockets_origin a\n", `f:2:1: websockets_origin: "a" is not valid`},
	} {
		t.Run(tt.broker+" "+tt.text, func(t *testing.T) {
			t.Parallel()
			if _, err := Import(tt.broker, "f", []byte(tt.text)); err == nil || !strings.HasPrefix(err.Error(), tt.want) || strings.Contains(err.Error(), "guarded") {
				t.Errorf("error %v, want %s", err, tt.want)
			}
		})
	}
}

// Where a plugin of another broker decides who comes in, nobody does here.
func TestImportPlugins(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ broker, text, want string }{
		{HMQ, `{"port": "1883", "plugins": {"auth": "authhttp"}}`, "tcp 127.0.0.1:1883 shut"},
		{HMQ, `{"port": "1883", "plugins": {"auth": "authfile"}, "acl": true}`, "tcp 127.0.0.1:1883 shut"},
		{HMQ, `{"port": "1883", "plugins": {"bridge": "kafka"}}`, "tcp 0.0.0.0:1883 everybody"},
		{GMQTT, "listeners: [{address: ':1883'}]\nplugin_order: [prometheus, auth]", "tcp 127.0.0.1:1883 shut"},
		{GMQTT, "listeners: [{address: ':1883'}]\nplugin_order: [ours]", "tcp 127.0.0.1:1883 shut"},
		{GMQTT, "listeners: [{address: ':1883'}]\nplugin_order: [prometheus, admin, federation]", "tcp :1883 everybody"},
	} {
		cfg, err := Import(tt.broker, "f", []byte(tt.text))
		if err != nil {
			t.Errorf("%s: %v", tt.text, err)
			continue
		}
		if got := where(cfg); !slices.Equal(got, []string{tt.want}) {
			t.Errorf("%s: have %q, want %q", tt.text, got, tt.want)
		}
	}
}

// Whoever did not reach the API of another broker does not reach the management API.
func TestImportAPI(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ broker, text, address, verify string }{
		{GMQTT, "api: {http: [{address: 'tcp://:8083', tls: {cert: c, key: k, cacert: a, verify: true}}]}", ":8083", config.Required},
		{Mosquitto, "listener 1883\nlistener 9883\nprotocol http_api\ncertfile c\nkeyfile k\ncafile a\nrequire_certificate true\n", ":9883", config.Required},
		{Mosquitto, "listener 1883\nlistener 9883\nprotocol http_api\nbind_interface missing0\n", "127.0.0.1:9883", ""},
	} {
		cfg, err := Import(tt.broker, "f", []byte(tt.text))
		if err != nil {
			t.Errorf("%s: %v", tt.text, err)
			continue
		}
		if a := &cfg.Admin; a.Address != tt.address || a.TLS.VerifyClient != tt.verify || (a.TLS.CertFile != "") != (tt.verify != "") {
			t.Errorf("%s: have %+v, want %s and %q", tt.text, a, tt.address, tt.verify)
		}
	}
}

func FuzzImport(f *testing.F) {
	for i, text := range []string{`{"port": "1", "wsPort": "2"}`, "listener: [{addr: ':1'}]", "mqtt: {tcp: ':1'}\nlog: {enable: true, output: 1}", "listener 1\ncertfile c\n", "a.b += ${?c} [1]\nrule_engine.rules.r {sql = \"SELECT abs(qos) AS a FROM t WHERE a > 1\", actions = [{function = republish, args.topic = u}]}"} {
		f.Add(i, []byte(text))
	}
	f.Fuzz(func(t *testing.T, broker int, text []byte) {
		kinds := Importers()
		imported, err := Import(kinds[uint(broker)%uint(len(kinds))], "f", text)
		if err != nil {
			return
		}
		again, err := config.Parse("file", []byte(imported.File()))
		if err != nil {
			t.Fatalf("%v\n%s", err, imported.File())
		}
		if changes := config.Changes(imported, again); len(changes) > 0 {
			t.Errorf("%v differ in\n%s", changes, imported.File())
		}
	})
}
