package rest

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/linnetmq/linnet/rest/internal/recorder"
)

// auditRecord collects the attributes for the audit log line of one request.
type auditRecord struct {
	mu       sync.Mutex
	attrs    []slog.Attr
	readOnly bool // the request changes nothing, whatever its method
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

// isChange reports whether a request's method is one that modifies state.
func isChange(r *http.Request) bool {
	return r.Method != http.MethodGet && r.Method != http.MethodHead && r.Method != http.MethodOptions
}

// logRequest records a request if it asked for a change or failed to log in.
func (h *Handler) logRequest(r *http.Request, rec *auditRecord, who *identity, status int, began time.Time) {
	refused := status == http.StatusUnauthorized || status == http.StatusTooManyRequests
	switch {
	case who.name != "" && isChange(r) && !rec.readOnly:
		h.audit(r, rec, who, status, began)
	case who.name == "" && refused && (hasCredentials(r) || isChange(r)):
		h.recordFailedLogin(r, claimedName(r), status)
	}
}

// audit writes the audit line for a requested change.
func (h *Handler) audit(r *http.Request, rec *auditRecord, who *identity, status int, began time.Time) {
	path, from := r.URL.EscapedPath(), h.remoteAddr(r)
	attrs := []slog.Attr{
		slog.String("who", who.name), slog.String("from", from),
		slog.String("method", r.Method), slog.String("path", path), slog.Int("status", status),
		slog.Duration("took", time.Since(began)),
	}
	rec.mu.Lock()
	attrs = append(attrs, rec.attrs...)
	rec.mu.Unlock()
	fields := make(map[string]string, len(attrs))
	for _, a := range attrs {
		if fields[a.Key] = a.Value.String(); a.Value.Kind() == slog.KindTime {
			fields[a.Key] = a.Value.Time().Format(time.RFC3339Nano)
		}
	}
	now := time.Now() // the same in both logs, so that the next start can match their entries
	h.recorder.AddChange(now, fields)
	outcome := slog.LevelInfo
	if status >= http.StatusBadRequest {
		outcome = slog.LevelWarn
	}
	if ctx := context.WithoutCancel(r.Context()); h.auditLog.Enabled(ctx, outcome) {
		line := slog.NewRecord(now, outcome, recorder.ChangeMessage, 0)
		line.AddAttrs(attrs...)
		_ = h.auditLog.Handler().Handle(ctx, line) // slog.Logger ignores this error too
	}
}
