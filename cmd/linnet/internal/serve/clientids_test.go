package serve

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
	token "github.com/go-jose/go-jose/v4/jwt"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
)

// With client_ids nobody takes the client identifier of another user, whatever source knows
// them. Those of the dashboard are nobody's in any case.
func TestClientIDsOfUsers(t *testing.T) {
	t.Parallel()
	const secret = "0123456789abcdef0123456789abcdef"
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.HS256, Key: []byte(secret)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	bearer, err := token.Signed(signer).Claims(map[string]any{"sub": "may"}).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	a := newTestAuthority(t)
	setPassword(t, filepath.Join(a.dir, "passwd"), "joe", "right")
	if err := os.WriteFile(filepath.Join(a.dir, "ledger"), []byte("users: {peach: {password: secret}}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		clientIDs string
		allowed   map[string]bool // identifiers of USER
		anonymous map[string]bool // of clients without a name
	}{
		{"", map[string]bool{"boiler of USER": true, "": true}, map[string]bool{"boiler": true}},
		{"%u", map[string]bool{"USER": true, "USER1": false, "boiler-1": false, "": false}, map[string]bool{"": false, "boiler-1": false}},
		{"%u:*", map[string]bool{"USER:1": true, "USER:": true, "USER": false, "USER1": false, "boiler-1": false}, map[string]bool{"": false, ":": false}},
		{"boiler-*", map[string]bool{"boiler-USER": true, "USER": false}, map[string]bool{"boiler-1": true, "x": false}},
	} {
		t.Run("client_ids "+tt.clientIDs, func(t *testing.T) {
			t.Parallel()
			cfg, err := config.Parse("f", []byte(strings.NewReplacer("DIR", a.dir, "IDS", tt.clientIDs).Replace(`
access: {anonymous: everybody, password_file: DIR/passwd, ledger_file: DIR/ledger, jwt: {secret: `+secret+`}, client_ids: "IDS"}
listeners:
- {id: mqtt, address: '127.0.0.1:0'}
- {id: mqtts, protocol: tls, address: '127.0.0.1:0', tls: {cert_file: DIR/server.pem, key_file: DIR/server.key,
   client_ca_file: DIR/ca.pem, verify_client: required, identity: common_name}}`)))
			if err != nil {
				t.Fatal(err)
			}
			cfg.DataDir = t.TempDir()
			addresses, log := serveConfig(t, cfg)
			for username, connect := range map[string]func(clientID string) packets.Code{
				"joe":   func(id string) packets.Code { return login(t, addresses["mqtt"], id, "joe", "right").Connack.Code },
				"peach": func(id string) packets.Code { return login(t, addresses["mqtt"], id, "peach", "secret").Connack.Code },
				"may":   func(id string) packets.Code { return login(t, addresses["mqtt"], id, "x", bearer).Connack.Code },
				"good": func(id string) packets.Code {
					return a.present(addresses["mqtts"], "good", id, tls.VersionTLS13).Connack.Code
				},
				"": func(id string) packets.Code { return login(t, addresses["mqtt"], id, "", "").Connack.Code },
			} {
				allowed := tt.allowed
				if username == "" {
					allowed = tt.anonymous
				}
				check := func(id string, may bool) {
					want := packets.ErrClientIdentifierNotValid
					if may {
						want = packets.CodeSuccess
					}
					if code := connect(id); code != want {
						t.Errorf("%q as %q: %v, want %v", username, id, code, want)
					}
				}
				check(rest.TryPrefix+"1", false)
				for id, may := range allowed {
					check(strings.ReplaceAll(id, "USER", username), may)
				}
			}
			if why := `client_ids requires a client ID that starts with \"joe:\"; change it in the client`; tt.clientIDs == "%u:*" && !strings.Contains(log.String(), why) {
				t.Errorf("the log does not name the cure: %s", log)
			}
		})
	}
}
