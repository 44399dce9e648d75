package config

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/need"
)

func settingsOf(text string) map[string]string {
	all := map[string]string{}
	for setting := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(setting, "=")
		all[key] = value
	}
	return all
}

func TestNewListener(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ file, settings, want string }{
		{"", "protocol=tls", "0.0.0.0:8883 internal_ca true optional common_name"},
		{"", "protocol=wss address=:9", ":9 internal_ca true  "},
		{"", "protocol=tls tls.verify_client=", "internal_ca true  "},
		{"", "protocol=tls tls.acme.domains=mqtt.example.com", "acme true optional common_name"},
		{"", "protocol=quic tls.cert_pem=c tls.key_pem=k", "cert_pem true optional common_name"},
		{"store: {engine: none}", "protocol=tls tls.cert_pem=c tls.key_pem=k", "cert_pem   "},
		{"store: {engine: none}", "protocol=tls tls.internal_ca=true", "requires a store"},
		{"", "protocol=tls tls.cert_pem=c", "must be set together"},
		{"", "protocol=tls tls.identity=subject", "use common_name"},
		{"", "protocol=tls tls.tenant_from=organization", "the user database has the revocations and tenants"},
		{"", "protocol=sources tls.internal_ca=true tls.verify_client=required", "only for client protocols"},
		{"", "protocol=tcp", "conflicts with listeners[0]"},
		{"", "adddress=:9", "did you mean address?"},
		{"", "protocol=unix address=/run/a", "does not accept Unix sockets"},
		{"", "protocol=Unix address=/run/a", "does not accept Unix sockets"},
		{"", "protocol=TLS", "internal_ca true optional common_name"},
		{"", "acl_file=/etc/passwd", "name a file"},
		{"", "protocol=tls tls[key_file]=k", "name a file"},
		{"", "protocol=tls tls.certificates.key_file=k", "name a file"},
		{"", "protocol=tls tls.acme.dns_command=sh", "name a file"},
		{"", "protocol=tls tls.acme.eab_hmac_key_env=HOME", "name a file"},
		{"cluster: {address: 'a:1'}", "address=:9", "each node of a cluster has its own listeners"},
	} {
		c := parseStored(t, tt.file, nil)
		s, err := c.NewListenerChange("new", settingsOf(tt.settings))
		if err == nil {
			if c, err = c.Edit(time.Time{}, s); err == nil {
				err = c.Validate()
			}
		}
		got := fmt.Sprint(err)
		if err == nil {
			v := c.ListenerView(2)
			got = strings.Join([]string{v.Address, v.Certificate, v.Settings["tls.internal_ca"], v.Settings["tls.verify_client"], v.Settings["tls.identity"]}, " ")
			if c.DefinesUsers() || !c.IsOptional(c.Listener("websocket")) || strings.Contains(s.Masked()+fmt.Sprint(v), "key_pem: k") {
				t.Errorf("%s affects other listeners, or shows its key: %s", tt.settings, s.Masked())
			}
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.settings, got, tt.want)
		}
	}
}

func TestEditedListenerAcceptsDeviceCertificates(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ listener, settings, identity string }{
		{"", "protocol=tls tls.internal_ca=true tls.verify_client=required", CommonName},
		{"protocol: wss, tls: {internal_ca: true}", "tls.verify_client=required", CommonName},
		{"protocol: tls, tls: {internal_ca: true}", "tls.verify_client=required tls.identity=", ""},
		{"protocol: tls, tls: {internal_ca: true, verify_client: optional}", "tls.verify_client=required", ""},
	} {
		c := parseStored(t, "listeners: [{id: a, "+tt.listener+"}]", nil)
		s, err := c.ListenerChange(c.Listener("a"), settingsOf(tt.settings))
		if got := mustEdit(t, c, s).Listener("a").TLS.Identity; err != nil || got != tt.identity {
			t.Errorf("%+v: identity %q, %v", tt, got, err)
		}
	}
}

// A listener's setting has the value that was last given to it, in the file or through the API (rule 1 of docs/guides/configuration.md).
func TestListenersFollowTheLastEdit(t *testing.T) {
	t.Parallel()
	keys := []string{"maximum_connections", "tcp_keep_alive"}
	value := func(key, n int) string { return fmt.Sprint(n, []string{"", "s"}[key]) }
	for _, seed := range need.Seeds(t, 1, 4, 200) {
		r, file, want, deleted, added := rand.New(rand.NewPCG(seed, 0)), [2]int{1, 1}, [2]int{1, 1}, false, false
		var changes StoredChanges
		start := func() *Config {
			return parseStored(t, fmt.Sprintf("listeners: [{id: a, address: ':1'}, {id: b, address: ':2', %s: %s, %s: %s}]", keys[0], value(0, file[0]), keys[1], value(1, file[1])), changes)
		}
		for step := 2; step < 14; step++ {
			c, key := start(), r.IntN(len(keys))
			s, err := StoredChange{Key: string(ListenerList), Name: "b", Deleted: true}, error(nil)
			switch event := r.IntN(12); {
			case event < 4:
				file[key], want[key] = step+20, step+20
				s.Key = ""
			case event < 6 && added:
				s.Name, added = "c", false
			case event < 6:
				s, err = c.NewListenerChange("c", settingsOf("protocol=tls"))
				added = true
			case event == 6 || deleted:
				deleted = true
			default:
				s, err = c.ListenerChange(c.Listener("b"), map[string]string{keys[key]: value(key, step+20)})
				want[key] = step + 20
			}
			if err != nil {
				t.Fatal(err)
			}
			if s.Key != "" {
				changes = mustEdit(t, c, s).Stored()
			}
			c = start()
			changes = c.Stored()
			b := c.Listener("b")
			if (b == nil) != deleted || (c.Listener("c") != nil) != added || b != nil && (b.Connections != want[0] || b.TCPKeepAlive != time.Duration(want[1])*time.Second) {
				t.Fatalf("seed %d, step %d: %+v, want %v, deleted %t, added %t", seed, step, c.Listeners, want, deleted, added)
			}
		}
	}
}

func TestWhatTheAPICanSet(t *testing.T) {
	t.Parallel()
	const file = "tracing: {endpoint: 'https://a.test', header: 'A: hush'}\nwebhooks: [{url: 'https://old.test'}]"
	for _, tt := range []struct{ key, value, want string }{
		{"capabilities.maximum_packet_size", "64KiB", ""},
		{"backups.interval", "24h", ""},
		{"log.level", "debug", ""},
		{"access.anonymous", "nobody", ""},
		{"payloads", "[{filters: [a/#], format: cbor}]", ""},
		{"store.topics", "", ""},
		{"webhooks", "[{url: 'https://a.test', secret: hush}]", ""},
		{"webhooks", "[{url: 'https://a.test', secret: '***'}]", "hidden secret"},
		{"webhooks", "[{url: 'https://a.test', secret_file: /etc/shadow}]", "name a file"},
		{"webhooks", "[{url: 'https://a.test', secret: !env HOME}]", "!env"},
		{"webhooks.url", "https://a.test", "as a whole"},
		{"tables", "[{name: t, file: /etc/passwd}]", "name a file"},
		{"tables", "[{name: t, query: q, url: 'postgres://u:p@h/d?sslkey=/k'}]", "only the parameters"},
		{"listeners", "[]", "linnet listeners"},
		{"backups.directory", "/tmp", "name a file"},
		{"store.engine", "bolt", "only after a restart"},
		{"backups.admins_download_archives", "true", "edit the configuration file"},
		{"runtime_changes", "false", "edit the configuration file"},
		{"access.ldap.url", "ldap://a.test", "edit the configuration file"},
		{"admin.oidc.issuer", "https://a.test", "edit the configuration file"},
		{"tracing.endpoint", "https://other.test", "enter it again"},
	} {
		c, values := parseStored(t, file, nil), map[string]string{tt.key: tt.value}
		edits, err := SettingChanges(values)
		if err = cmp.Or(CheckEditableSettings(values), err); err == nil {
			next := mustEdit(t, c, edits...)
			err = c.CheckCredentials(next, edits)
			if text, _ := next.Stored().Export(false); strings.Contains(text, "hush") || tt.value != "" && len(Changes(c, parseStored(t, file, next.Stored()))) == 0 {
				t.Errorf("%s has no effect after a restart, or shows a secret: %s", tt.key, text)
			}
		}
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s=%s: %v, want %q", tt.key, tt.value, err, tt.want)
		}
	}
}
