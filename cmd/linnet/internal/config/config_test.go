package config

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestValidateNamesTheError(t *testing.T) {
	t.Parallel()
	tls := func(change func(c *Certificates)) func(*Config) {
		return func(c *Config) {
			l := NewListener("mqtt", TLS, "")
			l.TLS.CertFile, l.TLS.KeyFile = "c", "k"
			change(&l.TLS)
			c.Put(l)
		}
	}
	first := func(change func(l *Listener)) func(*Config) { return func(c *Config) { change(&c.Listeners[0]) } }
	for _, tt := range []struct {
		name   string
		change func(c *Config)
		want   string // "" if there is no mistake
	}{
		{"defaults", func(*Config) {}, ""},
		{"no listener", func(c *Config) { c.Listeners = nil }, "listeners: no client listener is configured"},
		{"only statistics", func(c *Config) { c.Listeners = []Listener{NewListener("http", HTTP, "")} }, "listeners: no client listener is configured"},
		{"no data directory", func(c *Config) { c.DataDir = "" }, "data_dir: a directory is required"},
		{"log level", func(c *Config) { c.Log.Level = "loud" }, `log.level: "loud" is not valid; use debug, info, warn or error`},
		{"log format", func(c *Config) { c.Log.Format = "xml" }, `log.format: "xml" is not valid; use text or json`},
		{"a log file without a name", func(c *Config) { c.Log.Output = "both" }, "log.output: both requires log.file"},
		{"a log file without use", func(c *Config) { c.Log.Output, c.Log.File = "stderr", "f" }, "log.file: has no effect if log.output is stderr"},
		{"the API at the address of a tcp listener", func(c *Config) { c.Admin.Address = c.Listeners[0].Address }, "admin.address: 0.0.0.0:1883 is already used by listeners[0], whose protocol is tcp"},
		{"the API at the address of a ws listener", func(c *Config) { c.Admin.Address = c.Listeners[1].Address }, ""},
		{"the API with TLS at the address of a ws listener", func(c *Config) {
			c.Admin.Address, c.Admin.TLS = c.Listeners[1].Address, Certificates{CertFile: "c", KeyFile: "k", MinimumVersion: "1.2"}
		}, "admin.tls: 0.0.0.0:8083 is shared with a ws listener, which does not use TLS"},
		{"administrators", admins("ann", "long enough", "bob", "long enough"), ""},
		{"an administrator without a name", admins("", "long enough"), "admin.users[0].name: a name is required"},
		{"an administrator with a colon", admins("a:b", "long enough"), "admin.users[0].name: HTTP basic authentication does not allow a colon"},
		{"a password of the administrator", admins("admin", "long enough"), ""},
		{"an administrator twice", admins("ann", "long enough", "ann", "long enough"), `admin.users[1].name: the name "ann" is already used by admin.users[0]`},
		{"an administrator without a password", admins("ann", ""), "admin.users[0].password: password or password_file is required"},
		{"timeout", func(c *Config) { c.ShutdownTimeout = -1 }, `shutdown_timeout: "-1ns" is not valid`},
		{"address", first(func(l *Listener) { l.Address = "1883" }), `listeners[0].address: "1883" is not valid; use host:port`},
		{"an address in the cluster", func(c *Config) { c.Cluster.Address = "a.example" }, `cluster.address: "a.example" is not valid; use host:port`},
		{"port", first(func(l *Listener) { l.Address = ":99999" }), "listeners[0].address: invalid port"},
		{"unix", func(c *Config) { c.Put(NewListener("unix", Unix, "s.sock")) }, ""},
		{"unix without a path", func(c *Config) { c.Put(NewListener("unix", Unix, "")) }, "listeners[2].address: the path of the socket is required"},
		{"an ID twice", func(c *Config) { c.Listeners[1].ID = "mqtt" }, "listeners[1].id: the name mqtt is already used by listeners[0]"},
		{"two listeners at one address", func(c *Config) { c.Listeners[1].Address = "127.0.0.1:1883" }, "listeners[1].address: 127.0.0.1:1883 conflicts with listeners[0] (0.0.0.0:1883)"},
		{"two listeners with a free port", func(c *Config) { c.Listeners[0].Address, c.Listeners[1].Address = ":0", ":0" }, ""},
		{"two hosts", func(c *Config) { c.Listeners[0].Address, c.Listeners[1].Address = "127.0.0.1:1883", "[::1]:1883" }, ""},
		{"TLS", tls(func(*Certificates) {}), ""},
		{"TLS without a certificate", tls(func(c *Certificates) { c.CertFile = "" }), "listeners[0].tls.cert_file: TLS requires"},
		{"TLS without a key", tls(func(c *Certificates) { c.KeyFile = "" }), "listeners[0].tls.key_file: TLS requires"},
		{"identity alone", tls(func(c *Certificates) { c.Identity = CommonName }), "listeners[0].tls.identity: has no effect unless verify_client is set"},
		{"a further certificate alone", tls(func(c *Certificates) { c.Others = []CertificatePair{{CertFile: "a"}} }), "listeners[0].tls.certificates[0]: cert_file and key_file must be set together"},
		{"verify without CA", tls(func(c *Certificates) { c.VerifyClient = Required }), "listeners[0].tls.client_ca_file: verify_client requires"},
		{"CA without verify", tls(func(c *Certificates) { c.CAFile = "a" }), "listeners[0].tls.client_ca_file: has no effect"},
		{"certificates without TLS", first(func(l *Listener) { l.TLS.CertFile = "c" }), "listeners[0].tls: TLS settings have no effect with the protocol tcp"},
		{"path without WebSocket", first(func(l *Listener) { l.Path = "/x" }), "listeners[0].path: has no effect with the protocol tcp"},
		{"compression without WebSocket", first(func(l *Listener) { l.Compression = true }), "listeners[0].compression: has no effect with the protocol tcp, only with ws and wss"},
		{"origins without WebSocket", first(func(l *Listener) { l.Origins = []string{"*"} }), "listeners[0].origins: has no effect"},
		{"mode without unix", first(func(l *Listener) { l.UnixMode = "0600" }), "listeners[0].unix_mode: has no effect"},
		{"connections of statistics", func(c *Config) {
			l := NewListener("http", HTTP, "")
			l.Connections = 1
			c.Listeners = append(c.Listeners, l)
		}, "listeners[2].maximum_connections: has no effect"},
		{"a setting of another service", func(c *Config) { c.Access.HTTP.URL, c.Access.HTTP.Wildcards = Secret{text: "http://x"}, true }, "access.http.wildcards: has no effect unless format is go-auth or emqx"},
		{"burst alone", func(c *Config) { c.Limits.Bytes.Burst = 1 }, "limits.byte_rate.burst: has no effect unless per_second is set"},
		{"a burst of a listener alone", first(func(l *Listener) { l.Messages.Burst = 1 }), "listeners[0].message_rate.burst: has no effect unless per_second is set"},
		{"a rate of statistics", func(c *Config) {
			l := NewListener("http", HTTP, "")
			l.Connects.PerSecond = 1
			c.Put(l)
		}, "listeners[2].connect_rate: has no effect"},
		{"rules of statistics", func(c *Config) {
			l := NewListener("http", HTTP, "")
			l.ACLFile = "acl"
			c.Put(l)
		}, "listeners[2].acl_file: has no effect"},
		{"users at a page", func(c *Config) {
			l := NewListener("h", HTTP, "")
			l.Address, l.PasswordFile = "127.0.0.1:1", "users"
			c.Listeners = append(c.Listeners, l)
		}, "listeners[2].password_file: has no effect"},
		{"packet size of a page", func(c *Config) {
			l := NewListener("h", HTTP, "")
			l.Address, l.PacketSize = "127.0.0.1:1", 100
			c.Listeners = append(c.Listeners, l)
		}, "listeners[2].maximum_packet_size: has no effect"},
		{"larger packets", func(c *Config) { c.Listeners[1].PacketSize = 32 << 20 }, "listeners[1].maximum_packet_size: must not exceed capabilities.maximum_packet_size"},
		{"anonymous statistics", func(c *Config) {
			l := NewListener("http", HTTP, "")
			l.Anonymous = Nobody
			c.Put(l)
		}, "listeners[2].anonymous: has no effect"},
		{"Redis without a place", func(c *Config) { c.Store.Engine = Redis }, "store.redis_url: the redis engine requires"},
		{"a place without Redis", func(c *Config) { c.Store.RedisURL.text = "redis://h" }, "store.redis_url: applies only to the redis engine, not to pebble"},
		{"a rule without a filter", func(c *Config) { c.Store.Topics = []TopicDurability{{Durability: OS}} }, "store.topics[0].filter: a topic filter is required"},
		{
			"too many watched topics", func(c *Config) { c.Metrics.Topics = slices.Repeat([]string{"a/#"}, 101) },
			"metrics.topics: 101 filters are listed; the maximum is 100",
		},
		{"durability of statistics", func(c *Config) {
			l := NewListener("http", HTTP, "")
			l.Durability = OS
			c.Put(l)
		}, "listeners[2].durability: has no effect"},
		{"proxies that nobody asks for", first(func(l *Listener) { l.ProxyTrusted = []string{"10.0.0.0/8"} }), "listeners[0].proxy_trusted: has no effect"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c := Default()
			tt.change(c)
			err := c.Validate()
			if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.HasPrefix(err.Error(), tt.want)) {
				t.Errorf("error %v, want %q", err, tt.want)
			}
		})
	}
}

// A mistake that several keys make together is told where they stand.
func TestValidateKnowsThePlace(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, text, want string }{
		{"the key", "listeners:\n  - protocol: tcp\n    path: /x\n", "f:3:11: listeners[0].path: has no effect"},
		{"the nearest one around", "listeners:\n  - protocol: tls\n    address: :1\n", "f:2:5: listeners[0].tls.cert_file: TLS requires"},
		{"a default", "log: {output: file}", "f:1:15: log.output: file requires log.file"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c, err := Parse("f", []byte(tt.text))
			if err != nil {
				t.Fatal(err)
			}
			if err := c.Validate(); err == nil || !strings.HasPrefix(err.Error(), tt.want) {
				t.Errorf("error %v, want %q", err, tt.want)
			}
			if _, ok := errors.AsType[Problems](c.Validate()); !ok {
				t.Error("no Problems")
			}
		})
	}
}

func TestSetHostMovesListenersForClients(t *testing.T) {
	t.Parallel()
	c := Default()
	c.Put(NewListener("unix", Unix, "s.sock"))
	c.Put(NewListener("http", HTTP, ""))
	c.SetHost("::1")
	for id, want := range map[string]string{"mqtt": "[::1]:1883", "websocket": "[::1]:8083", "unix": "s.sock", "http": "127.0.0.1:8080"} {
		if got := c.Listener(id).Address; got != want {
			t.Errorf("%s at %s, want %s", id, got, want)
		}
	}
	c.Remove("mqtt")
	if c.Listener("mqtt") != nil || c.Put(Listener{ID: "unix", Address: "t.sock"}).Address != "t.sock" || len(c.Listeners) != 3 {
		t.Errorf("after Remove and Put: %+v", c.Listeners)
	}
}

// admins gives the management API users, by names and passwords.
func admins(items ...string) func(*Config) {
	return func(c *Config) {
		for two := range slices.Chunk(items, 2) {
			c.Admin.Users = append(c.Admin.Users, AdminUser{Name: two[0], Password: Secret{text: two[1]}})
		}
	}
}

func TestAdminCredentials(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{"long": "long enough\n", "short": "short\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	_, isDirectory := os.ReadFile(dir)
	for _, tt := range []struct {
		password Secret
		want     string // the password, or the mistake
	}{
		{Secret{text: "long enough"}, "long enough"},
		{Secret{file: filepath.Join(dir, "long")}, "long enough"},
		{Secret{text: "1234567"}, "admin.users[0]: the password is shorter than 8 characters and easy to guess; use a longer one, or set loopback: true"},
		{Secret{file: filepath.Join(dir, "short")}, "admin.users[0]: the password is shorter than 8 characters and easy to guess; use a longer one, or set loopback: true"},
		{Secret{file: dir}, "admin.users[0]: read secret: " + isDirectory.Error()},
	} {
		a := Admin{Users: []AdminUser{{Name: "ann", Password: tt.password}}}
		users, _, err := a.Credentials()
		have := users["ann"]
		if err != nil {
			have = err.Error()
		}
		if have != tt.want {
			t.Errorf("%q, want %q", have, tt.want)
		}
	}
}
