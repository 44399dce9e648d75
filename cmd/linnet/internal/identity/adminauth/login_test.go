package adminauth

import (
	"bytes"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestLoginClaims(t *testing.T) {
	for _, c := range []struct {
		name, settings string
		id, info       claims
		status         int
		want           string // in the log or in the description of the user
	}{
		{name: "admin", status: 302, want: "who=oidc:ann sub=u-1"},
		{name: "one group", id: claims{"groups": "staff"}, status: 302, want: `["metrics","inspect","read"]`},
		{name: "nested", settings: ", groups_claim: a.b.roles", id: claims{"a.b": claims{"roles": []any{7, "staff"}}}, status: 302, want: `"read"]`},
		{name: "UserInfo", id: claims{"groups": nil}, info: claims{"sub": "u-1", "groups": "staff"}, status: 302, want: `"read"]`},
		{name: "no name", id: claims{"preferred_username": nil}, status: 302, want: "who=oidc:u-1"},
		{name: "control characters", id: claims{"preferred_username": "a\nb"}, status: 302, want: "oidc:a\uFFFDb"},
		{name: "verified email", settings: ", groups_claim: email", id: claims{"email": "staff", "email_verified": true}, status: 302, want: `"read"]`},
		{name: "thin token", settings: ", groups_claim: email", id: claims{"email": "Staff"}, info: claims{"sub": "u-1", "email": "Staff", "email_verified": true}, status: 302, want: `"read"]`},
		{name: "another email verified", settings: ", groups_claim: email", id: claims{"email": "ops"}, info: claims{"sub": "u-1", "email": "x", "email_verified": true}, status: 403, want: "has not verified"},
		{name: "similar email", settings: ", groups_claim: email", id: claims{"email": "op\u017f", "email_verified": true}, status: 403, want: "is in grants"},
		{name: "unverified email", settings: ", groups_claim: email", id: claims{"email": "ops"}, status: 403, want: "has not verified"},
		{name: "other groups", id: claims{"groups": []string{"OPS", "ops2", ""}}, status: 403, want: "name=oidc:ann"},
		{name: "no groups", id: claims{"groups": nil}, status: 403, want: "check admin.oidc.scopes"},
		{name: "too many groups", id: claims{"groups": nil, "_claim_names": claims{"groups": "a"}, "_claim_sources": claims{"a": claims{}}}, status: 403, want: "app roles"},
		{name: "UserInfo of another user", id: claims{"groups": nil}, info: claims{"sub": "u-2", "groups": "ops"}, status: 403, want: "another user"},
		{name: "nonce", id: claims{"nonce": nil}, status: 403, want: "nonce"},
		{name: "audience", id: claims{"aud": "wiki"}, status: 403, want: "expected audience"},
		{name: "authorized party", id: claims{"azp": "wiki"}, status: 403, want: "another client"},
		{name: "issuer", id: claims{"iss": "https://id.test"}, status: 403, want: "different provider"},
		{name: "expired", id: claims{"exp": 1}, status: 403, want: "expired"},
	} {
		t.Run(c.name, func(t *testing.T) {
			withSite(t, oidcSettings+c.settings+"}", func(s *site) {
				s.idp.change(func() {
					if s.idp.id = c.id; c.info != nil {
						s.idp.info = c.info
					}
				})
				s.expect(c.status, s.begin(""))
				user := s.expect(map[int]int{302: 200, 403: 204}[c.status], "GET /login")
				s.contains(s.log.String()+user.Body.String(), c.want)
			})
		})
	}
}

func TestCallback(t *testing.T) {
	withSite(t, oidcSettings+"}", func(s *site) {
		s.expect(400, "GET /login/oidc/callback?code=c")
		s.expect(400, s.begin("")+"x")
		s.expect(403, s.begin("")+"&error=invalid_scope")
		s.contains(s.log.String(), "invalid_scope")
		late := s.begin("")
		advance(attemptLifetime)
		s.expect(400, late)

		first, second := s.begin(""), s.begin("?page="+url.QueryEscape("https://elsewhere.test/#/client/a%2Fb"))
		s.expect(403, first) // the code belongs to the second login
		s.expect(401, "GET /api/v1/stats")
		s.start(oidcSettings + ", session_lifetime: 3m}") // another node takes over
		s.idp.rotateKey()
		w := s.expect(302, second)
		s.contains(w.Header().Get("Location"), "../../#/client/a%2Fb")
		s.contains(strings.Join(w.Header().Values("Set-Cookie"), "\n"), "Path=/; HttpOnly; Secure; SameSite=Strict")
		s.expect(400, second)

		advance(3*time.Minute - time.Second)
		s.expect(200, "GET /api/v1/stats")
		advance(time.Second)
		s.expect(401, "GET /api/v1/stats")
	})
}

func TestRedirectURL(t *testing.T) {
	for _, c := range []struct{ settings, query, prefix, want string }{
		{want: "https://broker.test/"},
		{prefix: "/a/", want: "https://broker.test/a/"},
		{prefix: "//elsewhere.test", want: "https://broker.test/elsewhere.test/"},
		{query: "?page=https://broker.test/a/b/", want: "https://broker.test/a/b/"},
		{query: "?page=https://elsewhere.test/a/", want: "https://broker.test/"},
		{settings: ", redirect_url: 'https://public.test/c/login/oidc/callback'", query: "?redirected=true", prefix: "/a", want: "https://public.test/c/"},
	} {
		withSite(t, oidcSettings+c.settings+"}", func(s *site) {
			s.begin(c.query, "X-Forwarded-Prefix", c.prefix)
			if got := s.idp.authorized; got.Get("redirect_uri") != c.want+"login/oidc/callback" || got.Get("scope") != "openid profile email" {
				s.t.Errorf("%+v: got %v", c, got)
			}
			if c.settings != "" {
				s.contains(s.expect(302, "GET /login/oidc").Header().Get("Location"), c.want+"login/oidc?")
			}
		})
	}
}

func TestProviderOutage(t *testing.T) {
	withSite(t, "", func(s *site) {
		s.idp.down = true
		s.start(oidcSettings + ", api_audience: api}")
		s.expectAlarms(1)
		s.expect(503, "GET /login/oidc")
		s.expect(401, "GET /api/v1/stats", bearer(s.idp.sign())...)
		s.expect(200, "GET /api/v1/stats", basic("admin", adminSecret)...)

		s.idp.change(func() { s.idp.down, s.idp.secret = false, "rotated" })
		advance(retryInterval)
		s.expectAlarms(0)
		s.expect(503, s.begin(""))
		s.expectAlarms(1)
		s.idp.change(func() { s.idp.secret = "s3cret" })
		s.expect(302, s.begin(""))
		s.expectAlarms(0)

		s.idp.change(func() { s.idp.down = true })
		advance(pollInterval)
		s.expectAlarms(1)
		s.expect(200, "GET /api/v1/stats")
		s.expect(200, "GET /api/v1/stats", bearer(s.idp.sign())...)
	})
}

func TestStoredLogin(t *testing.T) {
	withSite(t, oidcSettings+"}", func(s *site) {
		login, err := s.api.LogInExternal(httptest.NewRequest("GET", "/", nil), rest.ExternalUser{Name: "ann", Scopes: []apitypes.Scope{apitypes.ScopeRead}, Expires: time.Now().Add(time.Hour)})
		s.must(err)
		sealed := login.Seal("cookie")
		if s.api.Unseal("cookie", bytes.Replace(sealed, []byte(`"read"`), []byte(`"admin"`), 1)) != nil {
			s.t.Error("a modified login is valid")
		}
		for settings, want := range map[string]bool{oidcSettings + "}": true, strings.Replace(oidcSettings, "staff", "others", 1) + "}": false, "": false} {
			if s.start(settings); (s.api.Unseal("cookie", sealed) != nil) != want {
				s.t.Errorf("with %q, the login's validity should be %v", settings, want)
			}
		}
	})
}

func TestRateLimitedKeys(t *testing.T) {
	withSite(t, oidcSettings+"}", func(s *site) {
		s.idp.change(func() { s.idp.limited = true })
		advance(pollInterval)
		s.expect(302, s.begin(""))
		s.idp.change(func() { s.idp.limited = false })
		advance(119 * time.Second)
		s.begin("")
		s.expectAlarms(1) // it has not asked again
		advance(time.Second)
		s.expectAlarms(0)
	})
}

func TestDeniedUserCanSwitchAccounts(t *testing.T) {
	withSite(t, oidcSettings+"}", func(s *site) {
		s.idp.change(func() { s.idp.id = claims{"groups": "guests"} })
		s.contains(s.expect(403, s.begin("")).Body.String(), "switch=true")
		s.begin("?switch=true")
		s.contains(s.idp.authorized.Get("prompt"), "login")
	})
}
