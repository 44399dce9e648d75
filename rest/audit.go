package rest

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/format"
	"github.com/linnetmq/linnet/rest/internal/recorder"
)

// auditor writes changes and failed logins to the audit log and to the recorder. Failed logins have
// their own limits, so that a flood of them cannot push the changes out of a list or a file.
type auditor struct {
	log        *slog.Logger
	recorder   *recorder.Recorder
	remoteAddr func(*http.Request) string

	tenants tenantAudit

	mu       sync.Mutex
	logged   ratelimit.Bucket // lines about failed logins
	unlogged int              // failed logins since the last line
}

// auditRecord collects the attributes for the audit log line of one request.
type auditRecord struct {
	mu       sync.Mutex
	attrs    []slog.Attr
	readOnly bool // the request changes nothing, whatever its method
	required bool // the request is logged even if its method only reads
}

// skipAudit excludes a request from the audit log. It must be called before the request is handled.
func skipAudit(ctx context.Context) {
	if rec, ok := ctx.Value(auditKey).(*auditRecord); ok {
		rec.readOnly = true
	}
}

// addAudit adds attributes to the request's audit log line, if it gets one.
func addAudit(ctx context.Context, attrs ...slog.Attr) {
	if rec, ok := ctx.Value(auditKey).(*auditRecord); ok {
		rec.mu.Lock()
		rec.attrs = append(rec.attrs, attrs...)
		rec.mu.Unlock()
	}
}

// requireAudit is like addAudit, and also logs a request that only reads. The request's goroutine must call it.
func requireAudit(ctx context.Context, attrs ...slog.Attr) {
	if rec, ok := ctx.Value(auditKey).(*auditRecord); ok {
		rec.required = true
	}
	addAudit(ctx, attrs...)
}

// isChange reports whether a request's method is one that modifies state.
func isChange(r *http.Request) bool {
	return r.Method != http.MethodGet && r.Method != http.MethodHead && r.Method != http.MethodOptions
}

// logRequest records a request if it asked for a change or failed to log in.
func (a *auditor) logRequest(r *http.Request, rec *auditRecord, who *identity, status int, began time.Time) {
	refused := status == http.StatusUnauthorized || status == http.StatusTooManyRequests
	switch {
	case who.name != "" && (isChange(r) || rec.required) && !rec.readOnly:
		a.logChange(r, rec, who, status, began)
	case who.name == "" && refused && (hasCredentials(r) || isChange(r)):
		a.recordFailedLogin(r, claimedName(r), status)
	}
}

// logChange writes the audit line for a requested change.
func (a *auditor) logChange(r *http.Request, rec *auditRecord, who *identity, status int, began time.Time) {
	path, from := r.URL.EscapedPath(), a.remoteAddr(r)
	attrs := append(who.auditAttrs(), slog.String("from", from),
		slog.String("method", r.Method), slog.String("path", path), slog.Int("status", status),
		slog.Duration("took", time.Since(began)))
	rec.mu.Lock()
	attrs = append(attrs, rec.attrs...)
	rec.mu.Unlock()
	routine := status >= http.StatusBadRequest || (&apitypes.Change{Path: path}).Publishes()
	if attrs, ok := a.limit(who, routine, attrs); ok {
		a.recordChange(context.WithoutCancel(r.Context()), status, attrs...)
	}
}

// auditAttrs names a caller in the audit log.
func (i *identity) auditAttrs() []slog.Attr {
	attrs := []slog.Attr{slog.String("who", i.name)}
	if i.tenant != "" {
		attrs = append(attrs, slog.String("confined_to", i.tenant))
	}
	if i.external != nil && i.external.Subject != "" {
		attrs = append(attrs, slog.String("sub", i.external.Subject))
	}
	return attrs
}

// recordChange writes a change to the audit log and to the recorder.
func (a *auditor) recordChange(ctx context.Context, status int, attrs ...slog.Attr) {
	fields := make(map[string]string, len(attrs))
	for _, attr := range attrs {
		if fields[attr.Key] = attr.Value.String(); attr.Value.Kind() == slog.KindTime {
			fields[attr.Key] = attr.Value.Time().Format(time.RFC3339Nano)
		}
	}
	now := time.Now() // the same in both logs, so that the next start can match their entries
	a.recorder.AddChange(now, fields)
	outcome := slog.LevelInfo
	if status >= http.StatusBadRequest {
		outcome = slog.LevelWarn
	}
	if a.log.Enabled(ctx, outcome) {
		line := slog.NewRecord(now, outcome, recorder.ChangeMessage, 0)
		line.AddAttrs(attrs...)
		_ = a.log.Handler().Handle(ctx, line) // slog.Logger ignores this error too
	}
}

// failedLoginLogRate limits the audit log lines about failed logins to about 10 MB a day.
var failedLoginLogRate = ratelimit.Rate{PerSecond: 1.0 / 3, Burst: 20}

// recordFailedLogin records a request that was rejected for its credentials.
func (a *auditor) recordFailedLogin(r *http.Request, name string, status int) {
	v := recorder.FailedLogin{
		At: time.Now(), Name: format.Truncate(redactSecret(name)), From: a.remoteAddr(r),
		Method: textfile.Excerpt(r.Method, 20), Path: format.Truncate(r.URL.EscapedPath()), Status: status,
	}
	a.recorder.AddFailedLogin(v)
	if unlogged, log := a.mayLog(v.At); log {
		a.log.LogAttrs(context.WithoutCancel(r.Context()), slog.LevelWarn, "management api login refused",
			slog.String("who", "nobody"), slog.String("name", v.Name), slog.String("from", v.From),
			slog.String("method", v.Method), slog.String("path", v.Path), slog.Int("status", status), slog.Int("suppressed", unlogged))
	}
}

// mayLog reports whether another line may be written, and how many were skipped since the last.
func (a *auditor) mayLog(now time.Time) (unlogged int, log bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.logged.Take(failedLoginLogRate, 1, now) {
		a.unlogged++
		return 0, false
	}
	unlogged, a.unlogged = a.unlogged, 0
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

// redactSecret hides a key or secret that was sent as the username, as by "curl -u KEY:". This keeps it out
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
