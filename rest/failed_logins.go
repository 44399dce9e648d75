package rest

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/rest/internal/format"
	"github.com/linnetmq/linnet/rest/internal/recorder"
)

// failedLogins records requests with invalid credentials. They have their own limits, so that a flood of them
// cannot push the changes made by administrators out of a list or a file.
type failedLogins struct {
	mu       sync.Mutex
	logged   ratelimit.Bucket
	unlogged int
}

// failedLoginLogRate limits the audit log lines about failed logins to about 10 MB a day.
var failedLoginLogRate = ratelimit.Rate{PerSecond: 1.0 / 3, Burst: 20}

// failedLoginList lists requests without valid credentials.
type failedLoginList struct {
	Refused []recorder.FailedLogin `json:"refused" nullable:"false" doc:"The newest first."`
}

type failedLoginsInput struct {
	Limit int `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"How many to return at most."`
}

func (h *Handler) failedLoginOperations(a huma.API) {
	register(a, operation{
		id: "listRefusedLogins", method: http.MethodGet, path: "/logins/refused", scope: ScopeAdmin, tag: "node",
		summary:     "List recent failed logins to this API",
		description: "The last 1000, including changes requested without a login. The audit log records 20 a minute.",
	}, func(_ context.Context, in *failedLoginsInput) (*body[failedLoginList], error) {
		return respond(failedLoginList{h.recorder.FailedLogins(in.Limit)}), nil
	})
}

// recordFailedLogin records a request that was rejected for its credentials.
func (h *Handler) recordFailedLogin(r *http.Request, name string, status int) {
	v := recorder.FailedLogin{
		At: time.Now(), Name: format.Truncate(redactSecret(name)), From: h.remoteAddr(r),
		Method: textfile.Excerpt(r.Method, 20), Path: format.Truncate(r.URL.EscapedPath()), Status: status,
	}
	h.recorder.AddFailedLogin(v)
	if unlogged, log := h.failedLogins.mayLog(v.At); log {
		h.auditLog.LogAttrs(context.WithoutCancel(r.Context()), slog.LevelWarn, "login refused by the management api",
			slog.String("who", "nobody"), slog.String("name", v.Name), slog.String("from", v.From),
			slog.String("method", v.Method), slog.String("path", v.Path), slog.Int("status", status), slog.Int("suppressed", unlogged))
	}
}

// mayLog reports whether another line may be written, and how many were skipped since the last.
func (s *failedLogins) mayLog(now time.Time) (unlogged int, log bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.logged.Take(failedLoginLogRate, 1, now) {
		s.unlogged++
		return 0, false
	}
	unlogged, s.unlogged = s.unlogged, 0
	return unlogged, true
}

// claimedName returns the name that a request claims, without any part of a password or key secret.
func claimedName(r *http.Request) string {
	name, text, basic := r.BasicAuth()
	if token, ok := bearer(r); ok {
		text = token
	}
	if strings.HasPrefix(text, tokenPrefix) {
		return keyName(text)
	}
	if basic {
		return name
	}
	return ""
}

// keyName returns the public part of an API key.
func keyName(token string) string {
	id, _, _ := strings.Cut(strings.TrimPrefix(token, tokenPrefix), "_")
	return "key " + id[:min(len(id), 2*keyIDBytes)]
}

// redactSecret hides a key or secret that was sent as the user name, as by "curl -u KEY:". This keeps it out
// of the audit log, the store and its backups.
func redactSecret(name string) string {
	switch text := strings.TrimSpace(name); {
	case strings.HasPrefix(text, tokenPrefix) && strings.Count(text, "_") > 1:
		return keyName(text)
	case newPassword(text).random:
		return "(a secret)"
	}
	return name
}
