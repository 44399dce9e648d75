package dashboard

import (
	"crypto/sha256"
	"errors"
	"log/slog"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// someLogin returns one of a user.
func someLogin(t *testing.T) *rest.Login {
	t.Helper()
	api, err := rest.New(rest.Options{Server: mqtt.New(nil), Logger: slog.New(slog.DiscardHandler), Secret: "some secret"})
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()
	login, err := api.LogIn(httptest.NewRequest("GET", "/", nil), rest.AdminUser, "some secret")
	if err != nil {
		t.Fatal(err)
	}
	return login
}

func TestSessionsEnd(t *testing.T) {
	login := someLogin(t)
	synctest.Test(t, func(t *testing.T) {
		x := newSessions(nil, nil)
		began := time.Now()
		idle, busy := x.create(login), x.create(login)
		stream := x.list[sha256.Sum256([]byte(busy))].ctx
		for x.find(busy) != nil {
			if time.Since(began) > maximumLifetime {
				t.Fatalf("a login lasts longer than %v", maximumLifetime)
			}
			<-time.After(time.Hour)
		}
		if lasted := time.Since(began); lasted < maximumLifetime {
			t.Errorf("a login that was used every hour ended after %v", lasted)
		}
		if stream.Err() == nil {
			t.Error("a stream outlives its login")
		}
		again := x.create(login) // which forgets those that are over
		if len(x.list) != 1 || x.find(idle) != nil {
			t.Errorf("%d logins are left, want the newest", len(x.list))
		}
		<-time.After(idleTimeout)
		if x.find(again) != nil {
			t.Errorf("a login lasts %v without a request", idleTimeout)
		}
	})
}

func TestSessionsAreBounded(t *testing.T) {
	login := someLogin(t)
	synctest.Test(t, func(t *testing.T) {
		x := newSessions(nil, nil)
		first := x.create(login)
		for range maximumSessions {
			<-time.After(time.Millisecond)
			x.create(login)
		}
		if len(x.list) != maximumSessions || x.find(first) != nil {
			t.Errorf("%d logins, want %d without the oldest", len(x.list), maximumSessions)
		}
	})
}

// A login survives a restart, unless it was ended, or what proved it has changed.
func TestSessionsSurvive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := mqtt.New(nil)
		keys, err := rest.OpenKeys(filepath.Join(t.TempDir(), "keys"))
		if err != nil {
			t.Fatal(err)
		}
		start := func(users map[string]string) *sessions {
			api, err := rest.New(rest.Options{Server: server, Logger: slog.New(slog.DiscardHandler), Users: users, Keys: keys})
			if err != nil {
				t.Fatal(err)
			}
			api.Close() // it still knows who may log in
			return newSessions(api, server.Notebook("logins"))
		}
		x := start(map[string]string{"same": "a", "changed": "b", "gone": "c", "out": "d", "idle": "e"})
		passwords, tokens := map[string]string{"same": "a", "changed": "b", "gone": "c", "out": "d", "idle": "e"}, map[string]string{}
		var last apitypes.Key
		for _, name := range []string{"key", "revoked"} {
			if last, passwords[name], err = keys.Create(name, []apitypes.Scope{apitypes.ScopeRead}, time.Time{}); err != nil {
				t.Fatal(err)
			}
		}
		for name, password := range passwords {
			login, err := x.api.LogIn(httptest.NewRequest("GET", "/", nil), name, password)
			if err != nil {
				t.Fatal(err)
			}
			tokens[name] = x.create(login)
		}
		<-time.After(idleTimeout - time.Hour)
		for name, token := range tokens {
			if name != "idle" && x.find(token) == nil {
				t.Fatalf("%s has ended", name)
			}
		}
		if err := errors.Join(x.revoke(x.find(tokens["out"])), keys.Revoke(last.ID)); err != nil {
			t.Fatal(err)
		}
		<-time.After(2 * time.Hour)
		users := map[string]string{"same": "a", "changed": "new", "out": "d", "idle": "e"}
		x = start(users) // as after a kill
		for name, token := range tokens {
			s := x.find(token)
			if want := name == "same" || name == "key"; (s != nil) != want || want && s.login.May(apitypes.ScopeAdmin) != (name == "same") {
				t.Errorf("%s: %+v", name, s)
			}
		}
		x.close()
		if x = start(users); x.find(tokens["same"]) == nil {
			t.Error("closing has logged out")
		}
		if err := x.revoke(nil); err != nil || len(start(users).list) > 0 {
			t.Errorf("some are left after everybody was logged out: %v", err)
		}
	})
}
