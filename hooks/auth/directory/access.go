package directory

import (
	"context"
	"fmt"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Authorize decides from the data cached at login. It queries the Backend only for clients that another
// source has authenticated, and for topics that a Decider must decide.
func (s *Source) Authorize(ctx context.Context, r *auth.Request) (auth.Verdict, error) {
	key := s.keyOf(r)
	if s.o.WithoutRights || key == "" {
		return auth.Verdict{NoRules: s.o.WithoutRights}, nil
	}
	find := s.cached
	if r.Action == auth.Subscribe {
		find = s.needed
	}
	e := find(key)
	if e == nil {
		if r.Action == auth.Receive && r.Client != nil { // without a client this is an operator's query, which may block
			return auth.Verdict{Decision: mqtt.Deny}, errNotCached
		}
		var err error
		if e, err = s.readForeign(ctx, key, r); err != nil {
			return auth.Verdict{Decision: mqtt.Deny}, err
		}
	}
	if e.user == nil {
		return auth.Verdict{}, nil
	}
	v := e.rules.Authorize(r)
	v.ByLogin = e.user.ByLogin
	if d, decides := s.decider(); decides && v.Decision == mqtt.Pass {
		narrower := v.Narrower
		v, err := s.decide(ctx, d, e, r)
		v.Narrower, v.ByLogin = v.Narrower || narrower, e.user.ByLogin
		return v, err
	}
	return v, nil
}

// Roles returns the cached User.Roles of a client. Call it after Authorize, which fills the cache.
func (s *Source) Roles(r *auth.Request) []string {
	if e := s.cached(s.keyOf(r)); e != nil && e.user != nil {
		return e.user.Roles
	}
	return nil
}

// errNotCached is returned for a delivery to a client that is not in the cache. The Backend is not queried,
// because server locks may be held.
var errNotCached = fmt.Errorf("%w: the backend has not been queried for this client yet", packets.ErrServerUnavailable)

// Explain shows the user's permissions that were evaluated, and their age.
func (s *Source) Explain(r *auth.Request) []auth.Step {
	state := auth.Step{Rule: s.o.Name, Why: "the client provides no identity"}
	e := s.cached(s.keyOf(r))
	switch {
	case s.o.WithoutRights && r.Action != auth.Connect:
		state.Why = "this backend provides no permissions"
	case e == nil:
	case e.user == nil:
		state.Why = "user not found"
	default:
		state.Why = fmt.Sprintf("user found (cached %v ago)", time.Since(e.fetchedAt).Round(time.Second))
	}
	if err := s.Stats().Err; err != nil {
		state.Why += "; the backend is unreachable: " + err.Error()
	}
	if e == nil || e.user == nil || s.o.WithoutRights || r.Action == auth.Connect {
		return []auth.Step{state}
	}
	steps := append([]auth.Step{state}, e.rules.Explain(r)...)
	if _, decides := s.decider(); decides && steps[len(steps)-1].Decision == mqtt.Pass {
		steps[0].Why += "; the backend is queried for each topic"
		steps = append(steps, e.decisions.explain(r)...)
	}
	return steps
}

var (
	_ auth.Authorizer = (*Source)(nil)
	_ auth.Explainer  = (*Source)(nil)
)
