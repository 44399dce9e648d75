package migrate

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

var pair = config.Certificates{CertFile: "cert.pem", KeyFile: "key.pem", MinimumVersion: "1.2"}

func TestImportHMQ(t *testing.T) {
	t.Parallel()
	const tls = `"tlsInfo": {"certFile": "cert.pem", "keyFile": "key.pem"}`
	verified := config.Certificates{CertFile: "cert.pem", KeyFile: "key.pem", CAFile: "ca.pem", VerifyClient: config.Required, MinimumVersion: "1.2"}
	for _, tt := range []struct {
		name, text string
		want       []config.Listener
		workers    int
	}{
		{"nothing", `{}`, config.Default().Listeners, 0},
		{"workers", `{"workerNum": 4096}`, config.Default().Listeners, 4096},
		{"host alone", `{"host": "127.0.0.1"}`, []config.Listener{
			{ID: "mqtt", Protocol: config.TCP, Address: "127.0.0.1:1883"},
			{ID: "websocket", Protocol: config.WebSocket, Address: "127.0.0.1:8083", Path: "/mqtt"},
		}, 0},
		{"port as a string", `{"port": "1999"}`, []config.Listener{{ID: "mqtt", Protocol: config.TCP, Address: "0.0.0.0:1999"}}, 0},
		{"port as a number", `{"port": 1999, "host": "::1"}`, []config.Listener{{ID: "mqtt", Protocol: config.TCP, Address: "[::1]:1999"}}, 0},
		{"no plain port", `{"port": "", "tlsPort": "8883", ` + tls + `}`, []config.Listener{{ID: "mqtts", Protocol: config.TLS, Address: "0.0.0.0:8883", TLS: pair}}, 0},
		{
			"mutual TLS", `{"tlsPort": "8883", "tlsHost": "10.0.0.1", "tlsInfo": {"verify": true, "caFile": "ca.pem", "certFile": "cert.pem", "keyFile": "key.pem"}}`,
			[]config.Listener{{ID: "mqtts", Protocol: config.TLS, Address: "10.0.0.1:8883", TLS: verified}},
			0,
		},
		{
			"a CA that is not used", `{"tlsPort": "8883", "tlsInfo": {"verify": false, "caFile": "ca.pem", "certFile": "cert.pem", "keyFile": "key.pem"}}`,
			[]config.Listener{{ID: "mqtts", Protocol: config.TLS, Address: "0.0.0.0:8883", TLS: pair}},
			0,
		},
		{"websocket", `{"wsPort": "1888", "wsPath": "/ws"}`, []config.Listener{{ID: "websocket", Protocol: config.WebSocket, Address: "0.0.0.0:1888", Path: "/ws"}}, 0},
		{"websocket without path", `{"wsPort": 1888, "host": "127.0.0.1"}`, []config.Listener{{ID: "websocket", Protocol: config.WebSocket, Address: "127.0.0.1:1888", Path: "/mqtt"}}, 0},
		{"websocket over TLS", `{"wsPort": "1888", "wsTLS": true, ` + tls + `}`, []config.Listener{{ID: "websocket", Protocol: config.WebSockets, Address: "0.0.0.0:1888", Path: "/mqtt", TLS: pair}}, 0},
		{"ACL off", `{"port": "1999", "acl": false, "aclConf": "acl.conf"}`, []config.Listener{{ID: "mqtt", Protocol: config.TCP, Address: "0.0.0.0:1999"}}, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			im := newImporter(HMQ, "hmq.json")
			c := im.Config
			if err := im.hmqDirect([]byte(tt.text)); err != nil {
				t.Fatal(err)
			}
			for i := range tt.want {
				l := &tt.want[i]
				l.HandshakeTimeout, l.TCPKeepAlive = 10*time.Second, 15*time.Second
				l.TLS.MinimumVersion, l.MaximumQoS, l.KeepConnections = "1.2", 2, config.KeepDurable
			}
			if !reflect.DeepEqual(c.Listeners, tt.want) || c.Workers != tt.workers {
				t.Errorf("have %+v and %d workers, want %+v and %d", c.Listeners, c.Workers, tt.want, tt.workers)
			}
			if err := c.Validate(); err != nil {
				t.Errorf("not valid: %v", err)
			}
		})
	}
}

func TestImportHMQDebug(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"debug", "DEBUG", " debug"} {
		im := newImporter(HMQ, "hmq.json")
		c := im.Config
		if err := im.hmqDirect([]byte(`{"debug": "` + text + `"}`)); err != nil || c.Log.Level != "debug" {
			t.Errorf("%q: level %q, error %v", text, c.Log.Level, err)
		}
	}
}

func TestImportHMQRefuses(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, text, want string }{
		{"a slip in a key", "{\n \"port\": \"1883\",\n \"wsprot\": \"1888\"}", `hmq.json:3: unknown key "wsprot"; did you mean "wsPort"?`},
		{"another case", `{"PORT": "1883"}`, `did you mean "port"?`},
		{"a slip inside tlsInfo", "{\n\"tlsInfo\": {\n\"verfy\": true}}", `hmq.json:3: unknown key "tlsInfo.verfy"; did you mean "verify"?`},
		{"a strange key", `{"frobnicate": {}}`, `unknown key "frobnicate"; known keys: workerNum, port,`},
		{"a key twice", `{"port": "1", "port": "2"}`, `duplicate key "port"`},
		{"a port out of range", `{"port": "65536"}`, `key "port" is "65536", expected a port number`},
		{"a port in words", `{"port": "mqtt"}`, `expected a port number`},
		{"half a port", `{"port": 18.83}`, `expected a port number`},
		{"no port", `{"port": null}`, `expected a port number`},
		{"host is a number", `{"host": 1}`, `key "host" is 1, expected a string`},
		{"wsTLS in words", `{"wsTLS": "yes"}`, `key "wsTLS" is "yes", expected true or false`},
		{"a path without a slash", `{"wsPort": "1", "wsPath": "ws"}`, `key "wsPath" is "ws", expected a path such as "/ws"`},
		{"workers in words", `{"workerNum": "many"}`, "expected a number of workers"},
		{"negative workers", `{"workerNum": -1}`, "expected a number of workers"},
		{"TLS without a pair", `{"tlsPort": "8883"}`, "require tlsInfo with certFile and keyFile"},
		{"wss without a pair", `{"wsPort": "1888", "wsTLS": true}`, "require tlsInfo with certFile and keyFile"},
		{"verify without a CA", `{"tlsPort": "8883", "tlsInfo": {"verify": true, "certFile": "c", "keyFile": "k"}}`, "requires tlsInfo.caFile"},
		{"tlsInfo is no object", `{"tlsInfo": "cert.pem"}`, "expected a JSON object"},
		{"a list", `[]`, "expected a JSON object"},
		{"nothing at all", ``, "unexpected end of JSON input"},
		{"half an object", "{\n\"port\": \"1883\",\n", "hmq.json:2: "},
		{"a trailing comma", `{"port": "1883",}`, "hmq.json:1: "},
		{"something behind", `{} {}`, "after the closing }"},
		{"YAML", "port: 1883\n", "hmq.json:1: "},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			err := newImporter(HMQ, "hmq.json").hmqDirect([]byte(tt.text))
			if err == nil || !strings.Contains(err.Error(), tt.want) || !strings.HasPrefix(err.Error(), "hmq.json") {
				t.Errorf("error %v, want one of hmq.json with %q", err, tt.want)
			}
		})
	}
}

// The ACL file decides about every client, as in hmq; without one the rule for
// anonymous clients stays the default.
func TestHMQAccess(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ text, file, anonymous string }{
		{`{"port": "1"}`, "", ""},
		{`{"port": "1", "acl": false, "aclConf": "a"}`, "", ""},
		{`{"port": "1", "acl": true}`, "conf/acl.conf", config.Everybody},
		{`{"port": "1", "acl": true, "aclConf": "a"}`, "a", config.Everybody},
		{`{"port": "1", "aclConf": "a"}`, "a", config.Everybody},
	} {
		im := newImporter(HMQ, "f")
		c := im.Config
		if err := im.hmqDirect([]byte(tt.text)); err != nil || c.Access.ACLFile != tt.file || c.Access.Anonymous != tt.anonymous {
			t.Errorf("%s: %+v, %v", tt.text, c.Access, err)
		}
	}
}

func FuzzImportHMQ(f *testing.F) {
	f.Add([]byte(`{"port": "1883", "tlsInfo": {"verify": true}}`))
	f.Add([]byte(`{"workerNum": 1, "wsPort": 1888, "wsTLS": false, "acl": false}`))
	f.Add([]byte("{\"port\"\n:"))
	f.Fuzz(func(t *testing.T, text []byte) {
		im := newImporter(HMQ, "f")
		if im.hmqDirect(text) == nil {
			if err := im.Config.Validate(); err != nil {
				t.Errorf("accepted %q, but invalid URL: %v", text, err)
			}
		}
	})
}
