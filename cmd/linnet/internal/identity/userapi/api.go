// Package userapi implements the management API's operations for the user database.
package userapi

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	maximumObject = 16 << 20    // bytes in a request, or in a line of an import
	stallTimeout  = time.Minute // for a request's body, each read of an import, and each write of an export
)

// API has the operations for a database; pass its Register to rest.Options.AddRoutes.
type API struct {
	// DB is called only after Enabled has returned true. It must return the database even if that is no longer so.
	DB      func() *userdb.DB
	Enabled func() bool
	// Explain decides a request as the broker would. It passes ctx, which has the unsaved changes, to the database.
	Explain func(ctx context.Context, q userdb.Request) (auth.Explanation, error)
}

// routes holds what the operations share.
type routes struct {
	rest.Host
	db        func() *userdb.DB
	explain   func(context.Context, userdb.Request) (auth.Explanation, error)
	importing atomic.Pointer[importer] // nil unless an import is running

	tenantHashing sync.Mutex // confined logins hash one password at a time
}

// Register adds the operations under /api/v1/user-database, and comqtt's under /api/v1/auth.
func (a API) Register(host rest.Host) {
	r := &routes{Host: host.While(a.Enabled, notEnabled), db: a.DB, explain: a.Explain}
	r.users().register(r)
	r.groups().register(r)
	r.roles().register(r)
	huma.Register(r.API, r.operation("getDatabaseSettings", http.MethodGet, "/settings", "Get the settings"), r.getSettings)
	huma.Register(r.API, r.Asking(r.operation("putDatabaseSettings", http.MethodPut, "/settings", "Replace the settings")), r.putSettings)
	huma.Register(r.API, r.operation("testDatabaseAccess", http.MethodPost, "/test", "Test a request, optionally with unsaved changes"), r.test)
	huma.Register(r.API, r.Asking(r.operation("assignDatabaseRole", http.MethodPost, "/role-assignments", "Give a role to several users, or take it from them")), r.assignRole)
	r.registerImport()
	r.registerExport()
	r.registerComqtt()
}

func (r *routes) operation(id, method, path, summary string) huma.Operation {
	op := r.Describe(id, method, "/user-database"+path, summary)
	op.Errors = append(op.Errors, http.StatusNotFound, http.StatusServiceUnavailable)
	if method != http.MethodGet {
		op.Errors = append(op.Errors, http.StatusBadRequest, http.StatusConflict, http.StatusPreconditionFailed, http.StatusUnsupportedMediaType)
		op.MaxBodyBytes, op.BodyReadTimeout = maximumObject, stallTimeout
	}
	return op
}

// problem converts an error to a response.
func (r *routes) problem(err error) error {
	switch {
	case errors.Is(err, userdb.ErrNotFound):
		return huma.Error404NotFound(err.Error())
	case errors.Is(err, errConfined):
		return huma.Error403Forbidden(err.Error())
	case errors.Is(err, userdb.ErrExists):
		return huma.Error409Conflict(err.Error())
	case errors.Is(err, userdb.ErrChanged):
		return huma.Error412PreconditionFailed(err.Error())
	}
	return r.Problem(err)
}

// update returns when a change applies to the connected clients.
func (r *routes) update(ctx context.Context, f func(*userdb.Tx) error) error {
	if err := r.db().Update(ctx, f); err != nil {
		return r.problem(err)
	}
	return r.problem(r.db().Applied(ctx))
}

// change is like update, and responds with the warnings about the change.
func (r *routes) change(ctx context.Context, f func(*userdb.Tx) error) (response *apitypes.Warnings, err error) {
	err = r.update(ctx, func(tx *userdb.Tx) error {
		err := f(tx)
		response = rest.Warn(tx.Warnings())
		return err
	})
	return response, err
}

type settingsInput struct {
	IfMatch string `header:"If-Match"`
	Body    userdb.Settings
}

func (r *routes) getSettings(context.Context, *struct{}) (*tagged[userdb.Settings], error) {
	s, err := r.db().Settings()
	if err != nil {
		return nil, r.problem(err)
	}
	return &tagged[userdb.Settings]{etag(s.Version), *s}, nil
}

func (r *routes) putSettings(ctx context.Context, in *settingsInput) (*struct{}, error) {
	r.Audit(ctx, slog.String("content", auditText(in.Body)))
	return nil, r.update(ctx, func(tx *userdb.Tx) error {
		s, err := tx.Settings()
		if err == nil {
			err = r.checkVersion(in.IfMatch, s.Version)
		}
		if group := in.Body.AnonymousGroup; err == nil && group != "" && group != s.AnonymousGroup {
			err = rest.Confirm(ctx, apitypes.AnonymousGroupChange.Of(group))
		}
		if err != nil {
			return err
		}
		return tx.Put(&in.Body)
	})
}

type testRequest struct {
	Username string        `json:"username,omitempty"`
	ClientID string        `json:"client_id,omitempty"`
	Action   userdb.Action `json:"action" enum:"publish,subscribe,receive,unsubscribe"`
	Topic    string        `json:"topic"`
	Changes  []entry       `json:"changes,omitempty" maxItems:"100" doc:"Objects to treat as saved. Nothing is stored."`
}

type testResult struct {
	Decision string `json:"decision" enum:"allow,deny,pass" doc:"pass means denied, because no rule of any backend matches."`
	Rule     string `json:"rule" doc:"What determined the result."`
	Narrower bool   `json:"narrower" doc:"Whether some of the messages that match the filter are not delivered."`
}

func (r *routes) test(ctx context.Context, in *struct{ Body testRequest }) (*struct{ Body testResult }, error) {
	r.SkipAudit(ctx)
	q := &in.Body
	ctx, err := r.db().WithUnsaved(ctx, func(tx *userdb.Tx) error {
		for _, e := range q.Changes {
			if e.User != nil {
				e.User.Password = "" // it does not affect the result, so do not hash it
			}
			if err := e.write(tx.Put); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, r.problem(err)
	}
	e, err := r.explain(ctx, userdb.Request{Username: q.Username, ClientID: q.ClientID, Action: q.Action, Topic: q.Topic})
	return &struct{ Body testResult }{testResult{e.Decision.String(), e.Rule, e.Narrower}}, r.problem(err)
}
