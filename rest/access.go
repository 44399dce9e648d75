package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
)

// AccessQuestion describes a client and an action to check against the ACL.
type AccessQuestion struct {
	Action   string `query:"action" required:"true" enum:"connect,publish,subscribe,receive"`
	Topic    string `query:"topic" maxLength:"65535" doc:"A topic, or a filter for subscribe; missing for connect."`
	ClientID string `query:"client_id" maxLength:"65535"`
	Username string `query:"username" maxLength:"65535"`
	Remote   string `query:"remote" maxLength:"100" doc:"Address, with or without port." example:"192.0.2.7"`
	Listener string `query:"listener" maxLength:"1000" doc:"ID of the listener; missing: the first one for clients."`
}

// AccessAnswer is the ACL's decision on an AccessQuestion.
type AccessAnswer struct {
	Decision string       `json:"decision" enum:"allow,deny,pass" doc:"pass: the password decides."`
	Rule     string       `json:"rule" doc:"Which rule decides."`
	Narrower bool         `json:"narrower" doc:"A rule denies a part of what the filter matches; those messages are not delivered."`
	Steps    []AccessStep `json:"steps" nullable:"false" doc:"The rules asked, in order; the last one decided."`

	UnlikeMembers []string `json:"unlike_members,omitempty" nullable:"false" doc:"Other members that may decide otherwise for their clients: their access settings differ from these, or cannot be compared."`
}

// AccessStep is one ACL rule that was evaluated.
type AccessStep struct {
	Rule     string `json:"rule" doc:"Where it is." example:"acl.conf:12"`
	Text     string `json:"text" doc:"What it says."`
	Decision string `json:"decision" enum:"allow,deny,pass"`
	Why      string `json:"why"`
}

// explainer is the type of Options.Explain.
type explainer func(context.Context, AccessQuestion) (AccessAnswer, error)

// rule returns the name of the deciding ACL rule, or "" if it cannot be determined.
func (explain explainer) rule(q AccessQuestion) string {
	if explain == nil {
		return ""
	}
	a, err := explain(context.Background(), q)
	if err != nil {
		return ""
	}
	return a.Rule
}

func (api *diagnosisAPI) accessOperations(a huma.API) {
	register(a, operation{
		id: "explainAccess", method: http.MethodGet, path: "/access/explain", scope: ScopeAdmin, tag: "access",
		summary: "Show which access rule decides what a client may do, and why", description: "The client need not exist.",
		errors: []int{http.StatusNotImplemented},
	}, func(ctx context.Context, in *AccessQuestion) (*body[AccessAnswer], error) {
		if api.explain == nil {
			return nil, huma.Error501NotImplemented("the access rules of this server cannot be asked")
		}
		v, err := api.explain(ctx, *in)
		if err != nil {
			return nil, problemOf(err)
		}
		v.Steps, v.UnlikeMembers = append([]AccessStep{}, v.Steps...), api.members.peersWithOtherAccess()
		return respond(v), nil
	})
}
