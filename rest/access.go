package rest

import (
	"context"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// AccessQuestion describes a client and an action to check against the ACL.
type AccessQuestion struct {
	Action   string `query:"action" required:"true" enum:"connect,publish,subscribe,receive"`
	Topic    string `query:"topic" maxLength:"65535" doc:"The topic, or the topic filter for subscribe. Omit for connect."`
	ClientID string `query:"client_id" maxLength:"65535"`
	Username string `query:"username" maxLength:"65535"`
	Remote   string `query:"remote" maxLength:"100" doc:"The client's IP address, with or without a port." example:"192.0.2.7"`
	Listener string `query:"listener" maxLength:"1000" doc:"The listener ID. Default: the first client listener."`

	// FullClientID has the tenant's prefix, which ClientID lacks. It may be empty if the two are the same.
	FullClientID string
}

// explainer is the type of Options.Explain.
type explainer func(context.Context, AccessQuestion) (apitypes.AccessAnswer, error)

// withFullNames returns an explainer that accepts a full client ID and topic, although the ACL has local names. It knows
// the mount point only of a connected client.
func (explain explainer) withFullNames(server *mqtt.Server) explainer {
	if explain == nil {
		return nil
	}
	return func(ctx context.Context, q AccessQuestion) (apitypes.AccessAnswer, error) {
		q.FullClientID = q.ClientID
		hidden, denial := "", apitypes.AccessAnswer{Decision: mqtt.Deny.String()}
		if cl, ok := server.Client(q.ClientID); ok && cl.Namespace() != nil {
			hidden, q.ClientID = cl.Namespace().HiddenPrefix(), cl.LocalID()
		} else if tenant, localID := mqtt.SplitClientID(q.ClientID); tenant != "" && server.Tenants() != nil {
			if t, _ := activeTenant(server.Tenants(), tenant); t == nil { // the error is addressed to tenants
				denial.Rule = "tenant " + tenant + " is suspended or does not exist"
				return denial, nil
			}
			hidden, q.ClientID = tenant+"/", localID
		}
		parsed := server.Prefixes().ParseFilter(q.Topic)
		if q.Action == "publish" {
			parsed = server.Prefixes().ParseName(q.Topic)
		}
		local, inside := strings.CutPrefix(parsed.Topic, hidden)
		if !inside && q.Topic != "" {
			denial.Rule = "the client can access only the topics of its tenant or mount point, which begin with " + hidden
			return denial, nil
		}
		q.Topic = parsed.Prefix + local
		return explain(ctx, q)
	}
}

// rule returns the name of the deciding ACL rule, or "" if it cannot be determined. q has local names.
func (explain explainer) rule(fullID string, q AccessQuestion) string {
	if explain == nil {
		return ""
	}
	q.FullClientID = fullID
	a, _ := explain(context.Background(), q) // an error leaves it empty
	return a.Rule
}

// answer returns the ACL's decision, or the zero value if it cannot be determined.
func (explain explainer) answer(q AccessQuestion) apitypes.AccessAnswer {
	if explain == nil {
		return apitypes.AccessAnswer{}
	}
	a, err := explain(context.Background(), q)
	if err != nil {
		return apitypes.AccessAnswer{}
	}
	return a
}

func (api *diagnosisAPI) accessOperations(a huma.API) {
	register(a, operation{
		id: "explainAccess", method: http.MethodGet, path: "/access/explain", scope: apitypes.ScopeAdmin, tag: "access",
		summary: "Explain which ACL rule allows or denies a client action", description: "The client does not need to exist. For a client ID such as @acme/sensor1, the topic is a full name too.",
		errors: []int{http.StatusNotImplemented},
	}, func(ctx context.Context, in *AccessQuestion) (*body[apitypes.AccessAnswer], error) {
		if api.explain == nil {
			return nil, huma.Error501NotImplemented("this server does not support explaining ACL decisions")
		}
		v, err := api.explain.withFullNames(api.server)(ctx, *in)
		if err != nil {
			return nil, problemOf(err)
		}
		v.Steps = append([]apitypes.AccessStep{}, v.Steps...)
		return respond(v), nil
	})
}
