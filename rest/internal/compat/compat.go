// Package compat serves the HTTP routes of two other brokers, so that scripts written for them keep
// working: gmqtt's routes at the root (/clients, /publish, ...), and comqtt's under /api/v1/mqtt.
// Their form fields, JSON keys, status codes and error messages follow the originals.
//
// It does not authenticate requests or write the audit log. Package rest does both, through Options.
package compat

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/internal/scan"
)

// Options connect the routes to a server and to the HTTP handler that serves them.
type Options struct {
	Server    *mqtt.Server
	Scans     *scan.Limiter
	Blacklist Blacklist
	// Config returns the active configuration. If it is nil, the server's options are shown.
	Config func() any
	// MaximumBody is the size limit of a request body, in bytes.
	MaximumBody int64

	// Handle registers a handler under a pattern of http.ServeMux, for callers that have the scope.
	Handle func(pattern, scope string, handler http.HandlerFunc)
	// Audit adds attributes to the audit log line of a request.
	Audit func(ctx context.Context, attrs ...slog.Attr)
	// WriteText sends a plain text response.
	WriteText func(w http.ResponseWriter, status int, text string)
}

// The scopes that are passed to Options.Handle. They are values of apitypes.Scope.
const (
	scopeInspect = "inspect"
	scopeRead    = "read"
	scopePublish = "publish"
	scopeAdmin   = "admin"
)

// handlers has a method for each route.
type handlers struct{ Options }

// Register calls o.Handle for every route.
func Register(o Options) {
	h := &handlers{o}
	h.gmqttRoutes()
	h.comqttRoutes()
}

func (h *handlers) writeJSON(w http.ResponseWriter, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		h.WriteText(w, http.StatusInternalServerError, "cannot encode the response")
		return
	}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	_, _ = w.Write(b) // the client is gone, so there is nobody to report the error to
}

// listingStatus returns the HTTP status for a failed listing on the compatibility routes.
func listingStatus(err error) int {
	if errors.Is(err, scan.ErrBusy) {
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}
