package auth

import (
	"cmp"
	"context"
	"fmt"

	"github.com/linnetmq/linnet/mqtt"
)

// chain consults sources in order. The first Allow or Deny wins, an error denies, and if all pass the request
// is undecided.
type chain struct {
	sources        []Source
	authenticators []Authenticator
	authorizers    []Authorizer
	withPassword   []Authenticator // see Order
	private        Private
	mayBlock       bool // some source is neither a ledger nor a file
	wrapsHook      bool // some source is an ACL hook, see FromHook

	// See Options; both may be nil.
	authenticates func(Source, string) bool
	otherUser     func(context.Context, Source, *Request) bool
}

func newChain(sources []Source) (*chain, error) {
	c := &chain{sources: sources}
	for _, s := range sources {
		c.mayBlock = c.mayBlock || !isLocal(s)
		if wrapped, ok := s.(wrappedHook); ok {
			c.wrapsHook = true
			wrapped.aclHook().isChained.Store(true)
		}
		a, authenticates := s.(Authenticator)
		z, authorizes := s.(Authorizer)
		switch {
		case authenticates && authorizes:
			c.authenticators, c.authorizers = append(c.authenticators, a), append(c.authorizers, z)
		case authenticates:
			c.authenticators = append(c.authenticators, a)
		case authorizes:
			c.authorizers = append(c.authorizers, z)
		default:
			return nil, fmt.Errorf("authentication backend %s is neither an Authenticator nor an Authorizer", s.Name())
		}
	}
	return c, nil
}

// isLocal reports whether a source answers without waiting on anything external.
func isLocal(s Source) bool {
	switch s.(type) {
	case *LedgerSource, *ACLFile:
		return true
	}
	return false
}

// guard returns the guard that a source provides, nil if none does.
func (c *chain) guard() LoginGuard {
	for _, s := range c.sources {
		if p, ok := s.(*passwords); ok && p.guard != nil {
			return p.guard
		}
	}
	return nil
}

// authResult is the result of authenticating a client.
type authResult struct {
	decision mqtt.Decision
	by       Authenticator // the source that decided; nil if none did
	rule     string
	proven   bool // authenticated by its password
}

func (c *chain) authenticate(ctx context.Context, r *Request) (authResult, error) {
	for _, a := range c.authenticators {
		if c.skips(a, r) {
			continue
		}
		d, rule, err := a.Authenticate(ctx, r)
		if err != nil {
			return authResult{decision: mqtt.Deny, by: a}, fmt.Errorf("authentication backend %s: %w", a.Name(), err)
		}
		if d != mqtt.Pass {
			return authResult{d, a, rule, d == mqtt.Allow && proves(a, r)}, nil
		}
	}
	return authResult{}, nil
}

// proves reports whether a has authenticated r by its password.
func proves(a Authenticator, r *Request) bool {
	if p, ok := a.(Prover); ok {
		return p.Proves(r)
	}
	return r.Password != nil
}

// recheck re-evaluates a client that the source by has authenticated.
func (c *chain) recheck(r *Request, by Authenticator) (authResult, error) {
	for _, a := range c.authenticators {
		if !c.serves(a, r.Listener) {
			continue
		}
		again, ok := a.(Rechecker)
		if !ok {
			if a == by {
				return authResult{decision: mqtt.Allow, by: a}, nil
			}
			continue
		}
		d, rule, err := again.Recheck(r)
		if err != nil {
			return authResult{decision: mqtt.Deny, by: a}, fmt.Errorf("authentication backend %s: %w", a.Name(), err)
		}
		if d != mqtt.Pass {
			return authResult{decision: d, by: a, rule: rule}, nil
		}
	}
	return authResult{}, nil
}

// authorize decides a request. If e is not nil, it receives the steps.
func (c *chain) authorize(ctx context.Context, r *Request, e *Explanation) (Verdict, error) {
	var all Verdict
	hasRules, unavailable := false, false
	for _, a := range c.authorizers {
		if c.otherUser != nil {
			r.OtherUser = c.otherUser(ctx, sourceOf(a), r)
		}
		v, err := a.Authorize(ctx, r)
		switch {
		case isUnavailable(err) && (r.isRestoredWill() || r.isAuthorizedWill()):
			v, unavailable = Verdict{}, true
		case err != nil:
			return Verdict{Decision: mqtt.Deny}, fmt.Errorf("authentication backend %s: %w", a.Name(), err)
		}
		if e != nil {
			if _, explains := a.(Explainer); explains || !v.NoRules {
				e.add(a, r, v.Decision, v.Rule)
			}
		}
		hasRules = hasRules || !v.NoRules
		all.Narrower = all.Narrower || v.Narrower
		all.ByLogin = all.ByLogin || v.ByLogin
		all.perMessage = all.perMessage || v.perMessage
		if !v.Until.IsZero() && (all.Until.IsZero() || v.Until.Before(all.Until)) {
			all.Until = v.Until
		}
		all.Rule = cmp.Or(v.Rule, all.Rule)
		if v.Decision != mqtt.Pass {
			all.Decision, all.Rule, all.whole, all.perMessage = v.Decision, v.Rule, v.whole, v.perMessage
			return all, nil
		}
	}
	switch {
	case !hasRules:
		return c.private.WithoutRules(r.Action, r.Topic), nil
	case unavailable || all.ByLogin && r.isRestoredWill():
		all.Decision, all.Rule = mqtt.Allow, "allowed when the client connected"
	}
	return all, nil
}
