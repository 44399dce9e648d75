package rest

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestRequestsForAnotherMember(t *testing.T) {
	t.Parallel()
	other := newTestAPI(t)
	other.lasting("pump")
	a := newTestAPI(t, func(o *Options) {
		o.Members = func() MembersState { return MembersState{Member: "a"} }
		o.AskMember = func(ctx context.Context, member string, q MemberQuestion, w http.ResponseWriter) error {
			switch member {
			case "b":
				other.handler.AnswerMember(ctx, q, w)
				return nil
			case "c":
				return errors.New("it is away")
			}
			return ErrNoMember
		}
	})
	for _, tt := range []struct {
		member, method, path string
		scope                Scope
		status               int
	}{
		{"b", "GET", "/clients/pump", ScopeInspect, 200},
		{"a", "GET", "/clients/pump", ScopeInspect, 404},
		{"b", "GET", "/clients/pump", ScopeMetrics, 403},
		{"b", "GET", "/clients/pump", ScopePublish, 403},
		{"b", "GET", "/config", ScopeAdmin, 403},
		{"a", "GET", "/config", ScopeAdmin, 200},
		{"b", "DELETE", "/clients/pump", ScopeAdmin, 403},
		{"b", "POST", "/members/leave", ScopeAdmin, 403},
		{"a", "POST", "/members/leave", ScopeAdmin, 409},
		{"c", "GET", "/stats", ScopeAdmin, 502},
		{"d", "GET", "/stats", ScopeAdmin, 404},
	} {
		status, text := a.text(tt.method, "/api/v1"+tt.path, "", as(a.token(tt.scope)), header(MemberHeader, tt.member))
		if status != tt.status {
			t.Errorf("%+v: %d %s", tt, status, text)
		}
	}
	for _, member := range []string{"b", "c", "d"} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/healthz", nil)
		r.Header.Set(MemberHeader, member)
		if a.handler.ServeHTTP(w, r); w.Code != http.StatusUnauthorized {
			t.Errorf("a stranger who asks for member %s gets %d %s", member, w.Code, w.Body)
		}
	}
	if status, text := a.text("GET", "/healthz", "", as(a.token(ScopeMetrics)), header(MemberHeader, "b")); status != http.StatusOK {
		t.Errorf("the health of another member: %d %s", status, text)
	}
	w := httptest.NewRecorder()
	other.handler.AnswerMember(t.Context(), MemberQuestion{URI: "/api/v1/config", Scope: ScopeAdmin}, w)
	if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "admin") {
		t.Errorf("a member that claims to be an administrator gets %d %s", w.Code, w.Body)
	}
}
