package adapt

import (
	"context"
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Explain lets the API explain ACL decisions. explain is the Explain method of an auth.Hook, or a wrapper
// around it.
func Explain(explain func(*auth.Request) (auth.Explanation, error)) func(context.Context, rest.AccessQuestion) (apitypes.AccessAnswer, error) {
	return func(_ context.Context, q rest.AccessQuestion) (apitypes.AccessAnswer, error) {
		r, err := AccessRequest(q)
		if err != nil {
			return apitypes.AccessAnswer{}, err
		}
		e, err := explain(r)
		if err != nil {
			return apitypes.AccessAnswer{}, err
		}
		out := apitypes.AccessAnswer{Decision: e.Decision.String(), Rule: e.Rule, Narrower: e.Narrower}
		for _, s := range e.Steps {
			out.Steps = append(out.Steps, apitypes.AccessStep{Rule: s.Rule, Text: s.Text, Decision: s.Decision.String(), Why: s.Why})
		}
		return out, nil
	}
}

// AccessRequest converts a question to the form an auth.Hook takes, or returns why it is invalid.
func AccessRequest(q rest.AccessQuestion) (*auth.Request, error) {
	action, ok := auth.ParseAction(q.Action)
	if !ok {
		return nil, fmt.Errorf("invalid action %q; use connect, publish, subscribe or receive", q.Action)
	}
	if (q.Topic == "") != (action == auth.Connect) {
		return nil, errors.New("a topic is required for publish, subscribe and receive, and not allowed for connect")
	}
	remote, ok := mqtt.ParseRemote(q.Remote)
	if !ok {
		return nil, fmt.Errorf("invalid address %q; use an IP address such as 192.0.2.7 or ::1", q.Remote)
	}
	return &auth.Request{
		ClientID: q.ClientID, Username: q.Username, Remote: remote, Listener: q.Listener, Action: action, Topic: q.Topic,
	}, nil
}
