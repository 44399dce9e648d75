package auth

import (
	"context"
	"slices"

	"github.com/linnetmq/linnet/mqtt"
)

// Order specifies which of a Hook's sources are consulted, and in which order. With an Order, the permissions
// that came with a client's login take precedence over all others, and count only if they come from the
// source that authenticated the client. This matches EMQX.
type Order struct {
	// Users is the authentication chain.
	Users []Authenticator
	// WithPassword lists those of Users that are skipped for a client without a password.
	WithPassword []Authenticator
	// Rights is the authorization chain.
	Rights []Authorizer
	// AllowRest allows any request that no source decides on, except reading the presence events of clients
	// and Options.Private.
	AllowRest bool
}

// Granter is an Authenticator that may grant permissions to a client it authenticates: everything to a
// superuser, or the rules in a token.
type Granter interface {
	// Granted decides from those permissions, without blocking.
	Granted(r *Request) Verdict
}

// applyOrder rearranges the chain; nil changes nothing.
func (c *chain) applyOrder(o *Order) {
	if o == nil {
		return
	}
	c.authenticators, c.authorizers = o.Users, []Authorizer{granted(o.Users)}
	c.withPassword = o.WithPassword
	for _, a := range o.Rights {
		if g, grants := a.(Granter); grants {
			a = ungranted{a, g}
		}
		c.authorizers = append(c.authorizers, a)
	}
	if o.AllowRest {
		c.authorizers = append(c.authorizers, allowRest{c.private})
	}
}

// skips reports whether a source is skipped for a login.
func (c *chain) skips(a Authenticator, r *Request) bool {
	return r.Password == nil && slices.Contains(c.withPassword, a) || !c.serves(a, r.Listener)
}

// serves reports whether a source authenticates the clients of a listener.
func (c *chain) serves(s Source, listener string) bool {
	return c.authenticates == nil || c.authenticates(s, listener)
}

// sourceOf returns the source behind an element of the authorization chain.
func sourceOf(a Authorizer) Source {
	if u, ok := a.(ungranted); ok {
		return u.Authorizer
	}
	return a
}

// granted is the Authorizer for permissions granted at login. It consults the source that authenticated the
// client or, if that is unknown, all of them.
type granted []Authenticator

func (granted) Name() string { return "permissions granted at login" }

func (all granted) Authorize(_ context.Context, r *Request) (v Verdict, _ error) {
	for _, a := range all {
		g, grants := a.(Granter)
		if !grants || (r.detached || r.Client != nil && r.Client.Conn() != nil) && r.by != a {
			continue
		}
		byLogin := v.ByLogin
		v = denyUnlisted(g.Granted(r), a)
		v.NoRules, v.ByLogin = false, v.ByLogin || byLogin
		if v.Decision != mqtt.Pass {
			break
		}
	}
	return v, nil
}

// denyUnlisted keeps later sources from allowing what complete rules leave out.
func denyUnlisted(v Verdict, from Source) Verdict {
	if v.Decision == mqtt.Pass && v.complete {
		v.Decision, v.Rule = mqtt.Deny, from.Name()+", which uses pub, sub and all lists or has an invalid deny rule"
	}
	return v
}

// ungranted wraps a Granter in the authorization chain, where it is consulted for any client. What it grants
// to a login may belong to a different user with the same name.
type ungranted struct {
	Authorizer
	granter Granter
}

func (u ungranted) Authorize(ctx context.Context, r *Request) (Verdict, error) {
	v, err := u.Authorizer.Authorize(ctx, r)
	if v.everything || v.Decision == mqtt.Allow && u.granter.Granted(r).Decision == mqtt.Allow {
		return Verdict{Decision: mqtt.Deny, Rule: u.Name() + ", which grants this permission to a user of the same name but did not authenticate this client"}, err
	}
	return denyUnlisted(v, u), err
}

func (u ungranted) Explain(r *Request) []Step {
	if x, ok := u.Authorizer.(Explainer); ok {
		return x.Explain(r)
	}
	return nil
}

type allowRest struct{ private Private }

func (allowRest) Name() string { return "the default for unmatched topics" }

func (a allowRest) Authorize(_ context.Context, r *Request) (Verdict, error) {
	rel := a.private.relate(r)
	if rel == covers {
		return Verdict{Decision: mqtt.Deny, Rule: "the default for presence events, which require an ACL rule"}, nil
	}
	return Verdict{Decision: mqtt.Allow, Rule: a.Name(), Narrower: rel == overlaps}, nil
}
