package adapt_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/file"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// serve returns what makes a request like "GET /bans", and expects a status and texts in the answer.
func serve(t *testing.T, s *mqtttest.Server, o rest.Options) func(request, body string, status int, texts ...string) {
	t.Helper()
	o.Server, o.Logger, o.Secret = s.Server, slog.New(slog.DiscardHandler), "secret"
	api := must(rest.New(o))
	t.Cleanup(api.Close)
	return func(request, body string, status int, texts ...string) {
		t.Helper()
		method, path, _ := strings.Cut(request, " ")
		r, w := httptest.NewRequest(method, "/api/v1"+path, strings.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/json")
		r.SetBasicAuth(rest.AdminUser, o.Secret)
		api.ServeHTTP(w, r)
		if w.Code != status {
			t.Errorf("%s: %d, want %d: %s", request, w.Code, status, w.Body)
		}
		for _, text := range texts {
			if !strings.Contains(w.Body.String(), text) {
				t.Errorf("%s: no %s in %s", request, text, w.Body)
			}
		}
	}
}

func TestBans(t *testing.T) {
	t.Parallel()
	limit := must(limits.New(limits.Options{}))
	s := mqtttest.NewServer(t, limit)
	call := serve(t, s, rest.Options{Bans: adapt.Bans(limit.Bans())})
	call("POST /bans", `{"client_id": "c"}`, 204)
	call("GET /bans", "", 200, `"client_id":"c"`)
	if code := mqtttest.DialRefused(t, s, mqtttest.Connect("c")).Connack.Code; code != packets.ErrBanned {
		t.Errorf("the banned client: %v", code)
	}
	call("DELETE /bans?client_id=c", "", 204)
	mqtttest.Dial(t, s, mqtttest.Connect("c"))
}

func TestUserFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "passwords")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	users := must(passwd.Open(path, nil))
	call := serve(t, mqtttest.NewServer(t), rest.Options{UserFile: adapt.UserFile(path, users)})
	call("PUT /users/ann", `{"password": "correct horse"}`, 204)
	call("GET /users", "", 200, `"username":"ann"`)
	if ok, _, err := users.Verify("ann", []byte("correct horse")); !ok {
		t.Errorf("the new user cannot log in: %v", err)
	}
	call("DELETE /users/ann", "", 204)
	call("DELETE /users/ann", "", 404)
	if users.Knows("ann") {
		t.Error("the deleted user is still known")
	}
}

func TestExplain(t *testing.T) {
	t.Parallel()
	access := must(auth.New(auth.Options{Sources: []auth.Source{must(auth.ParseACL("rules", []byte("allow username ann 3 a/#")))}}))
	defer access.Stop()
	explain := adapt.Explain(access.Explain)
	for topic, want := range map[string]string{"a/1": "allow", "b": "deny"} {
		answer, err := explain(t.Context(), rest.AccessQuestion{Action: "publish", Username: "ann", Topic: topic})
		if err != nil || answer.Decision != want || len(answer.Steps) == 0 {
			t.Errorf("%s: %+v, %v", topic, answer, err)
		}
	}
	for _, q := range []rest.AccessQuestion{{Action: "dance"}, {Action: "publish"}, {Action: "connect", Remote: "nowhere"}} {
		if _, err := explain(t.Context(), q); err == nil {
			t.Errorf("%+v is answered", q)
		}
	}
}

func TestBridges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db := must(bridge.New(bridge.Options{Name: "db", Filters: []string{"#"}, Target: bridge.Deliver(func(_ context.Context, m *bridge.Message) error {
			if m.Topic == "odd" {
				return bridge.Refuse(errors.New("it is odd"))
			}
			return errors.New("the database is away")
		})}))
		s := mqtttest.NewServer(t, db)
		call := serve(t, s, rest.Options{Bridges: adapt.Bridges(db), Refused: adapt.Refused(db)})
		s.Publish("odd", nil, false, 1)
		synctest.Wait()
		call("POST /bridges/db/try", "", 200, `"connected":true`)
		s.Publish("good", nil, false, 1)
		synctest.Wait()
		call("GET /bridges", "", 200, `"target":"custom"`, `"waiting":1,`, `"waiting_maximum":2147483647,`, `"refused":1`)
		call("POST /bridges/db/try", "", 200, "the database is away")
		call("GET /bridges/db/refused", "", 200, "it is odd")
		call("POST /bridges/db/pause", "", 204)
		call("GET /bridges", "", 200, `"paused":true`)
		call("POST /bridges/db/resume", "", 204)
		call("GET /bridges", "", 200, `"paused":false`)
		for _, request := range []string{"POST /bridges/other/pause", "POST /bridges/other/resume", "POST /bridges/other/try", "GET /bridges/other/refused"} {
			call(request, "", 404)
		}
	})
}

func TestKindOfABridge(t *testing.T) {
	t.Parallel()
	b := must(bridge.New(bridge.Options{Name: "log", Target: must(file.New(file.Options{Directory: t.TempDir(), Name: "log"}))}))
	if kind := adapt.Bridges(b).List()[0].Target; kind != "file" {
		t.Errorf("it is %q", kind)
	}
}

func TestRules(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hot := must(rules.NewHook(rules.HookOptions{
			Name: "hot", Filters: []string{"t/#"}, When: "payload.temp > 30",
			Target: bridge.Deliver(func(context.Context, *bridge.Message) error { return nil }),
		}))
		s := mqtttest.NewServer(t, hot)
		call := serve(t, s, rest.Options{Rules: adapt.Rules(hot)})
		s.Publish("t/1", []byte(`{"temp": 31}`), false, 1)
		s.Publish("t/1", []byte(`{"temp": 20}`), false, 1)
		synctest.Wait()
		call("GET /rules", "", 200, `"name":"hot"`, `"when":"payload.temp`, `"to":[]`, `"matched":2,"passed":1`, `"forwarded":1`, `"waiting_maximum":2147483647`)
		call("POST /rules/try", `{"topic": "t/1", "payload": "{\"temp\": 35}"}`, 200, `"result":"passes"`, "payload.temp = 35")
		call("POST /rules/try", `{"topic": "t/1", "payload": "{\"temp\": 5}"}`, 200, `"result":"stays"`)
		call("POST /rules/try", `{"topic": "other"}`, 200, `"result":"other_topic"`)
		call("POST /rules/try", `{"topic": "t/1", "payload_base64": "?"}`, 200, `"result":"fails"`, "not valid Base64")
	})
}
