package config

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// All mistakes of a file come at once, in its order, with what is allowed.
func TestMistakesInFiles(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, text string
		want       []string
	}{
		{"unknown key", "log:\n  levell: debug\n", []string{
			"f:2:3: log.levell: unknown setting; did you mean level?",
		}},
		{"unknown key at the top", "log_level: debug", []string{
			"f:1:1: log_level: unknown setting; did you mean log.level?",
		}},
		{"unknown key of a listener", "listeners:\n  - protocol: tcp\n    address_: :1\n", []string{
			"f:3:5: listeners[0].address_: unknown setting; did you mean address?",
		}},
		{"merging", "sys: &s {interval: 1s}\nlog: {<<: *s}\n", []string{
			"f:2:7: log.<<: YAML merge keys (<<) are not supported; repeat the settings",
		}},
		{"a key twice", "sys:\n  interval: 1s\n  interval: 2s\n", []string{"f:3:3: sys.interval: already set on line 2; remove one of the entries"}},
		{"a key that is a list", "[a]: 1", []string{
			"f:1:1: found a list instead of a setting name; use data_dir, shutdown_timeout, runtime_changes, restart_spread, listeners, access, admin, capabilities, limits, tenants, sessions, queues, store, backups, history, consumers, delayed, cluster, notices, emqx, sparkplug, payloads, webhooks, bridges, rules, tables, sources, alarms, tracing, metrics, sys, log or profile",
		}},
		{"a word that is not allowed", "log: {level: loud}", []string{`f:1:14: log.level: "loud" is not valid; use debug, info, warn or error`}},
		{"a number too large", "capabilities: {maximum_qos: 3}", []string{`f:1:29: capabilities.maximum_qos: "3" is not valid; use an integer from 0 to 2`}},
		{"a number in quotes", `capabilities: {maximum_qos: "2"}`, []string{`f:1:29: capabilities.maximum_qos: "2" is a string; use an integer from 0 to 2, without quotes`}},
		{"a number with a fraction", "capabilities: {receive_maximum: 1.5}", []string{`f:1:33: capabilities.receive_maximum: "1.5" is not valid; use an integer from 1 to 65535`}},
		{"not a boolean", "capabilities: {retain_available: maybe}", []string{`f:1:34: capabilities.retain_available: "maybe" is not valid; use true or false`}},
		{"a duration without unit", "shutdown_timeout: 10", []string{`f:1:19: shutdown_timeout: "10" is not valid; use a duration from 0s to 1d, such as 10s`}},
		{"a fraction of a second", "sys: {interval: 1500ms}", []string{`f:1:17: sys.interval: "1500ms" is not valid; use a duration from 1s to 1d, such as 10s, in whole seconds, or off`}},
		{"a size without sense", "limits: {memory_budget: much}", []string{`f:1:25: limits.memory_budget: "much" is not valid; use a size of at least 1MiB, such as 512MiB or 2GiB, or auto, or none`}},
		{"no value", "data_dir:\n", []string{"f:1:10: data_dir: the value is missing; use a path, or remove the setting"}},
		{"a list instead of a value", "data_dir: [a]", []string{"f:1:11: data_dir: found a list, expected a path"}},
		{"a mapping instead of a value", "data_dir: {a: b}", []string{"f:1:11: data_dir: found a mapping, expected a path"}},
		{"a value instead of a mapping", "sys: 10s", []string{"f:1:6: sys: unexpected single value; use a mapping with the keys interval"}},
		{"a value instead of listeners", "listeners: tcp", []string{"f:1:12: listeners: unexpected single value; " + listenerHint}},
		{"a value instead of bridges", "bridges: mqtt", []string{"f:1:10: bridges: unexpected single value; use a list of mappings, one per bridge, and start each entry with a dash"}},
		{"a key that nothing is like", "log: {xyz: 1}", []string{"f:1:7: log.xyz: unknown setting (valid here: compress, file, format, level, maximum_age, maximum_backups, maximum_size, output)"}},
		{"a value instead of a listener", "listeners: [tcp]", []string{"f:1:13: listeners[0]: unexpected single value; " + listenerHint}},
		{"a value instead of a list of texts", "listeners: [{proxy_trusted: all}]", []string{
			"f:1:29: listeners[0].proxy_trusted: found a single value, expected a list of networks such as 10.0.0.0/8; write lists as [a, b]",
		}},
		{"one bad text of a list", "listeners: [{proxy_trusted: [10.0.0.0/8, all, [x]]}]", []string{
			"2 errors in the configuration:",
			`  f:1:42: listeners[0].proxy_trusted[1]: "all" is not valid; use networks such as 10.0.0.0/8`,
			"  f:1:47: listeners[0].proxy_trusted[2]: found a list, expected networks such as 10.0.0.0/8",
		}},
		{"many at once", "sys:\n  interval: never\nlog:\n  level: loud\n  fiel: x\ndata_dirr: x\n", []string{
			"4 errors in the configuration:",
			`  f:2:13: sys.interval: "never" is not valid; use a duration from 1s to 1d, such as 10s, in whole seconds, or off`,
			`  f:4:10: log.level: "loud" is not valid; use debug, info, warn or error`,
			"  f:5:3: log.fiel: unknown setting; did you mean file?",
			"  f:6:1: data_dirr: unknown setting; did you mean data_dir?",
		}},
		{"not YAML", "sys: [\n", []string{"f:2:1: invalid YAML: did not find expected node content"}},
		{"tabs", "sys:\n\tinterval: 1s\n", []string{"f:2:1: invalid YAML: this line is indented with a tab; YAML requires spaces"}},
		{"TOML", "[log]\nlevel = \"debug\"\n", []string{"f:2:1: invalid YAML: the configuration must be in YAML format, with lines such as \"key: value\""}},
		{"an unknown alias", "sys: *s", []string{"f:1:6: invalid YAML: unknown anchor 's' referenced"}},
		{"two documents", "sys: {interval: 1s}\n---\nsys: {interval: 1s}\n", []string{"f: multiple YAML documents are not supported; remove the --- separator"}},
		{"UTF-16", "\xff\xfes\x00y\x00s\x00:\x00 \x001\x00", []string{"f:1:6: sys: unexpected single value; use a mapping with the keys interval"}},
		{"Windows-1252", "# a\ndata_dir: K\xfcche\n", []string{`f:2: this line is not UTF-8 text; save the file as UTF-8`}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			_, err := Parse("f", []byte(tt.text))
			if err == nil {
				t.Fatal("no error")
			}
			if want := strings.Join(tt.want, "\n"); tt.want != nil && err.Error() != want {
				t.Errorf("have\n%s\nwant\n%s", err, want)
			}
		})
	}
}

func TestFilesThatAreFine(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, text string
		change     func(c *Config)
	}{
		{"empty", "", func(*Config) {}},
		{"comments", "# nothing\n", func(*Config) {}},
		{"everything commented out", "log:\n  # level: debug\nsys:\n", func(*Config) {}},
		{"a part of a mapping", "log: {level: debug}", func(c *Config) { c.Log.Level = "debug" }},
		{"words for zero", "sys: {interval: off}\nlog: {maximum_size: none}", func(c *Config) { c.Sys.Interval, c.Log.MaximumSize = 0, 0 }},
		{"JSON inside", `log: {"level": "debug", "compress": true}`, func(c *Config) { c.Log.Level, c.Log.Compress = "debug", true }},
		{"a version that looks like a number", "capabilities: {minimum_protocol_version: 3.1}", func(*Config) {}},
		{"byte order mark", "\ufeffdata_dir: x", func(c *Config) { c.DataDir = "x" }},
		{"anchors", "listeners:\n- {protocol: tls, tls: &t {cert_file: c, key_file: k}}\n- {protocol: wss, tls: *t}", func(c *Config) {
			c.Listeners = []Listener{NewListener("mqtts", TLS, ""), NewListener("websockets", WebSockets, "")}
			for i := range c.Listeners {
				c.Listeners[i].TLS.CertFile, c.Listeners[i].TLS.KeyFile = "c", "k"
			}
		}},
		{"names of listeners", "listeners: [{}, {id: mqtt, address: ':1'}, {protocol: tcp, address: ':2'}]", func(c *Config) {
			c.Listeners = []Listener{NewListener("mqtt-2", TCP, ""), NewListener("mqtt", TCP, ":1"), NewListener("mqtt-3", TCP, ":2")}
		}},
		{"lists of texts", "listeners: [{protocol: ws, origins: ['*', https://a.example], proxy_protocol: true, proxy_trusted: [10.0.0.0/8]}]", func(c *Config) {
			l := NewListener("websocket", WebSocket, "")
			l.Origins, l.ProxyProtocol, l.ProxyTrusted = []string{"*", "https://a.example"}, true, []string{"10.0.0.0/8"}
			c.Listeners = []Listener{l}
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c, err := Parse("f", []byte(tt.text))
			if err != nil {
				t.Fatal(err)
			}
			want := Default()
			tt.change(want)
			c.positions, c.FileName, c.text, c.environ = want.positions, want.FileName, want.text, want.environ
			if !reflect.DeepEqual(c, want) { //nolint:govet // its errors are nil
				t.Errorf("have %+v\nwant %+v", c, want)
			}
			if err := c.Validate(); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestEnvironment(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name    string
		environ []string
		change  func(c *Config)
	}{
		{"nothing", []string{"HOME=/", "LINNET_LOG_LEVEL="}, func(*Config) {}},
		{"a key", []string{"LINNET_LOG_LEVEL=debug"}, func(c *Config) { c.Log.Level = "debug" }},
		{"a key with many words", []string{"LINNET_CAPABILITIES_COMPATIBILITIES_OBSCURE_NOT_AUTHORIZED=true"}, func(c *Config) {
			c.Capabilities.Compatibilities.ObscureNotAuthorized = true
		}},
		{"a default listener", []string{"LINNET_LISTENERS_1_ADDRESS=:9", "LINNET_LISTENERS_1_ORIGINS=https://a.example, null"}, func(c *Config) {
			c.Listeners[1].Address, c.Listeners[1].Origins = ":9", []string{"https://a.example", "null"}
		}},
		{"one more listener", []string{"LINNET_LISTENERS_2_TLS_CERT_FILE=c", "LINNET_LISTENERS_2_PROTOCOL=tls"}, func(c *Config) {
			c.Put(NewListener("mqtts", TLS, "")).TLS.CertFile = "c"
		}},
		{"the list as a whole, then a part", []string{"LINNET_LISTENERS_0_ADDRESS=:2", "LINNET_LISTENERS=[{protocol: ws, address: ':1'}]"}, func(c *Config) {
			c.Listeners = []Listener{NewListener("websocket", WebSocket, ":2")}
		}},
		{"a mapping", []string{"LINNET_SYS={interval: 3s}"}, func(c *Config) { c.Sys.Interval = 3 * time.Second }},
		{"many listeners", []string{
			"LINNET_LISTENERS_10_ADDRESS=:1", "LINNET_LISTENERS_9_ADDRESS=:1",
			"LINNET_LISTENERS=[{id: a},{id: b},{id: c},{id: d},{id: e},{id: f},{id: g},{id: h},{id: i}]",
		}, func(c *Config) {
			c.Listeners = nil
			for _, id := range []string{"a", "b", "c", "d", "e", "f", "g", "h", "i"} {
				c.Put(NewListener(id, TCP, ""))
			}
			c.Put(NewListener("mqtt", TCP, ":1"))
			c.Put(NewListener("mqtt-2", TCP, ":1"))
		}},
		{"what Kubernetes says of a service", []string{
			"LINNET_SERVICE_HOST=10.0.0.1", "LINNET_SERVICE_PORT=1883", "LINNET_SERVICE_PORT_MQTT=1883", "LINNET_PORT=tcp://10.0.0.1:1883",
			"LINNET_PORT_1883_TCP=tcp://10.0.0.1:1883", "LINNET_PORT_1883_TCP_ADDR=10.0.0.1", "LINNET_MQTT_SERVICE_HOST=10.0.0.1",
			"LINNET_MQTT_PORT_1883_TCP_PROTO=tcp",
		}, func(*Config) {}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c, err := Parse("", nil, tt.environ...)
			if err != nil {
				t.Fatal(err)
			}
			want := Default()
			tt.change(want)
			c.positions, c.FileName, c.text, c.environ = want.positions, want.FileName, want.text, want.environ
			if !reflect.DeepEqual(c, want) { //nolint:govet // its errors are nil
				t.Errorf("have %+v\nwant %+v", c, want)
			}
		})
	}
}

func TestErrorsInTheEnvironment(t *testing.T) {
	t.Parallel()
	const rule = " (a variable name is LINNET_ followed by the path of the setting in upper case, joined with _)"
	for _, tt := range []struct{ environ, want string }{
		{"LINNET_LOG_LEVEL=loud", `LINNET_LOG_LEVEL: log.level: "loud" is not valid; use debug, info, warn or error`},
		{"LINNET_LOG_LEVELL=debug", "LINNET_LOG_LEVELL: unknown setting; did you mean LINNET_LOG_LEVEL?" + rule},
		{"LINNET_LISTENERS_3_PROTOCOL=tls", "LINNET_LISTENERS_3_PROTOCOL: listeners: the list has 2 entries, so the next listener must have index 2"},
		{"LINNET_LISTENERS_2_PROTOKOL=tls", "LINNET_LISTENERS_2_PROTOKOL: unknown setting; did you mean LINNET_LISTENERS_0_PROTOCOL?" + rule},
		{"LINNET_LISTENERS_01_PROTOCOL=tls", "LINNET_LISTENERS_01_PROTOCOL: unknown setting; did you mean LINNET_LISTENERS_0_PROTOCOL?" + rule},
		{"LINNET_USERNAME=alice", "LINNET_USERNAME: unknown setting: " + users + rule},
		{"LINNET_SYS=10s", "LINNET_SYS: sys: unexpected single value; use a mapping with the keys interval"},
		{"LINNET_SYS=[", "LINNET_SYS: sys: invalid YAML: did not find expected node content"},
		{"LINNET_LISTENERS_0_PROXY_TRUSTED=10.0.0.0/8,all", `LINNET_LISTENERS_0_PROXY_TRUSTED: listeners[0].proxy_trusted[1]: "all" is not valid; use networks such as 10.0.0.0/8`},
	} {
		t.Run(tt.environ, func(t *testing.T) {
			t.Parallel()
			if _, err := Parse("", nil, tt.environ); err == nil || err.Error() != tt.want {
				t.Errorf("have %v\nwant %s", err, tt.want)
			}
		})
	}
}

// A port that somebody gives is none of Kubernetes' variables.
func TestLostPorts(t *testing.T) {
	t.Parallel()
	environ := []string{
		"LINNET_PORT=1884", "LINNET_LISTENERS_0_PORT=1884", "PORT=1884",
		"LINNET_PORT=tcp://10.0.0.1:1883", "LINNET_SERVICE_PORT=1883", "LINNET_PORT_1883_TCP_PORT=1883", "LINNET_MQTT_SERVICE_PORT_WS=8083",
	}
	if got := IgnoredPorts(environ); !slices.Equal(got, []string{"LINNET_PORT", "LINNET_LISTENERS_0_PORT"}) {
		t.Errorf("have %q", got)
	}
}

// Every key has its own variable.
func TestEnvironmentNamesAreUnique(t *testing.T) {
	t.Parallel()
	keys := map[string]string{}
	for _, e := range Reference() {
		if other, twice := keys[e.Environment]; twice {
			t.Errorf("%s is the variable of %s and of %s", e.Environment, other, e.Key)
		}
		keys[e.Environment] = e.Key
		if ignoredVariables.MatchString(e.Environment) {
			t.Errorf("%s is not read: it looks like one of Kubernetes", e.Environment)
		}
	}
}

func TestBooleansInCapitals(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{"true": true, "True": true, "TRUE": true, "false": false, "False": false, "FALSE": false} {
		c, err := Parse("f", []byte("notices: {retain: "+text+"}"))
		if err != nil || c.Notices.Retain != want {
			t.Errorf("%s: %v, error %v", text, !want, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(DefaultFile()))
	f.Add([]byte("listeners: [{protocol: tls, tls: &a {cert_file: c}}, {tls: *a}]"))
	f.Add([]byte("listeners: []"))
	f.Add([]byte("listeners: [{}, {}]"))
	f.Add([]byte("a: &a [*a]"))
	f.Add([]byte("? {a: b}\n: - c\n"))
	f.Add([]byte("log:\n  level: !!binary aGk=\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		c, err := Parse("f", text)
		if err != nil {
			return
		}
		_ = c.Validate() // it may find mistakes, but ends
		again, err := Parse("again", []byte(c.File()))
		if err != nil {
			if _, ok := errors.AsType[Problems](c.Validate()); ok {
				return
			}
			t.Fatalf("what was read is written so that it cannot be read: %v\n%s", err, c.File())
		}
		var want []Change
		if c.Validate() != nil {
			want = Changes(c, c) // listeners with conflicting addresses always count as changed
		}
		if len(want) > 0 && again.File() != c.File() { // Changes does not compare their settings
			t.Errorf("written as\n%s\nand then as\n%s", c.File(), again.File())
		}
		if changes := Changes(c, again); !slices.Equal(changes, want) {
			t.Errorf("%+v changed when written and read again:\n%s", changes, c.File())
		}
	})
}
