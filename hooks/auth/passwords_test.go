package auth_test

import (
	"path/filepath"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

func TestPasswordFileInChain(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "passwd")
	for _, name := range []string{"ann", "bob"} {
		hash, err := bcrypt.GenerateFromPassword([]byte("pass-"+name), bcrypt.MinCost)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := passwd.Set(path, name, string(hash)); err != nil {
			t.Fatal(err)
		}
	}
	users, err := passwd.Open(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	login, err := guard.New(guard.Options{Source: users, Delay: -1})
	if err != nil {
		t.Fatal(err)
	}
	b, hook := startBroker(t, &auth.Options{
		Sources: []auth.Source{auth.FromPasswords("passwd", login, users)},
		Ledger:  &auth.Ledger{Users: auth.Users{"cat": {Password: "c"}}},
	})
	ann, bob := b.dial(t, "", user("1", "ann", "pass-ann")), b.dial(t, "", user("2", "bob", "pass-bob"))
	cat := b.dial(t, "", user("3", "cat", "c"))
	wantCode(t, "wrong", b.dialRefused(t, "", user("4", "ann", "pass-bob")).Connack.Code, packets.ErrBadUsernameOrPassword)
	wantCode(t, "unknown", b.dialRefused(t, "", user("4", "dan", "c")).Connack.Code, packets.ErrBadUsernameOrPassword)

	e, err := hook.Explain(request(t, who{user: "ann"}, auth.Connect, ""))
	if err != nil || e.Decision != mqtt.Pass || e.Rule != "passwd decides based on the password" {
		t.Errorf("explained: %+v, %v", e, err)
	}

	if err := passwd.Delete(path, "bob"); err != nil {
		t.Fatal(err)
	}
	if err := hook.Reload(); err != nil {
		t.Fatal(err)
	}
	bob.ExpectDisconnect(packets.ErrNotAuthorized)
	ann.Ping()
	cat.Ping()
}

// A user who may only read publishes nothing, whatever the rules of other sources allow.
func TestReadersDoNotPublish(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "passwd")
	_, hash, err := passwd.NewSecret()
	must(t, err)
	_, err = passwd.SetAll(path, map[string]string{"ann": hash, "bob": passwd.ReadOnly(hash)})
	must(t, err)
	users := openPasswords(t, path)
	allows, denies := mustACL(t, "allow username * 3 #"), mustACL(t, "deny username * 2 secret/#\nallow username * 3 #")
	for _, tt := range []struct {
		name    string
		sources []auth.Source
		user    string
		action  auth.Action
		topic   string
		want    mqtt.Decision
	}{
		{"a reader", []auth.Source{users}, "bob", pub, "a", mqtt.Deny},
		{"a reader reads", []auth.Source{users}, "bob", sub, "#", mqtt.Allow},
		{"another user", []auth.Source{users}, "ann", pub, "a", mqtt.Allow},
		{"with rules", []auth.Source{users, allows}, "bob", pub, "a", mqtt.Deny},
		{"with rules, reads", []auth.Source{users, allows}, "bob", sub, "a", mqtt.Allow},
		{"with rules, another user", []auth.Source{users, allows}, "ann", pub, "a", mqtt.Allow},
		{"rules about reading", []auth.Source{users, denies}, "bob", sub, "secret/a", mqtt.Deny},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			hook := new(auth.Hook)
			must(t, hook.Init(&auth.Options{Sources: tt.sources}))
			e, err := hook.Explain(request(t, who{user: tt.user}, tt.action, tt.topic))
			if err != nil || e.Decision != tt.want {
				t.Errorf("%v by %q, %v, want %v", e.Decision, e.Rule, err, tt.want)
			}
		})
	}
}
