package serve

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/testport"
)

// The running broker explains what it decides.
func TestExplain(t *testing.T) {
	t.Parallel()
	dir := accessFiles(t)
	with := func(access string) *testBroker {
		cfg, err := config.Parse("f", []byte("access: {"+access+"}\ndata_dir: "+dir+`
listeners:
- {id: mqtt, address: '127.0.0.1:0'}
- {id: unix, protocol: unix, address: `+testport.Socket(t)+`}
- {id: web, protocol: ws, address: '127.0.0.1:0', proxy_trusted: [10.0.0.0/8]}
- {id: vouched, protocol: ws, address: '127.0.0.1:0', proxy_trusted: [127.0.0.0/8, ::1/128]}`))
		if err != nil {
			t.Fatal(err)
		}
		b, err := newBroker(cfg, slog.New(slog.DiscardHandler), nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := b.Close(); err != nil {
				t.Error(err)
			}
		})
		return b
	}
	if err := os.WriteFile(filepath.Join(dir, "denies"), []byte("deny ip 127.0.0.1 3 secret\nallow clientid * 3 #\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	files, none, denies := with("acl_file: "+dir+"/acl, ledger_file: "+dir+"/ledger"), with(""), with("acl_file: "+dir+"/denies")
	bound := with("client_ids: '%u'")
	for _, ban := range []apitypes.Ban{{ClientID: "bad", Reason: "noise"}, {Network: "127.0.0.9", Reason: "noise"}} {
		if err := files.access.Bans().Add(ban); err != nil {
			t.Fatal(err)
		}
	}
	for _, tt := range []struct {
		name string
		b    *testBroker
		q    rest.AccessQuestion
		want string // decision and rule, or a part of the error
	}{
		{"a rule of the file", files, rest.AccessQuestion{Action: "publish", Topic: "to/c", ClientID: "c"}, "allow acl:2"},
		{"no rule", files, rest.AccessQuestion{Action: "publish", Topic: "to/d", ClientID: "c"}, "deny no ACL rule matches"},
		{"a ban", files, rest.AccessQuestion{Action: "connect", ClientID: "bad"}, "deny the client is banned"},
		{"nobody knows it", files, rest.AccessQuestion{Action: "connect", ClientID: "c"}, "deny access.anonymous"},
		{"local", none, rest.AccessQuestion{Action: "connect", Remote: "127.0.0.1:1"}, "allow access.anonymous"},
		{"a banned address", files, rest.AccessQuestion{Action: "connect", Remote: "127.0.0.9", Listener: "web"}, "deny the client is banned"},
		{"local by a Unix socket", none, rest.AccessQuestion{Action: "connect", Listener: "unix"}, "allow access.anonymous"},
		{"a WebSocket that a proxy may pass on", none, rest.AccessQuestion{Action: "connect", Remote: "127.0.0.1", Listener: "web"}, "deny access.anonymous"},
		{"a WebSocket where proxies name their clients", none, rest.AccessQuestion{Action: "connect", Remote: "::1", Listener: "vouched"}, "allow access.anonymous"},
		{"denied where a proxy may pass on", denies, rest.AccessQuestion{Action: "publish", Topic: "secret", Remote: "127.0.0.1", Listener: "web"}, "deny denies:1"},
		{"another user's identifier", bound, rest.AccessQuestion{Action: "connect", ClientID: "c", Username: "joe", Listener: "unix"}, `deny the client ID is not allowed: client_ids requires the client ID "joe"`},
		{"the user's own identifier", bound, rest.AccessQuestion{Action: "connect", ClientID: "joe", Username: "joe", Listener: "unix"}, "allow access.anonymous"},
		{"from elsewhere", none, rest.AccessQuestion{Action: "connect", Remote: "192.0.2.7"}, "deny access.anonymous"},
		{"without rules", none, rest.AccessQuestion{Action: "subscribe", Topic: "#"}, "allow no ACL rules are configured"},
		{"no topic", none, rest.AccessQuestion{Action: "subscribe"}, "a topic is required"},
		{"a wrong filter", none, rest.AccessQuestion{Action: "subscribe", Topic: "#/a"}, "filter"},
		{"no address", none, rest.AccessQuestion{Action: "connect", Remote: "here"}, "use an IP address"},
		{"no listener", none, rest.AccessQuestion{Action: "connect", Listener: "none"}, "unknown listener"},
		{"no action", none, rest.AccessQuestion{Action: "fly"}, "use connect"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got, err := tt.b.access.Explain(t.Context(), tt.q)
			text := got.Decision + " " + strings.ReplaceAll(got.Rule, dir+"/", "")
			if err != nil {
				text = err.Error()
			}
			if !strings.Contains(text, tt.want) {
				t.Errorf("%q, want %q", text, tt.want)
			}
		})
	}
}
