package userapi

import (
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/restext"
)

// ErrNoUsers is the response of the routes under /users while they have nothing to work on.
var ErrNoUsers error = huma.Error501NotImplemented("this server has no password file; set access.password_file or access.user_database")

const notEnabled = "unknown path, because access.user_database is not enabled"

// whileEnabled returns a host whose routes respond with 404 while the database is turned off.
func whileEnabled(host restext.Host, enabled func() bool) restext.Host {
	gated := host
	gated.Describe = func(id, method, path, summary string) huma.Operation {
		op := host.Describe(id, method, path, summary)
		op.Middlewares = append(op.Middlewares, func(ctx huma.Context, next func(huma.Context)) {
			if enabled() {
				next(ctx)
			} else {
				ctx.SetHeader(restext.CodeHeader, restext.CodeUnknownPath)
				_ = huma.WriteErr(host.API, ctx, http.StatusNotFound, notEnabled) // fails only if the client is gone
			}
		})
		return op
	}
	gated.Handle = func(pattern string, handler http.HandlerFunc) {
		host.Handle(pattern, func(w http.ResponseWriter, r *http.Request) {
			if enabled() {
				handler(w, r)
			} else {
				w.Header().Set(restext.CodeHeader, restext.CodeUnknownPath)
				http.Error(w, notEnabled, http.StatusNotFound)
			}
		})
	}
	return gated
}
