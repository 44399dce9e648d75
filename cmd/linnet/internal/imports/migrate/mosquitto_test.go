package migrate

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/test/need"
)

// where lists the listeners of a configuration: protocol, address, who is admitted
// without credentials, and files of users and rules; shut are those that
// admit nobody at all.
func where(c *config.Config) (all []string) {
	for i := range c.Listeners {
		l := &c.Listeners[i]
		rule := c.AnonymousAt(l)
		switch {
		case rule == config.Nobody && l.IgnoreUsers && l.TLS.Identity == "":
			rule = "shut"
		case l.IgnoreUsers:
			rule += " without names"
		}
		all = append(all, strings.TrimSpace(fmt.Sprintf("%s %s %s %s %s", l.Protocol, l.Address, rule, l.PasswordFile, l.ACLFile)))
	}
	return all
}

// What Mosquitto 2.0 and 2.1 open for these files, and to whom. What narrows access
// there and cannot be said here leaves the listener to this machine.
func TestMosquittoListeners(t *testing.T) {
	t.Parallel()
	const pair = "certfile c\nkeyfile k\n"
	for _, tt := range []struct {
		name, text string
		want       []string
		missing    string // "" if nothing is
	}{
		{"nothing", "", []string{"tcp localhost:1883 loopback"}, ""},
		{"comments", "listener 1884 # here\nallow_anonymous true # for a test\n  # more\n", []string{"tcp :1884 everybody"}, ""},
		{"blanks", "listener\t1884   10.0.0.1  \r\nallow_anonymous  1\r\n", []string{"tcp 10.0.0.1:1884 everybody"}, ""},
		{"no rule", "listener 1883\n", []string{"tcp :1883 nobody"}, ""},
		{"old words", "port 1884\nbind_address 10.0.0.1\nallow_anonymous true\n", []string{"tcp 10.0.0.1:1884 everybody"}, ""},
		{"users of this machine", "password_file p\n", []string{"tcp localhost:1883 loopback"}, ""},
		{"a limit opens the default listener", "max_connections 100\nlistener 9001\nprotocol websockets\nallow_anonymous true\n", []string{"ws :9001 everybody", "tcp :1883 everybody"}, ""},
		{"an address, too", "bind_address 127.0.0.1\nlistener 9001\nallow_anonymous true\n", []string{"tcp :9001 everybody", "tcp 127.0.0.1:1883 everybody"}, ""},
		{"and its users", "per_listener_settings true\npassword_file p\nlistener 9001\nallow_anonymous true\n", []string{"tcp :9001 everybody without names", "tcp :1883 nobody p"}, ""},
		{"a rule does not", "per_listener_settings true\nacl_file a\nallow_anonymous true\nlistener 9001\n", []string{"tcp :9001 nobody"}, ""},
		{"nor without a listener", "max_connections 100\n", []string{"tcp localhost:1883 loopback"}, ""},
		{"certificates without a listener", pair + "cafile a\nrequire_certificate true\n", []string{"tls localhost:1883 loopback"}, ""},
		{"keys without a listener", "psk_hint home\n", []string{"tcp localhost:1883 shut"}, "psk_hint home"},
		{"a rule of a listener", "listener 1883\nlistener_allow_anonymous false\nlistener 1884\nallow_anonymous true\n", []string{"tcp :1883 nobody", "tcp :1884 everybody"}, ""},
		{"a certificate is the user", "listener 8883\n" + pair + "cafile a\nrequire_certificate true\nuse_identity_as_username true\n", []string{"tls :8883 nobody"}, ""},
		{
			"certificates beside everybody", "allow_anonymous true\nlistener 1883\nlistener 8883\n" + pair + "cafile a\nrequire_certificate true\nuse_identity_as_username true\n",
			[]string{"tcp :1883 everybody without names", "tls :8883 everybody"},
			"",
		},
		{"a certificate that nobody is asked for", "listener 8883\n" + pair + "cafile a\nuse_identity_as_username true\nallow_anonymous true\n", []string{"tls 127.0.0.1:8883 shut"}, "use_identity_as_username without require_certificate"},
		{"the loopback interface", "listener 1883\nbind_interface lo\nallow_anonymous true\n", []string{"tcp localhost:1883 everybody"}, ""},
		{"an address of the loopback interface", "listener 1883 127.0.0.2\nbind_interface lo\nallow_anonymous true\n", []string{"tcp 127.0.0.2:1883 everybody"}, ""},
		{"another one", "listener 1883\nbind_interface missing0\nallow_anonymous true\n", []string{"tcp 127.0.0.1:1883 shut"}, "bind_interface missing0"},
		{"pre-shared keys", "listener 1885\npsk_hint home\npsk_file p\nlistener 1883\nallow_anonymous true\n", []string{"tcp 127.0.0.1:1885 shut", "tcp :1883 everybody"}, "psk_hint home"},
		{"pre-shared keys without a hint", "listener 1885\npsk_file p\nallow_anonymous true\n", []string{"tcp :1885 everybody"}, ""},
		{"a prefix for identifiers", "clientid_prefixes secure-\nlistener 1883\npassword_file p\n", []string{"tcp :1883 nobody"}, ""},
		{"a prefix with a placeholder", "clientid_prefixes %u-\nlistener 1883\npassword_file p\n", []string{"tcp 127.0.0.1:1883 shut"}, "clientid_prefixes %u-"},
		{"usernames for identifiers", "listener 1883\npassword_file p\nuse_username_as_clientid true\n", []string{"tcp :1883 nobody"}, ""},
		{"and a prefix", "clientid_prefixes a\nlistener 1883\npassword_file p\nuse_username_as_clientid true\n", []string{"tcp 127.0.0.1:1883 shut"}, "use_username_as_clientid combined with clientid_prefixes"},
		{
			"usernames that nobody proves", "per_listener_settings true\nlistener 1883\nallow_anonymous true\nuse_username_as_clientid true\nlistener 1884\npassword_file p\n",
			[]string{"tcp 127.0.0.1:1883 shut", "tcp :1884 nobody p"},
			"use_username_as_clientid without authentication",
		},
		{"a mount point that is reserved", "listener 1883\nmount_point $SYS/\nlistener 1884\nallow_anonymous true\n", []string{"tcp 127.0.0.1:1883 shut", "tcp :1884 everybody"}, "mount_point $SYS/"},
		{"a plugin", "plugin /usr/lib/other.so\nplugin_opt_config_file x\nlistener 1883\nallow_anonymous false\n", []string{"tcp 127.0.0.1:1883 shut"}, "plugin /usr"},
		{"a plugin beside certificates", "listener 8883\n" + pair + "cafile a\nrequire_certificate true\nuse_identity_as_username true\nplugin x.so\n", []string{"tls 127.0.0.1:8883 shut"}, "plugin x.so"},
		{"a plugin by its name", "plugin_load acl x.so\nlistener 1883\nplugin_use acl\nlistener 1884\nallow_anonymous true\n", []string{"tcp 127.0.0.1:1883 shut", "tcp :1884 everybody"}, "plugin_use acl"},
		{"a plugin that stores", "plugin mosquitto_persist_sqlite.so\nlistener 1883\nallow_anonymous true\n", []string{"tcp :1883 everybody"}, ""},
		{"a whole subject", "listener 8883\n" + pair + "cafile a\nrequire_certificate true\nuse_subject_as_username true\n", []string{"tls :8883 nobody"}, ""},
		{"not a whole subject", "listener 8883\n" + pair + "use_subject_as_username false\nallow_anonymous true\n", []string{"tls :8883 everybody"}, ""},
		{"certificates without TLS", "listener 1883\nrequire_certificate true\nallow_anonymous true\n", []string{"tcp 127.0.0.1:1883 shut"}, "require_certificate"},
		{"certificates on a Unix socket", "listener 0 /s\n" + pair + "allow_anonymous true\n", []string{"unix /s shut"}, "certfile c"},
		{"two that are shut at one port", "listener 1883 10.0.0.1\nlistener 1883 10.0.0.2\nallow_anonymous true\nclientid_prefixes *\n", []string{"tcp 127.0.0.1:1883 shut"}, "listener 1883 10.0.0.2: not imported"},
		{"a bridge", "connection cloud\naddress 127.0.0.1\ntopic # out 1\nbridge_cafile x\n", []string{"tcp localhost:1883 loopback"}, ""},
		{"a bridge with a key", "connection cloud\naddress 127.0.0.1\ntopic # out 1\nbridge_identity x\nbridge_psk 1\n", []string{"tcp localhost:1883 loopback"}, "connection cloud: the bridge is not imported, because Linnet has no equivalent of bridge_identity, bridge_psk"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			cfg, err := Import(Mosquitto, "f", []byte(tt.text))
			if err != nil {
				t.Fatal(err)
			}
			if got := where(cfg); !slices.Equal(got, tt.want) {
				t.Errorf("have %q, want %q", got, tt.want)
			}
			if got := strings.Join(cfg.Imported.Missing, "\n"); !strings.Contains(got, tt.missing) || (got == "") != (tt.missing == "") {
				t.Errorf("missing %q, want %q", got, tt.missing)
			}
			if file := cfg.File(); tt.missing != "" && !strings.Contains(file, "# ACTION REQUIRED, important settings were not imported:") {
				t.Errorf("the file does not tell:\n%s", file)
			}
		})
	}
}

func TestMosquittoValues(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	database := filepath.Join(dir, "mosquitto.db")
	if err := os.WriteFile(database, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Import(Mosquitto, "f", []byte("persistence_location "+dir+`
listener 1883
max_qos 0
max_topic_alias 100
listener 9001
protocol websockets
websockets_origin https://app.example.com
enable_proxy_protocol 2
listener 8883
certfile c
keyfile k
cafile between
listener 9883
protocol http_api
allow_anonymous true
persistent_client_expiration 2w
max_packet_size 2000 # bytes
message_size_limit 1000
sys_interval 60s
memory_limit 5000000
persistence true
log_type error
log_type warning
log_dest syslog
check_retain_source true
disable_client_cert_date_checks false
`))
	if err != nil {
		t.Fatal(err)
	}
	for what, pair := range map[string][2]any{
		"QoS":           {c.Listeners[0].MaximumQoS, byte(0)},
		"QoS elsewhere": {c.Listeners[1].MaximumQoS, byte(2)},
		"aliases":       {c.Capabilities.TopicAliasMaximum, uint16(100)},
		"origins":       {c.Listeners[1].Origins[0], "https://app.example.com"},
		"PROXY":         {c.Listeners[1].ProxyProtocol, true},
		"chain":         {c.Listeners[2].TLS.ChainFile, "between"},
		"authorities":   {c.Listeners[2].TLS.CAFile, ""},
		"API":           {c.Admin.Address, ":9883"},
		"expiry":        {c.Capabilities.MaximumSessionExpiryInterval, 14 * day},
		"packet size":   {c.Capabilities.MaximumPacketSize, uint32(2000)},
		"payload size":  {c.Capabilities.MaximumPayloadSize, uint32(1000)},
		"$SYS":          {c.Sys.Interval.Seconds(), 60.0},
		"memory":        {c.Limits.MemoryBudget, int64(5_000_000)},
		"database":      {c.Store.MosquittoDB, database},
		"level":         {c.Log.Level, "warn"},
		"warnings":      {len(c.Imported.Warnings), 2},
		"missing":       {len(c.Imported.Missing), 0},
		"lost":          {len(c.Imported.Lost), 3},
	} {
		if pair[0] != pair[1] {
			t.Errorf("%s: have %v, want %v", what, pair[0], pair[1])
		}
	}
}

// Who writes what is for a listener above its line is told so.
func TestMosquittoAboveTheListener(t *testing.T) {
	t.Parallel()
	const each = "per_listener_settings true\n"
	for _, tt := range []struct{ name, text, warning, mistake string }{
		{"users", each + "password_file p\nlistener 1884\n", "listener 1884: all clients are refused, as in Mosquitto, because it has neither password_file nor allow_anonymous true: with per_listener_settings, settings before the listener line (line 2) apply to", ""},
		{"everybody", each + "allow_anonymous true\nlistener 1884\n", "(line 2)", ""},
		{"nothing", "listener 1884\n", "listener 1884: all clients are refused, as in Mosquitto, because it has neither password_file nor allow_anonymous true: add one of these settings", ""},
		{"users below", each + "listener 1884\npassword_file p\n", "", ""},
		{"users of the default listener", each + "port 1884\npassword_file p\n", "listener 1884: clients without a username are refused, although Mosquitto 2.0 allows them", ""},
		{"users of this machine", "allow_anonymous false\npassword_file p\n", "listener 1883 localhost: clients without a username are refused, although", ""},
		{"users of all", "password_file p\nlistener 1884\n", "", ""},
		{"at the default port", each + "password_file p\nlistener 1883\n", "", "f:3:1: listener: the default listener already uses this port"},
		{"a limit at the default port", "max_connections 5\nlistener 1883\nallow_anonymous true\n", "", "f:2:1: listener: the default listener already uses this port"},
		{"port below", "listener 8883\nport 8883\n", "", `f:1:1: listener: the default listener already uses this port, because this or another file has the line "port 8883"`},
		{"another address", "bind_address 127.0.0.1\nlistener 1883 127.0.0.2\nallow_anonymous true\n", "", ""},
	} {
		c, err := Import(Mosquitto, "f", []byte(tt.text))
		if err != nil || tt.mistake != "" {
			if err == nil || tt.mistake == "" || !strings.HasPrefix(err.Error(), tt.mistake) {
				t.Errorf("%s: error %v, want %q", tt.name, err, tt.mistake)
			}
			continue
		}
		if got := strings.Join(c.Imported.Warnings, "\n"); !strings.Contains(got, tt.warning) || (got == "") != (tt.warning == "") {
			t.Errorf("%s: warnings %q, want %q", tt.name, got, tt.warning)
		}
	}
}

// What one listener refuses and Linnet refuses at all or none is refused at all.
func TestMosquittoEmptyClientIDs(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		"": false, "allow_zero_length_clientid true\n": false, "allow_zero_length_clientid false\n": true,
		"per_listener_settings true\nlistener 1883\nallow_zero_length_clientid false\nlistener 1884\nallow_zero_length_clientid true\n": true,
	} {
		cfg, err := Import(Mosquitto, "f", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if got := cfg.Capabilities.Compatibilities.RefuseEmptyClientIDs; got != want {
			t.Errorf("%q: refused %t, want %t", text, got, want)
		}
	}
}

// Files of include_dir are read in Mosquitto's order, where the directory stands.
// Each begins with the default listener, and leaves the others as they are.
func TestMosquittoIncludes(t *testing.T) {
	t.Parallel()
	need.Linux(t, "case-sensitive file names")
	dir := t.TempDir()
	for name, text := range map[string]string{
		"mosquitto.conf": "listener 1882\ninclude_dir " + dir + "/conf.d\nmax_connections 7\n",
		"conf.d/b.conf":  "listener 3\n", "conf.d/B.conf": "listener 2\n", "conf.d/a.conf": "listener 1\ninclude_dir nowhere\n",
		"conf.d/c.conf": "allow_anonymous true\nmax_connections 5\n", "conf.d/d.txt": "what\n", "conf.d/.conf": "what\n",
	} {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	name := filepath.Join(dir, "mosquitto.conf")
	c, err := Load(name, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"tcp :1882 everybody", "tcp :1 everybody", "tcp :2 everybody", "tcp :3 everybody", "tcp :1883 everybody"}
	if got := where(c); !slices.Equal(got, want) || c.Listeners[0].Connections != 7 || c.Listeners[4].Connections != 5 {
		t.Errorf("have %q, want %q; %d and %d connections", got, want, c.Listeners[0].Connections, c.Listeners[4].Connections)
	}
	if im := c.Imported; im == nil || im.Broker != Mosquitto {
		t.Errorf("the configuration is not known to be imported: %v", im)
	}
	bad := filepath.Join(dir, "conf.d", "e.conf")
	if err := os.WriteFile(bad, []byte("\nlistener x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(name, nil); err == nil || !strings.HasPrefix(err.Error(), bad+":2:1: listener: ") {
		t.Errorf("a mistake in a file that is included: %v", err)
	}
}

// A file is read however it was saved.
func TestMosquittoEncodings(t *testing.T) {
	t.Parallel()
	const text = "listener 1884\npassword_file büro\nallow_anonymous true\n"
	wide := utf16.Encode([]rune("\ufeff" + text))
	for name, saved := range map[string]string{
		"as it is": text, "a byte order mark": "\ufeff" + text, "comments in Latin-1": "# f\xfcr\n" + text,
		"Windows": strings.ReplaceAll(text, "\n", "\r\n"), "old Macs": "# a\r" + strings.ReplaceAll(text, "\n", "\r"),
		"UTF-16":            string(encode(binary.LittleEndian, wide)),
		"UTF-16 big endian": string(encode(binary.BigEndian, wide)),
	} {
		c, err := parse("f", []byte(saved), nil)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if got := where(c); !slices.Equal(got, []string{"tcp :1884 everybody"}) || c.Access.PasswordFile != "büro" {
			t.Errorf("%s: have %q and %q", name, got, c.Access.PasswordFile)
		}
	}
}

func encode(order binary.AppendByteOrder, units []uint16) (b []byte) {
	for _, u := range units {
		b = order.AppendUint16(b, u)
	}
	return b
}

// Of the settings above the first line "listener", those that say something have port 1883 opened,
// too, as in Mosquitto 2.0.
func TestMosquittoOpensTheDefaultPort(t *testing.T) {
	t.Parallel()
	for text, opens := range map[string]bool{
		"allow_anonymous true": false, "password_file p": false, "per_listener_settings true\npassword_file p": true,
		"max_connections 5": true, "max_connections -1": false, "max_qos 1": true, "max_qos 2": false, "protocol websockets": true, "protocol mqtt": false,
		"require_certificate true": true, "require_certificate false": false, "use_identity_as_username true": true, "use_identity_as_username false": false,
		"use_subject_as_username true": true, "use_subject_as_username false": false, "use_username_as_clientid true": true, "use_username_as_clientid false": false,
	} {
		c, err := Import(Mosquitto, "f", []byte(text+"\nlistener 1884\nallow_anonymous true\n"))
		if err != nil {
			t.Errorf("%s: %v", text, err)
		} else if (len(c.Listeners) == 2) != opens {
			t.Errorf("%s: %d listeners, want the one at port 1883: %t", text, len(c.Listeners), opens)
		}
	}
}

func TestMosquittoSparkplugPlugin(t *testing.T) {
	t.Parallel()
	c, err := Import(Mosquitto, "f", []byte("plugin /usr/lib/mosquitto_sparkplug_aware.so\n"))
	if err != nil || !c.Sparkplug {
		t.Errorf("the broker is not aware of Sparkplug: %v", err)
	}
}

func TestMosquittoProtocolVersions(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ first, second, minimum, versions, warning string }{
		{"5", "5", "5.0", "[] []", ""},
		{"4, 5", "5,4", "3.1.1", "[] []", ""},
		{"3,4,5", "3 4 5", "3.1", "[] []", ""},
		{"4,5", "5", "3.1.1", "[] [5.0]", ""},
		{"4", "3,5", "3.1", "[3.1.1] [3.1 5.0]", ""},
		{"v5", "3,4,5", "3.1", "[] []", "not applied"},
	} {
		text := fmt.Sprintf("allow_anonymous true\nlistener 1\naccept_protocol_versions %s\nlistener 2\naccept_protocol_versions %s\n", tt.first, tt.second)
		c, err := Import(Mosquitto, "f", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(c.Listeners[0].Versions, c.Listeners[1].Versions); got != tt.versions {
			t.Errorf("%s and %s: the listeners accept %s", tt.first, tt.second, got)
		}
		minimum, warnings := c.Capabilities.MinimumProtocolVersion, strings.Join(c.Imported.Warnings, "\n")
		if minimum != tt.minimum || !strings.Contains(warnings, tt.warning) || (tt.warning == "") != (warnings == "") {
			t.Errorf("%s and %s: minimum %s, warnings %q", tt.first, tt.second, minimum, warnings)
		}
	}
}
