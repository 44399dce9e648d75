package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/recorder"
)

// failedLoginList lists requests without valid credentials.
type failedLoginList struct {
	Refused []recorder.FailedLogin `json:"refused" nullable:"false" doc:"Newest first."`
}

type failedLoginsInput struct {
	Limit int `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"The maximum number of results."`
}

func (api *logAPI) failedLoginOperations(a huma.API) {
	register(a, operation{
		id: "listRefusedLogins", method: http.MethodGet, path: "/logins/refused", scope: apitypes.ScopeAdmin, tag: "node",
		summary:     "List recent failed logins to this API",
		description: "Returns the last 1000 failed logins, including unauthenticated change requests. The audit log records up to 20 per minute.",
	}, func(_ context.Context, in *failedLoginsInput) (*body[failedLoginList], error) {
		return respond(failedLoginList{api.recorder.FailedLogins(in.Limit)}), nil
	})
}
